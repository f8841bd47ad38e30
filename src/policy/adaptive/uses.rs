//! The state that `adaptive` keeps for a key: its class and the tick of its last use.
//!
//! A *class* is a key's reuse count (0 to 7) and the length of the gap before its last use (0 to
//! 3). Its *age* is the ticks since the last use; ages are grouped in *bins*, three per doubling. A
//! *cell* is a class and a bin. A *turn* is as many requests as the cache has entries: 32 ticks.
//!
//! | bits of a mark | |
//! |---|---|
//! | 0, 1 | the gap |
//! | 2 to 4 | the count |
//! | 5 | [`MISSED`] |
//! | 6 | [`NEW`] |
//! | 8 to 31 | the tick of the last use |

/// The number of classes.
pub(super) const CLASSES: usize = 4 * (COUNT_MAX as usize + 1);
/// The number of bins.
pub(super) const BINS: usize = 24;
/// The number of cells.
pub(super) const CELLS: usize = CLASSES * BINS;

/// The bits of a mark that hold the class.
pub(super) const CLASS: u32 = 31;
/// The bit of a ghost's mark that is set if its last use was a miss. An insert belongs to that use.
pub(super) const MISSED: u32 = 32;
/// The bit of a mark that is set while the entry is a newcomer. Free slots have it, too.
pub(super) const NEW: u32 = 64;
/// The shift of the tick in a mark.
pub(super) const TICK_SHIFT: u32 = 8;
/// Ages are capped at this, about 32 turns.
pub(super) const AGE_MAX: u32 = 1019;

/// The highest count.
pub(super) const COUNT_MAX: u32 = 7;
/// A reuse at an age in this bin or a later one (about six turns) halves the count.
const BIN_LONG_AGO: u32 = 17;

/// A tick in the bits of a mark, with all lower bits set, so that no subtraction borrows from it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tick(u32);

impl Tick {
    pub(super) const FIRST: Self = Self(LOW);

    pub(super) const fn next(self) -> Self {
        Self(self.0.wrapping_add(1 << TICK_SHIFT))
    }

    /// Returns the number of the tick, which wraps at 2²⁴.
    #[inline(always)]
    pub(super) const fn number(self) -> u32 {
        self.0 >> TICK_SHIFT
    }

    /// Returns the mark of a use in this tick, with these lower bits.
    #[inline(always)]
    pub(super) const fn mark(self, low: u32) -> u32 {
        self.0 & !LOW | low
    }

    /// Returns the ticks since the use that `mark` stands for.
    #[inline(always)]
    pub(super) const fn age(self, mark: u32) -> u32 {
        self.0.wrapping_sub(mark) >> TICK_SHIFT
    }

    /// Returns the cell of a key with `mark`.
    #[inline(always)]
    pub(super) const fn cell(self, mark: u32) -> usize {
        let age = self.age(mark);
        (mark & CLASS) as usize * BINS
            + BIN_OF[if age < AGE_MAX { age } else { AGE_MAX } as usize] as usize
    }
}

const LOW: u32 = (1 << TICK_SHIFT) - 1;

/// Returns the reuse count in a mark or class.
#[inline(always)]
pub(super) const fn count(mark: u32) -> u32 {
    (mark & CLASS) >> 2
}

/// Returns the bin of an age: the logarithm of its cube. The offset keeps every bin non-empty.
const fn bin(age: u32) -> u32 {
    (age + 4).pow(3).ilog2() - 6
}

/// The class of a key after a use, by its cell.
pub(super) static CLASS_AFTER: [u8; CELLS] = {
    let (mut classes, mut cell) = ([0; CELLS], 0);
    while cell < CELLS {
        let (class, bin) = ((cell / BINS) as u32, (cell % BINS) as u32);
        let count = count(class) >> (bin >= BIN_LONG_AGO) as u32;
        // The boundaries between gap lengths are a quarter of a turn, one turn and four turns.
        let gap = (bin >= 4) as u32 + (bin >= 10) as u32 + (bin >= 16) as u32;
        classes[cell] = ((count + (count < COUNT_MAX) as u32) << 2 | gap) as u8;
        cell += 1;
    }
    classes
};

/// The bin of each age.
static BIN_OF: [u8; AGE_MAX as usize + 1] = {
    let (mut bins, mut age) = ([0; AGE_MAX as usize + 1], 0);
    while age <= AGE_MAX {
        bins[age as usize] = bin(age) as u8;
        age += 1;
    }
    bins
};

/// The first age of each bin, and the end of the last.
pub(super) const BIN_STARTS: [u16; BINS + 1] = {
    let (mut starts, mut age) = ([0; BINS + 1], 0);
    while age <= AGE_MAX {
        starts[bin(age) as usize + 1] = age as u16 + 1;
        age += 1;
    }
    starts
};

const _: () = assert!(bin(0) == 0 && bin(AGE_MAX) as usize == BINS - 1);
