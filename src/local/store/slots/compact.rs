//! Compaction: frees memory after most entries have been removed.

use alloc::vec::Vec;

use crate::index::{FREE, Moment};
use crate::policy::NewEntry;

use super::super::SWEEP_SLOTS;
use super::Slots;

impl<T: Moment, const IS_FAST: bool> Slots<T, IS_FAST> {
    /// Whether enough slots are free to make compaction worthwhile. O(1).
    pub fn is_sparse(&self) -> bool {
        let extent = self.slab.extent();
        extent > 2 * SWEEP_SLOTS && self.slab.len() < extent / 16
    }

    /// Moves the entries to the first slots, frees the rest and returns their old slots. O(n).
    ///
    /// Policies that store stamps keep their order. The others are rebuilt as if the entries had
    /// been inserted in the order of `age`.
    pub fn compact<A: Ord>(&mut self, age: impl Fn(u32) -> A) -> Vec<u32> {
        let old = self.reset();
        let held = (0..old.extent()).filter(|&slot| old.mark(slot) != FREE);
        let mut order: Vec<u32> = held.collect();
        if self.policy.get::<T>().keeps_stamps() {
            order.sort_unstable_by_key(|&slot| old.mark(slot));
        } else {
            order.sort_by_key(|&slot| age(slot));
        }
        for (stamp, &from) in (0..).zip(&order) {
            let entry = NewEntry { hash: old.hash(from), weight: old.weight(from), stamp };
            // All fit, so none is refused.
            self.policy.get_mut().admit(&self.slab, entry);
            self.claim(entry, old.deadline(from));
        }
        order
    }
}
