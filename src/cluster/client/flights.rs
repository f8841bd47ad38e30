//! Single-flight: the calls of one client for a key are members of its *flight*.
//!
//! One member leads: it runs its loader and shares the result. If it is dropped, the others begin a
//! new flight. While another client loads the key, a task leads (`claims.rs`). When it is time to
//! load, the task *offers* the lead to the calls.
//!
//! The result may be too old for a member that joined late:
//! 1. the leader's value is stored, and the acknowledgement is on its way;
//! 2. another client's `delete` finishes;
//! 3. a call begins, and joins the flight.
//!
//! So a counter of *steps* orders these events. A result has the last step at which it is known to
//! have been current, and calls that began later start over. The exception is a value that cannot
//! be stored, such as one that is too large: a call that began after the `delete` still gets it.
//!
//! A loader that has run for [`LOST_AFTER`] may never end, so a new call begins another flight, as
//! another client would. [`Repeats`] limits this. When a call then stores or finds a value, it
//! *overtakes* the lost loads of its key: their leaders return that value, and the other members
//! start over.

use core::any::Any;
use core::future::poll_fn;
use core::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};
use core::task::Poll;
use core::time::Duration;
use std::sync::{Arc, Mutex, OnceLock};

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::Shared;
use futures::task::AtomicWaker;
use hashbrown::HashMap;

use super::backend::{Held, Lease};
use super::entry::Freshness;
use super::value::Encoded;
use super::{ClientError, lock};
use crate::local::sync::{LOST_AFTER, Repeats};
use crate::time::Instant;

/// The flights of a client.
#[derive(Default)]
pub(super) struct Flights {
    open: Arc<Mutex<OpenFlights>>,
    step: AtomicU64,
    repeats: Repeats,
    /// Replaces [`LOST_AFTER`], for tests.
    lost_after: Option<Duration>,
    /// The running loaders by key, also those whose flights no call can join.
    loaders: Mutex<HashMap<String, Vec<Loader>>>,
}

/// A running loader: when it counts as lost, and where its leader gets the value of a later call.
struct Loader {
    lost_at: Instant,
    value: oneshot::Sender<Arc<Encoded>>,
}

/// The entry of a running loader in its [`Flights`]. Dropping it removes the entry.
pub(super) struct RunningLoader<'a> {
    flights: &'a Flights,
    key: &'a str,
    /// Resolves with a current value if the loader is lost and overtaken.
    pub(super) overtaken: oneshot::Receiver<Arc<Encoded>>,
}

impl Drop for RunningLoader<'_> {
    fn drop(&mut self) {
        self.overtaken.close();
        self.flights.take_loaders(self.key, |loader| loader.value.is_canceled());
    }
}

/// The flights that calls may join.
type OpenFlights = HashMap<String, Arc<Flight>>;

struct Flight {
    key: String,
    /// It changes under the lock of the open flights.
    members: AtomicUsize,
    /// Woken when one member is left.
    alone: AtomicWaker,
    /// `None` once a member has taken it.
    lead: Mutex<Option<Lead>>,
    offer: Mutex<Option<(Lead, Target)>>,
    /// Resolves when the first leader has made an offer, or is gone.
    offered: Shared<oneshot::Receiver<()>>,
    end: Shared<oneshot::Receiver<FlightEnd>>,
    /// When its loader counts as lost; unset until that runs.
    lost_at: OnceLock<Instant>,
}

/// The right to end a flight.
struct Lead {
    end: oneshot::Sender<FlightEnd>,
    /// Dropping it resolves [`Flight::offered`].
    offered: Option<oneshot::Sender<()>>,
}

/// A call or a task in a flight.
pub(super) struct Member {
    open: Arc<Mutex<OpenFlights>>,
    flight: Arc<Flight>,
    lead: Option<Lead>,
}

impl Flights {
    pub(super) fn new(lost_after: Option<Duration>) -> Self {
        Self { lost_after, ..Self::default() }
    }

