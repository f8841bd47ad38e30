//! The lists of W-TinyLFU: a window, and a main region in two parts.

use crate::index::{Links, Moment, NO_SLOT, Slab};

use super::Capacity;
use super::region::Region;

/// The region of new entries.
pub(super) const WINDOW: u32 = 0;
/// The part of the main region that is evicted first.
pub(super) const PROBATION: u32 = 1;
/// The other part of the main region.
pub(super) const PROTECTED: u32 = 2;

/// The bits of a mark that hold the region.
pub(super) const REGION: u32 = 3;

/// A new entry heavier than the weight limit divided by this must pass an admission test first.
pub(super) const TESTED_FIRST: u64 = 8;

/// The most entries that are examined to decide one admission.
const EXAMINED_MAX: u32 = 64;

/// Slots with a region.
pub(super) trait SlotRegions {
    /// Returns the region of `slot`.
    fn region(&self, slot: u32) -> u32;

    /// Changes the region of `slot`.
    fn set_region(&mut self, slot: u32, region: u32);
}

/// The window, probation and protected lists. The last two are the *main* region. Its last entry is
/// that of probation, or of protected if probation is empty.
#[derive(Debug, Clone)]
pub(super) struct Segments {
    pub(super) links: Links,
    /// By number: [`WINDOW`], [`PROBATION`], [`PROTECTED`].
    pub(super) lists: [Region; 3],
    /// The new entry, between `admit` and `on_claim`.
    pub(super) coming: Option<IncomingEntry>,
}

/// A new entry for which room is being made.
#[derive(Debug, Clone, Copy)]
pub(super) struct IncomingEntry {
    pub(super) weight: u64,
    /// The region that it will enter.
    pub(super) region: u32,
}

impl Segments {
    pub(super) fn new() -> Self {
        Self { links: Links::new(), lists: [Region::default(); 3], coming: None }
    }

    pub(super) fn coming_weight(&self) -> u64 {
        self.coming.map_or(0, |coming| coming.weight)
    }

    /// Whether the window, with a new entry that will enter it, is above `share`.
    pub(super) fn is_window_over(&self, share: Capacity) -> bool {
        let window = &self.lists[WINDOW as usize];
        let coming = self.coming.filter(|coming| coming.region == WINDOW);
        let entries = window.entries + u32::from(coming.is_some());
        let weight = window.weight.saturating_add(coming.map_or(0, |coming| coming.weight));
        share.is_exceeded_by(entries, weight)
    }

    /// Whether a key with `worth` uses was used more often than the last entries of the main region
    /// together: as many of them as weigh `displaced`, and at least one. This is the Aggregated
    /// Victims rule of G. Einziger et al., "Lightweight Robust Size Aware Cache Management", ACM
    /// Transactions on Storage 18(3), 2022.
    ///
    /// Examines at most [`EXAMINED_MAX`] entries and ignores the rest.
    pub(super) fn is_worth<T: Moment>(
        &self,
        slots: &Slab<T>,
        count_of: impl Fn(u32) -> u32,
        worth: u32,
        displaced: u64,
        except: u32,
    ) -> bool {
        let (mut lost, mut weight, mut at) = (0, 0_u64, self.main_back(except));
        for _ in 0..EXAMINED_MAX {
            if at == NO_SLOT {
                break;
            }
            lost += count_of(at);
            weight = weight.saturating_add(slots.weight(at));
            if lost >= worth || weight >= displaced {
                break;
            }
            at = self.main_before(slots, at, except);
        }
        worth > lost
    }

    /// Returns the last slot of the main region other than `except`, or [`NO_SLOT`].
    pub(super) fn main_back(&self, except: u32) -> u32 {
        match self.lists[PROBATION as usize].back(&self.links, except) {
            NO_SLOT => self.lists[PROTECTED as usize].back(&self.links, except),
            slot => slot,
        }
    }

    /// Returns the slot of the main region that is evicted after `slot`.
    fn main_before<T: Moment>(&self, slots: &Slab<T>, slot: u32, except: u32) -> u32 {
        let mut next = self.links.towards_front(slot);
        if next == except && next != NO_SLOT {
            next = self.links.towards_front(next);
        }
        if next == NO_SLOT && slots.region(slot) == PROBATION {
            next = self.lists[PROTECTED as usize].back(&self.links, except);
        }
        next
    }

    /// Adds `slot`, which is in no list, at the front of a region.
    pub(super) fn put<T: Moment>(&mut self, slots: &mut Slab<T>, slot: u32, region: u32) {
        slots.set_region(slot, region);
        self.lists[region as usize].push(&mut self.links, slot, slots.weight(slot));
    }

    pub(super) fn shift<T: Moment>(&mut self, slots: &mut Slab<T>, slot: u32, region: u32) {
        self.release(slots, slot);
        self.put(slots, slot, region);
    }

    pub(super) fn renew<T: Moment>(&mut self, slots: &Slab<T>, slot: u32) {
        self.lists[slots.region(slot) as usize].renew(&mut self.links, slot);
    }

    /// Records that the weight of the entry in `slot` changes to `weight`.
    pub(super) fn reweigh<T: Moment>(&mut self, slots: &Slab<T>, slot: u32, weight: u64) {
        self.lists[slots.region(slot) as usize].reweigh(slots.weight(slot), weight);
    }

    pub(super) fn release<T: Moment>(&mut self, slots: &Slab<T>, slot: u32) {
        let list = &mut self.lists[slots.region(slot) as usize];
        list.take(&mut self.links, slot, slots.weight(slot));
    }

    /// Checks that every slot is in the list of its region, and returns the number of slots.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate<T: Moment>(&self, slots: &Slab<T>) -> u32 {
        for (region, list) in (0..).zip(&self.lists) {
            let held = list.validate(&self.links, |slot| slots.weight(slot));
            assert!(held.iter().all(|&slot| slots.region(slot) == region), "a list by its region");
        }
        self.lists.iter().map(|list| list.entries).sum()
    }
}

impl<T: Moment> SlotRegions for Slab<T> {
    fn region(&self, slot: u32) -> u32 {
        self.mark(slot) & REGION
    }

    fn set_region(&mut self, slot: u32, region: u32) {
        self.set_mark(slot, self.mark(slot) & !REGION | region);
    }
}
