//! How a shared cache is asked for.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::fmt;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use hashbrown::DefaultHashBuilder;

use crate::local::store::{ConfigError, RemovalReason};
use crate::time::{Clock, SteadyClock};

use super::cache::Cache;
use super::clock::{FOREVER, Time, nanos};
use super::inner::{Inner, Listener, Rule};
use super::limits::Limits;
use super::primitives::atomic::{AtomicBool, AtomicU64};
use super::sweeper::Sweeper;
use super::table::Table;
use super::tags::Tags;

/// The options of a [`Cache`]. Without any it has no limits, and its entries do not expire.
/// With a size or a lifetime of zero the cache holds nothing, and callers still share their loads.
///
/// ```
/// use std::time::Duration;
/// use tidecache::sync::Cache;
///
/// let cache = Cache::builder()
///     .max_weight(64 << 20)
///     .weigher(|key: &String, page: &Vec<u8>| (key.len() + page.len()) as u64)
///     .default_ttl(Duration::from_secs(300))
///     .build()?;
/// cache.insert("/".to_owned(), b"<h1>Hello</h1>".to_vec());
/// assert_eq!(cache.weight(), 15);
/// # Ok::<(), tidecache::ConfigError>(())
/// ```
#[must_use = "a builder does nothing until it builds"]
pub struct CacheBuilder<K, V, S = DefaultHashBuilder> {
    max_entries: Option<usize>,
    max_weight: Option<u64>,
    capacity: Option<usize>,
    weigher: Option<Rule<K, V, u64>>,
    expire_after: Option<Rule<K, V, Duration>>,
    listener: Option<Listener<K, V>>,
    default_ttl: Duration,
    time_to_idle: Duration,
    sliding: bool,
    grace: Duration,
    keeps_ttls: bool,
    clock: Option<Box<dyn Clock + Send + Sync>>,
    hasher: S,
}

impl<K, V> CacheBuilder<K, V> {
    /// Returns a builder without options.
    pub fn new() -> Self {
        Self {
            max_entries: None,
            max_weight: None,
            capacity: None,
            weigher: None,
            expire_after: None,
            listener: None,
            default_ttl: Duration::MAX,
            time_to_idle: Duration::MAX,
            sliding: false,
            grace: Duration::ZERO,
            keeps_ttls: false,
            clock: None,
            hasher: DefaultHashBuilder::default(),
        }
    }
}

impl<K, V> Cache<K, V> {
    /// Returns a builder without options.
    pub fn builder() -> CacheBuilder<K, V> {
        CacheBuilder::new()
    }
}

impl<K: Hash + Eq, V: Clone> Cache<K, V> {
    /// Returns a cache for at most `max_entries` that do not expire by themselves.
    pub fn new(max_entries: usize) -> Self {
        let cache = Self::builder().max_entries(max_entries).build();
        cache.unwrap_or_else(|error| unreachable!("{error}"))
    }

    /// Returns the same as [`Cache::new`], and takes the memory for all entries at once.
    pub fn with_capacity(max_entries: usize) -> Self {
        let cache = Self::builder().with_capacity(max_entries).build();
        cache.unwrap_or_else(|error| unreachable!("{error}"))
    }
}

impl<K, V> Default for CacheBuilder<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K, V, S> CacheBuilder<K, V, S> {
    /// Holds at most this many entries.
    pub fn max_entries(mut self, entries: usize) -> Self {
        self.max_entries = Some(entries);
        self
    }

    /// Holds at most this much weight; goes with [`CacheBuilder::weigher`].
    pub fn max_weight(mut self, weight: u64) -> Self {
        self.max_weight = Some(weight);
        self
    }

    /// Takes the memory for so many entries when the cache is built, which otherwise grows as it
    /// fills. They are also the most that it holds, unless [`CacheBuilder::max_entries`] says
    /// another number.
    pub fn with_capacity(mut self, entries: usize) -> Self {
        self.capacity = Some(entries);
        self
    }

    /// Weighs each entry once, when it is inserted, in a unit of yours. Of two entries that are
    /// used equally often, the heavier is evicted first.
    pub fn weigher(mut self, weigh: impl Fn(&K, &V) -> u64 + Send + Sync + 'static) -> Self {
        self.weigher = Some(Box::new(weigh));
        self
    }

    /// Lets entries live for `ttl` unless their insert says otherwise.
    pub fn default_ttl(mut self, ttl: Duration) -> Self {
        self.default_ttl = ttl;
        self
    }

