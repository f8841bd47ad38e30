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
//! Cost: amortised O(1). 8 bytes of links an entry and 11 for the sketch: 15 more than LRU. The
//! slot's mark is its region. A new value for an existing key is a use.
//!
//! [1] G. Einziger, R. Friedman, B. Manes, "`TinyLFU`: A Highly Efficient Cache Admission Policy",
//! ACM Transactions on Storage 13(4), 2017.
//! [2] G. Einziger, O. Eytan, R. Friedman, B. Manes, "Lightweight Robust Size Aware Cache
//! Management", ACM Transactions on Storage 18(3), 2022.

use crate::index::{Links, Moment, NO_SLOT, Slab};

use super::region::{HEAVY_DIVISOR, Region};
use super::sketch::Sketch;
use super::{Capacity, NewEntry, Policy};

/// Evicts the less popular of two entries: the last of the window and the last of the main region.
#[derive(Debug, Clone)]
pub struct WTinyLfu {
    sketch: Sketch,
    links: Links,
    /// Indexed by [`WINDOW`], [`PROBATION`] and [`PROTECTED`].
    regions: [Region; 3],
    /// The weight and the region of the new entry, between `admit` and `on_claim`.
    incoming: Option<(u64, usize)>,
    capacity: Capacity,
    window_capacity: Capacity,
    protected_capacity: Capacity,
}

const WINDOW: usize = 0;
const PROBATION: usize = 1;
const PROTECTED: usize = 2;

/// The window's part of the capacity.
const WINDOW_PERCENT: u32 = 1;
/// The protected part of the main region.
const PROTECTED_PERCENT: u32 = 80;
/// The most entries that are examined to decide one admission.
const EXAMINED_MAX: u32 = 64;

impl WTinyLfu {
    /// Returns the policy of a cache of this capacity. Allocates nothing.
    pub(super) fn new(capacity: Capacity) -> Self {
        let mut policy = Self {
            sketch: Sketch::new(capacity.entries),
            links: Links::default(),
            regions: [Region::default(); 3],
            incoming: None,
            capacity,
            window_capacity: capacity,
            protected_capacity: capacity,
        };
        policy.resize(capacity.entries);
        policy
    }

    /// Changes the entry limit and the sizes of the regions.
    pub(super) fn resize(&mut self, entries: u32) {
        self.capacity.entries = entries;
        self.window_capacity = self.capacity.part(WINDOW_PERCENT, 1);
        let main = self.capacity.without(self.window_capacity);
        self.protected_capacity = main.part(PROTECTED_PERCENT, 0);
    }

    /// Whether the window, with a new entry that will enter it, is above its capacity.
    fn is_window_over(&self) -> bool {
        let Region { entries, weight, .. } = self.regions[WINDOW];
        let (more, heavier) = match self.incoming {
            Some((weight, WINDOW)) => (1, weight),
            _ => (0, 0),
        };
        self.window_capacity.is_exceeded_by(entries + more, weight.saturating_add(heavier))
    }

    /// Whether the key with `hash` was used more often than the next victims of the main region
    /// together. It sums victims until their weight reaches `displaced`: 1 to [`EXAMINED_MAX`].
    fn is_worth<T: Moment>(&self, slots: &Slab<T>, hash: u32, displaced: u64, except: u32) -> bool {
        let worth = self.sketch.count(hash);
        let (mut lost, mut weight, mut at) = (0, 0_u64, self.main_back(except));
        for _ in 0..EXAMINED_MAX {
            if at == NO_SLOT {
                break;
            }
            lost += self.sketch.count(slots.hash(at));
            weight = weight.saturating_add(slots.weight(at));
            if lost >= worth || weight >= displaced {
                break;
            }
            at = self.main_before(slots, at, except);
        }
        worth > lost
    }

    /// Returns the last slot of the main region other than `except`, or [`NO_SLOT`].
    fn main_back(&self, except: u32) -> u32 {
        match self.regions[PROBATION].back(&self.links, except) {
            NO_SLOT => self.regions[PROTECTED].back(&self.links, except),
            slot => slot,
        }
    }

    /// Returns the slot of the main region that is evicted after `slot`.
    fn main_before<T: Moment>(&self, slots: &Slab<T>, slot: u32, except: u32) -> u32 {
        let mut next = self.links.towards_front(slot);
        if next == except && next != NO_SLOT {
            next = self.links.towards_front(next);
        }
        if next == NO_SLOT && slots.mark(slot) as usize == PROBATION {
            next = self.regions[PROTECTED].back(&self.links, except);
        }
        next
    }

