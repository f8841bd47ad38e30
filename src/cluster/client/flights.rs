//! Single-flight: the calls of one client for a key are members of its *flight*.
//!
//! One member leads: it runs its loader and shares the result. If it is dropped, the others begin a
//! new flight. The result may be too old for a member that joined late:
//! 1. the leader's value is stored, and the acknowledgement is on its way;
//! 2. another client's `delete` finishes;
//! 3. a call begins, and joins the flight.
//!
//! So a counter of *steps* orders these events. A result has the last step at which it is known to
//! have been current, and calls that began later start over.

use core::any::Any;
use core::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use hashbrown::HashMap;

use super::entry::Freshness;
use super::value::Encoded;
use super::{ClientError, lock};

/// The flights of a client.
#[derive(Default)]
pub(super) struct Flights {
    open: Arc<Mutex<OpenFlights>>,
    step: AtomicU64,
}

/// The flights that calls may join, with their numbers of members.
type OpenFlights = HashMap<String, (Arc<Flight>, usize)>;

struct Flight {
    key: String,
    /// `None` once the member that loads has taken it.
    sender: Mutex<Option<oneshot::Sender<FlightEnd>>>,
    end: Shared<oneshot::Receiver<FlightEnd>>,
}

/// A call in a flight.
pub(super) struct Member {
    open: Arc<Mutex<OpenFlights>>,
    flight: Arc<Flight>,
    /// Only the member that loads has it.
    sender: Option<oneshot::Sender<FlightEnd>>,
}

impl Flights {
    /// Joins the flight of a key, or begins one.
    pub(super) fn join(&self, key: &str) -> Member {
        let mut open = lock(&self.open);
        let (flight, members) = open.entry_ref(key).or_insert_with(|| {
            let (sender, receiver) = oneshot::channel();
            let sender = Mutex::new(Some(sender));
            (Arc::new(Flight { key: key.into(), sender, end: receiver.shared() }), 0)
        });
        *members += 1;
        Member { open: Arc::clone(&self.open), flight: Arc::clone(flight), sender: None }
    }

    /// Returns the step of a call that begins now.
    pub(super) fn step(&self) -> u64 {
        self.step.load(SeqCst)
    }

    /// Returns a step after those of all calls that have begun.
    pub(super) fn next_step(&self) -> u64 {
        self.step.fetch_add(1, SeqCst) + 1
    }

    /// Stops new calls from joining the flight of a key, since the key is being written.
    pub(super) fn detach(&self, key: &str) {
        lock(&self.open).remove(key);
    }

    /// Stops new calls from joining any flight.
    pub(super) fn detach_all(&self) {
        lock(&self.open).clear();
    }
}

impl Member {
    pub(super) fn key(&self) -> &str {
        &self.flight.key
    }

    /// Whether a member has begun to load.
    pub(super) fn is_loading(&self) -> bool {
        lock(&self.flight.sender).is_none()
    }

    /// Makes this member the one that loads; returns false if there is another.
    pub(super) fn lead(&mut self) -> bool {
        self.sender = self.sender.take().or_else(|| lock(&self.flight.sender).take());
        self.sender.is_some()
    }

    /// Returns the result of the flight, or an error if the member that loads is dropped.
    pub(super) fn end(&self) -> Shared<oneshot::Receiver<FlightEnd>> {
        self.flight.end.clone()
    }

    /// Gives the other members the result, after no further call can join.
    pub(super) fn finish(mut self, end: FlightEnd) {
        self.leave(true);
        // It fails if no other call waits.
        let _ = self.sender.take().map(|sender| sender.send(end));
    }

    fn leave(&self, ends_flight: bool) {
        let mut open = lock(&self.open);
        if let Some((flight, members)) = open.get_mut(self.key())
            && Arc::ptr_eq(flight, &self.flight)
        {
            *members -= 1;
            if ends_flight || *members == 0 {
                open.remove(self.key());
            }
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.leave(self.sender.is_some());
    }
}

/// The result of a flight.
#[derive(Clone)]
pub(super) enum FlightEnd {
    Served(Served),
    LoaderFailed(Arc<dyn Any + Send + Sync>),
    Failed(ClientError),
}

/// A value for the caller, and how it counts.
#[derive(Clone)]
pub(super) struct Served {
    pub(super) value: Arc<Encoded>,
    pub(super) is_hit: bool,
    pub(super) is_stale: bool,
    /// The other members get the value only if they began before this step.
    pub(super) step: u64,
}

impl Served {
    /// Returns the value of an entry whose read began at `step`.
    pub(super) fn found(value: Encoded, freshness: Freshness, step: u64) -> Self {
        let is_hit = matches!(freshness, Freshness::Fresh | Freshness::WhileRevalidate);
        Self { value: Arc::new(value), is_hit, is_stale: freshness != Freshness::Fresh, step }
    }
}

/// The step of a value that is only for the call that has read it.
pub(super) const UNSHARED: u64 = 0;
