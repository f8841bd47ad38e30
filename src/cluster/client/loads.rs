//! `get_with`: one load of a key in the cluster.
//!
//! Between clients, a lease decides which client loads: that of the key if it is missing, or that
//! of `refresh.rs`. Within a client, the calls for a key share a flight (`flights.rs`). A call
//! 1. looks the key up, so a hit never waits for another call (`find_or_lead`);
//! 2. as the leader of the flight, gets the right to store and the tokens of its tags (`prepare`);
//! 3. runs its loader (`run`), stores the value and shares it (`store`).

use core::any::Any;
use core::convert::Infallible;
use core::future::poll_fn;
use core::mem;
use core::pin::pin;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::{Either, select};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::backend::{Backend, Lease, Lookup};
use super::breaker::Breaker;
use super::entry::{Entry, Freshness};
use super::error::{ClientError, LoadError};
use super::flights::{FlightEnd, Member, Served, UNSHARED};
use super::markers::check_tags;
use super::options::whole_ttl;
use super::refresh::{REFRESH_MAX, Refresh, Turn};
use super::value::{Codec, Encoded};
use super::{Client, count, platform, value};
use crate::cluster::Consistency;
use crate::local::future::MaybeSend;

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
    /// Within [`stale_while_revalidate`](super::ClientBuilder::stale_while_revalidate), the call
    /// that refreshes an entry waits for its `load`, and all others get the stale value at once.
    /// With [`get_or_load`](Self::get_or_load) no call waits.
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
        self.try_get_with(key, load.map(Ok::<T, Infallible>)).await.map_err(client_error)
    }

    /// As [`get_with`](Self::get_with), with a loader that may fail. Its error is not stored; the
    /// calls of this client that waited get it, too, and other clients load for themselves. Within
    /// a stale window, all of them get the stale value instead.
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
        self.get_or_run(key, load, None).await
    }

    /// As [`get_with`](Self::get_with), with a loader that can outlive the call. Within
    /// [`stale_while_revalidate`](super::ClientBuilder::stale_while_revalidate) it returns the
    /// stale value at once, and runs `load` in a task, for a minute at most.
    ///
    /// # Errors
    /// As [`get_with`](Self::get_with).
    pub async fn get_or_load<T: Serialize + DeserializeOwned + MaybeSend + 'static>(
        &self,
        key: &str,
        load: impl Future<Output = T> + MaybeSend + 'static,
    ) -> Result<T, ClientError> {
        self.try_get_or_load(key, load.map(Ok::<T, Infallible>)).await.map_err(client_error)
    }

    /// As [`get_or_load`](Self::get_or_load), with a loader that may fail. An error in the
    /// background only counts in [`load_errors`](super::ClientStats::load_errors).
    ///
    /// # Errors
    /// As [`try_get_with`](Self::try_get_with).
    pub async fn try_get_or_load<T, E>(
        &self,
        key: &str,
        load: impl Future<Output = Result<T, E>> + MaybeSend + 'static,
    ) -> Result<T, LoadError<E>>
    where
        T: Serialize + DeserializeOwned + MaybeSend + 'static,
        E: Send + Sync + 'static,
    {
        let spawn = |client: Self, leader: Member, load| {
            platform::spawn(async move {
                let refresh = async {
                    if let Ok(Turn::Load(permit)) =
                        client.prepare(leader.key(), Need::Refresh).await
                    {
                        let _ = client.run(leader, permit, load, false).await;
                    }
                };
                // No caller can drop this loader, which would block its key for good if it hung.
                let end = platform::now().instant + REFRESH_MAX;
                let mut alarm = platform::Alarm::default();
                select(pin!(refresh), poll_fn(|context| alarm.poll_until(end, context))).await;
            })
        };
        self.get_or_run(key, load, Some(spawn)).await
    }

    /// Returns the value of a key, or runs `load`: with `spawn` if a stale value may be served.
    async fn get_or_run<T, E, F>(
        &self,
        key: &str,
        load: F,
        spawn: Option<Spawn<F>>,
    ) -> Result<T, LoadError<E>>
    where
        T: Serialize + DeserializeOwned,
        E: Send + Sync + 'static,
        F: Future<Output = Result<T, E>>,
    {
        // Set after a value has failed to decode, so that a normal hit is decoded only once.
        let mut is_outdated: Option<IsOutdated> = None;
        let (leader, permit) = loop {
            match self.find_or_lead(key, is_outdated, spawn.is_some()).await? {
                Role::Reader(served, leader) => {
                    let value = self.decode(key, &served.value);
                    if value.is_ok() || !value::is_outdated::<T>(self.inner.codec, &served.value) {
                        self.count_served(&served);
                        if let (Ok(_), Some(spawn), Some(leader)) = (&value, spawn, leader) {
                            spawn(self.clone(), leader, load)?;
                        }
                        return Ok(value?);
                    }
                    is_outdated = Some(value::is_outdated::<T>);
                }
                Role::Leader(leader, permit) => break (leader, permit),
                // An error of another type cannot be returned, so this call loads for itself.
                Role::Failed(error) => {
                    if let Ok(error) = error.downcast() {
                        return Err(LoadError::Loader(error));
                    }
                }
            }
        };
        count(&self.inner.counts.misses);
        let (value, is_stale) = self.run(leader, permit, load, is_outdated.is_some()).await?;
        if is_stale {
            count(&self.inner.counts.stale_hits);
        }
        Ok(value)
    }

    fn count_served(&self, served: &Served) {
        let counts = &self.inner.counts;
        count(if served.is_hit { &counts.hits } else { &counts.misses });
        if served.is_stale {
            count(&counts.stale_hits);
        }
    }

    /// Returns the value of a key, or makes this call its loader.
    async fn find_or_lead(
        &self,
        key: &str,
        is_outdated: Option<IsOutdated>,
        can_spawn: bool,
    ) -> Result<Role, ClientError> {
        self.check(key)?;
        check_tags(&self.tags)?;
        self.backend().check_ttl(whole_ttl(self.ttl)?)?;
        let is_outdated = |found: &_| is_outdated.is_some_and(|is| is(self.inner.codec, found));
        if let Some(value) = self.near_hit(key).await.filter(|value| !is_outdated(value)) {
            return Ok(Role::Reader(Served::found(value, Freshness::Fresh, UNSHARED), None));
        }
        let (began, mut consistency) = (self.inner.flights.step(), self.consistency);
        loop {
            let mut member = self.inner.flights.join(key);
            // A call starts over after a change, which a single replica may have missed.
            let consistency = mem::replace(&mut consistency, Consistency::Quorum);
            let lookup = pin!(self.look_up(key, consistency, member.is_loading()));
            if let Either::Right((found, _)) = select(member.end(), lookup).await {
                let need = match found? {
                    Found::Entry(entry) if is_outdated(&entry.value) => Need::Delete,
                    Found::Entry(Entry { value, freshness, .. }) => {
                        let served = Served::found(value, freshness, UNSHARED);
                        let leads = served.is_stale && member.lead();
                        if served.is_hit && (can_spawn || !leads) {
                            return Ok(Role::Reader(served, leads.then_some(member)));
                        }
                        Need::Refresh
                    }
                    Found::Lease(lease) => Need::Nothing(Target::Missing(lease)),
                    Found::Nothing => Need::Nothing(Target::Nowhere),
                };
                if member.lead() {
                    // Boxed, since this large future would otherwise enlarge that of every hit.
                    match Box::pin(self.prepare(key, need)).await? {
                        Turn::Load(permit) => return Ok(Role::Leader(member, permit)),
                        Turn::Serve(served) if is_outdated(&served.value) => {
                            return Ok(Role::Leader(member, Permit::default()));
                        }
                        Turn::Serve(served) => {
                            member.finish(FlightEnd::Served(served.clone()));
                            return Ok(Role::Reader(served, None));
                        }
                        Turn::Restart => continue,
                    }
                }
            }
            let role = match member.end().await {
                Ok(FlightEnd::Served(served)) if began < served.step => Role::Reader(served, None),
                Ok(FlightEnd::Served(_)) | Err(_) => continue,
                Ok(FlightEnd::LoaderFailed(error)) => {
                    count(&self.inner.counts.misses);
                    Role::Failed(error)
                }
                Ok(FlightEnd::Failed(error)) => return Err(error),
            };
            count(&self.inner.counts.coalesced);
            return Ok(role);
        }
    }

    /// Returns the entry of a key, or the lease to load it. A call that `joins` a load only reads.
    async fn look_up(
        &self,
        key: &str,
        consistency: Consistency,
        joins: bool,
    ) -> Result<Found, ClientError> {
        let (backend, breaker) = (self.backend(), self.inner.breaker.as_ref());
        if breaker.is_some_and(|breaker| breaker.is_open(|| self.probe(key))) {
            return Ok(Found::Nothing);
        }
        let is_one = consistency == Consistency::One;
        let consistency = if is_one { consistency } else { Consistency::Quorum };
        let lookup = async {
            if (joins || is_one)
                && let Some(entry) = self.read_entry(key, consistency).await?
            {
                return Ok(Found::Entry(entry));
            }
            if joins {
                return Ok(Found::Nothing);
            }
            Ok(match backend.load(key, self.timeout).await? {
                Lookup::Found(found) => Found::Entry(self.validate(key, found, consistency).await?),
                Lookup::Lease(lease) => Found::Lease(lease),
            })
        };
        match Breaker::watch(breaker, lookup, self.timeout).await {
            Err(error) if error.is_unavailable() && (joins || breaker.is_some()) => {
                Ok(Found::Nothing)
            }
            found => found,
        }
    }

    /// Reads a key in the background, for the breaker.
    fn probe(&self, key: &str) {
        let (Self { inner, timeout, .. }, key) = (self.clone(), key.to_owned());
        // Without a runtime there is no probe, and the breaker closes by itself.
        let _ = platform::spawn(async move {
            let read = inner.backend.get(&key, Consistency::Quorum, timeout);
            let _ = Breaker::watch(inner.breaker.as_ref(), read, timeout).await;
        });
    }

    /// Gets the right to store a value, and reads the tokens of its tags before it is computed.
    async fn prepare(&self, key: &str, need: Need) -> Result<Turn<Permit>, ClientError> {
        let backend = self.backend();
        let turn = async {
            let target = match need {
                Need::Nothing(Target::Nowhere) => return Ok(Turn::Load(Permit::default())),
                Need::Nothing(target) => target,
                // Only a missing key gets a lease, which protects new writes.
                Need::Delete if backend.delete(key, self.timeout).await.is_ok() => {
                    match self.look_up(key, Consistency::Quorum, false).await? {
                        Found::Entry(Entry { value, freshness: Freshness::Fresh, .. }) => {
                            return Ok(Turn::Serve(Served::found(
                                value,
                                Freshness::Fresh,
                                UNSHARED,
                            )));
                        }
                        Found::Lease(lease) => Target::Missing(lease),
                        Found::Entry(_) | Found::Nothing => Target::Nowhere,
                    }
                }
                Need::Delete => Target::Nowhere,
                Need::Refresh => match self.claim_refresh(key).await? {
                    Turn::Load(refresh) => Target::Stale(refresh),
                    Turn::Serve(served) => return Ok(Turn::Serve(served)),
                    Turn::Restart => return Ok(Turn::Restart),
                },
            };
            let tags = self.tokens(&self.tags, self.life(self.ttl)).await?;
            Ok(Turn::Load(Permit { target, tags }))
        };
        turn.await.or_else(|error: ClientError| {
            let may_load = match &error {
                // A cache that is full or read-only stores no marker, but has answered the lookup.
                ClientError::Quorum(failure) if failure.is_write => true,
                ClientError::Engine(_) => true,
                _ => error.is_unavailable() && self.inner.breaker.is_some(),
            };
            if may_load { Ok(Turn::Load(Permit::default())) } else { Err(error) }
        })
    }

    /// Runs a loader and ends its flight. Returns the value, and whether it is a stale one.
    async fn run<T: Serialize + DeserializeOwned, E: Send + Sync + 'static>(
        &self,
        leader: Member,
        permit: Permit,
        load: impl Future<Output = Result<T, E>>,
        was_outdated: bool,
    ) -> Result<(T, bool), LoadError<E>> {
        let (key, step) = (leader.key(), self.inner.flights.next_step());
        count(&self.inner.counts.loads);
        let loaded = match select(pin!(load), self.inner.closed.clone()).await {
            Either::Left((loaded, _)) => loaded,
            Either::Right(_) => return Err(ClientError::Closed.into()),
        };
        let value = match loaded {
            Ok(value) => value,
            Err(error) => {
                count(&self.inner.counts.load_errors);
                if matches!(&permit.target, Target::Stale(refresh) if refresh.has_fallback)
                    && let Some(served) = Box::pin(self.fall_back(key)).await
                    && let Ok(value) = self.decode(key, &served.value)
                {
                    let is_stale = served.is_stale;
                    leader.finish(FlightEnd::Served(served));
                    return Ok((value, is_stale));
                }
                let error = Arc::new(error);
                leader.finish(FlightEnd::LoaderFailed(Arc::<E>::clone(&error)));
                return Err(LoadError::Loader(error));
            }
        };
        let encoded = self.encode(key, &value).and_then(|encoded| {
            // A type that cannot read what it writes would otherwise be loaded by every call.
            was_outdated.then(|| self.decode::<T>(key, &encoded)).transpose()?;
            Ok(encoded)
        });
        self.store(leader, permit, encoded, step).await?;
        Ok((value, false))
    }

    /// Stores a value whose loader began at `load_step`, and gives it to the calls that wait.
    async fn store(
        &self,
        leader: Member,
        permit: Permit,
        value: Result<Encoded, ClientError>,
        load_step: u64,
    ) -> Result<(), ClientError> {
        let value = match value {
            Ok(value) => Arc::new(value),
            Err(error) => {
                leader.finish(FlightEnd::Failed(error.clone()));
                return Err(error);
            }
        };
        let store_step = self.inner.flights.next_step();
        let stored = self.fill(leader.key(), permit, &value).await;
        if !matches!(stored, Ok(Some(true))) {
            count(&self.inner.counts.unstored);
        }
        // After other failures than a change, another load could not be stored either.
        let step = if matches!(stored, Ok(Some(false))) { load_step } else { store_step };
        leader.finish(FlightEnd::Served(Served { value, is_hit: false, is_stale: false, step }));
        match stored {
            // These are programming errors. After other failures the caller still gets the value.
            Err(error @ (ClientError::TtlTooLong { .. } | ClientError::InvalidArgument(_))) => {
                Err(error)
            }
            _ => Ok(()),
        }
    }

    /// Writes a loaded value, and releases its lease. Returns `false` if the key or a tag has
    /// changed during the load, and `None` if there is no right to write.
    async fn fill(
        &self,
        key: &str,
        Permit { target, tags }: Permit,
        value: &Encoded,
    ) -> Result<Option<bool>, ClientError> {
        if !self.are_current(&tags, Consistency::Quorum).await? {
            return Ok(Some(false));
        }
        let (value, life) = self.wrap(value.clone(), whole_ttl(self.ttl)?, tags);
        let write = match &target {
            Target::Nowhere => return Ok(None),
            Target::Missing(lease) => lease.fill(value, life, self.timeout),
            Target::Stale(refresh) => {
                self.backend().replace(key, refresh.held, value, life, self.timeout)
            }
        };
        write.await.map(Some)
    }
}

