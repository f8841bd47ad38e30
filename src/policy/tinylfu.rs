//! W-TinyLFU: a small LRU window before a large segmented LRU that admits by frequency [1].
//!
//! New slots enter the *window*, 1 % of the capacity, in LRU order. The last slot of a full window
//! is compared with the last one of the main region: the key that the [sketch](super::sketch) has
//! counted more often stays, and the other is evicted. The main region is a segmented LRU. An
//! admitted slot is on *probation*; a hit there makes it *protected*. Protected slots take at most
//! 80 % of the region; the rest returns to probation, from where slots are evicted. While there is
//! room, every entry is admitted.
//!
//! **Weights.** Each region has its part of both limits, of entries and of weight. When the weight
//! limit is reached, a candidate must have been used more often than all entries that it would
//! displace together: the Aggregated Victims of [2]. So uses are compared for equal weight. A new
//! entry heavier than an eighth of the limit would displace too many while it waits in the window.
//! It is tested first, and then either enters on probation or is refused. All others enter
//! untested, and the window always keeps the newest of them.
//!
//! A new value for an existing key is a use. Uses may be reported one by one or in batches, in
//! their order and before any other call; the result is the same. JavaScript keeps a log of used
//! slots for this, as for LFU.
//!
//! Cost: amortised O(1). 8 bytes of links an entry and 11 for the sketch: 15 more than LRU. The
//! region is in the slot's mark, the hash in its record.
//!
//! [1] G. Einziger, R. Friedman, B. Manes, "`TinyLFU`: A Highly Efficient Cache Admission Policy",
//! ACM Transactions on Storage 13(4), 2017.
//! [2] G. Einziger, O. Eytan, R. Friedman, B. Manes, "Lightweight Robust Size Aware Cache
//! Management", ACM Transactions on Storage 18(3), 2022.

use crate::index::{Moment, NO_SLOT, Slab};

use super::region::Region;
use super::segments::{
    IncomingEntry, PROBATION, PROTECTED, Segments, SlotRegions, TESTED_FIRST, WINDOW,
};
use super::sketch::Sketch;
use super::{Capacity, NewEntry, Policy};

/// Evicts the less popular of two entries: the last of the window and the last of the main region.
#[derive(Debug, Clone)]
pub struct WTinyLfu {
    sketch: Sketch,
    segments: Segments,
    room: Capacity,
    window_share: Capacity,
    protected_share: Capacity,
}

/// The window's part of the capacity.
const WINDOW_PERCENT: u32 = 1;
/// The protected part of the main region.
const PROTECTED_PERCENT: u32 = 80;

impl WTinyLfu {
    /// Returns the policy of a cache with the capacity `room`. Allocates nothing.
    pub(super) fn new(room: Capacity) -> Self {
        let sketch = Sketch::new(room.entries);
        let (window_share, protected_share) = (room, room);
        let mut policy =
            Self { sketch, segments: Segments::new(), room, window_share, protected_share };
        policy.resize(room.entries);
        policy
    }

    /// Changes the entry limit and the sizes of the regions.
    pub(super) fn resize(&mut self, entries: u32) {
        self.room.entries = entries;
        self.window_share = self.room.part(WINDOW_PERCENT, 1);
        self.protected_share = self.room.without(self.window_share).part(PROTECTED_PERCENT, 0);
    }
}

impl<T: Moment> Policy<T> for WTinyLfu {
    fn admit(&mut self, slots: &Slab<T>, newcomer: NewEntry) -> bool {
        let NewEntry { hash, weight, .. } = newcomer;
        self.sketch.grow(self.room.entries.min(slots.len() + 1));
        self.sketch.add(hash);
        let is_heavy = self.room.weight != u64::MAX && weight > self.room.weight / TESTED_FIRST;
        if is_heavy {
            let displaced = self.room.excess((slots.weight_held() as u64).saturating_add(weight));
            if displaced > 0 && !self.is_worth(slots, hash, displaced, NO_SLOT) {
                return false;
            }
        }
        let region = if is_heavy { PROBATION } else { WINDOW };
        self.segments.coming = Some(IncomingEntry { weight, region });
        true
    }

    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        let region = self.segments.coming.take().map_or(WINDOW, |coming| coming.region);
        // Clears any bits left in the mark by the slot's previous entry.
        slots.set_mark(slot, region);
        self.segments.put(slots, slot, region);
        while self.window().exceeds(self.window_share) && self.window().entries > 1 {
            let back = self.window().list.back;
            self.segments.shift(slots, back, PROBATION);
        }
    }

    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        self.sketch.add(slots.hash(slot));
        match slots.region(slot) {
            PROBATION => self.segments.shift(slots, slot, PROTECTED),
            _ => self.segments.renew(slots, slot),
        }
        while self.segments.lists[PROTECTED as usize].exceeds(self.protected_share) {
            let back = self.segments.lists[PROTECTED as usize].list.back;
            self.segments.shift(slots, back, PROBATION);
        }
    }

    fn on_replace(&mut self, slots: &mut Slab<T>, slot: u32, stamp: u32, weight: u64) {
        self.on_hit(slots, slot, stamp);
        self.segments.reweigh(slots, slot, weight);
    }

    fn on_release(&mut self, slots: &mut Slab<T>, slot: u32) {
        self.segments.release(slots, slot);
    }

    fn victim(&mut self, slots: &mut Slab<T>, except: u32, _: u32) -> Option<u32> {
        let candidate = self.window().back(&self.segments.links, except);
        let main = self.segments.main_back(except);
        if candidate == NO_SLOT || main == NO_SLOT {
            let only = if candidate == NO_SLOT { main } else { candidate };
            return (only != NO_SLOT).then_some(only);
        }
        if !self.segments.is_window_over(self.window_share) {
            return Some(main);
        }
        let held = (slots.weight_held() as u64).saturating_add(self.segments.coming_weight());
        let presses = self.room.is_outweighed_by(held);
        let displaced = if presses { slots.weight(candidate) } else { 0 };
        if !self.is_worth(slots, slots.hash(candidate), displaced, except) {
            return Some(candidate);
        }
        self.segments.shift(slots, candidate, PROBATION);
        Some(main)
    }

    fn bytes(&self) -> usize {
        self.segments.links.bytes() + self.sketch.bytes()
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        let listed = self.segments.validate(slots);
        assert_eq!(listed, slots.len(), "every slot in use is in one region");
        let [window, _, protected] = &self.segments.lists;
        assert!(window.entries <= self.window_share.entries, "the window keeps to its share");
        assert!(protected.entries <= self.protected_share.entries, "so do the protected");
    }

    #[cfg(feature = "std")]
    fn frequency(&self, hash: u32) -> u32 {
        self.sketch.count(hash)
    }
}

impl WTinyLfu {
    const fn window(&self) -> &Region {
        &self.segments.lists[WINDOW as usize]
    }

    /// Whether the key with `hash` is worth what it would displace; see [`Segments::is_worth`].
    fn is_worth<T: Moment>(&self, slots: &Slab<T>, hash: u32, displaced: u64, except: u32) -> bool {
        let count_of = |slot| self.sketch.count(slots.hash(slot));
        let worth = self.sketch.count(hash);
        self.segments.is_worth(slots, count_of, worth, displaced, except)
    }
}
