//! Decides which responses are evicted. The size of a response in bytes is its weight.
//!
//! Any policy of [`crate::policy`] can be used; capacity, admission and eviction count bytes.
//! Entries do not expire, since a stale response can still be revalidated.

use crate::index::{Moment, NO_SLOT};
use crate::local::store::{Capacity, FOR_SPEED, Removal, Slots};
use crate::policy::{PolicyKind, STAMP_LIMIT};

/// The slots of stored responses, by size.
#[derive(Debug)]
pub struct ByteIndex<T, const IS_FAST: bool = FOR_SPEED> {
    slots: Slots<T, IS_FAST>,
    stamp: u32,
    /// A constant: entries here have no deadlines.
    now: T,
}

impl<T: Moment, const IS_FAST: bool> ByteIndex<T, IS_FAST> {
    /// Returns an empty index; `origin` may be any moment. Allocates nothing.
    pub fn new(kind: PolicyKind, capacity: Capacity, origin: T) -> Self {
        Self { slots: Slots::new(kind, capacity), stamp: 0, now: origin }
    }

    /// Adds an entry of `bytes` whose key has the hash `hash`. If `held` is not [`NO_SLOT`],
    /// changes the weight of that entry instead. Returns the slot, or `None` if the entry was not
    /// admitted; then `held` is free. [`ByteIndex::victims`] returns the evicted entries. Amortised
    /// O(1).
    pub fn put(&mut self, held: u32, hash: u32, bytes: u64) -> Option<u32> {
        self.slots.clear_removals();
        let stamp = self.next_stamp();
        if held == NO_SLOT {
            self.slots.insert_hashed(hash, stamp, self.now, T::NEVER, bytes)
        } else {
            self.slots.replace(held, stamp, self.now, T::NEVER, bytes).then_some(held)
        }
    }

    /// Returns the slots that the last [`ByteIndex::put`] or [`ByteIndex::resize`] evicted. The
    /// first of them may be in use again.
    pub fn victims(&self) -> &[Removal] {
        self.slots.removals()
    }

    /// Counts a hit on the entry in `slot`. O(1).
    pub fn touch(&mut self, slot: u32) {
        let stamp = self.next_stamp();
        self.slots.touch(slot, stamp);
    }

    /// Removes the entry in `slot`. O(1).
    pub fn remove(&mut self, slot: u32) {
        self.slots.remove(slot);
    }

    /// Changes the capacity in bytes; [`ByteIndex::victims`] returns the evicted entries.
    pub fn resize(&mut self, bytes: u64) {
        self.slots.clear_removals();
        let stamp = self.next_stamp();
        self.slots.limit_weight(bytes, stamp, self.now);
    }

    /// Returns the size of all entries in bytes. O(1).
    pub fn bytes(&self) -> u64 {
        self.slots.weight()
    }

    fn next_stamp(&mut self) -> u32 {
        if self.stamp >= STAMP_LIMIT - 1 {
            self.stamp = self.slots.renumber();
        }
        self.stamp += 1;
        self.stamp - 1
    }

    /// Checks the invariants of the index.
    ///
    /// # Panics
    ///
    /// Panics if one is violated.
    #[cfg(any(test, debug_assertions))]
    pub fn validate(&self) {
        self.slots.validate();
    }
}
