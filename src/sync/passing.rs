//! Entries on their way into a cache and out of it.

use alloc::vec::Vec;
use core::time::Duration;

use crate::store::RemovalReason;

use super::slot::Slot;

/// What left in an operation, to be told and dropped when no lock is held.
pub(super) struct Left<K, V> {
    first: Option<(Slot<K, V>, RemovalReason)>,
    /// Those without a reason were never held: nobody is told.
    others: Vec<(Slot<K, V>, Option<RemovalReason>)>,
}

impl<K, V> Left<K, V> {
    pub(super) const fn new() -> Self {
        Self { first: None, others: Vec::new() }
    }

    pub(super) fn push(&mut self, slot: impl Into<Option<Slot<K, V>>>, reason: RemovalReason) {
        let Some(slot) = slot.into() else { return };
        if self.first.is_none() {
            self.first = Some((slot, reason));
        } else {
            self.others.push((slot, Some(reason)));
        }
    }

    /// Takes what was loaded in vain. Its `Drop` may use the cache, too.
    pub(super) fn drop_later(&mut self, unheld: Slot<K, V>) {
        self.others.push((unheld, None));
    }

    /// Returns all in the order in which they left.
    #[inline]
    pub(super) fn into_all(self) -> impl Iterator<Item = (Slot<K, V>, RemovalReason)> {
        let others = self.others.into_iter();
        self.first.into_iter().chain(others.filter_map(|(slot, reason)| Some((slot, reason?))))
    }

    /// Returns what left first, and drops the others.
    pub(super) fn into_first(self) -> Option<Slot<K, V>> {
        self.first.map(|(slot, _)| slot)
    }
}

/// An entry on its way into the cache.
pub(super) struct Newcomer<'a, K, V> {
    pub(super) hash: u64,
    pub(super) key: K,
    pub(super) value: V,
    pub(super) ttl: Duration,
    pub(super) is_tagged: bool,
    /// Whether the load that it comes from still counts. Without one it is a change of the key,
    /// which voids all loads of it.
    pub(super) is_valid: Option<&'a dyn Fn() -> bool>,
}
