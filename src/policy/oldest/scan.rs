//! Finds the slots with the oldest marks in small steps, and sorts them into buckets.
//!
//! The first pass over the records counts marks in a histogram, which gives the mark below which
//! there are enough slots. The second pass puts those slots into buckets. Marks that change
//! meanwhile get stamps from after the start of the scan, which it ignores: no slot is missed, and
//! no bucket gets more slots than were counted.

use alloc::vec::Vec;

use crate::index::{Moment, NO_SLOT, Slab};

/// The base-2 logarithm of the number of wanted slots per bucket.
const SLOTS_PER_BUCKET_BITS: u32 = 6;
/// The base-2 logarithm of the maximum number of buckets.
const BUCKET_BITS_MAX: u32 = 12;

/// Slots in buckets by ascending marks; within a bucket they are unsorted.
#[derive(Debug, Clone, Default)]
pub(super) struct Buckets {
    /// The slots, bucket by bucket. An unused place has [`NO_SLOT`].
    pub(super) slots: Vec<u32>,
    /// The lowest mark that was searched for.
    pub(super) from: u32,
    /// The end of the range `from..until`; every slot with a mark in that range was found.
    pub(super) until: u32,
    /// The bucket of a mark is its distance from `from`, shifted right by this.
    pub(super) shift: u32,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum ScanPhase {
    /// No scan is running.
    #[default]
    Idle,
    Counting,
    Collecting,
}

#[derive(Debug, Clone, Default)]
pub(super) struct MarkScan {
    /// The result, complete when the scan is.
    pub(super) found: Buckets,
    /// First the number of marks in each bucket; then the place of its next slot.
    buckets: Vec<u32>,
    wanted: u32,
    at: usize,
    phase: ScanPhase,
}

impl MarkScan {
    /// Starts a search for the `wanted` slots with the oldest marks from `from` to below `stamp`.
    /// Returns false if a scan is running already.
    pub(super) fn begin(&mut self, from: u32, stamp: u32, wanted: u32) -> bool {
        if self.phase != ScanPhase::Idle {
            return false;
        }
        let bits = (wanted >> SLOTS_PER_BUCKET_BITS).bit_width();
        let unused = (stamp - from).leading_zeros() + bits.min(BUCKET_BITS_MAX);
        let shift = u32::BITS.saturating_sub(unused);
        (self.found.from, self.found.until, self.found.shift) = (from, stamp, shift);
        self.wanted = wanted;
        self.buckets.clear();
        self.buckets.resize(((stamp - from) >> shift) as usize + 1, 0);
        (self.at, self.phase) = (0, ScanPhase::Counting);
        true
    }

    /// Reads the next `records`; returns whether the scan is complete. O(records).
    pub(super) fn step<T: Moment>(&mut self, slots: &Slab<T>, records: usize) -> bool {
        let all = slots.records();
        let start = self.at;
        self.at = all.len().min(start.saturating_add(records));
        for (slot, record) in (start as u32..).zip(&all[start..self.at]) {
            let Some(bucket) = self.found.bucket_of(record.mark) else { continue };
            let bucket = &mut self.buckets[bucket as usize];
            if self.phase == ScanPhase::Collecting {
                self.found.slots[*bucket as usize] = slot;
            }
            *bucket += 1;
        }
        if self.at < all.len() {
            return false;
        }
        let is_done = self.phase == ScanPhase::Collecting;
        if !is_done {
            self.cut();
        }
        is_done
    }

    /// Swaps the result of a complete scan for `used`, whose memory the next scan reuses.
    pub(super) fn finish(&mut self, used: &mut Buckets) {
        core::mem::swap(&mut self.found, used);
        self.phase = ScanPhase::Idle;
    }

    /// Returns how many records were read; in the end each is read twice.
    #[cfg(test)]
    pub(super) fn looked<T: Moment>(&self, slots: &Slab<T>) -> usize {
        match self.phase {
            ScanPhase::Idle => 0,
            ScanPhase::Counting => self.at,
            ScanPhase::Collecting => self.at + slots.records().len(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        (self.found.slots.capacity() + self.buckets.capacity()) * size_of::<u32>()
    }

    /// Keeps as many buckets as are needed for `wanted` slots, and allocates space for their slots.
    fn cut(&mut self) {
        let (mut counted, mut ends) = (0, self.found.from);
        for count in &mut self.buckets {
            if counted >= self.wanted {
                self.found.until = ends;
                break;
            }
            counted += core::mem::replace(count, counted);
            ends += 1 << self.found.shift;
        }
        self.found.slots.clear();
        self.found.slots.resize(counted as usize, NO_SLOT);
        (self.at, self.phase) = (0, ScanPhase::Collecting);
    }
}

impl Buckets {
    /// Covers all marks from the last `until` to below the new one with a single bucket, without a
    /// scan. Returns whether there are none.
    pub(super) fn take_all(&mut self, until: u32) -> bool {
        (self.from, self.until, self.shift) = (self.until, until, u32::BITS - 1);
        self.from == until
    }

    /// Returns the bucket of a mark; `None` if the mark is not covered. O(1).
    pub(super) fn bucket_of(&self, mark: u32) -> Option<u32> {
        let offset = mark.wrapping_sub(self.from);
        (offset < self.until - self.from).then_some(offset >> self.shift)
    }
}
