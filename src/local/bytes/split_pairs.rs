//! Pairs that are too large for one chunk.

use alloc::vec::Vec;

/// A pair that is split over several chunks.
#[derive(Debug, Default)]
pub(super) struct SplitPair {
    pub(super) key_length: u32,
    pub(super) value_length: u32,
    pub(super) tag: u8,
    /// The hash of its key, which may itself be split.
    pub(super) hash: u64,
    /// The places of the chunks, in order.
    pub(super) pieces: Vec<u32>,
}

#[derive(Debug, Default)]
pub(super) struct SplitPairs {
    all: Vec<SplitPair>,
    free: Vec<u32>,
    /// The total capacity of the lists of pieces.
    pieces: usize,
}

impl SplitPairs {
    /// Allocates memory for `count` more pairs; returns false if memory runs out.
    pub(super) fn reserve(&mut self, count: usize) -> bool {
        let more = count.saturating_sub(self.free.len());
        let bound = self.all.len() + more;
        self.all.try_reserve(more).is_ok()
            && self.free.try_reserve(bound - self.free.len().min(bound)).is_ok()
    }

    /// Adds a pair, for which memory was reserved, and returns its index.
    pub(super) fn add(&mut self, split: SplitPair) -> u32 {
        self.pieces += split.pieces.capacity();
        if let Some(number) = self.free.pop() {
            self.all[number as usize] = split;
            return number;
        }
        self.all.push(split);
        self.all.len() as u32 - 1
    }

    pub(super) fn take(&mut self, number: u32) -> SplitPair {
        self.free.push(number);
        let split = core::mem::take(&mut self.all[number as usize]);
        self.pieces -= split.pieces.capacity();
        split
    }

    pub(super) fn of(&self, number: u32) -> &SplitPair {
        &self.all[number as usize]
    }

    pub(super) fn of_mut(&mut self, number: u32) -> &mut SplitPair {
        &mut self.all[number as usize]
    }

    pub(super) fn bytes(&self) -> usize {
        self.all.capacity() * size_of::<SplitPair>()
            + (self.free.capacity() + self.pieces) * size_of::<u32>()
    }
}
