//! Use counts and last use times of evicted keys: 4 bytes a ghost, 10 for each entry of the cache.
//!
//! A set-associative table with four cells a set. A cell has 12 bits of the key's hash, a count of
//! 4 bits, and the low 16 bits of the tick of the last use. In a full set the ghost with the oldest
//! use is replaced; each counted use makes a ghost look [`TICKS_PER_USE`] ticks younger. About one
//! unknown key in 1,000 matches the ghost of another key and is placed by that key's uses.

use alloc::vec;
use alloc::vec::Vec;

use crate::policy::sketch::mix;

use super::uses::{COUNT_MAX, TICK_MAX, Uses};

/// A table of ghosts with their uses.
#[derive(Debug, Clone, Default)]
pub(super) struct GhostUses {
    sets: Vec<[u32; WAYS]>,
    /// How many cells are not [`EMPTY`].
    len: u32,
}

const EMPTY: u32 = 0;
const WAYS: usize = 4;
/// The bits of a cell that hold the tick.
const TICK: u32 = 0xffff;
/// Each counted use makes a ghost look this many ticks younger when one is replaced.
const TICKS_PER_USE: u32 = 256;
const COUNT_SHIFT: u32 = 16;
/// The shift of the hash bits in a cell; they are never 0.
const HASH_SHIFT: u32 = 20;

impl GhostUses {
    #[cfg(any(test, feature = "std"))]
    pub(super) const fn len(&self) -> u32 {
        self.len
    }

    pub(super) fn bytes(&self) -> usize {
        self.sets.capacity() * size_of::<[u32; WAYS]>()
    }

    /// Remembers the uses of the key with `hash` at the tick `now`. The table has 2.5 cells for
    /// each of `entries`; it forgets all ghosts when it has to grow. Amortised O(1).
    pub(super) fn put(&mut self, hash: u32, uses: Uses, now: u32, entries: u32) {
        let wanted = entries as usize * 5 / 2;
        if self.sets.len() * WAYS < wanted {
            // An eighth more than needed, so that a cache that grows entry by entry seldom resets
            // it.
            let grown = if self.sets.is_empty() { wanted } else { wanted + wanted / 8 };
            *self = Self { sets: vec![[EMPTY; WAYS]; grown.div_ceil(WAYS)], len: 0 };
        }
        let (hash_bits, set) = self.set_of(hash);
        let (mut nothing, mut age_most, mut is_new) = (EMPTY, 0, false);
        let mut oldest = &mut nothing;
        for cell in set.into_iter().flatten() {
            if *cell == EMPTY {
                (oldest, is_new) = (cell, true);
                break;
            }
            // `| 1`: above `age_most` from the start, also for a cell of age 0.
            let age = (now + TICKS_PER_USE * COUNT_MAX).wrapping_sub(*cell) & TICK | 1;
            if age > age_most {
                (oldest, age_most) = (cell, age);
            }
        }
        let until = (uses.last + TICKS_PER_USE * uses.count) & TICK;
        *oldest = hash_bits << HASH_SHIFT | uses.count << COUNT_SHIFT | until;
        self.len += u32::from(is_new);
    }

    /// Removes the ghost of the key with `hash` and returns its uses. `now` is the current tick.
    /// O(1).
    pub(super) fn take(&mut self, hash: u32, now: u32) -> Option<Uses> {
        let (hash_bits, set) = self.set_of(hash);
        let cell = set?.iter_mut().find(|cell| **cell >> HASH_SHIFT == hash_bits)?;
        let cell = core::mem::replace(cell, EMPTY);
        self.len -= 1;
        let count = cell >> COUNT_SHIFT & COUNT_MAX;
        let age = now.wrapping_add(TICKS_PER_USE * count).wrapping_sub(cell) & TICK;
        Some(Uses { count, last: now.wrapping_sub(age) & TICK_MAX })
    }

    /// Returns the hash bits that a cell stores for `hash`, and the set of its cells.
    fn set_of(&mut self, hash: u32) -> (u32, Option<&mut [u32; WAYS]>) {
        let spread = mix(hash ^ 0x5bd1_e995);
        let at = (u64::from(spread) * self.sets.len() as u64) >> 32;
        let hash_bits = (spread << HASH_SHIFT >> HASH_SHIFT).max(1);
        (hash_bits, self.sets.get_mut(at as usize))
    }

    /// Checks that `len` is the number of occupied cells.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self) {
        let held = self.sets.iter().flatten().filter(|&&cell| cell != EMPTY).count();
        assert_eq!(held, self.len as usize, "len counts the ghosts");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ghost_is_there_once_with_its_uses() {
        let mut ghosts = GhostUses::default();
        assert_eq!(ghosts.take(7, 0), None);
        let uses = Uses { count: 3, last: TICK_MAX - 1 };
        ghosts.put(7, uses, TICK_MAX, 40);
        assert_eq!((ghosts.len(), ghosts.bytes()), (1, 400));
        assert_eq!(ghosts.take(7, 5), Some(uses), "also after the ticks began anew");
        assert_eq!((ghosts.take(7, 5), ghosts.len()), (None, 0));
    }

    #[test]
    fn the_last_to_leave_are_remembered_and_the_often_asked_for_longer() {
        let mut ghosts = GhostUses::default();
        for hash in 0..30_000 {
            let count = if hash % 10 == 0 { 9 } else { 1 };
            // A quarter of a tick for each, as where every request is a miss.
            ghosts.put(hash, Uses { count, last: hash / 4 }, hash / 4, 1_000);
            ghosts.validate();
        }
        let mut found = |hashes: core::ops::Range<u32>, every: usize| {
            let hashes = hashes.step_by(every);
            hashes.filter(|&hash| ghosts.take(hash, 7_500).is_some()).count()
        };
        let found = [22_000..25_000, 22_001..25_001, 29_001..30_000].map(|left| found(left, 10));
        let is_so = found[0] > 200 && found[1] < 40 && found[2] > 80;
        assert!(is_so, "famous ones of long ago, others, others of late: {found:?}");
        assert!(ghosts.len() <= 2_500 && ghosts.bytes() <= 10_016);
    }
}
