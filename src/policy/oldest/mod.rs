//! Finds the slots with the oldest marks, in batches.
//!
//! A hit only writes a mark. When a victim is needed and the queue is empty, a batch of the slots
//! with the oldest marks is sorted into it. Later operations write only marks above the newest one
//! in the queue (`cut`). So a queued slot with a mark above the cut was used, released or claimed
//! since, and is skipped; the first slot that is not skipped is the oldest of all.
//!
//! Small tables are one batch. In large ones, a scan of all records (`scan.rs`) sorts the oldest
//! slots into buckets: all slots, half of them or a quarter, by the size of the table. The next
//! scan runs in steps while the second half of the buckets is used, so only the first victim waits
//! for a whole scan.
//!
//! Cost: amortised O(1) for each victim, hit and release. In large tables the longest pause is also
//! bounded: a batch of [`BATCH`] slots is sorted, and 16 records are read for each of them, unless
//! marks are so uneven that a bucket is larger. A scan reads every record twice, also those of free
//! slots: 32 MB for a million. When fewer than one slot in eight is in use, new entries get the
//! lowest slots and the free slots at the end are dropped. Memory: at most 4 bytes an entry, and 16
//! for each slot of a batch.

mod scan;
mod sort;

use alloc::vec::Vec;

use crate::index::{FREE, Moment, NO_SLOT, Slab};

use super::Candidates;

use scan::{Buckets, MarkScan};
pub(crate) use sort::sort_by_mark;

#[derive(Debug, Clone, Default)]
pub(super) struct Oldest {
    /// Slots by mark, the oldest last.
    queue: Vec<u32>,
    /// The highest mark of the batch in the queue, when it was sorted.
    cut: u32,
    /// The slots for the next batches.
    found: Buckets,
    /// How many items of `found` were already queued.
    places: usize,
    /// The search for the slots after those in `found`.
    scan: MarkScan,
}

/// Tables up to this size are sorted at once.
const ALL_BELOW: u32 = 16 << 10;
/// Up to this size a scan finds half of the entries, above it a quarter.
const HALF_BELOW: u32 = 256 << 10;
/// The table is compacted when fewer than one in this many slots are in use.
const SPARSE: u32 = 8;
const BATCH: usize = 1024;
/// The records that the next scan reads per queued slot. The scan must read all records twice while
/// the second half of `found` is queued, and that half may be only an eighth of the records.
const RECORDS_PER_SLOT: usize = 16;

impl Oldest {
    /// Returns the slot with the oldest mark other than `except`, and removes it from the queue:
    /// the caller has to release it.
    pub(super) fn next<T: Moment>(
        &mut self,
        slots: &mut Slab<T>,
        except: u32,
        stamp: u32,
    ) -> Option<u32> {
        let few = slots.extent() / SPARSE;
        if self.queue.is_empty() && slots.len() < few {
            slots.rebuild_free_list(few);
            self.forget();
        }
        let mut is_set_aside = false;
        let found = loop {
            match self.queue.pop() {
                Some(slot) if slots.mark(slot) > self.cut => {}
                Some(slot) if slot == except => is_set_aside = true,
                Some(slot) => break Some(slot),
                None if self.refill(slots, stamp) => {}
                None => break None,
            }
        };
        if is_set_aside {
            self.queue.push(except);
        }
        found
    }

    /// Returns the queue and its cut. O(1).
    pub(super) fn candidates(&self) -> Candidates<'_> {
        Candidates { slots: &self.queue, cut: self.cut }
    }

    /// Truncates the queue to its first `left` slots. O(1).
    pub(super) fn leave(&mut self, left: u32) {
        self.queue.truncate(left as usize);
    }

    pub(super) fn bytes(&self) -> usize {
        self.queue.capacity() * size_of::<u32>()
            + self.found.slots.capacity() * size_of::<u32>()
            + self.scan.bytes()
    }

    /// Empties the queue and the buckets: every mark or slot number has changed.
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Queues the next batch; returns false if there is none. All marks are below `stamp` or free.
    #[cold]
    #[inline(never)]
    fn refill<T: Moment>(&mut self, slots: &Slab<T>, stamp: u32) -> bool {
        let wanted = match slots.len() {
            len if len <= ALL_BELOW => len,
            len if len <= HALF_BELOW => len / 2,
            len => len / 4,
        };
        let mut start = self.places;
        while !self.sort_batch(slots) {
            let is_empty = if slots.extent() <= ALL_BELOW {
                self.found.take_all(stamp)
            } else {
                let is_new = self.scan.begin(self.found.until, stamp, wanted);
                while !self.scan.step(slots, usize::MAX) {}
                self.scan.finish(&mut self.found);
                is_new && self.found.slots.is_empty()
            };
            (self.places, start) = (0, 0);
            if is_empty {
                return false;
            }
        }
        if wanted < slots.len() && self.places > self.found.slots.len() / 2 {
            self.scan.begin(self.found.until, stamp, wanted);
            self.scan.step(slots, RECORDS_PER_SLOT * (self.places - start));
        }
        true
    }

    /// Sorts the next batch into the empty queue; returns false if none is left.
    fn sort_batch<T: Moment>(&mut self, slots: &Slab<T>) -> bool {
        let mut batch: Vec<u64> = Vec::new();
        // Entries that were added in order and not used since are sorted already.
        let mut is_sorted = true;
        let mut last = None;
        let all = if slots.extent() <= ALL_BELOW { slots.extent() as usize } else { 0 };
        for place in self.places..all.max(self.found.slots.len()) {
            // A small table has no buckets: its slots are read in order.
            let slot = self.found.slots.get(place).copied().unwrap_or(place as u32);
            // A slot that was used, released or claimed since has a later mark now.
            let mark = slots.records().get(slot as usize).map_or(FREE, |record| record.mark);
            let bucket = self.found.bucket_of(mark);
            if bucket.is_some() {
                if bucket != last && batch.len() >= BATCH {
                    break;
                }
                let pair = u64::from(mark) << 32 | u64::from(slot);
                is_sorted &= batch.last() < Some(&pair);
                batch.push(pair);
                last = bucket;
            }
            self.places += 1;
        }
        if !is_sorted {
            sort_by_mark(&mut batch);
        }
        self.queue.extend(batch.iter().rev().map(|&pair| pair as u32));
        let newest = batch.last().map(|pair| (pair >> 32) as u32);
        self.cut = newest.unwrap_or(self.cut);
        newest.is_some()
    }

    /// Checks that the queue has every slot with a mark up to the cut, in order, and that the rest
    /// of `found` has all other slots that the last scan covered.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate<T: Moment>(&self, slots: &Slab<T>) {
        let held = |from: u32, until: u32| {
            let marks = slots.records().iter().map(|record| record.mark);
            marks.filter(|mark| (from..until).contains(mark)).count()
        };
        if !self.queue.is_empty() {
            let queued = self.queue.iter().map(|&slot| slots.mark(slot)).rev();
            let queued: Vec<u32> = queued.filter(|&mark| mark <= self.cut).collect();
            assert!(queued.is_sorted_by(|a, b| a < b), "the oldest is the last in the queue");
            let below_cut = held(0, self.cut + 1);
            assert_eq!(below_cut, queued.len(), "no slot at or below the cut is missing");
        }
        let places = self.found.slots.iter().skip(self.places).filter(|&&slot| slot != NO_SLOT);
        let left = places.filter(|&&slot| slots.mark(slot) < self.found.until).count();
        let from = if self.found.until == 0 { 0 } else { self.cut + 1 };
        assert_eq!(held(from, self.found.until), left, "no slot that comes next is missing");
    }
}

