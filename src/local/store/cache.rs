//! The native cache: `Cache`, its constructor, and the calls that insert and remove.
//!
//! [`Slots`] decides on expiry, capacity and eviction; this wrapper maps keys to slots, stores the
//! pairs and counts hits. A removed pair goes to exactly one place: it is returned to the caller,
//! passed to the listener, or dropped.
//!
//! The cache is `Send` if its clock, hasher, keys and values are, and with `std` likewise `Sync`.
//! `get` needs `&mut`: share the cache behind a `Mutex`, or a `RwLock` if most calls only peek.
//!
//! Memory per entry, besides key, value and their padding: 16 bytes for the record, 8 for the
//! creation time, 10.7 for the index, 8 with a weigher, 16 with sliding expiration, and the
//! policy's state ([`crate::policy`]). A full cache takes at most 40 bytes per entry with `lru` or
//! `fifo`, and 51 with `sieve`. [`Cache::bytes`] reports the total.

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use hashbrown::DefaultHashBuilder;

use crate::policy::STAMP_LIMIT;
use crate::time::{Clock, Instant, SteadyClock};

use super::alarm::Alarm;
use super::builder::{CacheBuilder, Listener};
use super::config::ConfigError;
use super::exclusive::{Exclusive, Weigher};
use super::pairs::Pairs;
use super::refused::TooHeavy;
use super::removal::{Removal, RemovalReason};
use super::slots::Slots;
use super::stats::Stats;
use super::use_log::{HitLog, LOG_LEN};

/// A single-threaded cache with TTLs and limits on the number and weight of its entries.
///
/// An entry expires exactly at its deadline and is a miss from then on, even if its memory has not
/// been freed yet. Operations are O(1) unless their documentation says otherwise.
///
/// ```
/// use std::time::Duration;
/// use tidecache::{CacheBuilder, ManualClock, RemovalReason};
///
/// let clock = ManualClock::new();
/// let mut cache = CacheBuilder::new()
///     .max_entries(2)
///     .on_removal(|key, _value, reason| println!("{key}: {reason:?}"))
///     .build_with_clock(clock.clone())?;
/// cache.insert_with_ttl("session", "Ada", Duration::from_secs(30));
/// cache.insert("theme", "dark");
/// assert_eq!(cache.get("session"), Some(&"Ada"));
/// cache.insert("language", "en"); // prints "theme: Evicted"
/// clock.advance(Duration::from_secs(30));
/// assert_eq!(cache.get("session"), None); // prints "session: Expired"
/// assert_eq!(cache.len(), 1);
/// # Ok::<(), tidecache::ConfigError>(())
/// ```
pub struct Cache<K, V, C, S = DefaultHashBuilder> {
    pub(super) slots: Slots<Instant>,
    pub(super) pairs: Pairs<K, V, S>,
    pub(super) clock: SteadyClock<C>,
    /// When the unfinished sweep pass of [`Cache::advance`] began.
    pub(super) pass: Option<Instant>,
    pub(super) alarm: Alarm,
    /// The number of the next operation, below [`STAMP_LIMIT`] when it is used.
    pub(super) stamp: u32,
    /// Hits that have not been applied to the policy yet.
    pub(super) hits: HitLog,
    pub(super) default_ttl: Duration,
    /// The TTL of each slot; only with sliding expiration.
    pub(super) sliding: Option<Vec<Duration>>,
    pub(super) weigher: Option<Weigher<K, V>>,
    pub(super) listener: Option<Exclusive<Listener<K, V>>>,
    /// Pairs removed by this operation. They are reported or dropped at its end, so that a panic
    /// there leaves the cache consistent. A refused pair that the caller borrows stays here until
    /// the next operation.
    pub(super) removed: Vec<(K, V, RemovalReason)>,
}