    /// Lets each entry live for the time that `rule` returns when it is inserted or loaded, at most
    /// for [`CacheBuilder::default_ttl`]. A call that names a lifetime overrides both.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// let ttl = |_: &u32, user: &Option<String>| match user {
    ///     Some(_) => Duration::from_secs(600),
    ///     None => Duration::from_secs(5),
    /// };
    /// let users = tidecache::sync::Cache::builder().expire_after(ttl).build()?;
    /// users.insert(7, None);
    /// assert!(users.time_to_live(&7) <= Some(Duration::from_secs(5)));
    /// # Ok::<(), tidecache::ConfigError>(())
    /// ```
    pub fn expire_after(
        mut self,
        rule: impl Fn(&K, &V) -> Duration + Send + Sync + 'static,
    ) -> Self {
        self.expire_after = Some(Box::new(rule));
        self
    }

    /// Lets an entry expire when it was neither read nor written for `idle`, or at the end of its
    /// lifetime if that comes first. [`Cache::peek`] and [`Cache::contains`] do not count as reads.
    pub fn time_to_idle(mut self, idle: Duration) -> Self {
        self.time_to_idle = idle;
        self
    }

    /// Starts an entry's lifetime anew with each use.
    pub fn sliding(mut self, sliding: bool) -> Self {
        self.sliding = sliding;
        self
    }

    /// Gives `listener` every pair that leaves, with the reason, on the thread whose call caused
    /// it; any get or write may report expired ones. The cache is not locked then: the listener may
    /// use it. Pairs that a call returns, such as [`Cache::take`], are not given to it.
    pub fn on_removal(
        mut self,
        listener: impl Fn(K, V, RemovalReason) + Send + Sync + 'static,
    ) -> Self {
        self.listener = Some(Box::new(listener));
        self
    }

    /// Asks `clock` for the time instead of the system: for tests, or for the clock of a runtime.
    pub fn clock(mut self, clock: impl Clock + Send + Sync + 'static) -> Self {
        self.clock = Some(Box::new(SteadyClock::new(clock)));
        self
    }

    /// Hashes keys with `hasher`. The standard one is fast and seeded for each cache, but not made
    /// by cryptographers: choose another for keys that an attacker may pick.
    pub fn hasher<T>(self, hasher: T) -> CacheBuilder<K, V, T> {
        CacheBuilder {
            max_entries: self.max_entries,
            max_weight: self.max_weight,
            capacity: self.capacity,
            weigher: self.weigher,
            expire_after: self.expire_after,
            listener: self.listener,
            default_ttl: self.default_ttl,
            time_to_idle: self.time_to_idle,
            sliding: self.sliding,
            grace: self.grace,
            keeps_ttls: self.keeps_ttls,
            clock: self.clock,
            hasher,
        }
    }

    /// Keeps expired entries for `grace`, to be served stale, and optionally the TTL of each entry.
    pub(crate) fn for_stale_reads(self, grace: Duration, keeps_ttls: bool) -> Self {
        Self { grace, keeps_ttls, ..self }
    }

    /// Returns the cache.
    ///
    /// # Errors
    ///
    /// [`ConfigError::NoWeigher`] for a greatest weight without a weigher.
    pub fn build(self) -> Result<Cache<K, V, S>, ConfigError>
    where
        K: Hash + Eq,
        V: Clone,
        S: BuildHasher,
    {
        let max_entries = self.max_entries.or(self.capacity);
        if self.max_weight.is_some() && self.weigher.is_none() {
            return Err(ConfigError::NoWeigher);
        }
        let (default_ttl, time_to_idle) = (nanos(self.default_ttl), nanos(self.time_to_idle));
        let expires = default_ttl.min(time_to_idle) != FOREVER || self.expire_after.is_some();
        let renews = self.sliding || time_to_idle != FOREVER;
        // How many entries a weight allows is not known: such a table begins small.
        let limit = max_entries.filter(|_| self.max_weight.is_none());
        Ok(Cache(Arc::new(Inner {
            table: Table::new(self.capacity.unwrap_or(0), limit),
            hasher: self.hasher,
            time: Time::new(self.clock),
            default_ttl,
            time_to_idle,
            sliding: self.sliding,
            grace: nanos(self.grace),
            renews,
            keeps_extras: renews || self.keeps_ttls || self.weigher.is_some(),
            weigher: self.weigher,
            expire_after: self.expire_after,
            listener: self.listener,
            limits: Limits::new(max_entries, self.max_weight),
            expires: AtomicBool::new(expires),
            sweeper: Sweeper::new(),
            expirations: AtomicU64::new(0),
            tags: Tags::default(),
        })))
    }
}

impl<K, V, S> fmt::Debug for CacheBuilder<K, V, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("CacheBuilder")
            .field("max_entries", &self.max_entries)
            .field("max_weight", &self.max_weight)
            .field("default_ttl", &self.default_ttl)
            .field("time_to_idle", &self.time_to_idle)
            .field("sliding", &self.sliding)
            .finish_non_exhaustive()
    }
}
