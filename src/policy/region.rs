//! Lists of slots that count their entries and weight, and the limits for them.

#[cfg(any(test, debug_assertions))]
use alloc::vec::Vec;

use crate::index::{Links, List, NO_SLOT};

use super::Capacity;

/// A new entry heavier than the weight limit divided by this must pass an admission test first.
pub(super) const HEAVY_DIVISOR: u64 = 8;

/// A list of slots; the one that was added last is in front.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Region {
    pub(super) list: List,
    pub(super) entries: u32,
    /// Exact if weight is limited, otherwise unused.
    pub(super) weight: u64,
}

impl Capacity {
    /// Returns `percent` of the capacity, with at least `entries_min` entries.
    pub(super) fn part(self, percent: u32, entries_min: u32) -> Self {
        let entries = u64::from(self.entries) * u64::from(percent) / 100;
        let weight = match self.weight {
            u64::MAX => u64::MAX,
            // This order avoids overflows and 128-bit division, which would enlarge the modules.
            weight => weight / 100 * u64::from(percent) + weight % 100 * u64::from(percent) / 100,
        };
        Self { entries: (entries as u32).max(entries_min), weight }
    }

    /// Returns the rest of the capacity without `part`.
    pub(super) fn without(self, part: Self) -> Self {
        let weight = match self.weight {
            u64::MAX => u64::MAX,
            weight => weight - part.weight,
        };
        Self { entries: self.entries.saturating_sub(part.entries), weight }
    }

    /// Whether this many entries or this weight are above the limits.
    pub(super) fn is_exceeded_by(self, entries: u32, weight: u64) -> bool {
        entries > self.entries || weight > self.weight
    }

    pub(super) fn excess(self, weight: u64) -> u64 {
        weight.saturating_sub(self.weight)
    }
}

impl Region {
    pub(super) fn exceeds(&self, capacity: Capacity) -> bool {
        capacity.is_exceeded_by(self.entries, self.weight)
    }

    /// Adds `slot`, which is in no list, at the front.
    pub(super) fn push(&mut self, links: &mut Links, slot: u32, weight: u64) {
        links.push_front(&mut self.list, slot);
        self.entries += 1;
        self.weight = self.weight.wrapping_add(weight);
    }

    pub(super) fn take(&mut self, links: &mut Links, slot: u32, weight: u64) {
        links.unlink(&mut self.list, slot);
        self.entries -= 1;
        self.weight = self.weight.wrapping_sub(weight);
    }

    pub(super) fn move_to_front(&mut self, links: &mut Links, slot: u32) {
        if self.list.front != slot {
            links.unlink(&mut self.list, slot);
            links.push_front(&mut self.list, slot);
        }
    }

    /// Replaces the weight `before` of one slot by `weight`.
    pub(super) fn reweigh(&mut self, before: u64, weight: u64) {
        self.weight = self.weight.wrapping_sub(before).wrapping_add(weight);
    }

    /// Returns the last slot other than `except`, or [`NO_SLOT`].
    pub(super) fn back(&self, links: &Links, except: u32) -> u32 {
        match self.list.back {
            NO_SLOT => NO_SLOT,
            back if back == except => links.towards_front(back),
            back => back,
        }
    }

    /// Checks the number of slots and their weight, and returns the slots.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self, links: &Links, weight_of: impl Fn(u32) -> u64) -> Vec<u32> {
        let held = links.slots(self.list);
        assert_eq!(held.len(), self.entries as usize, "the region counts its slots");
        let weight = held.iter().fold(0, |sum: u64, &slot| sum.wrapping_add(weight_of(slot)));
        assert_eq!(weight, self.weight, "the region knows its weight");
        held
    }
}
