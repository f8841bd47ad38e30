//! Estimates how often keys were used lately.
//!
//! A count-min sketch [1] with four rows of 4-bit counters. The four counters of a key are in one
//! block of 64 bytes, so an access touches one cache line; there is a block for every six entries.
//! After ten requests for each entry, all counters are halved, so that old popularity is forgotten:
//! the reset of `TinyLFU` [2].
//!
//! The sketch grows with the cache: each block is split in two, and both copies keep its counters,
//! so no estimate falls.
//!
//! The doorkeeper of [2], a Bloom filter that keeps keys with one use out of the sketch, and
//! minimal increments are left out: each lowers the mean hit ratio by more than half a point.
//!
//! Cost: O(1); reset and growth visit the whole sketch, which is amortised O(1). Memory: 11 bytes
//! per entry at the peak number of entries, up to a sixteenth more for small limits; 6 to 12 bytes
//! without an entry limit.
//!
//! [1] G. Cormode, S. Muthukrishnan, "An improved data stream summary: the count-min sketch and its
//! applications", J. Algorithms 55(1), 2005.
//! [2] G. Einziger, R. Friedman, B. Manes, "`TinyLFU`: A Highly Efficient Cache Admission Policy",
//! ACM Transactions on Storage 13(4), 2017.

use alloc::vec;
use alloc::vec::Vec;

use super::ENTRIES_MAX;

/// A count-min sketch over the hashes of keys.
#[derive(Debug, Clone)]
pub(super) struct Sketch {
    blocks: Vec<Block>,
    /// How many requests the counters represent.
    additions: u64,
    first_blocks: u32,
    /// How many entries a block counts before the sketch grows.
    entries_per_block: u32,
}

/// Four rows of 32 counters, 16 counters a word.
#[derive(Debug, Clone, Copy)]
#[repr(align(64))]
struct Block([u64; 8]);

/// Rows of counters. Each row uses different bits of the hash.
const ROWS: usize = 4;
pub(super) const COUNT_MAX: u32 = 15;
/// How many entries one block counts.
const ENTRIES_PER_BLOCK: u32 = 6;
/// How many entries a block counts before the sketch of a cache without an entry limit grows.
const ENTRIES_PER_BLOCK_MAX: u32 = 11;
/// The counters are halved after this many requests for each entry.
const ADDITIONS_PER_ENTRY: u64 = 10;
/// Clears the bits that the shift moves from one counter into the next.
const HALVES: u64 = 0x7777_7777_7777_7777;

impl Sketch {
    /// Returns a sketch for a cache of at most `entries`. Allocates nothing.
    pub(super) fn new(entries: u32) -> Self {
        // Starts with a few blocks and reaches the size for `entries` by doubling.
        let mut first_blocks = entries.div_ceil(ENTRIES_PER_BLOCK);
        while first_blocks > 32 {
            first_blocks = first_blocks.div_ceil(2);
        }
        let entries_per_block =
            if entries < ENTRIES_MAX { ENTRIES_PER_BLOCK } else { ENTRIES_PER_BLOCK_MAX };
        Self { blocks: Vec::new(), additions: 0, first_blocks, entries_per_block }
    }

    pub(super) fn bytes(&self) -> usize {
        self.blocks.capacity() * size_of::<Block>()
    }

    /// Grows the sketch to the size for `entries`. Amortised O(1).
    #[inline]
    pub(super) fn grow(&mut self, entries: u32) {
        if self.blocks.len() < entries.div_ceil(self.entries_per_block) as usize {
            self.grow_now(entries);
        }
    }

    #[cold]
    fn grow_now(&mut self, entries: u32) {
        if self.blocks.is_empty() {
            self.blocks = vec![Block([0; 8]); self.first_blocks as usize];
        }
        while self.blocks.len() < entries.div_ceil(self.entries_per_block) as usize {
            let mut grown = Vec::with_capacity(self.blocks.len() * 2);
            grown.extend(self.blocks.iter().flat_map(|&block| [block; 2]));
            self.blocks = grown;
        }
    }

