//! How a shared cache is asked for.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::fmt;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use hashbrown::DefaultHashBuilder;

use crate::native::SystemClock;
use crate::store::{ConfigError, RemovalReason};
use crate::time::{Clock, SteadyClock};

use super::cache::Cache;
use super::clock::Time;
use super::inner::{Inner, Listener, Weigher};
use super::limits::Limits;
use super::loads::Loads;
use super::primitives::atomic::{AtomicBool, AtomicU64};
use super::sweeper::Sweeper;
use super::table::Table;
use super::tags::Tags;

/// The options of a [`Cache`]. Without any it has no limits, and its entries do not expire.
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
    weigher: Option<Weigher<K, V>>,
    listener: Option<Listener<K, V>>,
    default_ttl: Duration,
    sliding: bool,
    grace: Duration,
    keeps_ttls: bool,
    clock: Time,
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
            listener: None,
            default_ttl: Duration::MAX,
            sliding: false,
            grace: Duration::ZERO,
            keeps_ttls: false,
            clock: Time::System(SystemClock::new()),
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
    /// Returns a cache for at most `max_entries`, at least one, that do not expire by themselves.
    pub fn new(max_entries: usize) -> Self {
        match Self::builder().max_entries(max_entries.max(1)).build() {
            Ok(cache) => cache,
            Err(error) => unreachable!("{error}"),
        }
    }

    /// Returns the same as [`Cache::new`], and takes the memory for all entries at once.
    pub fn with_capacity(max_entries: usize) -> Self {
        match Self::builder().with_capacity(max_entries.max(1)).build() {
            Ok(cache) => cache,
            Err(error) => unreachable!("{error}"),
        }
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

    /// Weighs each entry once, when it is inserted, in a unit of yours.
    pub fn weigher(mut self, weigh: impl Fn(&K, &V) -> u64 + Send + Sync + 'static) -> Self {
        self.weigher = Some(Box::new(weigh));
        self
    }

    /// Lets entries live for `ttl` unless their insert says otherwise.
    pub fn default_ttl(mut self, ttl: Duration) -> Self {
        self.default_ttl = ttl;
        self
    }

    /// Starts an entry's lifetime anew with each use.
    pub fn sliding(mut self, sliding: bool) -> Self {
        self.sliding = sliding;
        self
    }

    /// Gives `listener` every pair that leaves, with the reason, on the thread whose call caused
    /// it. The cache is not locked then: the listener may use it. Pairs that a call returns, such
    /// as [`Cache::take`], are not given to it.
    pub fn on_removal(
        mut self,
        listener: impl Fn(K, V, RemovalReason) + Send + Sync + 'static,
    ) -> Self {
        self.listener = Some(Box::new(listener));
        self
    }

    /// Asks `clock` for the time instead of the system: for tests, or for the clock of a runtime.
    pub fn clock(mut self, clock: impl Clock + Send + Sync + 'static) -> Self {
        self.clock = Time::Given(Arc::new(SteadyClock::new(clock)));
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
            listener: self.listener,
            default_ttl: self.default_ttl,
            sliding: self.sliding,
            grace: self.grace,
            keeps_ttls: self.keeps_ttls,
            clock: self.clock,
            hasher,
        }
    }

    /// Keeps dead entries for `grace`, to be served stale.
    pub(crate) fn grace(mut self, grace: Duration) -> Self {
        self.grace = grace;
        self
    }

    /// Keeps the lifetime of each entry beside its deadline.
    pub(crate) fn keep_ttls(mut self) -> Self {
        self.keeps_ttls = true;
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
        let max_entries = self.max_entries.or(self.capacity);
        if max_entries == Some(0) {
            return Err(ConfigError::MaxEntries(0));
        }
        if self.max_weight == Some(0) {
            return Err(ConfigError::MaxWeight);
        }
        if self.max_weight.is_some() && self.weigher.is_none() {
            return Err(ConfigError::NoWeigher);
        }
        if self.default_ttl.is_zero() {
            return Err(ConfigError::DefaultTtl);
        }
        // How many entries a weight allows is not known: such a table begins small.
        let limit = max_entries.filter(|_| self.max_weight.is_none());
        Ok(Cache::from(Inner {
            table: Table::new(self.capacity.unwrap_or(0), limit),
            hasher: self.hasher,
            time: self.clock,
            default_ttl: self.default_ttl,
            sliding: self.sliding,
            grace: self.grace.as_nanos().try_into().unwrap_or(u64::MAX),
            keeps_ttls: self.keeps_ttls,
            weigher: self.weigher,
            listener: self.listener,
            limits: Limits::new(max_entries, self.max_weight),
            expires: AtomicBool::new(false),
            sweeper: Sweeper::new(),
            expirations: AtomicU64::new(0),
            loads: Loads::new(),
            tags: Tags::default(),
        }))
    }
}

impl<K, V, S> fmt::Debug for CacheBuilder<K, V, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("CacheBuilder")
            .field("max_entries", &self.max_entries)
            .field("max_weight", &self.max_weight)
            .field("default_ttl", &self.default_ttl)
            .field("sliding", &self.sliding)
            .finish_non_exhaustive()
    }
}
