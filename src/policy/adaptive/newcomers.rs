//! The newest entries, in a ring. Their marks have the bit [`NEW`].

use alloc::vec;
use alloc::vec::Vec;

use crate::index::{Moment, NO_SLOT, Slab};

use super::uses::NEW;

/// A ring buffer of slots. A removed slot leaves [`NO_SLOT`] behind.
#[derive(Debug, Clone, Default)]
pub(super) struct Newcomers {
    ring: Vec<u32>,
    /// The oldest position, which is written next.
    at: usize,
}

/// The ring has one position for this many entries of the cache.
const ENTRIES_PER_POSITION: u32 = 200;
/// The ring is short because removing a newcomer searches it linearly.
const POSITIONS_MAX: u32 = 128;

impl Newcomers {
    /// Resizes the ring for a cache of `entries`, if it is much too short or too long.
    #[inline(always)]
    pub(super) fn fit<T: Moment>(&mut self, slots: &mut Slab<T>, entries: u32) {
        let wanted = (entries / ENTRIES_PER_POSITION).clamp(1, POSITIONS_MAX) as usize;
        if wanted > 2 * self.ring.len() || self.ring.len() > 2 * wanted {
            self.reset(slots, wanted);
        }
    }

    #[cold]
    fn reset<T: Moment>(&mut self, slots: &mut Slab<T>, places: usize) {
        for _ in 0..self.ring.len() {
            self.push(slots, NO_SLOT);
        }
        *self = Self { ring: vec![NO_SLOT; places], at: 0 };
    }

    /// Adds a slot. The entry that it overwrites becomes a resident.
    #[inline(always)]
    pub(super) fn push<T: Moment>(&mut self, slots: &mut Slab<T>, slot: u32) {
        let oldest = core::mem::replace(&mut self.ring[self.at], slot);
        self.at = self.after(self.at);
        if oldest != NO_SLOT {
            slots.set_mark(oldest, slots.mark(oldest) & !NEW);
        }
    }

    /// Removes and returns the oldest slot other than `except`, or [`NO_SLOT`]. The slot's mark
    /// keeps [`NEW`].
    #[inline(always)]
    pub(super) fn pop(&mut self, except: u32) -> u32 {
        let mut at = self.at;
        for _ in 0..self.ring.len() {
            let slot = self.ring[at];
            if slot != NO_SLOT && slot != except {
                self.ring[at] = NO_SLOT;
                return slot;
            }
            at = self.after(at);
        }
        NO_SLOT
    }

    pub(super) fn remove(&mut self, slot: u32) {
        for place in &mut self.ring {
            *place = if *place == slot { NO_SLOT } else { *place };
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.ring.len() * size_of::<u32>()
    }

    #[inline(always)]
    const fn after(&self, at: usize) -> usize {
        if at + 1 == self.ring.len() { 0 } else { at + 1 }
    }

    /// Checks that exactly the slots with [`NEW`] are in the ring, each once.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate<T: Moment>(&self, slots: &Slab<T>) {
        let is_new = |slot: &u32| slots.holds(*slot) && slots.mark(*slot) & NEW != 0;
        let mut listed: Vec<u32> = self.ring.iter().copied().filter(|&at| at != NO_SLOT).collect();
        listed.sort_unstable();
        assert!((0..slots.extent()).filter(is_new).eq(listed), "the newcomers are in the ring");
    }
}
