//! LRU and FIFO: the slot with the oldest stamp is evicted.
//!
//! An LRU is usually a linked list in which every use moves the entry to the front [1]: three slots
//! written for each hit, each in another cache line. Here a hit writes one stamp into the record
//! that it has read anyway, and the order is found when it is needed (see `oldest`). FIFO keeps the
//! stamp of the insertion.
//!
//! [1] P. J. Denning, "The Working Set Model for Program Behavior", CACM 11(5), 1968; R. L. Mattson
//! et al., "Evaluation techniques for storage hierarchies", IBM Systems Journal 9(2), 1970.

use crate::index::{Moment, Slab};

use super::oldest::Oldest;
use super::{Candidates, Policy};

/// Evicts the least recently used entry.
pub type Lru = Stamped<true>;

/// Evicts the oldest entry.
pub type Fifo = Stamped<false>;

/// Evicts the entry with the oldest stamp. `RENEWS`: a use gives the entry a new stamp.
#[derive(Debug, Clone, Default)]
pub struct Stamped<const RENEWS: bool> {
    oldest: Oldest,
}

impl<T: Moment, const RENEWS: bool> Policy<T> for Stamped<RENEWS> {
    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, stamp: u32) {
        if RENEWS {
            slots.set_mark(slot, stamp);
        }
    }

    fn victim(&mut self, slots: &mut Slab<T>, except: u32, stamp: u32) -> Option<u32> {
        self.oldest.next(slots, except, stamp)
    }

    fn on_renumber(&mut self) {
        self.oldest.forget();
    }

    fn keeps_stamps(&self) -> bool {
        true
    }

    fn candidates(&self) -> Candidates<'_> {
        self.oldest.candidates()
    }

    fn truncate_candidates(&mut self, left: u32) {
        self.oldest.leave(left);
    }

    fn bytes(&self) -> usize {
        self.oldest.bytes()
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        self.oldest.validate(slots);
    }
}
