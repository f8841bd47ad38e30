//! Iterators over the unexpired entries.

use core::slice;

use crate::index::SlotRecord;
use crate::time::Instant;

use super::pairs::Pair;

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
