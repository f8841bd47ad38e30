//! The native cache: keys and values beside the shared slots.
//!
//! Everything about time, room, order and reasons happens in [`Slots`]; this shell finds the slot
//! of a key, keeps the pair, counts hits and hands out what leaves. Each operation walks the same
//! way: find the slot, let the slots decide, collect what they gave up, and at the very end tell
//! the listener, when the cache is whole again. Operations that only look are in `look.rs`, those
//! that read in `reads.rs`, those that go through all entries in `sweep.rs`; `put.rs` stores.
//!
//! A pair that leaves goes to exactly one place: to the caller of the operation that returns it,
//! or to the listener, or it is dropped.
//!
//! The cache is `Send` if its clock, hasher and pairs are, and with `std` `Sync` if they are. A
//! read that counts writes too: share it behind a `Mutex`, or behind a `RwLock` if most calls only
//! look.
//!
//! 16 bytes for the record, 8 for the creation, 10.7 for the index beside key and value; 8
//! more with a weigher, 16 with sliding, and what the policy takes ([`crate::policy`]): at most 40
//! bytes in all for `lru` and `fifo` and 51 for `sieve`, when as many are held as may be. An entry
//! whose key and value leave a gap takes that too, as in a struct. [`Cache::bytes`] counts them.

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
use super::use_log::UseLog;

/// Entries that live for a time, in a limited room.
///
/// An entry is dead at its deadline, not after it, and a dead entry is a miss from then on, whether
/// its memory was freed or not. Every operation is O(1), amortised where it says so.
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
    /// When the pass of [`Cache::advance`] began that is not over.
    pub(super) pass: Option<Instant>,
    pub(super) alarm: Alarm,
    /// The number of the next operation, below [`STAMP_LIMIT`] when it is used.
    pub(super) stamp: u32,
    /// Hits that the policy was not told of yet.
    pub(super) uses: UseLog,
    pub(super) default_ttl: Duration,
    /// The time to live of each slot, kept only if uses start it anew.
    pub(super) sliding: Option<Vec<Duration>>,
    pub(super) weigher: Option<Weigher<K, V>>,
    pub(super) listener: Option<Exclusive<Listener<K, V>>>,
    /// What left in this operation: told or dropped at its end, when the cache is whole, whatever
    /// panics then. A refused pair that is lent to the caller waits here for the next operation.
    pub(super) left: Vec<(K, V, RemovalReason)>,
}

