//! The value of keeping a key, learned for each class and age.
//!
//! For each cell this counts the reuses and the *exposure*: the number of keys in the cell, summed
//! over all requests. Their ratio is the probability of a reuse per request. These probabilities
//! give a key's expected hits and expected time in the cache, if it is kept up to some later age.
//! Its *worth* is the best ratio of hits to time over all such ages: the Gittins index. A *rank* is
//! the logarithm of the worth.

use alloc::vec;
use alloc::vec::Vec;

use crate::index::{Moment, Slab};

use super::uses::{BIN_STARTS, BINS, CELLS, CLASS_AFTER, NEW, Tick, count};

/// The counts and ranks of all cells: 7 kB.
#[derive(Debug, Clone, Default)]
pub(super) struct Ranks {
    ranks: Vec<u8>,
    counts: Vec<Counts>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    reuses: f32,
    exposure: f32,
}

/// The parameters for computing ranks, besides the counts.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Scale {
    /// The number of entries in the full cache.
    pub(super) entries: f32,
    /// The requests per tick.
    pub(super) span: f32,
}

/// The weight of the prior, as a number of observed reuses.
const PRIOR_REUSES: f32 = 2.5;
/// The prior reuses per *turn* (as many requests as the cache has entries) of a key that has never
/// been reused.
const PRIOR_NEW: f32 = 0.05;
/// The same for a key that was reused once; each further reuse adds `PRIOR_PER_USE`.
const PRIOR_USED: f32 = 1.0;
const PRIOR_PER_USE: f32 = 0.17;
/// The age, in turns, at which the prior of a reused key is halved.
const PRIOR_HALVED_AT: f32 = 2.0;

/// Rank 0 is a worth of at most 2⁻⁹ hits per turn.
const LEAST: i32 = logarithm(1.0 / 512.0);

impl Ranks {
    /// Allocates the tables, unless they exist.
    pub(super) fn allocate(&mut self) {
        if self.ranks.is_empty() {
            self.ranks = vec![0; CELLS];
            self.counts = vec![Counts::default(); CELLS];
        }
    }

    pub(super) fn forget(&mut self) {
        self.counts.fill(Counts::default());
    }

    pub(super) const fn bytes(&self) -> usize {
        self.ranks.len() * (1 + size_of::<Counts>())
    }

    #[inline(always)]
    pub(super) fn of(&self, cell: usize) -> i32 {
        i32::from(self.ranks[cell])
    }

    /// Counts the reuse of a key whose ghost was found with `mark`, and returns its new class. For
    /// any other key it counts nothing and returns 0.
    #[inline(always)]
    pub(super) fn count_return(&mut self, (mark, is_found): (u32, bool), now: Tick) -> u32 {
        let (cell, returns) = (now.cell(mark), i32::from(is_found));
        self.counts[cell].reuses += returns as f32;
        u32::from(CLASS_AFTER[cell]) * returns.cast_unsigned()
    }

    /// Counts the hits in `used` and updates their marks. Skips entries already used in this tick.
    #[inline(always)]
    pub(super) fn count_hits<T: Moment>(&mut self, slots: &mut Slab<T>, used: &[u32], now: Tick) {
        let Some(counts) = self.counts.first_chunk_mut::<CELLS>() else { return };
        let records = slots.records_mut();
        for &slot in used {
            let mark = &mut records[slot as usize].mark;
            // Branchless, because this branch would be unpredictable.
            let (cell, is_reuse) = (now.cell(*mark), i32::from(now.age(*mark) != 0));
            counts[cell].reuses += is_reuse as f32;
            let reused = now.mark(*mark & NEW | u32::from(CLASS_AFTER[cell]));
            *mark ^= (*mark ^ reused) & (-is_reuse).cast_unsigned();
        }
    }

    #[inline(always)]
    pub(super) fn expose(&mut self, cell: usize, exposure: f32) {
        self.counts[cell].exposure += exposure;
    }

    /// Multiplies the counts of one class by `decay`.
    pub(super) fn decay(&mut self, class: usize, decay: f32) {
        for counts in &mut self.counts[class * BINS..][..BINS] {
            // The small terms avoid subnormal numbers, which are slow.
            counts.reuses = counts.reuses * decay + 1e-9;
            counts.exposure = counts.exposure * decay + 1e-9;
        }
    }

    /// Computes the ranks of one class. About a microsecond.
    pub(super) fn learn(&mut self, class: usize, Scale { entries, span }: Scale) {
        let uses = count(class as u32) as f32;
        // For a key that starts in each bin: the probability that it is still unused, its expected
        // time in the cache, and its best rank so far. All advance together, which CPUs overlap.
        let mut keys = [(1.0_f32, 0.0_f32, 0); BINS];
        for bin in 0..BINS {
            let end = f32::from(BIN_STARTS[bin + 1]) * span;
            let width = end - f32::from(BIN_STARTS[bin]) * span;
            let prior = if uses == 0.0 {
                PRIOR_NEW / entries
            } else {
                (PRIOR_USED + (uses - 1.0) * PRIOR_PER_USE) / (entries + end / PRIOR_HALVED_AT)
            };
            let counts = self.counts[class * BINS + bin];
            let chance = (counts.reuses + PRIOR_REUSES) / (counts.exposure + PRIOR_REUSES / prior);
            // The probability that a key leaves the bin unused, and its expected time in the bin.
            let unused = 1.0 / (1.0 + chance * width);
            let stay = unused * width;
            for (left, time, best) in &mut keys[..=bin] {
                (*left, *time) = (*left * unused + 1e-9, *time + *left * stay);
                *best = (logarithm((1.0 - *left) / *time * entries) - LEAST).max(*best);
            }
        }
        for (rank, (_, _, best)) in self.ranks[class * BINS..].iter_mut().zip(&keys) {
            *rank = (*best).min(255) as u8;
        }
    }
}

/// Returns about 16 times the binary logarithm of a number, plus a constant. The same on every
/// platform, unlike `log2`.
#[inline(always)]
pub(super) const fn logarithm(number: f32) -> i32 {
    (number.to_bits() >> 19).cast_signed()
}
