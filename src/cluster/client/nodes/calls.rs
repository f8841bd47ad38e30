//! The calls that wait for an outcome, and the leases that calls hold.

use core::task::{Poll, Waker};
use core::time::Duration;

use hashbrown::HashMap;

use crate::cluster::client::ClientError;
use crate::cluster::{
    Cause, Coordinator, Error, Missing, NodeState, Now, Outcome, Quorum, QuorumError,
};
use crate::time::Instant;

/// The calls, from their beginning until they have taken their outcome or are dropped.
#[derive(Default)]
pub(super) struct Calls {
    by_id: HashMap<u64, Call>,
    newest: u64,
}

pub(super) struct Call {
    pub(super) waker: Option<Waker>,
    /// The outcome, until the call takes it.
    pub(super) result: Option<Result<Outcome, ClientError>>,
    /// The key of a read whose value the near cache may keep.
    pub(super) near_key: Option<Vec<u8>>,
    /// The TTL of a write; otherwise zero.
    pub(super) ttl: Duration,
}

/// After more failures to connect than this since the last call, the pause grows further.
pub(super) const IDLE_FAILURES: u32 = 12;

/// The id of requests that no call waits for.
pub(super) const NO_CALL: u64 = 0;

impl Calls {
    /// Adds a call and returns its id.
    pub(super) fn add(&mut self, waker: &Waker, near_key: Option<Vec<u8>>, ttl: Duration) -> u64 {
        let id = self.new_id();
        let call = Call { waker: Some(waker.clone()), result: None, near_key, ttl };
        self.by_id.insert(id, call);
        id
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

    /// Takes the outcome of a call, or registers `waker` if there is no outcome yet.
    pub(super) fn poll(&mut self, id: u64, waker: &Waker) -> Poll<Result<Outcome, ClientError>> {
        if let Some(call) = self.waiting(id) {
            store_waker(&mut call.waker, waker);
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

/// Stores a waker, and avoids the clone if the same waker is already stored.
pub(super) fn store_waker(place: &mut Option<Waker>, waker: &Waker) {
    match place {
        Some(known) => known.clone_from(waker),
        None => *place = Some(waker.clone()),
    }
}

/// The keys that this client loads.
///
/// Nodes grant a lease to a client, not to a call. So the client releases the lease when the last
/// load of its key has ended.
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

/// The renewal interval of a lease, which lasts two seconds.
const RENEW_EVERY: Duration = Duration::from_millis(500);

/// Limits renewals, so that a hung loader blocks other clients for about a minute at most.
const RENEWALS_MAX: u32 = 120;

/// The calls of `connect` that wait for enough nodes.
#[derive(Default)]
pub(super) struct Connects(Vec<Connect>);

#[derive(Clone, Copy)]
struct Connect {
    id: u64,
    since: Instant,
    until: Instant,
}

impl Connects {
    pub(super) fn add(&mut self, id: u64, now: Instant, timeout: Duration) {
        self.0.push(Connect { id, since: now, until: now + timeout });
    }

    /// Returns when to call [`settle`](Self::settle) at the latest.
    pub(super) fn deadline(&self, now: Now, coordinator: &Coordinator) -> Instant {
        let Some(first) = self.0.iter().map(|call| call.until).min() else { return Instant::NEVER };
        coordinator.warm_at(now).map_or(first, |warm_at| warm_at.min(first))
    }

    /// Removes the calls that have succeeded or failed, and returns their outcomes. A call succeeds
    /// when enough nodes accept every write; after the timeout it is enough that they are up.
    pub(super) fn settle(
        &mut self,
        now: Now,
        coordinator: &Coordinator,
        (quorum, timeout): (Quorum, Duration),
    ) -> Vec<(u64, Outcome)> {
        let mut outcomes = Vec::new();
        if self.0.is_empty() {
            return outcomes;
        }
        let (nodes, required) = (coordinator.nodes(), quorum.read.max(quorum.write));
        let missing = (0..).zip(&nodes).filter(|(_, health)| health.state != NodeState::Up);
        let missing = missing.map(|(node, _)| (node, coordinator.why_silent(node)));
        // A node with a wrong clock counts, since calls may still succeed with it.
        let missing: Vec<_> = missing.filter(|(_, cause)| *cause != Cause::Clock).collect();
        let received = (nodes.len() - missing.len()) as u32;
        let refusals = missing.iter().filter(|(_, cause)| *cause == Cause::Auth).count();
        let is_hopeless = nodes.len() - refusals < required as usize;
        let is_warm = coordinator.warm_at(now).is_none();
        self.0.retain(|&Connect { id, since, until }| {
            let is_late = now.instant >= until;
            let outcome = if received >= required && (is_warm || is_late) {
                // With this timeout all other calls would fail.
                let longest = coordinator.longest();
                let too_long = Outcome::Failed(Error::TimeoutTooLong { longest });
                if timeout > longest { too_long } else { Outcome::Released }
            } else if is_late || is_hopeless {
                let causes = missing.iter().map(|&(node, cause)| Missing {
                    node,
                    cause: if cause == Cause::Timeout && !is_late { Cause::Pending } else { cause },
                    elapsed: now.instant.saturating_since(since),
                });
                let error =
                    QuorumError { is_write: false, required, received, causes: causes.collect() };
                Outcome::Failed(Error::Quorum(error))
            } else {
                return true;
            };
            outcomes.push((id, outcome));
            false
        });
        outcomes
    }
}

/// A key and the timeout of its calls.
pub(super) type LookupKey = (Vec<u8>, Duration);

/// The reads of `get_with` in progress.
///
/// Calls for one key share a request, so that a crowd costs little traffic. But the outcome may be
/// stale for a call that began after the request:
/// 1. the request's read is answered with version 1;
/// 2. another client writes version 2, which is acknowledged;
/// 3. a call begins, while the answer is still on its way.
///
/// So later calls share the next request. If the current request fails, they get its error.
#[derive(Default)]
pub(super) struct Lookups {
    /// The calls that began before each request, by request id.
    early: HashMap<u64, (LookupKey, Vec<u64>)>,
    late: HashMap<LookupKey, Vec<u64>>,
}

impl Lookups {
    /// Queues a call for the next request; returns `false` if no request is in progress.
    pub(super) fn join(&mut self, key: &LookupKey, call: u64) -> bool {
        self.late.get_mut(key).map(|late| late.push(call)).is_some()
    }

    /// Records a request for these calls.
    pub(super) fn begin(&mut self, id: u64, key: LookupKey, calls: Vec<u64>) {
        self.late.insert(key.clone(), Vec::new());
        self.early.insert(id, (key, calls));
    }

    /// Ends the request `id`, if it is a lookup. Returns its key, and its early and late calls.
    pub(super) fn end(&mut self, id: u64) -> Option<(LookupKey, Vec<u64>, Vec<u64>)> {
        let (key, early) = self.early.remove(&id)?;
        let late = self.late.remove(&key)?;
        Some((key, early, late))
    }
}
