//! A queue of keys and their versions, with lookup by key.

use alloc::sync::Arc;

use hashbrown::HashMap;

use crate::index::{HashKey, Keyed, Sequence};
use crate::time::Instant;

#[derive(Debug)]
pub(in crate::cluster) struct VersionQueue<V> {
    numbers: HashMap<Arc<[u8]>, u64, Keyed>,
    items: Sequence<VersionedKey<V>>,
}

#[derive(Debug)]
pub(in crate::cluster) struct VersionedKey<V> {
    pub(in crate::cluster) key: Arc<[u8]>,
    pub(in crate::cluster) version: V,
    /// The node that a copy came from; 0 for a write.
    pub(in crate::cluster) node: u32,
    /// The deadline of a copy in milliseconds since 1970; 0 for a write.
    pub(in crate::cluster) expires_at_ms: u64,
    pub(in crate::cluster) at: Instant,
}

impl<V> VersionQueue<V> {
    pub(in crate::cluster) fn new(hash_key: HashKey) -> Self {
        Self { numbers: HashMap::with_hasher(Keyed(hash_key)), items: Sequence::default() }
    }

    pub(in crate::cluster) const fn len(&self) -> usize {
        self.items.len()
    }

    /// Returns the item of `key`. O(log n).
    pub(in crate::cluster) fn get(&self, key: &[u8]) -> Option<&VersionedKey<V>> {
        self.items.get(*self.numbers.get(key)?)
    }

    /// Adds a key, which must not be in the queue, with a number above all others. Amortised O(log
    /// n).
    pub(in crate::cluster) fn push(&mut self, number: u64, item: VersionedKey<V>) {
        self.numbers.insert(Arc::clone(&item.key), number);
        self.items.push(number, item);
    }

    /// Removes a key. Amortised O(log n).
    pub(in crate::cluster) fn remove(&mut self, key: &[u8]) -> Option<VersionedKey<V>> {
        self.items.remove(self.numbers.remove(key)?)
    }

    pub(in crate::cluster) fn oldest(&self) -> Option<&VersionedKey<V>> {
        self.items.first().map(|(_, item)| item)
    }

    /// Removes the oldest item and returns it with its number. Amortised O(log n).
    pub(in crate::cluster) fn pop_oldest(&mut self) -> Option<(u64, VersionedKey<V>)> {
        let (number, item) = self.items.pop_first()?;
        self.numbers.remove(&item.key);
        Some((number, item))
    }

    /// Returns an iterator from the oldest to the newest item. O(n).
    pub(in crate::cluster) fn iter(&self) -> impl Iterator<Item = &VersionedKey<V>> {
        self.items.iter().map(|(_, item)| item)
    }

    /// Checks that lookup and queue agree.
    #[cfg(any(test, debug_assertions))]
    pub(in crate::cluster) fn validate(&self) {
        assert_eq!(self.numbers.len(), self.items.len());
        for (number, item) in self.items.iter() {
            assert_eq!(self.numbers[&item.key], number);
        }
    }
}
