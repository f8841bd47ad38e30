//! Calls of `get_with` for one key share a lookup and a loader.
//!
//! The first call for a key leads a *flight*: it looks the key up, runs its loader if it gets the
//! lease, and stores the value. Other calls wait for the end of the flight. If the leader is
//! dropped, one of them leads the next flight with its own loader.
//!
//! A value that the leader has *found* may be too old for a call that joined it:
//! 1. the leader's read is answered with version 1;
//! 2. another client writes version 2, which is acknowledged;
//! 3. a call begins and joins the flight, whose answer is still on its way.
//!
//! So such a call takes a found value only from a flight that began after it: the next one.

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
    Found(Arc<Encoded>),
    Loaded(Arc<Encoded>),
    LoaderFailed(Arc<dyn Any + Send + Sync>),
    Failed(ClientError),
}

/// The flights that calls may join.
#[derive(Default)]
pub(super) struct Flights(Mutex<OpenFlights>);

#[derive(Default)]
struct OpenFlights {
    by_key: HashMap<String, (u64, PendingEnd)>,
    /// The number of the newest flight.
    newest: u64,
}

type PendingEnd = Shared<oneshot::Receiver<FlightEnd>>;

/// The call that leads a flight. To drop it ends the flight without a result.
pub(super) struct Leader<'a> {
    flights: &'a Flights,
    pub(super) key: &'a str,
    number: u64,
    end: Option<oneshot::Sender<FlightEnd>>,
}

impl Flights {
    /// Lets no further call join the flight of a key, since the key is being written.
    pub(super) fn detach(&self, key: &str) {
        lock(&self.0).by_key.remove(key);
    }

    /// Lets no further call join any flight.
    pub(super) fn detach_all(&self) {
        lock(&self.0).by_key.clear();
    }

    /// Returns the end of the flight of `key`, and whether it began after this call; or the lead of
    /// a new flight. `begun` keeps the number of the newest flight when the call began.
    pub(super) fn join<'a>(
        &'a self,
        key: &'a str,
        begun: &mut Option<u64>,
    ) -> Result<(PendingEnd, bool), Leader<'a>> {
        let mut open = lock(&self.0);
        let begun = *begun.get_or_insert(open.newest);
        if let Some((number, end)) = open.by_key.get(key) {
            return Ok((end.clone(), *number > begun));
        }
        open.newest += 1;
        let (number, (sender, receiver)) = (open.newest, oneshot::channel());
        open.by_key.insert(key.into(), (number, receiver.shared()));
        Err(Leader { flights: self, key, number, end: Some(sender) })
    }
}

impl Leader<'_> {
    /// Gives the waiting calls the result, after no further call can join.
    pub(super) fn end(mut self, end: FlightEnd) {
        let sender = self.end.take();
        drop(self);
        // It fails if nobody waits.
        let _ = sender.map(|sender| sender.send(end));
    }
}

impl Drop for Leader<'_> {
    fn drop(&mut self) {
        let mut open = lock(&self.flights.0);
        if open.by_key.get(self.key).is_some_and(|(number, _)| *number == self.number) {
            open.by_key.remove(self.key);
        }
    }
}
