//! `get_with`: one load of a key in the cluster.
//!
//! Between clients, the backend's lease decides which client loads. Within a client, the calls for
//! a key are members of its *flight* (single-flight). Each member does its own lookup unless a
//! loader is running, so a hit never waits for another call. The first member that gets the lease
//! runs its loader and shares the result. If that member is dropped, the others begin a new flight.

use core::any::Any;
use core::convert::Infallible;
use core::pin::pin;
use core::sync::atomic::AtomicU64;
use core::time::Duration;
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Either, Shared, select};
use hashbrown::HashMap;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::backend::{Lease, Lookup};
use super::error::{ClientError, LoadError};
use super::options::whole_ttl;
use super::value::{Codec, Encoded};
use super::{Client, count, lock, platform, value};
use crate::cluster::Consistency;
use crate::time::Instant;

impl Client {
    /// Returns the value of a key. If it has none, one client of the cluster runs its `load` and
    /// stores the result; all other calls, also in JavaScript, wait for that.
    ///
    /// ```no_run
    /// # async fn render(_: u32) -> String { String::new() }
    /// # use tidecache::cluster::{Client, ClientError};
    /// # async fn run(cache: Client) -> Result<(), ClientError> {
    /// let page: String = cache.get_with("page:7", render(7)).await?;
    /// # Ok(()) }
    /// ```
    ///
    /// The timeout applies to each request, not to running or awaiting a loader. If the call that
    /// loads is dropped, another call loads. A value is returned but not stored if the key was
    /// written or deleted during the load, or if the cache refuses it. `load` must not wait for its
    /// own key, and runs only while this future is polled.
    ///
    /// A stored value that does not decode as `T`, as after a type change, is deleted and reloaded.
    ///
    /// # Errors
    /// As [`get`](Self::get); and if the loaded value cannot be encoded or its TTL is too long.
    pub async fn get_with<T: Serialize + DeserializeOwned>(
        &self,
        key: &str,
        load: impl Future<Output = T>,
    ) -> Result<T, ClientError> {
        self.try_get_with(key, load.map(Ok::<T, Infallible>)).await.map_err(|error| match error {
            LoadError::Client(error) => error,
            LoadError::Loader(never) => match *never {},
        })
    }

    /// As [`get_with`](Self::get_with), with a loader that may fail. Its error is not stored; the
    /// calls of this client that waited get it, too, and other clients load for themselves.
    ///
    /// # Errors
    /// [`LoadError::Loader`] with the error of the loader, or [`LoadError::Client`].
    pub async fn try_get_with<T, E>(
        &self,
        key: &str,
        load: impl Future<Output = Result<T, E>>,
    ) -> Result<T, LoadError<E>>
    where
        T: Serialize + DeserializeOwned,
        E: Send + Sync + 'static,
    {
        // Set after a value has failed to decode, so that a normal hit is decoded only once.
        let mut is_outdated: Option<IsOutdated> = None;
        let (leader, lease) = loop {
            match self.find_or_lead(key, is_outdated).await? {
                Role::Reader(encoded, counter) => {
                    let value = self.decode(key, &encoded);
                    if value.is_ok() || !value::is_outdated::<T>(self.inner.codec, &encoded) {
                        count(counter);
                        return Ok(value?);
                    }
                    is_outdated = Some(value::is_outdated::<T>);
                }
                Role::Leader(leader, lease) => break (leader, lease),
                // An error of another type cannot be returned, so this call loads for itself.
                Role::Failed(error) => {
                    if let Ok(error) = error.downcast() {
                        return Err(LoadError::Loader(error));
                    }
                }
            }
        };
        let value = match select(pin!(load), self.inner.closed.clone()).await {
            Either::Left((Ok(value), _)) => value,
            Either::Left((Err(error), _)) => {
                count(&self.inner.counts.load_errors);
                let error = Arc::new(error);
                leader.finish(FlightEnd::LoaderFailed(Arc::<E>::clone(&error)));
                return Err(LoadError::Loader(error));
            }
            Either::Right(_) => return Err(ClientError::Closed.into()),
        };
        let encoded = self.encode(key, &value).and_then(|encoded| {
            // A type that cannot read what it writes would otherwise be loaded by every call.
            is_outdated.map(|_| self.decode::<T>(key, &encoded)).transpose()?;
            Ok(encoded)
        });
        self.store(key, (leader, lease), encoded).await?;
        Ok(value)
    }

