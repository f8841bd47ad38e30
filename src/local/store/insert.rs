//! The insert path: finds a slot for a pair and removes the pairs evicted for it.

use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::index::NO_SLOT;
use crate::policy::NewEntry;
use crate::time::Clock;

use super::cache::Cache;
use super::entry::{Removal, RemovalReason, TooHeavy};
use super::pairs::{Created, Pair};

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Inserts a pair and returns its slot, or `NO_SLOT` if `ttl` is zero.
    pub(super) fn put(&mut self, key: K, value: V, ttl: Duration) -> Result<u32, TooHeavy<K, V>> {
        self.flush_hits();
        self.shrink();
        let hash = self.pairs.hash(&key);
        if ttl.is_zero() {
            self.insert_expired(hash, key, value);
            return Ok(NO_SLOT);
        }
        let weight = self.weigher.as_mut().map_or(0, |weigh| weigh.weigh(&key, &value));
        let now = self.clock.start_of(ttl);
        let (stamp, deadline) = (self.stamps(1), now + ttl);
        let created = Created::at(now);
        self.alarm.note(deadline);
        if let Some(slot) = self.find_unexpired(hash, &key) {
            if !self.slots.replace(slot, stamp, now, deadline, weight) {
                self.take_pair(slot, hash, RemovalReason::Replaced);
                return Err(TooHeavy { key, value, weight });
            }
            self.set_ttl(slot, ttl);
            if let Some(old) = self.pairs.swap(slot, Pair { key, value, created }) {
                self.removed.push((old.key, old.value, RemovalReason::Replaced));
            }
            self.collect_removals();
            return Ok(slot);
        }
        if self.slots.can_exchange(now, weight) {
            let Some(victim) = self.slots.exchange(NewEntry { hash, weight, stamp }, deadline)
            else {
                return Err(TooHeavy { key, value, weight });
            };
            self.set_ttl(victim.slot, ttl);
            self.exchange(victim, Pair { key, value, created }, self.slots.held());
            return Ok(victim.slot);
        }
        let claimed = self.slots.insert_hashed(hash, stamp, now, deadline, weight);
        let Some(slot) = claimed else {
            self.collect_removals();
            return Err(TooHeavy { key, value, weight });
        };
        self.set_ttl(slot, ttl);
        self.place(slot, Pair { key, value, created });
        Ok(slot)
    }

    /// Handles a TTL of zero: removes any previous value, then reports the new pair as expired.
    #[cold]
    fn insert_expired(&mut self, hash: u32, key: K, value: V) {
        if let Some(slot) = self.find_unexpired(hash, &key) {
            self.slots.remove(slot);
            self.take_pair(slot, hash, RemovalReason::Replaced);
        }
        self.slots.stats_mut().expirations += 1;
        self.removed.push((key, value, RemovalReason::Expired));
    }

    /// Reweighs the entry in `slot` and evicts others if needed. If it now exceeds the weight limit
    /// on its own, it is removed as refused.
    pub(super) fn reweigh(&mut self, slot: u32) {
        let (Some(weigh), Some(pair)) = (&mut self.weigher, self.pairs.get(slot)) else { return };
        let weight = weigh.weigh(&pair.key, &pair.value);
        if weight == self.slots.weight_of(slot) {
            return;
        }
        self.flush_hits();
        let (stamp, now) = (self.stamps(1), self.clock.recent());
        let (deadline, hash) = (self.slots.deadline(slot), self.slots.slab().hash(slot));
        if !self.slots.replace(slot, stamp, now, deadline, weight) {
            self.take_pair(slot, hash, RemovalReason::Refused);
        }
        self.collect_removals();
    }

    /// Stores a pair in its newly claimed slot, and removes the pairs evicted for it.
    fn place(&mut self, slot: u32, pair: Pair<K, V>) {
        if let &[victim] = self.slots.removals()
            && victim.slot == slot
        {
            self.slots.clear_removals();
            let limit = self.slots.trim(slot);
            return self.exchange(victim, pair, limit);
        }
        // Collect first: the new slot may be one of those that were just freed.
        self.collect_removals();
        let limit = self.slots.trim(slot);
        self.pairs.put(self.slots.slab(), slot, pair, limit);
    }

    /// Stores a pair in the slot of the removed entry `victim`; `limit` caps the index's growth.
    #[allow(clippy::inline_always)] // Most inserts take this path.
    #[inline(always)]
    fn exchange(&mut self, victim: Removal, pair: Pair<K, V>, limit: u32) {
        let old = self.pairs.exchange(self.slots.slab(), (victim.slot, victim.hash), pair, limit);
        // Without a listener or other removals, drop the pair here: the cache is consistent.
        if let Some(old) = old
            && (self.listener.is_some() || !self.removed.is_empty())
        {
            self.removed.push((old.key, old.value, victim.reason));
        }
    }
}