    /// Joins the flight of a key, or begins one.
    pub(super) fn join(&self, key: &str) -> Member {
        let mut open = lock(&self.open);
        let flight = open.entry_ref(key).or_insert_with(|| {
            let ((end, has_ended), (offered, is_offered)) =
                (oneshot::channel(), oneshot::channel());
            Arc::new(Flight {
                key: key.into(),
                members: AtomicUsize::new(0),
                alone: AtomicWaker::new(),
                lead: Mutex::new(Some(Lead { end, offered: Some(offered) })),
                offer: Mutex::new(None),
                offered: is_offered.shared(),
                end: has_ended.shared(),
                lost_at: OnceLock::new(),
            })
        });
        flight.members.fetch_add(1, SeqCst);
        Member { open: Arc::clone(&self.open), flight: Arc::clone(flight), lead: None }
    }

    /// Like [`Self::join`], but begins a new flight if the loader is lost and may be repeated.
    pub(super) fn join_unless_lost(&self, key: &str, now: impl FnOnce() -> Instant) -> Member {
        let member = self.join(key);
        let is_repeated = member.flight.lost_at.get().is_some_and(|&lost_at| {
            let now = now();
            lost_at <= now && self.repeats.take(now)
        });
        if is_repeated {
            member.detach();
            return self.join(key);
        }
        member
    }

    /// Notes that the loader of a flight begins `now`.
    pub(super) fn begin_load<'a>(&'a self, leader: &'a Member, now: Instant) -> RunningLoader<'a> {
        let lost_after = self.lost_after.unwrap_or(LOST_AFTER);
        let lost_at = *leader.flight.lost_at.get_or_init(|| now + lost_after);
        let (key, (value, overtaken)) = (leader.key(), oneshot::channel());
        lock(&self.loaders).entry_ref(key).or_default().push(Loader { lost_at, value });
        RunningLoader { flights: self, key, overtaken }
    }

    /// Gives the leaders of the lost loads of a key its current value.
    pub(super) fn overtake(&self, key: &str, value: &Encoded, now: impl Fn() -> Instant) {
        for loader in self.take_loaders(key, |loader| loader.lost_at <= now()) {
            self.repeats.note_win();
            // It fails if the loader has just ended.
            let _ = loader.value.send(Arc::new(value.clone()));
        }
    }

