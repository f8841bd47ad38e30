//! SIEVE: first in, first out, with a pointer that skips entries that were used [1].
//!
//! New slots enter at the front of one list and never move. The pointer, the *hand* of the paper,
//! moves from the back to the front and starts again. A used slot is skipped and its mark reset;
//! the first unused one is the victim. A hit sets the mark to anything but 0, so an owner that
//! writes marks by itself (as JavaScript does) need not call [`Policy::on_hit`].
//!
//! A new value for an existing key is a use. When the slot at the hand is removed, the hand moves
//! on.
//!
//! An owner that evicts by itself gets the next slots at the hand in batches. The hand and the list
//! change only when the owner reports how many of them it has processed.
//!
//! Cost: O(1) a hit; amortised O(1) a victim, as each skipped slot was used before. 8 bytes of
//! links an entry, 4 more than LRU.
//!
//! [1] Y. Zhang, J. Yang, Y. Yue, Y. Vigfusson, K. V. Rashmi, "SIEVE is Simpler than LRU: an
//! Efficient Turn-Key Eviction Algorithm for Web Caches", NSDI 2024.

use alloc::vec::Vec;

use crate::index::{Links, List, Moment, NO_SLOT, Slab};

use super::{Candidates, Policy};

/// Evicts the next entry that was not used since the last check.
#[derive(Debug, Clone)]
pub struct Sieve {
    links: Links,
    queue: List,
    /// The next slot to check; [`NO_SLOT`] for the one at the back.
    hand: u32,
    /// The candidates, the next one last.
    ahead: Vec<u32>,
}

const AHEAD: usize = 64;

/// The mark of a slot that was not used since the last check.
const UNUSED: u32 = 0;
/// The mark of a used slot. An owner that writes marks may use any value but [`UNUSED`].
const USED: u32 = 1;

impl Default for Sieve {
    fn default() -> Self {
        Self { links: Links::default(), queue: List::default(), hand: NO_SLOT, ahead: Vec::new() }
    }
}

impl Sieve {
    /// Returns the slot that is checked after `slot`; after the front, the one at the back.
    fn after(&self, slot: u32) -> u32 {
        match self.links.towards_front(slot) {
            NO_SLOT => self.queue.back,
            next => next,
        }
    }
}

impl<T: Moment> Policy<T> for Sieve {
    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        slots.set_mark(slot, UNUSED);
        self.links.push_front(&mut self.queue, slot);
    }

    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        slots.set_mark(slot, USED);
    }

    fn on_release(&mut self, _: &mut Slab<T>, slot: u32) {
        self.ahead.clear();
        if self.hand == slot {
            self.hand = self.links.towards_front(slot);
        }
        self.links.unlink(&mut self.queue, slot);
    }

    fn victim(&mut self, slots: &mut Slab<T>, except: u32, _: u32) -> Option<u32> {
        let List { front, back } = self.queue;
        if front == back && (front == NO_SLOT || front == except) {
            return None;
        }
        let mut at = if self.hand == NO_SLOT { back } else { self.hand };
        // Ends after one round at most: by then the mark of the first slot is reset.
        while at == except || slots.mark(at) != UNUSED {
            if at != except {
                slots.set_mark(at, UNUSED);
            }
            at = self.after(at);
        }
        self.hand = at;
        Some(at)
    }

    fn candidates(&self) -> Candidates<'_> {
        Candidates { slots: &self.ahead, cut: UNUSED }
    }

    fn refill_candidates(&mut self) {
        self.ahead.clear();
        let mut at = if self.hand == NO_SLOT { self.queue.back } else { self.hand };
        while at != NO_SLOT && self.ahead.len() < AHEAD {
            self.ahead.push(at);
            at = self.links.towards_front(at);
        }
        self.ahead.reverse();
    }

    fn truncate_candidates(&mut self, left: u32) {
        while self.ahead.len() > left as usize {
            let Some(passed) = self.ahead.pop() else { return };
            // A complemented slot was skipped. Any other was evicted and holds a new entry now.
            let (slot, is_spared) =
                if passed > NO_SLOT / 2 { (!passed, true) } else { (passed, false) };
            self.hand = self.links.towards_front(slot);
            if !is_spared {
                self.links.unlink(&mut self.queue, slot);
                self.links.push_front(&mut self.queue, slot);
            }
        }
    }

    fn bytes(&self) -> usize {
        self.links.bytes() + self.ahead.capacity() * size_of::<u32>()
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        let queued = self.links.slots(self.queue);
        assert_eq!(queued.len(), slots.len() as usize, "every slot in use is queued");
        assert!(self.hand == NO_SLOT || slots.holds(self.hand), "the hand is on an entry");
    }
}
