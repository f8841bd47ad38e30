//! A hash index of slots: one shard of a [`Table`](super::Table), or all of a small one.
//!
//! A *chunk* is half a cache line: six slots, and one word with six one-byte tags and an overflow
//! count, the number of entries that probed past the chunk because it was full. A lookup compares
//! all tags of a chunk at once and stops at a chunk with no overflow. That is usually the first, so
//! tag and slot come from one cache line. A removal decrements the overflow counts along its probe
//! sequence, so there are no tombstones.
//!
//! This is F14 [1] with smaller chunks. Their number need not be a power of two, so a cache with an
//! entry limit allocates only as many as it needs.
//!
//! Cost: O(1). 10.7 bytes per entry in a full cache, up to twice that while it grows.
//!
//! [1] N. Bronson, X. Shi, "Open-sourcing F14 for faster, more memory-efficient hash tables",
//! Engineering at Meta, 2019.

use alloc::vec;
use alloc::vec::Vec;

/// Finds slots by hash: its upper bits choose the chunk, the lowest ones are the tag.
#[derive(Debug, Clone, Default)]
pub(super) struct Part {
    chunks: Vec<Chunk>,
    len: u32,
    /// The length at which [`Part::grow`] is called.
    capacity: u32,
}

/// Slots whose keys have similar hashes: half a cache line.
#[derive(Debug, Clone, Copy, Default)]
#[repr(C, align(32))]
struct Chunk {
    /// One tag per position (0 if it is empty), and the overflow count in the upper bits.
    tags: u64,
    slots: [u32; CHUNK_SLOTS],
}

/// How many slots a chunk holds.
const CHUNK_SLOTS: usize = 6;
/// The lowest bit of each tag.
const LOW: u64 = 0x0101_0101_0101;
/// The highest bit of each tag.
const HIGH: u64 = LOW << 7;
/// The bit offset of the overflow count.
const OVERFLOW_SHIFT: u32 = 48;
/// An overflow count that reaches this value stays there.
const SATURATED: u64 = 0xffff;
/// The target number of entries per chunk.
const ENTRIES: usize = 3;
/// The average number of entries per chunk that is tolerated if hashes are uneven.
const CROWDED: usize = 4;

impl Chunk {
    /// Returns the high bit of each tag that equals `tag`, with rare false positives. O(1).
    #[inline]
    const fn matches(&self, tag: u64) -> u64 {
        let differences = self.tags ^ (tag * LOW);
        differences.wrapping_sub(LOW) & !differences & HIGH
    }

    /// Returns the overflow count.
    #[inline]
    const fn overflow(&self) -> u64 {
        self.tags >> OVERFLOW_SHIFT
    }
}

impl Part {
    /// Returns an empty part with room for `entries`.
    pub(super) fn with_capacity(entries: u32) -> Self {
        Self::with_chunks(chunks_for(entries))
    }

    fn with_chunks(count: usize) -> Self {
        Self {
            chunks: vec![Chunk::default(); count],
            len: 0,
            capacity: (ENTRIES * count - 1) as u32,
        }
    }

    /// Returns the size of the chunks in bytes. O(1).
    pub(super) fn bytes(&self) -> usize {
        self.chunks.capacity() * size_of::<Chunk>()
    }

    /// Returns the slot with this `hash` for which `is_match` returns true. O(1).
    #[inline]
    pub(super) fn find(&self, hash: u32, is_match: impl Fn(u32) -> bool) -> Option<u32> {
        let chunk = self.chunks.get(self.home(hash))?;
        let matches = chunk.matches(tag(hash));
        if matches != 0 {
            let slot = chunk.slots[position(matches)];
            if is_match(slot) {
                return Some(slot);
            }
        } else if chunk.overflow() == 0 {
            return None;
        }
        self.find_slow(hash, is_match)
    }

    /// The slow path: checks every matching tag along the probe sequence.
    #[inline(never)]
    fn find_slow(&self, hash: u32, is_match: impl Fn(u32) -> bool) -> Option<u32> {
        let home = self.home(hash);
        let mut at = home;
        loop {
            let chunk = self.chunks.get(at)?;
            let mut matches = chunk.matches(tag(hash));
            while matches != 0 {
                let slot = chunk.slots[position(matches)];
                if is_match(slot) {
                    return Some(slot);
                }
                matches &= matches - 1;
            }
            at = self.after(at);
            if chunk.overflow() == 0 || at == home {
                return None;
            }
        }
    }

    /// Adds `slot` under `hash`. [`Part::reserve`] or [`Part::remove`] must have made room. O(1).
    #[inline]
    pub(super) fn insert(&mut self, hash: u32, slot: u32) {
        debug_assert!(self.len < self.capacity, "room was made for it");
        let mut at = self.home(hash);
        loop {
            let chunk = &mut self.chunks[at];
            let empty = chunk.matches(0);
            if empty != 0 {
                let position = position(empty);
                chunk.tags |= tag(hash) << (8 * position);
                chunk.slots[position] = slot;
                self.len += 1;
                return;
            }
            if chunk.overflow() != SATURATED {
                chunk.tags += 1 << OVERFLOW_SHIFT;
            }
            at = self.after(at);
        }
    }

