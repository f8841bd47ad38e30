//! How much a cache may hold, and how much it holds.

use super::padded::Padded;
use super::primitives::atomic::Ordering::Relaxed;
use super::primitives::atomic::{AtomicU64, AtomicUsize};

/// The capacity and what is taken of it. An entry takes its room before it comes in, so no moment
/// sees more than the capacity.
#[derive(Debug)]
pub(super) struct Limits {
    entries_max: AtomicUsize,
    weight_max: AtomicU64,
    entries: Padded<AtomicUsize>,
    weight: AtomicU64,
}

impl Limits {
    pub(super) fn new(entries_max: Option<usize>, weight_max: Option<u64>) -> Self {
        Self {
            entries_max: AtomicUsize::new(entries_max.unwrap_or(usize::MAX)),
            weight_max: AtomicU64::new(weight_max.unwrap_or(u64::MAX)),
            entries: Padded::default(),
            weight: AtomicU64::new(0),
        }
    }

    pub(super) fn set_entries_max(&self, entries: usize) {
        self.entries_max.store(entries, Relaxed);
    }

    pub(super) fn set_weight_max(&self, weight: u64) {
        self.weight_max.store(weight, Relaxed);
    }

    /// Returns how many entries are held.
    #[inline]
    pub(super) fn entries(&self) -> usize {
        self.entries.0.load(Relaxed)
    }

    /// Returns how much weight is held.
    #[inline]
    pub(super) fn weight(&self) -> u64 {
        self.weight.load(Relaxed)
    }

    /// Whether more is held than may be since a limit was lowered.
    #[inline]
    pub(super) fn is_exceeded(&self) -> bool {
        self.entries() > self.entries_max.load(Relaxed) || self.weight() > self.weight_max()
    }

    #[inline]
    pub(super) fn weight_max(&self) -> u64 {
        self.weight_max.load(Relaxed)
    }

    /// Takes room for one more entry. While the cache is full this writes nothing.
    #[inline]
    pub(super) fn take_entry(&self) -> bool {
        let max = self.entries_max.load(Relaxed);
        let add = |held| if held < max { Some(held + 1) } else { None };
        self.entries.0.fetch_update(Relaxed, Relaxed, add).is_ok()
    }

    /// Gives back the room of an entry.
    #[inline]
    pub(super) fn give_entry(&self) {
        self.entries.0.fetch_sub(1, Relaxed);
    }

    /// Takes room for the weight of an entry in place of `before`.
    #[inline]
    pub(super) fn take_weight(&self, before: u64, weight: u64) -> bool {
        if weight <= before {
            self.give_weight(before - weight);
            return true;
        }
        let (more, max) = (weight - before, self.weight_max());
        let add = |held: u64| held.checked_add(more).filter(|&sum| sum <= max);
        self.weight.fetch_update(Relaxed, Relaxed, add).is_ok()
    }

    #[inline]
    pub(super) fn give_weight(&self, weight: u64) {
        if weight != 0 {
            self.weight.fetch_sub(weight, Relaxed);
        }
    }
}
