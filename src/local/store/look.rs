//! Read-only calls: they record no use, change no counter and free nothing.

use core::borrow::Borrow;
use core::fmt;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::time::{Clock, Instant, Timer};

use super::cache::Cache;
use super::entry::Entry;
use super::iter::{Iter, Keys};
use super::stats::Stats;

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Returns the value of `key` without recording a use, a hit or a miss. O(1).
    pub fn peek<Q>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let slot = self.pairs.find(self.pairs.hash(key), key)?;
        let is_fresh = self.clock.is_before(self.slots.deadline(slot));
        self.pairs.get(slot).filter(|_| is_fresh).map(|pair| &pair.value)
    }

    /// Returns the entry for `key` with its metadata, without recording a use, hit or miss. O(1).
    pub fn entry<Q>(&self, key: &Q) -> Option<Entry<'_, K, V>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let slot = self.pairs.find(self.pairs.hash(key), key)?;
        let now = self.clock.now();
        let deadline = self.slots.deadline(slot);
        let pair = self.pairs.get(slot).filter(|_| deadline > now)?;
        let (key, value, created) = (&pair.key, &pair.value, pair.created.moment());
        Some(Entry { key, value, weight: self.slots.weight_of(slot), created, deadline, now })
    }

    /// Whether `key` has an unexpired entry. Records no use, hit or miss. O(1).
    pub fn contains<Q>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.peek(key).is_some()
    }

    /// Returns the number of unexpired entries. O(1), but O(n) from the time a deadline passes
    /// until an insert or [`Cache::advance`] has swept.
    pub fn len(&self) -> usize {
        if self.clock.is_before(self.slots.next_deadline()) {
            return self.slots.held() as usize;
        }
        self.slots.count_unexpired(self.clock.now()) as usize
    }

    /// Whether there is no unexpired entry. O(1), plus the slots before the first unexpired one.
    pub fn is_empty(&self) -> bool {
        self.slots.held() == 0
            || !self.clock.is_before(self.slots.next_deadline()) && self.iter().next().is_none()
    }

    /// Returns the total weight, including expired entries that have not been swept. O(1).
    pub fn weight(&self) -> u64 {
        self.slots.weight()
    }

    /// Iterates over the unexpired entries in no particular order, without recording uses.
    pub fn iter(&self) -> Iter<'_, K, V> {
        let records = self.slots.slab().records().iter();
        Iter { pairs: self.pairs.of_slots(), records, now: self.clock.now() }
    }

    /// Iterates over the keys of the unexpired entries in no particular order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter())
    }

    /// Returns when to call [`Cache::advance`] next, on the cache's clock, or `None` if no entry
    /// can expire. This is the earliest deadline, or earlier if that entry was removed. O(1).
    pub fn next_deadline(&self) -> Option<Instant> {
        let next = self.slots.next_deadline();
        (next != Instant::NEVER).then(|| self.clock.to_clock(next))
    }

    /// Returns the time until [`Cache::next_deadline`], for callers without the clock. O(1).
    pub fn time_to_deadline(&self) -> Option<Duration> {
        let next = self.slots.next_deadline();
        (next != Instant::NEVER).then(|| next.saturating_since(self.clock.now()))
    }

    /// Sets `timer` to the time at which to call [`Cache::advance`] next. O(1).
    pub fn arm(&self, timer: &mut impl Timer) {
        timer.arm(self.next_deadline());
    }

    /// Returns the cache's memory use in bytes: entries, spare capacity, index and policy state.
    /// Memory that keys and values point to is not counted. O(1).
    pub fn bytes(&self) -> usize {
        let ttls = self.sliding.as_ref().map_or(0, |ttls| ttls.capacity() * size_of::<Duration>());
        self.slots.bytes() + self.pairs.bytes() + ttls
    }
}

impl<'a, K: Hash + Eq, V, C: Clock, S: BuildHasher> IntoIterator for &'a Cache<K, V, C, S> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<K, V, C, S> Cache<K, V, C, S> {
    /// Returns the counters. O(1).
    pub fn stats(&self) -> Stats {
        let mut stats = self.slots.stats();
        stats.hits += self.hits.len as u64;
        stats
    }
}

impl<K, V, C, S> fmt::Debug for Cache<K, V, C, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Cache")
            .field("held", &self.slots.held())
            .field("weight", &self.slots.weight())
            .field("stats", &self.stats())
            .finish_non_exhaustive()
    }
}