    /// Returns the value of a key, or makes this call its loader.
    async fn find_or_lead<'a>(
        &'a self,
        key: &'a str,
        is_outdated: Option<IsOutdated>,
    ) -> Result<Role<'a>, ClientError> {
        let (timeout, counts) = (self.check(key)?, &self.inner.counts);
        self.inner.backend.check_ttl(whole_ttl(self.ttl)?)?;
        let is_outdated = |found: &_| is_outdated.is_some_and(|is| is(self.inner.codec, found));
        let mut may_be_late = true;
        loop {
            let mut member = self.inner.flights.join(key);
            if !member.is_loading()
                && let Either::Right((found, _)) =
                    select(member.end(), pin!(self.look_up(key, timeout))).await
            {
                let mut found = found?;
                let is_hit = matches!(&found, Some(Lookup::Found(found)) if !is_outdated(found));
                let leads = !is_hit && member.lead();
                if leads && matches!(found, Some(Lookup::Found(_))) {
                    // Deletes it first: only a missing key gets a lease, which protects new writes.
                    found = match self.inner.backend.delete(key, timeout).await {
                        Ok(_) => self.look_up(key, timeout).await?,
                        Err(_) => None,
                    };
                }
                let lease = match found {
                    Some(Lookup::Found(found)) if is_hit || !is_outdated(&found) => {
                        return Ok(Role::Reader(Arc::new(found), &counts.hits));
                    }
                    Some(Lookup::Lease(lease)) => Some(lease),
                    Some(Lookup::Found(_)) | None => None,
                };
                if leads {
                    count(&counts.misses);
                    count(&counts.loads);
                    return Ok(Role::Leader(member, lease));
                }
                may_be_late = false;
            }
            let role = match member.end().await {
                Err(oneshot::Canceled) => continue,
                // This call may have begun after the write, so it repeats the lookup. It does so
                // only once, since nodes that have just started refuse every loaded value.
                Ok(FlightEnd::Superseded(_)) if core::mem::take(&mut may_be_late) => continue,
                Ok(FlightEnd::Loaded(value) | FlightEnd::Superseded(value)) => {
                    Role::Reader(value, &counts.misses)
                }
                Ok(FlightEnd::LoaderFailed(error)) => {
                    count(&counts.misses);
                    Role::Failed(error)
                }
                Ok(FlightEnd::Failed(error)) => return Err(error),
            };
            count(&counts.coalesced);
            return Ok(role);
        }
    }

    /// Returns the value of a key, also from the near cache, or the lease to load it; `None` if
    /// it is to be loaded without the cache.
    async fn look_up(&self, key: &str, timeout: Duration) -> Result<Option<Lookup>, ClientError> {
        let backend = &self.inner.backend;
        let lookup = async {
            if self.consistency == Consistency::One
                && let Some(found) = backend.get(key, Consistency::One, timeout).await?
            {
                return Ok(Some(Lookup::Found(found)));
            }
            backend.load(key, timeout).await.map(Some)
        };
        let Some(breaker) = &self.inner.breaker else { return lookup.await };
        if breaker.is_open(|| self.probe(key, timeout)) {
            return Ok(None);
        }
        let found = breaker.watch(lookup, timeout).await;
        found.or_else(|error| if error.is_unavailable() { Ok(None) } else { Err(error) })
    }

    /// Reads a key in the background, for the breaker.
    fn probe(&self, key: &str, timeout: Duration) {
        let (inner, key) = (Arc::clone(&self.inner), key.to_owned());
        // Without a runtime there is no probe, and the breaker closes by itself.
        let _ = platform::spawn(async move {
            if let Some(breaker) = &inner.breaker {
                let read = inner.backend.get(&key, Consistency::Quorum, timeout);
                let _ = breaker.watch(read, timeout).await;
            }
        });
    }

    /// Stores a loaded value if there is a lease, and gives it to the calls that wait.
    async fn store(
        &self,
        key: &str,
        (leader, lease): (Member<'_>, Option<Box<dyn Lease>>),
        value: Result<Encoded, ClientError>,
    ) -> Result<(), ClientError> {
        let value = match value {
            Ok(value) => Arc::new(value),
            Err(error) => {
                leader.finish(FlightEnd::Failed(error.clone()));
                return Err(error);
            }
        };
        let (ttl, timeout) = (whole_ttl(self.ttl)?, self.check(key)?);
        let stored = match lease {
            Some(lease) => Some(lease.fill(Encoded::clone(&value), ttl, timeout).await),
            None => None,
        };
        if !matches!(stored, Some(Ok(true))) {
            count(&self.inner.counts.unstored);
        }
        leader.finish(match stored {
            Some(Ok(false)) => FlightEnd::Superseded(value),
            _ => FlightEnd::Loaded(value),
        });
        match stored {
            // These are programming errors. After other failures the caller still gets the value.
            Some(Err(
                error @ (ClientError::TtlTooLong { .. } | ClientError::InvalidArgument(_)),
            )) => Err(error),
            _ => Ok(()),
        }
    }
}