const _: () = assert!(NO_SLOT == u32::MAX, "`except` may be NO_SLOT: no queued slot equals it");

#[cfg(test)]
mod tests {
    use crate::index::random;

    use super::*;

    /// Returns a slab whose marks are the numbers of its slots.
    fn filled(entries: u32) -> (Slab<u64>, Oldest) {
        let mut slots = Slab::new();
        for stamp in 0..entries {
            slots.claim(stamp, u64::MAX);
        }
        (slots, Oldest::default())
    }

    #[test]
    fn victims_come_by_mark_also_when_the_table_is_taken_in_parts() {
        let count = 40_000;
        let (mut slots, mut oldest) = filled(count);
        let mut stamp = count;
        for slot in (0..count).step_by(3) {
            slots.set_mark(slot, stamp);
            stamp += 1;
        }
        let mut expected: Vec<u32> = (0..count).collect();
        expected.sort_by_key(|&slot| slots.mark(slot));
        for slot in expected {
            assert_eq!(oldest.next(&mut slots, NO_SLOT, stamp), Some(slot));
            slots.release(slot);
        }
        assert_eq!(oldest.next(&mut slots, NO_SLOT, stamp), None);
    }

    #[test]
    fn uses_between_victims_of_a_large_table_are_seen() {
        let (count, mut stamp, mut draw) = (300_000, 300_000, random(1));
        let (mut slots, mut oldest) = filled(count);
        for round in 0..200_000_u32 {
            for _ in 0..2 {
                slots.set_mark(draw(count), stamp);
                stamp += 1;
            }
            let (until, looked) = (oldest.found.until, oldest.scan.looked(&slots));
            let victim = oldest.next(&mut slots, NO_SLOT, stamp).expect("there are slots");
            let is_another = oldest.found.until != until;
            let all = if is_another { 2 * count as usize } else { oldest.scan.looked(&slots) };
            assert!(round == 0 || all - looked <= 2 * RECORDS_PER_SLOT * BATCH, "no long pause");
            if round % 5_000 == 0 {
                let least = slots.records().iter().map(|record| record.mark).min();
                assert_eq!(Some(slots.mark(victim)), least);
            }
            slots.release(victim);
            if round % 5_000 == 0 {
                oldest.validate(&slots);
            }
            assert_eq!(slots.claim(stamp, u64::MAX), victim);
            stamp += 1;
        }
    }

    #[test]
    fn a_sparse_table_is_compacted() {
        let mut stamp = 100_000;
        let (mut slots, mut oldest) = filled(stamp);
        while slots.len() > 10 {
            let victim = oldest.next(&mut slots, NO_SLOT, stamp).expect("there are slots");
            slots.release(victim);
        }
        for _ in 0..40 {
            let least = slots.records().iter().map(|record| record.mark).min();
            let victim = oldest.next(&mut slots, NO_SLOT, stamp).expect("there are slots");
            assert_eq!(Some(slots.mark(victim)), least);
            slots.release(victim);
            slots.claim(stamp, u64::MAX);
            stamp += 1;
            slots.validate();
            oldest.validate(&slots);
        }
        assert!(slots.extent() < 20, "{}", slots.extent());
    }

    #[test]
    fn an_excepted_slot_keeps_its_turn() {
        let (mut slots, mut oldest) = filled(3);
        assert_eq!(oldest.next(&mut slots, 0, 3), Some(1));
        slots.release(1);
        assert_eq!(oldest.next(&mut slots, NO_SLOT, 3), Some(0));
        slots.release(0);
        assert_eq!(oldest.next(&mut slots, 2, 3), None);
        assert_eq!(oldest.next(&mut slots, NO_SLOT, 3), Some(2));
    }
}
