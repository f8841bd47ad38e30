//! Calls of `get_with` for one key share a loader.
//!
//! Calls for a key are members of its *flight*. Each looks the key up by itself, unless a loader
//! runs already, so no call waits for another one to return a cached value. The first member that
//! gets the lease runs its loader and ends the flight for all. If it is dropped instead, the others
//! begin a new flight.

use core::any::Any;
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use hashbrown::HashMap;

use super::error::ClientError;
use super::lock;
use super::value::Encoded;

/// The result of a flight.
#[derive(Clone)]
pub(super) enum FlightEnd {
    Loaded(Arc<Encoded>),
    /// The key was written during the load, so this value may be old.
    Superseded(Arc<Encoded>),
    LoaderFailed(Arc<dyn Any + Send + Sync>),
    Failed(ClientError),
}

/// The flights that calls may join, with their numbers of members.
#[derive(Default)]
pub(super) struct Flights(Mutex<HashMap<String, (Arc<Flight>, usize)>>);

struct Flight {
    /// The member that loads has taken it.
    sender: Mutex<Option<oneshot::Sender<FlightEnd>>>,
    end: Shared<oneshot::Receiver<FlightEnd>>,
}

/// A call in a flight.
pub(super) struct Member<'a> {
    flights: &'a Flights,
    key: &'a str,
    flight: Arc<Flight>,
    /// Only the member that loads has it.
    sender: Option<oneshot::Sender<FlightEnd>>,
}

impl Flights {
    /// Joins the flight of a key, or begins one.
    pub(super) fn join<'a>(&'a self, key: &'a str) -> Member<'a> {
        let mut open = lock(&self.0);
        let (flight, members) = open.entry_ref(key).or_insert_with(|| {
            let (sender, receiver) = oneshot::channel();
            (Arc::new(Flight { sender: Mutex::new(Some(sender)), end: receiver.shared() }), 0)
        });
        *members += 1;
        Member { flights: self, key, flight: Arc::clone(flight), sender: None }
    }

    /// Lets no further call join the flight of a key, since the key is being written.
    pub(super) fn detach(&self, key: &str) {
        lock(&self.0).remove(key);
    }

    /// Lets no further call join any flight.
    pub(super) fn detach_all(&self) {
        lock(&self.0).clear();
    }
}

impl Member<'_> {
    /// Whether a member has begun to load.
    pub(super) fn is_loading(&self) -> bool {
        lock(&self.flight.sender).is_none()
    }

    /// Makes this member the one that loads; returns false if there is another.
    pub(super) fn lead(&mut self) -> bool {
        self.sender = lock(&self.flight.sender).take();
        self.sender.is_some()
    }

    /// Returns the result of the flight, or an error if the member that loads is dropped.
    pub(super) fn end(&self) -> Shared<oneshot::Receiver<FlightEnd>> {
        self.flight.end.clone()
    }

    /// Gives the other members the result, after no further call can join.
    pub(super) fn finish(mut self, end: FlightEnd) {
        self.leave(true);
        // It fails if nobody waits.
        let _ = self.sender.take().map(|sender| sender.send(end));
    }

    fn leave(&self, ends_flight: bool) {
        let mut open = lock(&self.flights.0);
        if let Some((flight, members)) = open.get_mut(self.key)
            && Arc::ptr_eq(flight, &self.flight)
        {
            *members -= 1;
            if ends_flight || *members == 0 {
                open.remove(self.key);
            }
        }
    }
}

impl Drop for Member<'_> {
    fn drop(&mut self) {
        self.leave(self.sender.is_some());
    }
}
