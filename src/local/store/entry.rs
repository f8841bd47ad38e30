//! A read-only view of one entry.

use core::time::Duration;

use crate::time::Instant;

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
