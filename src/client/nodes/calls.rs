//! The calls that wait for an outcome, and the leases that calls hold.

use core::task::{Poll, Waker};
use core::time::Duration;

use hashbrown::HashMap;

use super::super::error::ClientError;
use crate::cluster::{Action, Outcome};
use crate::time::Instant;

/// What a call asks for.
pub(super) enum Wish {
    Request(Action),
    /// That enough nodes are up.
    Connection,
}

/// The calls, from their beginning until they have taken their outcome or are dropped.
#[derive(Default)]
pub(super) struct Calls {
    by_id: HashMap<u64, Call>,
    newest: u64,
}

pub(super) struct Call {
    waker: Option<Waker>,
    result: Option<Result<Outcome, ClientError>>,
    /// The key of a read whose value the near cache may keep.
    pub(super) near_key: Option<Vec<u8>>,
    /// The TTL of a write; otherwise zero.
    pub(super) ttl: Duration,
}

/// The id of requests that no call waits for.
pub(super) const NO_CALL: u64 = 0;

impl Calls {
    /// Adds a call and returns its id.
    pub(super) fn add(&mut self, waker: &Waker, near_key: Option<Vec<u8>>, ttl: Duration) -> u64 {
        self.new_id();
        let call = Call { waker: Some(waker.clone()), result: None, near_key, ttl };
        self.by_id.insert(self.newest, call);
        self.newest
    }

    /// Returns an id that no call and no request has.
    pub(super) const fn new_id(&mut self) -> u64 {
        self.newest += 1;
        self.newest
    }

    /// Returns a call that still waits.
    pub(super) fn waiting(&mut self, id: u64) -> Option<&mut Call> {
        self.by_id.get_mut(&id).filter(|call| call.result.is_none())
    }

    /// Takes the outcome of a call, or has `waker` woken when there is one.
    pub(super) fn poll(&mut self, id: u64, waker: &Waker) -> Poll<Result<Outcome, ClientError>> {
        if let Some(call) = self.waiting(id) {
            remember(&mut call.waker, waker);
            return Poll::Pending;
        }
        Poll::Ready(self.remove(id).unwrap_or(Err(ClientError::Closed)))
    }

    /// Removes a call; returns its outcome if it has one.
    pub(super) fn remove(&mut self, id: u64) -> Option<Result<Outcome, ClientError>> {
        self.by_id.remove(&id)?.result
    }

    /// Returns the wakers of all calls that wait.
    pub(super) fn wakers(&mut self) -> impl Iterator<Item = Waker> {
        self.by_id.values_mut().filter_map(|call| call.waker.take())
    }

    /// Fails the calls that have no outcome yet.
    pub(super) fn close(&mut self) {
        self.by_id.retain(|_, call| call.result.is_some());
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }
}

impl Call {
    /// Keeps the outcome until the call takes it; returns its waker.
    pub(super) fn finish(&mut self, result: Result<Outcome, ClientError>) -> Option<Waker> {
        self.result = Some(result);
        self.waker.take()
    }
}

/// Keeps a waker, without a clone if it is there already.
pub(super) fn remember(place: &mut Option<Waker>, waker: &Waker) {
    match place {
        Some(known) => known.clone_from(waker),
        None => *place = Some(waker.clone()),
    }
}

/// The keys that this client loads.
///
/// Nodes give a lease to a client, not to a call. So it is returned when the last load of its key
/// has ended.
#[derive(Default)]
pub(super) struct Leases {
    by_key: HashMap<Vec<u8>, HeldLease>,
    /// When all of them are renewed next.
    pub(super) renew_at: Option<Instant>,
}

struct HeldLease {
    loads: u32,
    renewals_left: u32,
}

impl Leases {
    /// Records that a load has got the lease of `key`.
    pub(super) fn hold(&mut self, now: Instant, key: &[u8]) {
        let loads = self.by_key.get(key).map_or(0, |lease| lease.loads) + 1;
        self.by_key.insert(key.into(), HeldLease { loads, renewals_left: RENEWALS_MAX });
        self.renew_at.get_or_insert(now + RENEW_EVERY);
    }

    /// Records the end of a load; returns whether to return the lease.
    pub(super) fn end(&mut self, key: &[u8]) -> bool {
        let Some(lease) = self.by_key.get_mut(key) else { return false };
        lease.loads -= 1;
        lease.loads == 0 && self.by_key.remove(key).is_some()
    }

    /// Returns the keys of all leases, and forgets them.
    pub(super) fn take_all(&mut self) -> Vec<Vec<u8>> {
        self.by_key.drain().map(|(key, _)| key).collect()
    }

    /// Returns the keys whose leases have to be renewed now.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Vec<u8>> {
        if self.renew_at.is_none_or(|at| at > now) {
            return Vec::new();
        }
        let mut keys = Vec::new();
        for (key, lease) in self.by_key.iter_mut().filter(|(_, lease)| lease.renewals_left > 0) {
            lease.renewals_left -= 1;
            keys.push(key.clone());
        }
        self.renew_at = (!keys.is_empty()).then(|| now + RENEW_EVERY);
        keys
    }
}

/// A lease lasts two seconds.
const RENEW_EVERY: Duration = Duration::from_millis(500);

/// A loader that hangs keeps the other clients waiting for a minute.
const RENEWALS_MAX: u32 = 120;
