//! Eviction from any set, for a lowered limit and for an insert whose own set cannot make room.

use core::hash::{BuildHasher, Hash};

use crate::local::store::RemovalReason;

use super::inner::{Inner, fingerprint};
use super::limits::Reservation;
use super::primitives::thread;
use super::set::Removals;
use super::table::SetGuard;

/// The minimum and maximum number of sets that are searched for one victim by weight.
pub(super) const SAMPLE_MIN: usize = 4;
const SAMPLE_MAX: usize = 32;

impl<K: Hash + Eq, V, S: BuildHasher> Inner<K, V, S> {
    /// Evicts one entry for an insert of this weight, from any set. `spared` is the hash of a key
    /// that needs the weight itself.
    #[cold]
    pub(super) fn evict_elsewhere(
        &self,
        set: SetGuard<'_, K, V>,
        weight: u64,
        spared: Option<u64>,
        reservation: &mut Reservation<'_>,
        removals: &mut Removals<K, V>,
    ) {
        let cursor = reservation.cursor.get_or_insert(self.table.number(set.position));
        drop(set);
        let used = self.limits.weight();
        let lacks_weight = used.saturating_add(weight) > self.limits.weight_max();
        // One heavy victim saves many light ones, so a heavy insert searches further. The search
        // narrows with each eviction.
        let mean = (used / self.limits.entries().max(1) as u64).max(1);
        let lacking = weight.saturating_sub(reservation.weight).saturating_mul(2) / mean;
        let most = SAMPLE_MAX * 4 / (4 + removals.len());
        let sample = (lacking.min(most as u64) as usize).max(SAMPLE_MIN);
        if let Some(freed) = self.evict_from(cursor, lacks_weight, sample, spared, removals) {
            reservation.weight += freed;
        } else {
            // Other inserts have reserved all the room. Release ours so that one can finish.
            reservation.release();
            thread::yield_now();
        }
    }

    /// Evicts the best victim of `sample` sets from `cursor` on, or of more if those are empty, and
    /// moves the cursor past them. Returns the victim's weight, which the caller has to release, or
    /// `None` if there is no victim.
    pub(super) fn evict_from(
        &self,
        cursor: &mut usize,
        by_weight: bool,
        sample: usize,
        spared: Option<u64>,
        removals: &mut Removals<K, V>,
    ) -> Option<u64> {
        let victim = |number| {
            let set = self.table.lock_nth(number)?;
            let way_of = |hash| set.find_by(fingerprint(hash), |slot| self.hash(&slot.key) == hash);
            Some((set.scored_victim(&self.table.ranks, by_weight, spared.and_then(way_of))?, set))
        };
        let (start, mut best) = (*cursor, None);
        while *cursor - start < self.table.sets() && (best.is_none() || *cursor - start < sample) {
            let found = victim(*cursor).map(|((score, _), _)| (score, *cursor));
            best = best.into_iter().chain(found).min();
            *cursor += 1;
        }
        // Another thread may have emptied the set meanwhile.
        let Some(((_, way), mut set)) = victim(best?.1) else { return Some(0) };
        let weight = set.extra(way).weight;
        self.limits.release_entry();
        removals.push(set.evict(way), RemovalReason::Evicted);
        Some(weight)
    }
}