    /// Counts a request for the key with `hash`. Amortised O(1).
    pub(super) fn add(&mut self, hash: u32) {
        let (at, rows) = self.places(hash);
        let Some(block) = self.blocks.get_mut(at) else { return };
        for (word, shift) in rows {
            // Without a branch, which would be mispredicted half of the time.
            let has_room = (block.0[word] >> shift) as u32 & COUNT_MAX != COUNT_MAX;
            block.0[word] += u64::from(has_room) << shift;
        }
        self.additions += 1;
        let entries = self.blocks.len() as u64 * u64::from(ENTRIES_PER_BLOCK);
        if self.additions >= entries * ADDITIONS_PER_ENTRY {
            self.reset();
        }
    }

    /// Returns how often the key with `hash` was used lately, at most [`COUNT_MAX`]. The estimate
    /// is too high if other keys share all its counters. O(1).
    pub(super) fn count(&self, hash: u32) -> u32 {
        let (at, rows) = self.places(hash);
        let Some(block) = self.blocks.get(at) else { return 0 };
        let counts = rows.map(|(word, shift)| (block.0[word] >> shift) as u32 & COUNT_MAX);
        counts.into_iter().fold(COUNT_MAX, u32::min)
    }

    /// Halves every counter and the number of requests.
    fn reset(&mut self) {
        for block in &mut self.blocks {
            for word in &mut block.0 {
                *word = *word >> 1 & HALVES;
            }
        }
        self.additions /= 2;
    }

    /// Returns the block of a key, and the word and shift of its counter in each row.
    fn places(&self, hash: u32) -> (usize, [(usize, u32); ROWS]) {
        let spread = u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let block = (((spread >> 32) * self.blocks.len() as u64) >> 32) as usize;
        let bits = spread as u32 >> 12;
        let rows = core::array::from_fn(|row| {
            let counter = bits >> (5 * row) & 31;
            (row * 2 + (counter >> 4) as usize, (counter & 15) * 4)
        });
        (block, rows)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use crate::index::random;

    use super::*;

    fn sketch(entries: u32) -> Sketch {
        let mut sketch = Sketch::new(entries);
        sketch.grow(entries);
        sketch
    }

    /// Compares the estimates with exact counts that are halved at the same times.
    #[test]
    fn a_count_is_never_too_low_and_seldom_too_high() {
        let (entries, mut draw) = (1_000, random(3));
        let (mut sketch, mut exact) = (sketch(entries), BTreeMap::<u32, u32>::new());
        for _ in 0..100_000 {
            let range = 1 << draw(16);
            let hash = draw(range.max(2));
            let before = sketch.additions;
            sketch.add(hash);
            let count = exact.entry(hash).or_default();
            *count = COUNT_MAX.min(*count + 1);
            if sketch.additions < before {
                for count in exact.values_mut() {
                    *count /= 2;
                }
            }
        }
        let over = exact.iter().filter(|&(&hash, &count)| {
            assert!(sketch.count(hash) >= count);
            sketch.count(hash) > count + 1
        });
        assert!(over.count() < exact.len() / 20, "one in twenty of {}", exact.len());
    }

    #[test]
    fn a_count_stops_at_fifteen_and_halves_with_the_reset() {
        let mut sketch = sketch(6);
        for count in 1..=40 {
            sketch.add(7);
            assert_eq!(sketch.count(7), count.min(15));
        }
        assert_eq!(sketch.count(8), 0);
        for _ in 40..60 {
            sketch.add(7);
        }
        assert_eq!((sketch.count(7), sketch.additions), (7, 30));
    }

    #[test]
    fn growth_lowers_no_count() {
        let mut sketch = Sketch::new(100_000);
        sketch.add(1);
        assert_eq!((sketch.bytes(), sketch.count(1)), (0, 0), "nothing was allocated yet");
        sketch.grow(1);
        let counts: [u32; 40] = core::array::from_fn(|hash| hash as u32 % 16);
        for (hash, &count) in (0..).zip(&counts) {
            for _ in 0..count {
                sketch.add(hash);
            }
        }
        for entries in [1_000, 30_000, 100_000] {
            sketch.grow(entries);
            for (hash, &count) in (0..).zip(&counts) {
                assert!(sketch.count(hash) >= count);
            }
        }
        assert!((1_066_000..=1_133_000).contains(&sketch.bytes()));
    }
}