    /// Adds `slot`, which is in no list, at the front of a region.
    fn push<T: Moment>(&mut self, slots: &mut Slab<T>, slot: u32, region: usize) {
        slots.set_mark(slot, region as u32);
        self.regions[region].push(&mut self.links, slot, slots.weight(slot));
    }

    fn move_to<T: Moment>(&mut self, slots: &mut Slab<T>, slot: u32, region: usize) {
        self.on_release(slots, slot);
        self.push(slots, slot, region);
    }
}

impl<T: Moment> Policy<T> for WTinyLfu {
    fn admit(&mut self, slots: &Slab<T>, NewEntry { hash, weight, .. }: NewEntry) -> bool {
        let capacity = self.capacity;
        self.sketch.grow(capacity.entries.min(slots.len() + 1));
        self.sketch.add(hash);
        let is_heavy = capacity.weight != u64::MAX && weight > capacity.weight / HEAVY_DIVISOR;
        if is_heavy {
            let displaced = capacity.excess((slots.weight_held() as u64).saturating_add(weight));
            if displaced > 0 && !self.is_worth(slots, hash, displaced, NO_SLOT) {
                return false;
            }
        }
        self.incoming = Some((weight, if is_heavy { PROBATION } else { WINDOW }));
        true
    }

    fn on_claim(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        let region = self.incoming.take().map_or(WINDOW, |(_, region)| region);
        self.push(slots, slot, region);
        while self.regions[WINDOW].exceeds(self.window_capacity) && self.regions[WINDOW].entries > 1
        {
            self.move_to(slots, self.regions[WINDOW].list.back, PROBATION);
        }
    }

    fn on_hit(&mut self, slots: &mut Slab<T>, slot: u32, _: u32) {
        self.sketch.add(slots.hash(slot));
        match slots.mark(slot) as usize {
            PROBATION => self.move_to(slots, slot, PROTECTED),
            region => self.regions[region].move_to_front(&mut self.links, slot),
        }
        while self.regions[PROTECTED].exceeds(self.protected_capacity) {
            self.move_to(slots, self.regions[PROTECTED].list.back, PROBATION);
        }
    }

    fn on_replace(&mut self, slots: &mut Slab<T>, slot: u32, stamp: u32, weight: u64) {
        self.on_hit(slots, slot, stamp);
        self.regions[slots.mark(slot) as usize].reweigh(slots.weight(slot), weight);
    }

    fn on_release(&mut self, slots: &mut Slab<T>, slot: u32) {
        self.regions[slots.mark(slot) as usize].take(&mut self.links, slot, slots.weight(slot));
    }

    fn victim(&mut self, slots: &mut Slab<T>, except: u32, _: u32) -> Option<u32> {
        let candidate = self.regions[WINDOW].back(&self.links, except);
        let main = self.main_back(except);
        if main == NO_SLOT {
            return (candidate != NO_SLOT).then_some(candidate);
        }
        if candidate == NO_SLOT || !self.is_window_over() {
            return Some(main);
        }
        let incoming = self.incoming.map_or(0, |(weight, _)| weight);
        let held = (slots.weight_held() as u64).saturating_add(incoming);
        let displaced = if held > self.capacity.weight { slots.weight(candidate) } else { 0 };
        if !self.is_worth(slots, slots.hash(candidate), displaced, except) {
            return Some(candidate);
        }
        self.move_to(slots, candidate, PROBATION);
        Some(main)
    }

    fn bytes(&self) -> usize {
        self.links.bytes() + self.sketch.bytes()
    }

    #[cfg(any(test, debug_assertions))]
    fn validate(&self, slots: &Slab<T>) {
        for (mark, region) in (0..).zip(&self.regions) {
            let held = region.validate(&self.links, |slot| slots.weight(slot));
            assert!(held.iter().all(|&slot| slots.mark(slot) == mark), "a mark is its region");
        }
        let [window, probation, protected] = self.regions.map(|region| region.entries);
        assert_eq!(window + probation + protected, slots.len(), "every slot is in one region");
        assert!(window <= self.window_capacity.entries, "the window is within its capacity");
        assert!(protected <= self.protected_capacity.entries, "so is the protected region");
    }

    #[cfg(feature = "std")]
    fn frequency(&self, hash: u32) -> u32 {
        self.sketch.count(hash)
    }
}