impl<K, V, S> CacheBuilder<K, V, S> {
    /// Builds a cache that reads the time from `clock`. Allocates nothing, unless a
    /// [capacity](CacheBuilder::with_capacity) was given.
    ///
    /// # Errors
    ///
    /// Returns an error if an option is invalid.
    pub fn build_with_clock<C: Clock>(self, clock: C) -> Result<Cache<K, V, C, S>, ConfigError>
    where
        K: Hash + Eq,
        S: BuildHasher,
    {
        let capacity = self.capacity()?;
        let (mut slots, mut pairs) = (Slots::new(self.kind, capacity), Pairs::new(self.hasher));
        if self.preallocates {
            slots.reserve(capacity.entries);
            pairs.reserve(capacity.entries);
        }
        Ok(Cache {
            slots,
            pairs,
            clock: SteadyClock::new(clock),
            pass: None,
            alarm: Alarm::new(),
            stamp: self.first_stamp,
            hits: HitLog { slots: [0; LOG_LEN], len: 0 },
            default_ttl: self.default_ttl,
            sliding: self.sliding.then(Vec::new),
            weigher: self.weigher,
            listener: self.listener.map(Exclusive::new),
            removed: Vec::new(),
        })
    }
}

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Inserts `value` with the default TTL. Returns false if the entry exceeds the weight limit or
    /// the policy does not admit it; the listener then gets it as refused. Any previous value is
    /// removed as replaced in both cases. Amortised O(1).
    pub fn insert(&mut self, key: K, value: V) -> bool {
        self.insert_with_ttl(key, value, self.default_ttl)
    }

    /// Like [`Cache::insert`], with the given `ttl`. With a `ttl` of zero the entry expires at once
    /// and evicts nothing; with [`Duration::MAX`] it never expires.
    pub fn insert_with_ttl(&mut self, key: K, value: V, ttl: Duration) -> bool {
        let put = self.put(key, value, ttl);
        let held = put.is_ok();
        if let Err(refused) = put {
            self.removed.push((refused.key, refused.value, RemovalReason::Refused));
        }
        self.notify_listener();
        held
    }

    /// Inserts `value` with the default TTL, or returns the key and value in the error.
    ///
    /// # Errors
    ///
    /// [`TooHeavy`] if the entry exceeds the weight limit or the policy does not admit it. Any
    /// previous value is still removed.
    pub fn try_insert(&mut self, key: K, value: V) -> Result<(), TooHeavy<K, V>> {
        self.try_insert_with_ttl(key, value, self.default_ttl)
    }

    /// Inserts `value` with the given `ttl`, or returns the key and value in the error.
    ///
    /// # Errors
    ///
    /// [`TooHeavy`] if the entry exceeds the weight limit or the policy does not admit it. Any
    /// previous value is still removed.
    pub fn try_insert_with_ttl(
        &mut self,
        key: K,
        value: V,
        ttl: Duration,
    ) -> Result<(), TooHeavy<K, V>> {
        let put = self.put(key, value, ttl);
        self.notify_listener();
        put.map(|_| ())
    }

    /// Removes the entry for `key`. Returns false if it is missing or expired. O(1).
    pub fn remove<Q>(&mut self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.flush_hits();
        let hash = self.pairs.hash(key);
        let found = self.find_unexpired(hash, key);
        if let Some(slot) = found {
            self.slots.remove(slot);
            self.take_pair(slot, hash, RemovalReason::Deleted);
        }
        self.notify_listener();
        found.is_some()
    }

    /// Sets the entry for `key` to expire `ttl` from now. Returns false if it is missing or
    /// expired. Does not count as a use. O(1).
    pub fn touch<Q>(&mut self, key: &Q, ttl: Duration) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.flush_hits();
        let found = self.find_unexpired(self.pairs.hash(key), key);
        if let Some(slot) = found {
            let deadline = self.clock.start_of(ttl) + ttl;
            self.slots.set_deadline(slot, deadline);
            self.alarm.note(deadline);
            self.set_ttl(slot, ttl);
        }
        self.notify_listener();
        found.is_some()
    }

    /// Sets the counters back to zero.
    pub fn reset_stats(&mut self) {
        self.flush_hits();
        *self.slots.stats_mut() = Stats::default();
    }

    /// Returns the slot of `key`, or frees it if it has expired. The caller notifies the listener.
    #[allow(clippy::inline_always)] // Each insert calls it.
    #[inline(always)]
    pub(super) fn find_unexpired<Q>(&mut self, hash: u32, key: &Q) -> Option<u32>
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        let slot = self.pairs.find(hash, key)?;
        if self.clock.is_before(self.slots.deadline(slot)) {
            return Some(slot);
        }
        self.expire(slot, hash);
        None
    }

    #[cold]
    #[inline(never)]
    pub(super) fn expire(&mut self, slot: u32, hash: u32) {
        self.slots.expire(slot);
        self.take_pair(slot, hash, RemovalReason::Expired);
    }

    /// Reserves one stamp for each of `operations` and returns the first.
    pub(super) fn stamps(&mut self, operations: u32) -> u32 {
        if self.stamp > STAMP_LIMIT - operations {
            self.renumber();
        }
        self.stamp += operations;
        self.stamp - operations
    }

    #[cold]
    #[inline(never)]
    fn renumber(&mut self) {
        self.stamp = self.slots.renumber();
    }

    pub(super) fn set_ttl(&mut self, slot: u32, ttl: Duration) {
        let Some(ttls) = &mut self.sliding else { return };
        if slot as usize >= ttls.len() {
            ttls.resize(slot as usize + 1, Duration::MAX);
        }
        ttls[slot as usize] = ttl;
    }

    /// Moves the pairs of the slots that were evicted or expired to `removed`.
    pub(super) fn collect_removals(&mut self) {
        if self.slots.removals().is_empty() {
            return;
        }
        for at in 0..self.slots.removals().len() {
            let Removal { slot, reason, hash } = self.slots.removals()[at];
            self.take_pair(slot, hash, reason);
        }
        self.slots.clear_removals();
    }

    pub(super) fn take_pair(&mut self, slot: u32, hash: u32, reason: RemovalReason) {
        if let Some(pair) = self.pairs.take(slot, hash) {
            self.removed.push((pair.key, pair.value, reason));
        }
    }

    /// Passes the removed pairs to the listener, or drops them. Ends each operation that removes.
    #[inline]
    pub(super) fn notify_listener(&mut self) {
        if self.removed.is_empty() {
            return;
        }
        if let Some(listener) = &mut self.listener {
            let listener = listener.get_mut();
            for (key, value, reason) in self.removed.drain(..) {
                listener(key, value, reason);
            }
        }
        self.removed.clear();
        self.removed.shrink_to(REMOVED_CAPACITY);
    }

    /// Checks the invariants.
    ///
    /// # Panics
    ///
    /// Panics if one is violated.
    #[cfg(any(test, debug_assertions))]
    #[doc(hidden)]
    pub fn validate(&self) {
        self.slots.validate();
        self.pairs.validate(self.slots.slab());
        let is_borrowed = |(.., reason): &(K, V, _)| *reason == RemovalReason::Refused;
        let is_reported = self.slots.removals().is_empty() && self.removed.iter().all(is_borrowed);
        assert!(is_reported, "all removals were reported");
    }
}

/// The capacity that the buffer of removed pairs keeps between operations.
const REMOVED_CAPACITY: usize = 16;