    fn take_loaders(&self, key: &str, is_meant: impl FnMut(&mut Loader) -> bool) -> Vec<Loader> {
        let mut loaders = lock(&self.loaders);
        let Some(of_key) = loaders.get_mut(key) else { return Vec::new() };
        let taken = of_key.extract_if(.., is_meant).collect();
        if of_key.is_empty() {
            loaders.remove(key);
        }
        taken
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

    /// Whether the flight has had a leader.
    pub(super) fn is_led(&self) -> bool {
        lock(&self.flight.lead).is_none()
    }

    /// Makes this member the leader; returns false if there is another.
    pub(super) fn lead(&mut self) -> bool {
        self.lead = self.lead.take().or_else(|| lock(&self.flight.lead).take());
        self.lead.is_some()
    }

    /// Returns a new member that leads in place of this one.
    pub(super) fn delegate(&mut self) -> Self {
        let _open = lock(&self.open);
        self.flight.members.fetch_add(1, SeqCst);
        let (open, flight) = (Arc::clone(&self.open), Arc::clone(&self.flight));
        Self { open, flight, lead: self.lead.take() }
    }

    /// Leaves the lead and the right to load to the first member that takes them.
    pub(super) fn offer(mut self, target: Target) {
        let offered = self.lead.as_mut().and_then(|lead| lead.offered.take());
        *lock(&self.flight.offer) = self.lead.take().map(|lead| (lead, target));
        drop(offered);
    }

    /// Waits for an offer, and leads if it is the first to take it. `None` if it has to follow.
    pub(super) async fn take_offer(&mut self) -> Option<Target> {
        let _ = self.flight.offered.clone().await;
        let (lead, target) = lock(&self.flight.offer).take()?;
        self.lead = Some(lead);
        Some(target)
    }

    pub(super) fn has_others(&self) -> bool {
        self.flight.members.load(SeqCst) > 1
    }

    /// Returns a future that resolves when the flight has at most one member.
    pub(super) fn alone(&self) -> impl Future<Output = ()> + Send + Unpin + use<> {
        let flight = Arc::clone(&self.flight);
        poll_fn(move |context| {
            flight.alone.register(context.waker());
            if flight.members.load(SeqCst) > 1 { Poll::Pending } else { Poll::Ready(()) }
        })
    }

    /// Returns the result of the flight, or an error if its leader is dropped.
    pub(super) fn end(&self) -> Shared<oneshot::Receiver<FlightEnd>> {
        self.flight.end.clone()
    }

    /// Stops new calls from joining this flight.
    pub(super) fn detach(&self) {
        self.remove_from(&mut lock(&self.open));
    }

    /// Gives the other members the result, after no further call can join.
    pub(super) fn finish(mut self, end: FlightEnd) {
        self.detach();
        // It fails if no other call waits.
        let _ = self.lead.take().map(|lead| lead.end.send(end));
    }

    fn remove_from(&self, open: &mut OpenFlights) {
        if open.get(self.key()).is_some_and(|flight| Arc::ptr_eq(flight, &self.flight)) {
            open.remove(self.key());
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        let mut open = lock(&self.open);
        let left = self.flight.members.fetch_sub(1, SeqCst) - 1;
        if left == 0 || self.lead.is_some() {
            self.remove_from(&mut open);
        }
        drop(open);
        if left == 1 {
            self.flight.alone.wake();
        }
    }
}

/// Where a loaded value may be stored.
pub(super) enum Target {
    /// Under a missing key.
    Missing(Box<dyn Lease>),
    /// Over an entry. It `has_fallback` if that could be served when the loader fails.
    Stale { held: Held, has_fallback: bool, lease: Option<Box<dyn Lease>> },
    /// Nowhere, since another client holds the lease, and waiting for it is of no use.
    Freed { has_fallback: bool },
    /// Nowhere, since the key has a hold, or an entry that this client can neither use nor replace.
    Occupied,
    /// Nowhere, since the cache does not answer or takes no writes.
    Unavailable,
}

impl Target {
    pub(super) const fn has_lease(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Stale { lease: Some(_), .. })
    }

    /// Returns the failure because of which the load runs without a real lease or guard.
    pub(super) fn lease_failure(&self) -> Option<ClientError> {
        match self {
            Self::Missing(lease) | Self::Stale { lease: Some(lease), .. } => lease.failure(),
            _ => None,
        }
    }

    pub(super) const fn has_fallback(&self) -> bool {
        matches!(self, Self::Stale { has_fallback: true, .. } | Self::Freed { has_fallback: true })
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

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use super::*;

    #[test]
    fn a_load_that_has_run_for_five_minutes_is_repeated_at_most_once_a_minute() {
        let flights = Flights::default();
        let at = |seconds| Instant::from_nanos(0) + Duration::from_secs(seconds);
        let load = |key, seconds| {
            let mut member = flights.join_unless_lost(key, || at(seconds));
            let begin = |leader: &Member| drop(flights.begin_load(leader, at(seconds)));
            member.lead().then_some(member).inspect(begin)
        };
        let lost = [load("a", 0), load("b", 0)];
        assert!(load("a", 299).is_none());
        let repeat = load("a", 300);
        assert!(repeat.is_some());
        assert!(load("b", 359).is_none());
        assert!(load("b", 360).is_some());
        drop(lost);
        assert!(load("a", 599).is_none(), "later calls wait for the repeat");
    }

    #[test]
    fn a_value_overtakes_only_the_lost_loads_of_its_key_and_allows_the_next_repeat() {
        let flights = Flights::default();
        let at = |seconds| Instant::from_nanos(0) + Duration::from_secs(seconds);
        let (a, b) = (flights.join("a"), flights.join("b"));
        let mut lost = [flights.begin_load(&a, at(0)), flights.begin_load(&b, at(0))];
        let value = Encoded { bytes: vec![1], flags: 0 };
        let mut are_overtaken = |seconds| {
            flights.overtake("a", &value, || at(seconds));
            lost.each_mut().map(|it| it.overtaken.try_recv().is_ok_and(|value| value.is_some()))
        };
        assert_eq!(are_overtaken(299), [false, false]);
        assert!(flights.repeats.take(at(300)));
        assert_eq!(are_overtaken(300), [true, false]);
        assert!(flights.repeats.take(at(300)));
        drop(lost);
        assert!(lock(&flights.loaders).is_empty());
    }
}