fn client_error(error: LoadError<Infallible>) -> ClientError {
    match error {
        LoadError::Client(error) => error,
        LoadError::Loader(never) => match *never {},
    }
}

/// Returns whether a stored value has another shape than the caller's type.
type IsOutdated = fn(Codec, &Encoded) -> bool;

/// Runs a loader in the background, as the leader of its flight.
type Spawn<F> = fn(Client, Member, F) -> Result<(), ClientError>;

/// The result of a lookup.
enum Found {
    Entry(Entry),
    Lease(Box<dyn Lease>),
    /// The cache is unavailable, or the call joins a load.
    Nothing,
}

/// The next step of a call after the lookup.
enum Role {
    /// Decode this value. With a leader, refresh it in the background.
    Reader(Served, Option<Member>),
    /// Run its loader.
    Leader(Member, Permit),
    /// Return this error of another call's loader.
    Failed(Arc<dyn Any + Send + Sync>),
}

/// What a leader has to do to get a [`Target`].
enum Need {
    Nothing(Target),
    /// Delete an entry of another shape.
    Delete,
    /// Claim the refresh of a stale or invalidated entry.
    Refresh,
}

/// Where a loaded value may be stored, and the tokens that its tags had before the load.
#[derive(Default)]
struct Permit {
    target: Target,
    tags: Vec<(String, u64)>,
}

#[derive(Default)]
enum Target {
    #[default]
    Nowhere,
    Missing(Box<dyn Lease>),
    Stale(Refresh),
}
