//! S3-FIFO: a small queue, a main queue and a queue of ghosts, all first in, first out [1].
//!
//! New slots enter the *small* queue, a tenth of the capacity. At its end, a slot that was used
//! more than once moves to the *main* queue with its use count reset; any other is evicted, and its
//! key becomes a [ghost](super::ghost). There are nine ghosts for ten entries. A key that is
//! reinserted while it is a ghost enters the main queue at once. At the end of the main queue, a
//! slot with a use count of zero is evicted; otherwise its count is decremented and it moves to the
//! front. Victims come from the small queue while that is full, otherwise from the main queue.
//!
//! So entries that are used once leave soon and displace little, and those that come back stay. A
//! hit adds one to the count in the mark, up to three. A new value for an existing key is a use.
//! Each queue has its part of both limits, of entries and of weight.
//!
//! Two things differ from Algorithm 1 of the paper. While the cache fills for the first time,
//! entries that the small queue has no room for enter the empty main queue; otherwise a loop longer
//! than the cache would never hit. And a slot that moves into a full main queue evicts nothing
//! there at once: the next victim comes from that queue, so one operation never evicts two.
//!
//! Cost: O(1) a hit; amortised O(1) a victim, as each slot that moves was used before. 8 bytes of
//! links an entry and 11 for ghosts: 15 more than LRU.
//!
//! [1] J. Yang, Y. Zhang, Z. Qiu, Y. Yue, K. V. Rashmi, "FIFO queues are all you need for cache
//! eviction", SOSP 2023.

use crate::index::{Links, Moment, NO_SLOT, Slab};

use super::ghost::Ghosts;
use super::region::Region;
use super::{Capacity, NewEntry, Policy};

/// Evicts entries with a single use early, and the others by age and use count.
#[derive(Debug, Clone)]
pub struct S3Fifo {
    links: Links,
    small: Region,
    main: Region,
    ghosts: Ghosts,
    small_capacity: Capacity,
    /// Whether the key of the new entry was a ghost.
    was_ghost: bool,
    /// Whether nothing has been evicted yet.
    is_filling: bool,
}

/// The bits of a mark that hold the use count.
const USES: u32 = 3;
/// The bit of a mark that says the slot is in the main queue.
const MAIN: u32 = 4;
const SMALL_PERCENT: u32 = 10;
const GHOSTS_PERCENT: u64 = 90;
/// The use count with which a slot moves from the small to the main queue.
const USES_TO_STAY: u32 = 2;

impl S3Fifo {
    /// Returns the policy of a cache of this capacity. Allocates nothing.
    pub(super) fn new(capacity: Capacity) -> Self {
        Self {
            links: Links::default(),
            small: Region::default(),
            main: Region::default(),
            ghosts: Ghosts::default(),
            small_capacity: capacity.part(SMALL_PERCENT, 1),
            was_ghost: false,
            is_filling: true,
        }
    }

    fn is_small_full(&self) -> bool {
        let Capacity { entries, weight } = self.small_capacity;
        self.small.entries >= entries || weight != u64::MAX && self.small.weight >= weight
    }
}

impl<T: Moment> Policy<T> for S3Fifo {
    fn admit(&mut self, _: &Slab<T>, newcomer: NewEntry) -> bool {
        self.was_ghost = self.ghosts.take(newcomer.hash);
        true
    }

    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        let was_ghost = core::mem::take(&mut self.was_ghost);
        let is_main = was_ghost || self.is_filling && self.is_small_full();
        slots.set_mark(slot, if is_main { MAIN } else { 0 });
        let queue = if is_main { &mut self.main } else { &mut self.small };
        queue.push(&mut self.links, slot, slots.weight(slot));
    }

    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        let mark = slots.mark(slot);
        if mark & USES < USES {
            slots.set_mark(slot, mark + 1);
        }
    }

    fn on_replace(&mut self, slots: &mut Slab<T>, slot: u32, stamp: u32, weight: u64) {
        self.on_hit(slots, slot, stamp);
        let queue = if slots.mark(slot) & MAIN == 0 { &mut self.small } else { &mut self.main };
        queue.reweigh(slots.weight(slot), weight);
    }

    fn on_release(&mut self, slots: &mut Slab<T>, slot: u32) {
        let queue = if slots.mark(slot) & MAIN == 0 { &mut self.small } else { &mut self.main };
        queue.take(&mut self.links, slot, slots.weight(slot));
    }

    fn victim(&mut self, slots: &mut Slab<T>, except: u32, _: u32) -> Option<u32> {
        self.is_filling = false;
        // Continues with the small queue until it gives a victim or is empty.
        let mut is_small = false;
        loop {
            let small = self.small.back(&self.links, except);
            let main = self.main.back(&self.links, except);
            is_small |= main == NO_SLOT || self.is_small_full();
            if is_small && small != NO_SLOT {
                if slots.mark(small) & USES < USES_TO_STAY {
                    let most = u64::from(slots.len()) * GHOSTS_PERCENT / 100;
                    self.ghosts.put(slots.hash(small), most as u32);
                    return Some(small);
                }
                self.small.take(&mut self.links, small, slots.weight(small));
                slots.set_mark(small, MAIN);
                self.main.push(&mut self.links, small, slots.weight(small));
            } else if main == NO_SLOT {
                return None;
            } else {
                let mark = slots.mark(main);
                if mark & USES == 0 {
                    return Some(main);
                }
                slots.set_mark(main, mark - 1);
                self.main.move_to_front(&mut self.links, main);
            }
        }
    }

    fn bytes(&self) -> usize {
        self.links.bytes() + self.ghosts.bytes()
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        let weight_of = |slot| slots.weight(slot);
        let small = self.small.validate(&self.links, weight_of);
        let main = self.main.validate(&self.links, weight_of);
        assert!(small.iter().all(|&slot| slots.mark(slot) & !USES == 0), "small by its mark");
        assert!(main.iter().all(|&slot| slots.mark(slot) & !USES == MAIN), "main by its mark");
        assert_eq!(small.len() + main.len(), slots.len() as usize, "every slot is queued");
        self.ghosts.validate();
    }

    #[cfg(feature = "std")]
    fn ghosts(&self) -> u32 {
        self.ghosts.len()
    }
}
