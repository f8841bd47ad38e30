//! The mark of a slot in this policy: its region, its use count, and the tick of its last use.
//!
//! There are 205 ticks in as many requests as there are entries. A count is that of the last use;
//! each *fade* since then halves it when it is read, so old popularity is forgotten without a walk
//! over the entries.

use crate::index::{Moment, Slab};
use crate::policy::Settled;
use crate::policy::segments::SlotRegions;

/// Slots of the cache, or keys of a shadow, with their uses.
pub(super) trait SlotUses: SlotRegions {
    /// Returns the uses of the key in `slot`.
    fn uses(&self, slot: u32) -> Uses;
}

/// How often a key was used, up to 15 times, and the tick of its last use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Uses {
    pub(super) count: u32,
    pub(super) last: u32,
}

const COUNT_SHIFT: u32 = 2;
/// The maximum count, and the mask of its bits.
pub(super) const COUNT_MAX: u32 = 15;
const TICK_SHIFT: u32 = 6;
/// The last tick before ticks start again at 0.
pub(super) const TICK_MAX: u32 = u32::MAX >> TICK_SHIFT;
/// The binary logarithm of the ticks in a period.
pub(super) const PERIOD_SHIFT: u32 = Settled::SHIFT - TICK_SHIFT;
/// The binary logarithm of the ticks between two fades.
const FADE_SHIFT: u32 = 11;

impl Uses {
    pub(super) const fn of(mark: u32) -> Self {
        Self { count: mark >> COUNT_SHIFT & COUNT_MAX, last: mark >> TICK_SHIFT }
    }

    /// Returns the uses as a mark whose region bits are 0.
    pub(super) const fn mark(self) -> u32 {
        self.last << TICK_SHIFT | self.count << COUNT_SHIFT
    }

    pub(super) const fn count_at(self, now: u32) -> u32 {
        let fades = (now >> FADE_SHIFT).wrapping_sub(self.last >> FADE_SHIFT);
        // Four halvings leave nothing of any count.
        let fades = fades & TICK_MAX >> FADE_SHIFT;
        if fades < 4 { self.count >> fades } else { 0 }
    }

    pub(super) fn and_one(self, now: u32) -> Self {
        Self { count: COUNT_MAX.min(self.count_at(now) + 1), last: now }
    }

    /// Whether another use at the tick `now` need not be counted: there were at least twelve, and
    /// the last one was in the current period. A period has 0.6 times as many requests as there are
    /// entries.
    pub(super) const fn are_settled(self, now: u32) -> bool {
        self.mark() & Settled::BITS == Settled::BITS
            && self.last >> PERIOD_SHIFT == now >> PERIOD_SHIFT
    }

    /// Whether the last use is later than that of `other`.
    ///
    /// Wrong if more than half of all ticks lie between them: such an entry may stay longer than it
    /// should.
    pub(super) const fn is_after(self, other: Self) -> bool {
        self.last.wrapping_sub(other.last).wrapping_sub(1) & TICK_MAX < TICK_MAX / 2
    }
}

impl<T: Moment> SlotUses for Slab<T> {
    fn uses(&self, slot: u32) -> Uses {
        Uses::of(self.mark(slot))
    }
}

#[cfg(test)]
mod tests {
    use crate::policy::segments::REGION;

    use super::*;

    #[test]
    fn a_count_fades_and_stops_at_fifteen() {
        let mut uses = Uses { count: 0, last: 2_000 };
        for count in 1..=20 {
            uses = uses.and_one(2_001);
            assert_eq!(uses.count, count.min(15));
        }
        let left = [2_047, 2_048, 4_096, 6_144, 8_192].map(|now| uses.count_at(now));
        assert_eq!(left, [15, 7, 3, 1, 0]);
        assert_eq!(Uses::of(uses.mark() | REGION), uses, "the region is apart");
    }

    #[test]
    fn time_goes_on_when_the_ticks_begin_anew() {
        let at = |last| Uses { count: 8, last };
        assert!(at(0).is_after(at(TICK_MAX)) && !at(TICK_MAX).is_after(at(0)));
        assert!(!at(5).is_after(at(5)) && at(6).is_after(at(5)));
        assert_eq!(at(TICK_MAX).count_at(0), 4);
    }
}