    /// Removes `slot` under `hash`. Returns false if it is not there. O(1).
    #[inline]
    pub(super) fn remove(&mut self, hash: u32, slot: u32) -> bool {
        let home = self.home(hash);
        let mut at = home;
        while let Some(chunk) = self.chunks.get_mut(at) {
            let mut matches = chunk.matches(tag(hash));
            while matches != 0 {
                let position = position(matches);
                if chunk.slots[position] == slot {
                    chunk.tags &= !(0xff << (8 * position));
                    self.len -= 1;
                    if at != home {
                        self.decrement_overflow(home, at);
                    }
                    return true;
                }
                matches &= matches - 1;
            }
            if chunk.overflow() == 0 {
                return false;
            }
            at = self.after(at);
            if at == home {
                return false;
            }
        }
        false
    }

    /// Decrements the overflow counts of the chunks from `home` up to, but not including, `until`.
    #[cold]
    fn decrement_overflow(&mut self, home: usize, until: usize) {
        let mut at = home;
        while at != until {
            if self.chunks[at].overflow() != SATURATED {
                self.chunks[at].tags -= 1 << OVERFLOW_SHIFT;
            }
            at = self.after(at);
        }
    }

    /// Makes room for one more slot. The capacity doubles, but exceeds `limit` only if the hashes
    /// are uneven. Calls `hash_of` for each slot when it rehashes. Amortised O(1).
    #[inline]
    pub(super) fn reserve(&mut self, limit: u32, hash_of: impl Fn(u32) -> u32) {
        if self.len >= self.capacity {
            self.grow(limit, hash_of);
        }
    }

    #[cold]
    fn grow(&mut self, limit: u32, hash_of: impl Fn(u32) -> u32) {
        let (now, most) = (self.chunks.len(), chunks_for(limit));
        let crowded = (CROWDED * now) as u32;
        if now >= most && self.len < crowded {
            self.capacity = crowded;
            return;
        }
        let count = if now < most { most.min(2 * now) } else { 2 * now };
        let old = core::mem::replace(self, Self::with_chunks(count.max(chunks_for(self.len + 1))));
        old.for_each(|slot| self.insert(hash_of(slot), slot));
    }

    /// Calls `visit` with each slot.
    pub(super) fn for_each(&self, mut visit: impl FnMut(u32)) {
        for chunk in &self.chunks {
            for (position, &slot) in chunk.slots.iter().enumerate() {
                if chunk.tags >> (8 * position) & 0xff != 0 {
                    visit(slot);
                }
            }
        }
    }

    /// Returns the first chunk to look at.
    #[inline]
    fn home(&self, hash: u32) -> usize {
        ((u64::from(hash) * self.chunks.len() as u64) >> 32) as usize
    }

    /// Returns the chunk after the one `at`.
    #[inline]
    fn after(&self, at: usize) -> usize {
        if at + 1 < self.chunks.len() { at + 1 } else { 0 }
    }
}

/// Returns the tag of a hash. It is never 0, which marks an empty position, nor 1, for which
/// [`Chunk::matches`] could report an empty position.
#[inline]
const fn tag(hash: u32) -> u64 {
    (hash as u64 & 0xff) | 0x80
}

/// Returns the position of the first match within its chunk.
#[inline]
const fn position(matches: u64) -> usize {
    (matches.trailing_zeros() / 8) as usize
}

/// Returns the number of chunks needed for `entries`.
const fn chunks_for(entries: u32) -> usize {
    entries as usize / ENTRIES + 1
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use crate::index::random;

    use super::*;

    /// Inserts and removes slots whose hashes are among `hashes`, evenly spread or clustered.
    fn walk(slots: u32, hashes: u32, spread: u32) {
        let (mut table, mut held, mut draw) = (Part::default(), BTreeMap::new(), random(1));
        for _ in 0..20_000 {
            let (slot, hash) = (draw(slots), draw(hashes).wrapping_mul(spread));
            if let Some(old) = held.remove(&slot) {
                assert!(table.remove(old, slot));
                assert_eq!(table.find(old, |found| found == slot), None);
            } else {
                table.reserve(slots, |slot| held[&slot]);
                table.insert(hash, slot);
                held.insert(slot, hash);
            }
            assert_eq!(table.len as usize, held.len());
            let found = held.get(&slot).and_then(|&hash| table.find(hash, |found| found == slot));
            assert_eq!(found, held.contains_key(&slot).then_some(slot));
        }
        for (&slot, &hash) in &held {
            assert_eq!(table.find(hash, |found| found == slot), Some(slot));
            assert!(table.remove(hash, slot));
        }
        assert_eq!(table.len, 0);
        assert!(table.chunks.iter().all(|chunk| chunk.tags == 0), "nothing is left behind");
    }

    #[test]
    fn every_slot_is_found_by_its_hash_whatever_else_came_and_went() {
        for slots in [1, 2, 7, 40, 1_000] {
            for (hashes, spread) in [(u32::MAX, 1), (1 << 30, 0x9e37_79b9), (3, 1), (5, 1 << 30)] {
                walk(slots, hashes, spread);
            }
        }
    }

    #[test]
    fn a_search_ends_even_if_every_chunk_has_overflowed() {
        let mut table = Part::with_chunks(3);
        table.chunks.fill(Chunk { tags: 1 << OVERFLOW_SHIFT, ..Chunk::default() });
        assert_eq!(table.find(7, |_| true), None);
        assert!(!table.remove(7, 0));
    }

    #[test]
    fn a_table_takes_what_its_limit_needs_and_no_more() {
        let mut table = Part::default();
        for slot in 0..1_000_u32 {
            table.reserve(1_000, |slot| slot.wrapping_mul(0x9e37_79b9));
            table.insert(slot.wrapping_mul(0x9e37_79b9), slot);
        }
        assert_eq!(table.bytes(), 334 * 32);
    }
}
