//! `Clone` for the cache.

use alloc::vec::Vec;

use super::alarm::Alarm;
use super::cache::Cache;

/// The clone has the same entries, deadlines, eviction order, options and counters. It has no
/// listener, because one that counts or frees removed entries would do so twice. O(n).
///
/// ```
/// let mut cache = tidecache::Cache::with_capacity(10);
/// cache.insert("a", 1);
/// let before = cache.clone();
/// cache.insert("a", 2);
/// assert_eq!((before.peek("a"), cache.peek("a")), (Some(&1), Some(&2)));
/// ```
impl<K: Clone, V: Clone, C: Clone, S: Clone> Clone for Cache<K, V, C, S> {
    fn clone(&self) -> Self {
        Self {
            slots: self.slots.clone(),
            pairs: self.pairs.clone(),
            clock: self.clock.clone(),
            pass: self.pass,
            alarm: Alarm::new(),
            stamp: self.stamp,
            hits: self.hits.clone(),
            default_ttl: self.default_ttl,
            sliding: self.sliding.clone(),
            weigher: self.weigher.clone(),
            listener: None,
            removed: Vec::new(),
        }
    }
}
