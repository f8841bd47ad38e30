//! *Ghosts*, the marks of evicted keys: 4 bytes each, 12 to 14 per entry of the cache.
//!
//! The table is four-way set-associative. A ghost has 14 bits of the key's hash, [`MISSED`], the
//! class, and a 12-bit tick: that of the last use plus [`TICKS_PER_USE`] for each counted use. In a
//! full set the ghost with the earliest tick is replaced. About one unknown key in 4,000 matches
//! the ghost of another key. A ghost whose tick has wrapped around looks younger than it is.

use alloc::vec;
use alloc::vec::Vec;

use super::uses::{CLASS, MISSED, TICK_SHIFT, Tick, count};

/// A table of ghosts.
#[derive(Debug, Clone, Default)]
pub(super) struct Ghosts {
    sets: Vec<[u32; WAYS]>,
}

const EMPTY: u32 = 0;
const WAYS: usize = 4;
/// The bits of a ghost that hold the tick.
const TICK: u32 = (1 << CLASS_SHIFT) - 1;
const CLASS_SHIFT: u32 = 12;
/// The offset of the hash bits, which are never all 0.
const HASH_SHIFT: u32 = 18;
/// A cache with fewer entries than this gets fewer ghosts per entry.
const SMALL: u32 = 1_400;
const TICKS_PER_USE: u32 = 256;
/// An upper bound on how far a ghost's tick can be ahead of the current one.
const AHEAD_MAX: u32 = 8 * TICKS_PER_USE;

impl Ghosts {
    /// Sizes the table for a cache of `entries`. It is only resized if it is much too small or too
    /// large, because that drops all ghosts.
    #[inline(always)]
    pub(super) fn fit(&mut self, entries: u32) {
        // Small caches get 3 ghosts per entry, since the rank tables are a larger share there.
        let spared = entries >> if entries < SMALL { 2 } else { 3 };
        let (wanted, sets) = ((entries - spared) as usize, self.sets.len());
        if sets + sets / 2 < wanted || sets / 4 > wanted {
            self.reset(wanted);
        }
    }

    #[cold]
    fn reset(&mut self, sets: usize) {
        self.sets = vec![[EMPTY; WAYS]; sets];
    }

    /// Remembers the mark of the key with `hash`. O(1).
    #[inline(always)]
    pub(super) fn put(&mut self, hash: u32, mark: u32, now: Tick) {
        let (bits, Some(set)) = self.set_of(hash) else { return };
        // The greatest age so far, with the index of its way in the lowest two bits.
        let mut oldest = 0;
        for (way, &ghost) in (0..).zip(&*set) {
            let age = (now.number() + AHEAD_MAX).wrapping_sub(ghost) & TICK;
            let order = if ghost == EMPTY { TICK + 1 } else { age } << 2 | way;
            oldest = if order > oldest { order } else { oldest };
        }
        let tick = (mark >> TICK_SHIFT) + count(mark) * TICKS_PER_USE;
        set[oldest as usize % WAYS] =
            bits << HASH_SHIFT | (mark & (CLASS | MISSED)) << CLASS_SHIFT | tick & TICK;
    }

    /// Whether the key with `hash` has a ghost. O(1).
    #[inline(always)]
    pub(super) fn has(&mut self, hash: u32) -> bool {
        let (bits, Some(set)) = self.set_of(hash) else { return false };
        set.iter().any(|ghost| ghost >> HASH_SHIFT == bits)
    }

    /// Removes the ghost of the key with `hash`. Returns its mark and true; any mark and false if
    /// there is none. O(1), and branchless, so that the CPU need not wait for the set's memory.
    #[inline(always)]
    #[expect(clippy::needless_bitwise_bool, reason = "`&&` would branch")]
    pub(super) fn take(&mut self, hash: u32, now: Tick) -> (u32, bool) {
        let (bits, Some(set)) = self.set_of(hash) else { return (0, false) };
        let mut found = EMPTY;
        for place in set {
            let is_first = (*place >> HASH_SHIFT == bits) & (found == EMPTY);
            let taken = *place & u32::from(is_first).wrapping_neg();
            (found, *place) = (found | taken, *place ^ taken);
        }
        (mark_of(found, now), found != EMPTY)
    }

    /// Returns how many ghosts the table can hold.
    #[inline(always)]
    pub(super) const fn places(&self) -> usize {
        self.sets.len() * WAYS
    }

    /// Returns the mark of the ghost at index `place`, if there is one.
    #[inline(always)]
    pub(super) fn mark_at(&self, place: usize, now: Tick) -> Option<u32> {
        let ghost = *self.sets.as_flattened().get(place)?;
        (ghost != EMPTY).then(|| mark_of(ghost, now))
    }

    /// Returns the fingerprint of `hash` and its set.
    #[inline(always)]
    fn set_of(&mut self, hash: u32) -> (u32, Option<&mut [u32; WAYS]>) {
        // The caller's hash may be uniform in only some of its bits.
        let spread = (hash ^ hash >> 15).wrapping_mul(0x85eb_ca6b);
        let at = (u64::from(spread) * self.sets.len() as u64) >> 32;
        let bits = (spread ^ hash >> 16) & (u32::MAX >> HASH_SHIFT);
        (bits | u32::from(bits == 0), self.sets.get_mut(at as usize))
    }
}

/// Returns the mark that the key of a ghost had.
#[inline(always)]
const fn mark_of(ghost: u32, now: Tick) -> u32 {
    let class = ghost >> CLASS_SHIFT & (CLASS | MISSED);
    let age = (now.number() + count(class) * TICKS_PER_USE).wrapping_sub(ghost) & TICK;
    now.mark(class).wrapping_sub(age << TICK_SHIFT)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(ticks: u32) -> Tick {
        (0..ticks).fold(Tick::FIRST, |tick, _| tick.next())
    }

    #[test]
    fn a_ghost_is_there_once_with_its_mark() {
        let mut ghosts = Ghosts::default();
        assert!(!ghosts.take(7, Tick::FIRST).1);
        ghosts.fit(40);
        let mark = after(4090).mark(3 << 2 | 1);
        ghosts.put(7, mark, after(4094));
        assert_eq!(ghosts.take(7, after(4200)), (mark, true), "also after 12 bits have run over");
        assert!(!ghosts.take(7, after(4200)).1);
    }

    #[test]
    fn recent_ghosts_stay_and_frequently_used_ones_stay_longer() {
        let (mut ghosts, mut now) = (Ghosts::default(), Tick::FIRST);
        ghosts.fit(1_000);
        for hash in 0..30_000 {
            now = if hash % 32 == 0 { now.next() } else { now };
            ghosts.put(hash, now.mark(if hash % 20 == 0 { 2 << 2 } else { 0 }), now);
        }
        let found = [20_000..22_000, 20_001..22_001, 28_501..30_000]
            .map(|hashes| hashes.step_by(20).filter(|&hash| ghosts.take(hash, now).1).count());
        let is_so = found[0] > 85 && found[1] < 10 && found[2] > 55;
        assert!(is_so, "old and frequent, old, recent: {found:?}");
    }
}
