//! The entries that a call has removed.

use alloc::vec::Vec;

use crate::local::store::RemovalReason;

use super::slot::Slot;

/// The entries that a call has removed. They are kept until no lock is held, because the listener
/// and `Drop` may use the cache. The first one needs no allocation.
pub(super) struct Removals<K, V> {
    first: Option<(Slot<K, V>, RemovalReason)>,
    others: Vec<(Slot<K, V>, RemovalReason)>,
}

impl<K, V> Removals<K, V> {
    #[inline]
    pub(super) const fn new() -> Self {
        Self { first: None, others: Vec::new() }
    }

    #[inline]
    pub(super) fn push(&mut self, slot: Option<Slot<K, V>>, reason: RemovalReason) {
        let Some(slot) = slot else { return };
        if self.first.is_none() {
            self.first = Some((slot, reason));
        } else {
            self.others.push((slot, reason));
        }
    }

    pub(super) fn len(&self) -> usize {
        usize::from(self.first.is_some()) + self.others.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &(Slot<K, V>, RemovalReason)> {
        self.first.iter().chain(&self.others)
    }

    /// Returns all in the order of their removal.
    #[inline]
    pub(super) fn into_all(self) -> impl Iterator<Item = (Slot<K, V>, RemovalReason)> {
        self.first.into_iter().chain(self.others)
    }
}