impl<K, V, S> CacheBuilder<K, V, S> {
    /// Returns the cache, which asks `clock` for the time. Allocates nothing yet, unless it was
    /// asked for [room](CacheBuilder::with_capacity).
    ///
    /// # Errors
    ///
    /// Says which wish cannot be fulfilled.
    pub fn build_with_clock<C: Clock>(self, clock: C) -> Result<Cache<K, V, C, S>, ConfigError>
    where
        K: Hash + Eq,
        S: BuildHasher,
    {
        let capacity = self.capacity()?;
        if self.default_ttl.is_zero() {
            return Err(ConfigError::DefaultTtl);
        }
        let (mut slots, mut pairs) = (Slots::new(self.kind, capacity), Pairs::new(self.hasher));
        if self.takes_room {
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
            uses: UseLog::new(),
            default_ttl: self.default_ttl,
            sliding: self.sliding.then(Vec::new),
            weigher: self.weigher,
            listener: self.listener.map(Exclusive::new),
            left: Vec::new(),
        })
    }
}

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Holds `value` for `key` for the default time to live; false if the two are heavier than the
    /// cache may be, or than its policy admits. An older value leaves as replaced either way, a
    /// refused pair as refused. Amortised O(1).
    pub fn insert(&mut self, key: K, value: V) -> bool {
        self.insert_with_ttl(key, value, self.default_ttl)
    }

    /// Holds `value` for `key` for `ttl`, otherwise as [`Cache::insert`]. With a `ttl` of zero the
    /// pair leaves at once, as expired, and no other goes for it; with [`Duration::MAX`] it does
    /// not expire.
    pub fn insert_with_ttl(&mut self, key: K, value: V, ttl: Duration) -> bool {
        let put = self.put(key, value, ttl);
        let held = put.is_ok();
        if let Err(refused) = put {
            self.left.push((refused.key, refused.value, RemovalReason::Refused));
        }
        self.tell();
        held
    }

    /// Holds `value` for `key` for the default time to live, or gives both back.
    ///
    /// # Errors
    ///
    /// [`TooHeavy`] if they are heavier than the cache may be, or than its policy admits; an older
    /// value has left even so.
    pub fn try_insert(&mut self, key: K, value: V) -> Result<(), TooHeavy<K, V>> {
        self.try_insert_with_ttl(key, value, self.default_ttl)
    }

    /// Holds `value` for `key` for `ttl`, or gives both back.
    ///
    /// # Errors
    ///
    /// [`TooHeavy`] if they are heavier than the cache may be, or than its policy admits; an older
    /// value has left even so.
    pub fn try_insert_with_ttl(
        &mut self,
        key: K,
        value: V,
        ttl: Duration,
    ) -> Result<(), TooHeavy<K, V>> {
        let put = self.put(key, value, ttl);
        self.tell();
        put.map(|_| ())
    }

    /// Removes `key`'s entry; false if it has none that lives. O(1).
    pub fn remove<Q>(&mut self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.settle();
        let hash = self.pairs.hash(key);
        let living = self.living(hash, key);
        if let Some(slot) = living {
            self.slots.remove(slot);
            self.give_up(slot, hash, RemovalReason::Deleted);
        }
        self.tell();
        living.is_some()
    }

    /// Lets `key`'s entry live for `ttl` from now on; false if it has none that lives. Not a use.
    /// O(1).
    pub fn touch<Q>(&mut self, key: &Q, ttl: Duration) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.settle();
        let living = self.living(self.pairs.hash(key), key);
        if let Some(slot) = living {
            let deadline = self.clock.start_of(ttl) + ttl;
            self.slots.set_deadline(slot, deadline);
            self.alarm.note(deadline);
            self.note_ttl(slot, ttl);
        }
        self.tell();
        living.is_some()
    }

    /// Sets the counters back to zero.
    pub fn reset_stats(&mut self) {
        self.settle();
        *self.slots.stats_mut() = Stats::default();
    }

    /// Returns the slot of `key` if its entry lives; a dead one is freed on the way. The caller
    /// tells the listener.
    #[allow(clippy::inline_always)] // Each insert calls it.
    #[inline(always)]
    pub(super) fn living<Q>(&mut self, hash: u32, key: &Q) -> Option<u32>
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
        self.give_up(slot, hash, RemovalReason::Expired);
    }

    /// Returns the first of as many numbers as there are `operations`.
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

    pub(super) fn note_ttl(&mut self, slot: u32, ttl: Duration) {
        let Some(ttls) = &mut self.sliding else { return };
        if slot as usize >= ttls.len() {
            ttls.resize(slot as usize + 1, Duration::MAX);
        }
        ttls[slot as usize] = ttl;
    }

    /// Takes the pairs out of the slots that were given up on the way.
    pub(super) fn collect(&mut self) {
        if self.slots.removals().is_empty() {
            return;
        }
        for at in 0..self.slots.removals().len() {
            let Removal { slot, reason, hash } = self.slots.removals()[at];
            self.give_up(slot, hash, reason);
        }
        self.slots.forget_removals();
    }

    pub(super) fn give_up(&mut self, slot: u32, hash: u32, reason: RemovalReason) {
        if let Some(pair) = self.pairs.take(slot, hash) {
            self.left.push((pair.key, pair.value, reason));
        }
    }

    /// Tells the listener what left, or drops it. The last step of every operation that may remove.
    #[inline]
    pub(super) fn tell(&mut self) {
        if self.left.is_empty() {
            return;
        }
        if let Some(listener) = &mut self.listener {
            let listener = listener.get_mut();
            for (key, value, reason) in self.left.drain(..) {
                listener(key, value, reason);
            }
        }
        self.left.clear();
        self.left.shrink_to(LEFT_MAX);
    }

    /// Checks what must always hold.
    ///
    /// # Panics
    ///
    /// Panics if it does not.
    #[cfg(any(test, debug_assertions))]
    #[doc(hidden)]
    pub fn validate(&self) {
        self.slots.validate();
        self.pairs.validate(self.slots.slab());
        let is_lent = |(.., reason): &(K, V, _)| *reason == RemovalReason::Refused;
        let all_told = self.slots.removals().is_empty() && self.left.iter().all(is_lent);
        assert!(all_told, "all left were told");
    }
}

/// Memory for so many pairs that left is kept for the next ones.
const LEFT_MAX: usize = 16;
