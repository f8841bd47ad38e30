//! How a cache for async code is asked for.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::fmt;
use core::hash::{BuildHasher, Hash};
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use core::time::Duration;

use hashbrown::DefaultHashBuilder;

use crate::local::store::{ConfigError, RemovalReason};
use crate::local::sync;
use crate::time::Clock;

use super::cache::{Cache, Options};
use super::platform::{BoxFuture, MaybeSend};

/// The options of a [`Cache`]. Without any it has no limits, and its entries do not expire.
///
/// ```no_run
/// use std::time::Duration;
/// use tidecache::future::Cache;
///
/// # fn main() -> Result<(), tidecache::ConfigError> {
/// let cache = Cache::<String, String>::builder()
///     .max_entries(10_000)
///     .default_ttl(Duration::from_secs(60))
///     // For ten minutes more callers get the old value at once, while a new one is loaded.
///     .stale_while_revalidate(Duration::from_secs(600))
///     // For an hour they get it if loading fails.
///     .stale_if_error(Duration::from_secs(3600))
///     .spawner(|load| drop(tokio::spawn(load)))
///     .build()?;
/// # Ok(())
/// # }
/// ```
#[must_use = "a builder does nothing until it builds"]
pub struct CacheBuilder<K, V, S = DefaultHashBuilder> {
    entries: sync::CacheBuilder<K, V, S>,
    options: Options,
}

impl<K, V> CacheBuilder<K, V> {
    /// Returns a builder without options.
    pub fn new() -> Self {
        let (while_revalidate, if_error) = (Duration::ZERO, Duration::ZERO);
        let (spawner, soft_timeout) = (None, None);
        let options = Options { while_revalidate, if_error, ahead: 1.0, spawner, soft_timeout };
        Self { entries: sync::CacheBuilder::new(), options }
    }
}

impl<K, V> Cache<K, V> {
    /// Returns a builder without options.
    pub fn builder() -> CacheBuilder<K, V> {
        CacheBuilder::new()
    }
}

impl<K: Hash + Eq, V: Clone> Cache<K, V> {
    /// Returns a cache for at most `max_entries` that do not expire by themselves. With zero it
    /// holds nothing, and callers still share their loads.
    pub fn new(max_entries: usize) -> Self {
        let cache = Self::builder().max_entries(max_entries).build();
        cache.unwrap_or_else(|error| unreachable!("{error}"))
    }
}

impl<K, V> Default for CacheBuilder<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K, V, S> CacheBuilder<K, V, S> {
    /// As [`sync::CacheBuilder::max_entries`].
    pub fn max_entries(self, entries: usize) -> Self {
        self.map(|builder| builder.max_entries(entries))
    }

    /// As [`sync::CacheBuilder::max_weight`].
    pub fn max_weight(self, weight: u64) -> Self {
        self.map(|builder| builder.max_weight(weight))
    }

    /// As [`sync::CacheBuilder::with_capacity`].
    pub fn with_capacity(self, entries: usize) -> Self {
        self.map(|builder| builder.with_capacity(entries))
    }

    /// As [`sync::CacheBuilder::weigher`].
    pub fn weigher(self, weigh: impl Fn(&K, &V) -> u64 + Send + Sync + 'static) -> Self {
        self.map(|builder| builder.weigher(weigh))
    }

    /// As [`sync::CacheBuilder::default_ttl`]; the lifetime of all that is loaded.
    pub fn default_ttl(self, ttl: Duration) -> Self {
        self.map(|builder| builder.default_ttl(ttl))
    }

    /// As [`sync::CacheBuilder::time_to_idle`].
    pub fn time_to_idle(self, idle: Duration) -> Self {
        self.map(|builder| builder.time_to_idle(idle))
    }

    /// As [`sync::CacheBuilder::expire_after`].
    pub fn expire_after(self, ttl: impl Fn(&K, &V) -> Duration + Send + Sync + 'static) -> Self {
        self.map(|builder| builder.expire_after(ttl))
    }

    /// As [`sync::CacheBuilder::sliding`].
    pub fn sliding(self, sliding: bool) -> Self {
        self.map(|builder| builder.sliding(sliding))
    }

