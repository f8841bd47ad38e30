//! The calls of a cache for async code.

use alloc::borrow::ToOwned;
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::borrow::Borrow;
use core::fmt;
use core::future::poll_fn;
use core::hash::{BuildHasher, Hash};
use core::ops::Deref;
use core::pin::Pin;
use core::task::Poll;
use core::time::Duration;
use std::panic::resume_unwind;

use hashbrown::DefaultHashBuilder;

use crate::sync::{self, Aged, Loaded, unfailing};

use super::loads::{Loads, Outcome, Part, Waiter};
use super::platform::{AnyError, BoxFuture, Common, MaybeSend, MaybeSync};
use super::shared::End;

/// A cache that async tasks share: clones are handles of one cache, and every call takes `&self`.
///
/// All calls of [`sync::Cache`] that need no waiting are here, too, by [`Deref`]; of those that
/// load, use the ones below, which do not block a thread. It needs no runtime, and works in
/// browsers, where futures are not `Send`.
///
/// ```
/// # futures::executor::block_on(async {
/// use std::time::Duration;
/// use tidecache::future::Cache;
///
/// let cache = Cache::builder().max_entries(10_000).default_ttl(Duration::from_secs(300)).build()?;
/// // Of all tasks that miss the key at once one loads it.
/// assert_eq!(cache.get_with("answer", async { 42 }).await, 42);
/// assert_eq!(cache.get("answer"), Some(42));
/// # Ok::<(), tidecache::ConfigError>(())
/// # }).unwrap();
/// ```
pub struct Cache<K, V, S = DefaultHashBuilder> {
    pub(super) entries: sync::Cache<K, V, S>,
    pub(super) loads: Common<Loads<K, V>>,
    pub(super) windows: Windows,
    pub(super) spawner: Option<Spawner>,
    pub(super) soft_timeout: Option<SoftTimeout>,
}

/// Runs a future in the background.
pub(super) type Spawner = Arc<dyn Fn(BoxFuture<()>) + Send + Sync>;

/// Ends when callers who can have a stale value stop waiting for a load.
pub(super) type SoftTimeout = Arc<dyn Fn() -> BoxFuture<()> + Send + Sync>;

/// When a value is served though it is loaded anew.
#[derive(Debug, Clone, Copy)]
pub(super) struct Windows {
    pub(super) while_revalidate: Duration,
    pub(super) if_error: Duration,
    /// From which part of its lifetime on an entry is loaded ahead of its end: 1 for never.
    pub(super) ahead: f64,
}

impl Windows {
    /// Whether a hit may have to begin a load.
    pub(super) fn need_spawner(&self) -> bool {
        !self.while_revalidate.is_zero() || self.ahead < 1.0
    }

    /// Whether a value that is served has to be loaded anew.
    fn is_due<V>(&self, aged: &Aged<V>) -> bool {
        let ahead = aged.ttl.as_secs_f64() * (1.0 - self.ahead);
        aged.left.is_zero() || (aged.ttl != Duration::MAX && aged.left.as_secs_f64() <= ahead)
    }
}

impl<K, V, S> Clone for Cache<K, V, S> {
    /// Returns another handle of the same cache.
    fn clone(&self) -> Self {
        Self {
            entries: self.entries.clone(),
            loads: self.loads.clone(),
            windows: self.windows,
            spawner: self.spawner.clone(),
            soft_timeout: self.soft_timeout.clone(),
        }
    }
}

impl<K, V, S> Deref for Cache<K, V, S> {
    type Target = sync::Cache<K, V, S>;

    fn deref(&self) -> &Self::Target {
        &self.entries
    }
}

/// Tasks of all threads, statics and the contexts of web frameworks may have a cache.
const _: () = {
    const fn is_shared<T: Send + Sync>() {}
    is_shared::<Cache<u8, u8>>();
};