/// Returns whether a stored value has another shape than the caller's type.
type IsOutdated = fn(Codec, &Encoded) -> bool;

/// The next step of a call after the lookup.
enum Role<'a> {
    /// Decode this value, and increment this counter unless the value is outdated.
    Reader(Arc<Encoded>, &'a AtomicU64),
    /// Run its loader.
    Leader(Member<'a>, Option<Box<dyn Lease>>),
    /// Return this error of another call's loader.
    Failed(Arc<dyn Any + Send + Sync>),
}

/// The result of a flight.
#[derive(Clone)]
enum FlightEnd {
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
    /// `None` once the member that loads has taken it.
    sender: Mutex<Option<oneshot::Sender<FlightEnd>>>,
    end: Shared<oneshot::Receiver<FlightEnd>>,
}

/// A call in a flight.
struct Member<'a> {
    flights: &'a Flights,
    key: &'a str,
    flight: Arc<Flight>,
    /// Only the member that loads has it.
    sender: Option<oneshot::Sender<FlightEnd>>,
}

impl Flights {
    /// Joins the flight of a key, or begins one.
    fn join<'a>(&'a self, key: &'a str) -> Member<'a> {
        let mut open = lock(&self.0);
        let (flight, members) = open.entry_ref(key).or_insert_with(|| {
            let (sender, receiver) = oneshot::channel();
            (Arc::new(Flight { sender: Mutex::new(Some(sender)), end: receiver.shared() }), 0)
        });
        *members += 1;
        Member { flights: self, key, flight: Arc::clone(flight), sender: None }
    }

    /// Stops new calls from joining the flight of a key, since the key is being written.
    pub(super) fn detach(&self, key: &str) {
        lock(&self.0).remove(key);
    }

    /// Stops new calls from joining any flight.
    pub(super) fn detach_all(&self) {
        lock(&self.0).clear();
    }
}

impl Member<'_> {
    /// Whether a member has begun to load.
    fn is_loading(&self) -> bool {
        lock(&self.flight.sender).is_none()
    }

    /// Makes this member the one that loads; returns false if there is another.
    fn lead(&mut self) -> bool {
        self.sender = lock(&self.flight.sender).take();
        self.sender.is_some()
    }

    /// Returns the result of the flight, or an error if the member that loads is dropped.
    fn end(&self) -> Shared<oneshot::Receiver<FlightEnd>> {
        self.flight.end.clone()
    }

    /// Gives the other members the result, after no further call can join.
    fn finish(mut self, end: FlightEnd) {
        self.leave(true);
        // It fails if no other call waits.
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

/// The circuit breaker of `load_when_unavailable`: while the cache does not answer, `get_with`
/// loads at once. Other calls ignore it, so writes and deletes are always sent or fail.
///
/// `src/ts/cluster/client/breaker.ts` has the same rules.
pub(super) struct Breaker(Mutex<BreakerState>);

struct BreakerState {
    failures: u32,
    answered_at: Instant,
    open_until: Instant,
    probe_at: Instant,
}

impl Breaker {
    pub(super) const fn new() -> Self {
        let [answered_at, open_until, probe_at] = [Instant::ORIGIN; 3];
        Self(Mutex::new(BreakerState { failures: 0, answered_at, open_until, probe_at }))
    }

    /// Whether it is open. While it is, this calls `probe` at most once in [`PROBE_EVERY`].
    fn is_open(&self, probe: impl FnOnce()) -> bool {
        let (mut state, now) = (lock(&self.0), platform::now().instant);
        let is_open = state.failures >= FAILURES_MAX && now <= state.open_until;
        if is_open && now >= state.probe_at {
            state.probe_at = now + PROBE_EVERY;
            drop(state);
            probe();
        }
        is_open
    }

    /// Runs a call and records its result. A failure counts only if it was slow and no call
    /// succeeded meanwhile: an overloaded or partly available cache is still useful.
    async fn watch<T>(
        &self,
        call: impl Future<Output = Result<T, ClientError>>,
        timeout: Duration,
    ) -> Result<T, ClientError> {
        let start = platform::now().instant;
        let result = call.await;
        let (mut state, now) = (lock(&self.0), platform::now().instant);
        let is_silent = state.answered_at <= start && now >= start + timeout / 2;
        match &result {
            Ok(_) => (state.failures, state.answered_at) = (0, now),
            Err(error) if error.is_unavailable() && is_silent => {
                state.failures = state.failures.saturating_add(1);
                state.open_until = now + timeout + OPEN_MAX;
            }
            Err(_) => {}
        }
        result
    }
}

const FAILURES_MAX: u32 = 3;
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// The breaker closes after this time without a failure, so a call after a pause tries the cache.
const OPEN_MAX: Duration = Duration::from_secs(10);
