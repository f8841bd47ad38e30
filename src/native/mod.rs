//! What the native cache needs of the platform: its clock.

mod clock;
mod sweeper;
mod ticking;
#[cfg(all(feature = "tokio", not(all(target_arch = "wasm32", target_os = "unknown"))))]
mod tokio;

use core::hash::{BuildHasher, Hash};

use hashbrown::DefaultHashBuilder;

use crate::store::{self, CacheBuilder, ConfigError};

#[cfg(all(feature = "tokio", not(all(target_arch = "wasm32", target_os = "unknown"))))]
pub use self::tokio::TokioClock;
pub use clock::SystemClock;
pub use sweeper::{Sweep, sweep};
pub use ticking::TickingClock;

/// The cache for one thread, with the platform's clock. [`store::Cache`] has all its calls.
pub type Cache<K, V, C = SystemClock, S = DefaultHashBuilder> = store::Cache<K, V, C, S>;

impl<K, V> Cache<K, V> {
    /// Returns a builder without wishes, as [`CacheBuilder::new`].
    pub fn builder() -> CacheBuilder<K, V> {
        CacheBuilder::new()
    }
}

impl<K: Hash + Eq, V> Cache<K, V> {
    /// Returns an LRU cache of at most so many entries, at least one, that do not expire by
    /// themselves. The memory for them is taken at once.
    ///
    /// # Panics
    ///
    /// Panics for more entries than [`ConfigError::MaxEntries`] allows.
    pub fn with_capacity(entries: usize) -> Self {
        let cache = Self::builder().with_capacity(entries.max(1)).build();
        cache.unwrap_or_else(|error| panic!("{error}"))
    }
}

impl<K: Hash + Eq, V, S: BuildHasher> CacheBuilder<K, V, S> {
    /// Returns the cache, which reads the platform's monotonic clock. Allocates nothing yet.
    ///
    /// # Errors
    ///
    /// Says which wish cannot be fulfilled.
    pub fn build(self) -> Result<Cache<K, V, SystemClock, S>, ConfigError> {
        const {
            assert!(
                clock::CAN_BE_READ,
                "the default clock needs the feature `web` of tidecache on this target; \
                 or name another by `build_with_clock`"
            );
        }
        self.build_with_clock(SystemClock::new())
    }
}
