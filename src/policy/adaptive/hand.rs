//! Goes round the slots, to sample the residents.
//!
//! In a cache that had many more entries once, most slots are free. Then the hand goes round a list
//! of those in use, which is made anew whenever it has passed as many slots as there are, or the
//! entries have doubled.

use alloc::vec::Vec;

use crate::index::{FREE, Moment, Slab};

/// A position among the slots.
#[derive(Debug, Clone, Default)]
pub(super) struct Hand {
    at: u32,
    /// The end of this round.
    end: u32,
    /// The slots passed since the list was last considered.
    passed: u32,
    /// The list, or nothing.
    in_use: Vec<u32>,
}

/// With fewer entries than one in so many slots there is a list.
const SPARSE: u32 = 4;

impl Hand {
    /// Returns the next slot, which may be free. There has to be one. Amortised O(1).
    #[inline(always)]
    pub(super) fn next<T: Moment>(&mut self, slots: &Slab<T>) -> u32 {
        if self.at == self.end {
            self.begin_round(slots);
        }
        let at = self.at;
        self.at += 1;
        self.in_use.get(at as usize).copied().unwrap_or(at)
    }

    /// Ends this round, and has the list made anew for the next.
    pub(super) const fn start_again(&mut self) {
        (self.at, self.end, self.passed) = (0, 0, u32::MAX);
    }

    #[cold]
    fn begin_round<T: Moment>(&mut self, slots: &Slab<T>) {
        self.passed += self.end;
        let is_outgrown = !self.in_use.is_empty() && slots.len() as usize / 2 > self.in_use.len();
        if self.passed >= slots.extent() || is_outgrown {
            (self.passed, self.in_use) = (0, Vec::new());
            if slots.len() < slots.extent() / SPARSE {
                for slot in (0..slots.extent()).filter(|&slot| slots.mark(slot) != FREE) {
                    self.in_use.push(slot);
                }
            }
        }
        self.at = 0;
        self.end = if self.in_use.is_empty() { slots.extent() } else { self.in_use.len() as u32 };
    }

    pub(super) const fn bytes(&self) -> usize {
        self.in_use.capacity() * size_of::<u32>()
    }
}