    /// As [`sync::CacheBuilder::on_removal`].
    pub fn on_removal(
        self,
        listener: impl Fn(K, V, RemovalReason) + Send + Sync + 'static,
    ) -> Self {
        self.map(|builder| builder.on_removal(listener))
    }

    /// As [`sync::CacheBuilder::clock`].
    pub fn clock(self, clock: impl Clock + Send + Sync + 'static) -> Self {
        self.map(|builder| builder.clock(clock))
    }

    /// As [`sync::CacheBuilder::hasher`].
    pub fn hasher<T>(self, hasher: T) -> CacheBuilder<K, V, T> {
        self.map(|builder| builder.hasher(hasher))
    }

    fn map<T>(
        self,
        change: impl FnOnce(sync::CacheBuilder<K, V, S>) -> sync::CacheBuilder<K, V, T>,
    ) -> CacheBuilder<K, V, T> {
        CacheBuilder { entries: change(self.entries), options: self.options }
    }

    /// Lets callers who load a key have its old value at once for `window` after its lifetime,
    /// while it is loaded in the background. Needs a [`CacheBuilder::spawner`].
    ///
    /// Such entries take room. Other calls than those that load and [`Cache::peek_stale`] treat
    /// them as absent; `len` has to count the others, in O(n). The calls of [`Cache::entry`] load
    /// in the foreground instead.
    pub fn stale_while_revalidate(mut self, window: Duration) -> Self {
        self.options.while_revalidate = window;
        self
    }

    /// Lets callers who load a key have its old value for `window` after its lifetime if the load
    /// fails. Such entries take room, as with [`CacheBuilder::stale_while_revalidate`].
    pub fn stale_if_error(mut self, window: Duration) -> Self {
        self.options.if_error = window;
        self
    }

    /// Lets callers wait no longer than `timeout` for a load if there is an old value that
    /// [`CacheBuilder::stale_if_error`] allows: they get that, and the load goes on in the
    /// background. Needs a [`CacheBuilder::spawner`]; not for the calls of [`Cache::entry`].
    ///
    /// `wait` is what the runtime has for that: `tokio::time::sleep`, in browsers
    /// `gloo_timers::future::sleep`.
    pub fn soft_timeout<F>(
        mut self,
        timeout: Duration,
        wait: impl Fn(Duration) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = ()> + MaybeSend + 'static,
    {
        self.options.soft_timeout = Some(Arc::new(move || Box::pin(wait(timeout))));
        self
    }

    /// Loads a key in the background when it is used after this part of its lifetime, such as 0.8:
    /// keys that are in use never expire. Needs a [`CacheBuilder::spawner`]. With
    /// [`CacheBuilder::sliding`] the part is that of the time since the last use.
    pub fn refresh_ahead(mut self, fraction: f64) -> Self {
        self.options.ahead = fraction;
        self
    }

    /// Says how a future runs in the background: `|load| drop(tokio::spawn(load))`, in browsers
    /// `wasm_bindgen_futures::spawn_local`. Errors of such loads are not reported: the old value
    /// stays, and the next use begins another load.
    pub fn spawner(mut self, spawn: impl Fn(BoxFuture<()>) + Send + Sync + 'static) -> Self {
        self.options.spawner = Some(Arc::new(spawn));
        self
    }

    /// Returns the cache.
    ///
    /// # Errors
    ///
    /// Says which option cannot be fulfilled.
    pub fn build(self) -> Result<Cache<K, V, S>, ConfigError>
    where
        K: Hash + Eq,
        V: Clone,
        S: BuildHasher,
    {
        static NEXT_ID: AtomicUsize = AtomicUsize::new(0);
        let Self { entries, options } = self;
        if (options.hits_may_load() || options.soft_timeout.is_some()) && options.spawner.is_none()
        {
            return Err(ConfigError::NoSpawner);
        }
        let grace = options.while_revalidate.max(options.if_error);
        let entries = entries.for_stale_reads(grace, options.ahead < 1.0).build()?;
        Ok(Cache { entries, id: NEXT_ID.fetch_add(1, Relaxed), options })
    }
}

impl<K, V, S> fmt::Debug for CacheBuilder<K, V, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entries.fmt(out)
    }
}
