//! A clock hand that cycles through the slots to sample the residents.
//!
//! In a cache that has shrunk, most slots are free, and the hand cycles through a list of the used
//! ones instead. The list is rebuilt once the hand has made as many steps as there are slots, or
//! the number of entries has doubled.

use alloc::vec::Vec;

use crate::index::{FREE, Moment, Slab};

/// A position among the slots.
#[derive(Debug, Clone, Default)]
pub(super) struct Hand {
    at: u32,
    /// The end of this round.
    end: u32,
    /// The steps since the last check whether to build a list.
    passed: u32,
    /// The slots in use; empty if the hand visits all slots.
    in_use: Vec<u32>,
}

/// A list is built if fewer than one in this many slots are in use.
const SPARSE: u32 = 4;

impl Hand {
    /// Returns the next slot, which may be free. The slab must not be empty. Amortised O(1).
    #[inline(always)]
    pub(super) fn next<T: Moment>(&mut self, slots: &Slab<T>) -> u32 {
        if self.at == self.end {
            self.begin_round(slots);
        }
        let at = self.at;
        self.at += 1;
        self.in_use.get(at as usize).copied().unwrap_or(at)
    }

    /// Ends this round, so that the next one rebuilds the list.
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