impl<K, V, S> Cache<K, V, S>
where
    K: Hash + Eq + Clone + MaybeSend + MaybeSync + 'static,
    V: Clone + MaybeSend + 'static,
    S: BuildHasher + MaybeSend + MaybeSync + 'static,
{
    /// Returns the value of `key`, or loads it by `load` and holds it for the default lifetime. Of
    /// tasks that miss a key at once one begins its load and the others wait for it.
    ///
    /// All who wait drive the load. A task that is cancelled does not affect the others; when all
    /// are, the load is dropped. So `load` may go on in another task than the one that began it.
    ///
    /// What is inserted or removed for the key meanwhile holds: the loaded value is returned then,
    /// not stored. If `load` panics, its own caller panics, and the others load anew.
    ///
    /// ```
    /// # futures::executor::block_on(async {
    /// let cache = tidecache::future::Cache::new(100);
    /// assert_eq!(cache.get_with(7, async { "seven".to_string() }).await, "seven");
    /// assert_eq!(cache.get_with(7, async { unreachable!() }).await, "seven");
    /// # });
    /// ```
    pub async fn get_with<F>(&self, key: K, load: F) -> V
    where
        F: Future<Output = V> + MaybeSend + 'static,
    {
        unfailing(self.load(&key, load, |value| Ok(Loaded::new(value))).await)
    }

    /// As [`Cache::get_with`], for a load that may fail.
    ///
    /// ```
    /// # futures::executor::block_on(async {
    /// let cache = tidecache::future::Cache::<u32, u32>::new(100);
    /// let down = cache.try_get_with(1, async { Err("down") }).await;
    /// assert_eq!(*down.unwrap_err(), "down");
    /// assert_eq!(cache.try_get_with(1, async { Ok::<_, &str>(7) }).await, Ok(7));
    /// # });
    /// ```
    ///
    /// # Errors
    ///
    /// What the load returns, unless the cache holds a value that may be served in its place
    /// ([`CacheBuilder::stale_if_error`]); nothing is stored. All who wait get the same error.
    ///
    /// [`CacheBuilder::stale_if_error`]: super::CacheBuilder::stale_if_error
    pub async fn try_get_with<E, F>(&self, key: K, load: F) -> Result<V, Arc<E>>
    where
        E: MaybeSend + MaybeSync + 'static,
        F: Future<Output = Result<V, E>> + MaybeSend + 'static,
    {
        self.load(&key, load, |value| value.map(Loaded::new)).await
    }

    /// As [`Cache::get_with`], with a borrowed key, which is cloned for a load alone.
    pub async fn get_or_load<Q, F>(&self, key: &Q, load: F) -> V
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        F: Future<Output = V> + MaybeSend + 'static,
    {
        unfailing(self.load(key, load, |value| Ok(Loaded::new(value))).await)
    }

    /// As [`Cache::get_or_load`], for a load that may fail.
    ///
    /// # Errors
    ///
    /// As [`Cache::try_get_with`].
    pub async fn try_get_or_load<Q, E, F>(&self, key: &Q, load: F) -> Result<V, Arc<E>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        E: MaybeSend + MaybeSync + 'static,
        F: Future<Output = Result<V, E>> + MaybeSend + 'static,
    {
        self.load(key, load, |value| value.map(Loaded::new)).await
    }

    /// As [`Cache::get_or_load`], for a load that also says the lifetime and the tags of its value.
    ///
    /// ```
    /// # futures::executor::block_on(async {
    /// use std::time::Duration;
    /// use tidecache::future::{Cache, Loaded};
    ///
    /// let cache = Cache::<String, String>::new(100);
    /// let load = async { Loaded::new("none".into()).ttl(Duration::from_secs(5)) };
    /// assert_eq!(cache.get_or_load_entry("/news", load).await, "none");
    /// assert!(cache.time_to_live("/news").unwrap() <= Duration::from_secs(5));
    /// # });
    /// ```
    pub async fn get_or_load_entry<Q, F>(&self, key: &Q, load: F) -> V
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        F: Future<Output = Loaded<V>> + MaybeSend + 'static,
    {
        unfailing(self.load(key, load, Ok).await)
    }

    /// As [`Cache::get_or_load_entry`], for a load that may fail.
    ///
    /// # Errors
    ///
    /// As [`Cache::try_get_with`].
    pub async fn try_get_or_load_entry<Q, E, F>(&self, key: &Q, load: F) -> Result<V, Arc<E>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        E: MaybeSend + MaybeSync + 'static,
        F: Future<Output = Result<Loaded<V>, E>> + MaybeSend + 'static,
    {
        self.load(key, load, |loaded| loaded).await
    }

    /// Returns the value of `key`, or that of `load`, whose output `split` turns into a result.
    ///
    /// `load` is kept outside the block: each `async fn` on its way would hold it several times.
    fn load<Q, E, F>(
        &self,
        key: &Q,
        load: F,
        split: impl FnOnce(F::Output) -> Result<Loaded<V>, E> + Copy + MaybeSend + 'static,
    ) -> impl Future<Output = Result<V, Arc<E>>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        E: MaybeSend + MaybeSync + 'static,
        F: Future + MaybeSend + 'static,
    {
        // The error's type is forgotten: others may load the key with another one.
        let split =
            move |output| split(output).map_err(|error| Arc::new(Arc::new(error)) as AnyError);
        let mut load = Some(load);
        async move {
            if let Some((value, is_due)) = self.look(key) {
                if is_due {
                    self.load_in_background(key, &mut load, split);
                }
                return Ok(value);
            }
            loop {
                let loads = self.loads.get();
                let part = loads.join(&self.entries, key, || self.peek(key), &mut load, split);
                let end = match part {
                    Part::Found(value) => return Ok(value),
                    Part::Began(waiter) | Part::Joined(waiter) => self.wait(waiter, key).await,
                };
                let loaded = match end {
                    End::Output(loaded) => loaded,
                    End::Panicked(Some(panic)) => resume_unwind(panic),
                    End::Panicked(None) => continue,
                    End::Circular => match load.take() {
                        Some(load) => split(Box::pin(load).await).map(|loaded| loaded.value),
                        None => unreachable!("no load waits for the caller who began it"),
                    },
                };
                let error = match loaded {
                    Ok(value) => return Ok(value),
                    Err(error) => error,
                };
                if let Some(error) = error.downcast_ref::<Arc<E>>() {
                    return self.stale(key).ok_or_else(|| error.clone());
                }
            }
        }
    }

    /// Returns the value that may be served, and whether it has to be loaded anew.
    fn look<Q>(&self, key: &Q) -> Option<(V, bool)>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        if !self.windows.need_spawner() {
            return self.get(key).map(|value| (value, false));
        }
        let aged = self
            .entries
            .get_aged(key, self.windows.while_revalidate, |aged| self.windows.is_due(aged))?;
        let is_due = self.windows.is_due(&aged);
        Some((aged.value, is_due))
    }

    /// Loads a key in the background, unless somebody loads it or has just done so.
    fn load_in_background<Q, F>(
        &self,
        key: &Q,
        load: &mut Option<F>,
        split: impl FnOnce(F::Output) -> Result<Loaded<V>, AnyError> + MaybeSend + 'static,
    ) where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        F: Future + MaybeSend + 'static,
    {
        let find = || {
            let aged = self.entries.peek_aged(key, Duration::ZERO)?;
            (!self.windows.is_due(&aged)).then_some(aged.value)
        };
        if let Part::Began(waiter) = self.loads.get().join(&self.entries, key, find, load, split) {
            self.drive_in_background(waiter);
        }
    }

    /// Waits for a load; if there is a stale value, until the soft timeout at most.
    async fn wait<Q>(&self, mut waiter: Waiter<K, V>, key: &Q) -> End<Outcome<V>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        if let Some(soft_timeout) = &self.soft_timeout
            && self.stale(key).is_some()
        {
            let mut pause = soft_timeout();
            let first = poll_fn(|context| match Pin::new(&mut waiter).poll(context) {
                Poll::Ready(end) => Poll::Ready(Some(end)),
                Poll::Pending => pause.as_mut().poll(context).map(|()| None),
            });
            if let Some(end) = first.await {
                return end;
            }
            if let Some(value) = self.stale(key) {
                self.drive_in_background(waiter);
                return End::Output(Ok(value));
            }
        }
        waiter.await
    }

    /// Returns what is served if a load fails.
    fn stale<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.entries.peek_aged(key, self.windows.if_error).map(|aged| aged.value)
    }

    /// Drives a load in the background.
    fn drive_in_background(&self, waiter: Waiter<K, V>) {
        let Some(spawn) = &self.spawner else { return };
        spawn(Box::pin(async {
            if let End::Panicked(Some(panic)) = waiter.await {
                resume_unwind(panic);
            }
        }));
    }
}

impl<K: Hash + Eq, V: Clone, S: BuildHasher> Cache<K, V, S> {
    /// Returns the value of `key`, also if it is stale and still held: what a load can ask its
    /// source to confirm, by an `ETag` for example. No use, no count. O(1).
    ///
    /// ```
    /// # futures::executor::block_on(async {
    /// # type Page = (String, u64);
    /// # async fn fetch(known: Option<Page>) -> Page { known.unwrap_or_default() }
    /// # let cache = tidecache::future::Cache::new(100);
    /// let known = cache.peek_stale("/");
    /// cache.get_with("/", async { fetch(known).await }).await;
    /// # });
    /// ```
    pub fn peek_stale<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.entries.peek_aged(key, Duration::MAX).map(|aged| aged.value)
    }
}

impl<K, V, S> fmt::Debug for Cache<K, V, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entries.fmt(out)
    }
}
