//! `get_with`: one load of a key in the cluster.

use core::any::Any;
use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use futures::FutureExt;
use futures::channel::oneshot;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::backend::{Lease, Lookup};
use super::error::{ClientError, LoadError};
use super::flights::{FlightEnd, Leader};
use super::handle::{Client, count};
use super::options::whole_ttl;
use super::value::Encoded;
use crate::cluster::Consistency;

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
    /// The timeout applies to each request, not to the loader or to the wait for another one. If
    /// the call that loads is dropped, another call loads. A value is returned but not stored if
    /// the key was written or deleted during the load, or if the cache does not take it. `load`
    /// must not wait for its own key.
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
        let ttl = whole_ttl(self.ttl)?;
        let (leader, lease) = loop {
            match self.find_or_lead(key).await? {
                Role::Reader(encoded) => return Ok(self.decode(key, &encoded)?),
                Role::Leader(leader, lease) => break (leader, lease),
                // An error of another type cannot be returned, so this call loads for itself.
                Role::Failed(error) => {
                    if let Ok(error) = error.downcast() {
                        return Err(LoadError::Loader(error));
                    }
                }
            }
        };
        let value = match load.await {
            Ok(value) => value,
            Err(error) => {
                count(&self.inner.counts.load_errors);
                let error = Arc::new(error);
                leader.end(FlightEnd::LoaderFailed(Arc::<E>::clone(&error)));
                return Err(LoadError::Loader(error));
            }
        };
        let encoded = self.encode(key, &value);
        let stored = match encoded {
            Ok(encoded) => self.fill(key, lease, encoded, ttl).await,
            Err(error) => Err(error),
        };
        leader.end(stored.clone().map_or_else(FlightEnd::Failed, FlightEnd::Loaded));
        Ok(stored.map(|_| value)?)
    }

    /// Returns the value of a key, or the task to load it.
    async fn find_or_lead<'a>(&'a self, key: &'a str) -> Result<Role<'a>, ClientError> {
        let (timeout, counts) = (self.check(key)?, &self.inner.counts);
        let mut is_unavailable = false;
        if self.consistency == Consistency::One {
            match self.inner.backend.get(key, Consistency::One, timeout).await {
                Ok(Some(found)) => return Ok(self.hit(Arc::new(found))),
                Ok(None) => {}
                Err(error) if self.loads_after(&error) => is_unavailable = true,
                Err(error) => return Err(error),
            }
        }
        let mut begun = None;
        let leader = loop {
            let is_first = begun.is_none();
            let (end, is_newer) = match self.inner.flights.join(key, &mut begun) {
                Ok(flight) => flight,
                Err(leader) => break leader,
            };
            if is_first {
                count(&counts.coalesced);
            }
            match end.await {
                Ok(FlightEnd::Found(found)) if is_newer => return Ok(self.hit(found)),
                Ok(FlightEnd::Found(_)) | Err(oneshot::Canceled) => {}
                Ok(FlightEnd::Loaded(loaded)) => {
                    count(&counts.misses);
                    return Ok(Role::Reader(loaded));
                }
                Ok(FlightEnd::LoaderFailed(error)) => {
                    count(&counts.misses);
                    return Ok(Role::Failed(error));
                }
                Ok(FlightEnd::Failed(error)) => return Err(error),
            }
        };
        if is_unavailable { Ok(self.miss(leader, None)) } else { self.lead(leader, timeout).await }
    }

    /// Looks the key of a flight up.
    async fn lead<'a>(
        &self,
        leader: Leader<'a>,
        timeout: Duration,
    ) -> Result<Role<'a>, ClientError> {
        match self.inner.backend.load(leader.key, timeout).await {
            Ok(Lookup::Found(found)) => {
                let found = Arc::new(found);
                leader.end(FlightEnd::Found(Arc::clone(&found)));
                Ok(self.hit(found))
            }
            Ok(Lookup::Lease(lease)) => Ok(self.miss(leader, Some(lease))),
            Err(error) if self.loads_after(&error) => Ok(self.miss(leader, None)),
            Err(error) => {
                leader.end(FlightEnd::Failed(error.clone()));
                Err(error)
            }
        }
    }

    /// Stores a loaded value, and returns the lease. Without one it is not stored.
    async fn fill(
        &self,
        key: &str,
        lease: Option<Box<dyn Lease>>,
        value: Encoded,
        ttl: Duration,
    ) -> Result<Arc<Encoded>, ClientError> {
        let stored = match &lease {
            Some(lease) => lease.fill(value.clone(), ttl, self.check(key)?).await,
            None => Ok(false),
        };
        match stored {
            Ok(true) => {}
            // The program has to change these; with any other failure it can use the value.
            Err(error @ (ClientError::TtlTooLong { .. } | ClientError::InvalidArgument(_))) => {
                return Err(error);
            }
            Ok(false) | Err(_) => count(&self.inner.counts.unstored),
        }
        Ok(Arc::new(value))
    }

    fn loads_after(&self, error: &ClientError) -> bool {
        self.inner.loads_when_unavailable && error.is_unavailable()
    }

    fn hit<'a>(&self, found: Arc<Encoded>) -> Role<'a> {
        count(&self.inner.counts.hits);
        Role::Reader(found)
    }

    fn miss<'a>(&self, leader: Leader<'a>, lease: Option<Box<dyn Lease>>) -> Role<'a> {
        count(&self.inner.counts.misses);
        count(&self.inner.counts.loads);
        Role::Leader(leader, lease)
    }
}

/// What a call has to do after the lookup.
enum Role<'a> {
    /// Decode this value.
    Reader(Arc<Encoded>),
    /// Run its loader.
    Leader(Leader<'a>, Option<Box<dyn Lease>>),
    /// Return this error of another call's loader.
    Failed(Arc<dyn Any + Send + Sync>),
}
