//! The values that a cache returns: entries, iterators, refusals, removals and counters.

use core::time::Duration;
use core::{fmt, slice};

use crate::index::SlotRecord;
use crate::time::Instant;

use super::pairs::Pair;

/// A view of an unexpired entry. Getting it changes neither the counters nor the eviction order.
#[derive(Debug)]
pub struct Entry<'a, K, V> {
    pub(super) key: &'a K,
    pub(super) value: &'a V,
    pub(super) weight: u64,
    pub(super) created: Instant,
    pub(super) deadline: Instant,
    pub(super) now: Instant,
}

/// Copies only the view, so key and value need not be `Copy`.
impl<K, V> Clone for Entry<'_, K, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<K, V> Copy for Entry<'_, K, V> {}

impl<'a, K, V> Entry<'a, K, V> {
    /// Returns the key as the cache holds it.
    pub const fn key(&self) -> &'a K {
        self.key
    }

    /// Returns the value.
    pub const fn value(&self) -> &'a V {
        self.value
    }

    /// Returns the entry's weight, or 0 without a weigher.
    pub const fn weight(&self) -> u64 {
        self.weight
    }

    /// Returns when this value was inserted.
    pub const fn created(&self) -> Instant {
        self.created
    }

    /// Returns when the entry expires, or `None` if it never does.
    pub fn expires(&self) -> Option<Instant> {
        (self.deadline != Instant::NEVER).then_some(self.deadline)
    }

    /// Returns the remaining TTL at the time of the lookup, or `None` if the entry never expires.
    pub fn time_left(&self) -> Option<Duration> {
        self.expires().map(|deadline| deadline.saturating_since(self.now))
    }
}

/// The entries that were unexpired when [`Cache::iter`](super::Cache::iter) was called.
#[derive(Debug)]
pub struct Iter<'a, K, V> {
    pub(super) pairs: slice::Iter<'a, Option<Pair<K, V>>>,
    pub(super) records: slice::Iter<'a, SlotRecord<Instant>>,
    pub(super) now: Instant,
}

/// Clones only the iterator, so keys and values need not be `Clone`.
impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self { pairs: self.pairs.clone(), records: self.records.clone(), now: self.now }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let (pair, record) = (self.pairs.next()?, self.records.next()?);
            if let Some(pair) = pair
                && record.deadline > self.now
            {
                return Some((&pair.key, &pair.value));
            }
        }
    }
}

/// The keys of the unexpired entries of a cache.
#[derive(Debug)]
pub struct Keys<'a, K, V>(pub(super) Iter<'a, K, V>);

impl<K, V> Clone for Keys<'_, K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<'a, K, V> Iterator for Keys<'a, K, V> {
    type Item = &'a K;

    fn next(&mut self) -> Option<&'a K> {
        self.0.next().map(|(key, _)| key)
    }
}

/// The pair that [`Cache::try_insert`](super::Cache::try_insert) rejected, because it exceeds the
/// weight limit or the policy does not admit it. Any previous value of the key has been removed;
/// nothing else has changed.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct TooHeavy<K, V> {
    /// The rejected key.
    pub key: K,
    /// The rejected value.
    pub value: V,
    /// The weight of the entry.
    pub weight: u64,
}

// Not derived, so that `K` and `V` need not implement `Debug`.
impl<K, V> fmt::Debug for TooHeavy<K, V> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("TooHeavy").field("weight", &self.weight).finish_non_exhaustive()
    }
}

impl<K, V> fmt::Display for TooHeavy<K, V> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "an entry of weight {} exceeds max_weight, or the policy did not admit it",
            self.weight
        )
    }
}

impl<K, V> core::error::Error for TooHeavy<K, V> {}

/// Why an entry was removed or not admitted. JavaScript receives these numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
#[repr(u32)]
pub enum RemovalReason {
    /// The policy chose it to make room.
    Evicted = 0,
    /// Its deadline has passed.
    Expired = 1,
    /// The user removed it.
    Deleted = 2,
    /// A new value was inserted for its key.
    Replaced = 3,
    /// The user cleared the cache.
    Cleared = 4,
    /// It was invalidated by a tag or by another node.
    Invalidated = 5,
    /// It exceeds the weight limit, or the policy did not admit it.
    Refused = 6,
}

/// A freed slot and the reason. The owner of the slots must drop its key and value.
///
/// The layout is fixed, because the JavaScript engine reads it through a view: three `u32`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(C)]
pub struct Removal {
    /// The slot; it may already hold the next entry when the owner reads this.
    pub slot: u32,
    /// Why it was freed.
    pub reason: RemovalReason,
    /// The hash of the removed key; the slot's record may already hold another.
    pub hash: u32,
}

const _: () = assert!(size_of::<Removal>() == 12, "the engine steps by twelve bytes");

/// Counters since the cache was made or they were reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Reads that found a live entry.
    pub hits: u64,
    /// Reads that found none.
    pub misses: u64,
    /// Entries that the policy evicted to make room.
    pub evictions: u64,
    /// Entries that were removed because they had expired.
    pub expirations: u64,
}

impl Stats {
    /// Returns hits divided by reads, 0 before the first read.
    pub fn hit_rate(&self) -> f64 {
        let reads = self.hits + self.misses;
        if reads == 0 { 0.0 } else { self.hits as f64 / reads as f64 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hit_rate_is_zero_before_the_first_read() {
        assert!(Stats::default().hit_rate().abs() < f64::EPSILON);
        let stats = Stats { hits: 3, misses: 1, ..Stats::default() };
        assert!((stats.hit_rate() - 0.75).abs() < f64::EPSILON);
    }
}
