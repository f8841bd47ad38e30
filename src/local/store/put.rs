//! The insert path: finds a slot for a pair and removes the pairs evicted for it.

use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::index::NO_SLOT;
use crate::policy::NewEntry;
use crate::time::Clock;

use super::cache::Cache;
use super::pairs::{Created, Pair};
use super::refused::TooHeavy;
use super::removal::{Removal, RemovalReason};

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Inserts a pair and returns its slot, or `NO_SLOT` if `ttl` is zero.
    pub(super) fn put(&mut self, key: K, value: V, ttl: Duration) -> Result<u32, TooHeavy<K, V>> {
        self.settle();
        self.shrink();
        let hash = self.pairs.hash(&key);
        if ttl.is_zero() {
            self.pass_through(hash, key, value);
            return Ok(NO_SLOT);
        }
        let weight = self.weigher.as_mut().map_or(0, |weigh| weigh.weigh(&key, &value));
        let now = self.clock.start_of(ttl);
        let (stamp, deadline) = (self.stamps(1), now + ttl);
        let created = Created::at(now);
        self.alarm.note(deadline);
        if let Some(slot) = self.living(hash, &key) {
            if !self.slots.replace(slot, stamp, now, deadline, weight) {
                self.give_up(slot, hash, RemovalReason::Replaced);
                return Err(TooHeavy { key, value, weight });
            }
            self.note_ttl(slot, ttl);
            if let Some(old) = self.pairs.swap(slot, Pair { key, value, created }) {
                self.left.push((old.key, old.value, RemovalReason::Replaced));
            }
            self.collect();
            return Ok(slot);
        }
        if self.slots.can_exchange(now, weight) {
            let Some(left) = self.slots.exchange(NewEntry { hash, weight, stamp }, deadline) else {
                return Err(TooHeavy { key, value, weight });
            };
            self.note_ttl(left.slot, ttl);
            self.exchange(left, Pair { key, value, created }, self.slots.held());
            return Ok(left.slot);
        }
        let claimed = self.slots.insert_hashed(hash, stamp, now, deadline, weight);
        let Some(slot) = claimed else {
            self.collect();
            return Err(TooHeavy { key, value, weight });
        };
        self.note_ttl(slot, ttl);
        self.place(slot, Pair { key, value, created });
        Ok(slot)
    }

    /// Handles a TTL of zero: removes any previous value, then reports the new pair as expired.
    #[cold]
    fn pass_through(&mut self, hash: u32, key: K, value: V) {
        if let Some(slot) = self.living(hash, &key) {
            self.slots.remove(slot);
            self.give_up(slot, hash, RemovalReason::Replaced);
        }
        self.slots.stats_mut().expirations += 1;
        self.left.push((key, value, RemovalReason::Expired));
    }

    /// Reweighs the entry in `slot` and evicts others if needed. If it now exceeds the weight limit
    /// on its own, it is removed as refused.
    pub(super) fn weigh_again(&mut self, slot: u32) {
        let (Some(weigh), Some(pair)) = (&mut self.weigher, self.pairs.get(slot)) else { return };
        let weight = weigh.weigh(&pair.key, &pair.value);
        if weight == self.slots.weight_of(slot) {
            return;
        }
        self.settle();
        let (stamp, now) = (self.stamps(1), self.clock.recent());
        let (deadline, hash) = (self.slots.deadline(slot), self.slots.slab().hash(slot));
        if !self.slots.replace(slot, stamp, now, deadline, weight) {
            self.give_up(slot, hash, RemovalReason::Refused);
        }
        self.collect();
    }

    /// Stores a pair in its newly claimed slot, and removes the pairs evicted for it.
    fn place(&mut self, slot: u32, pair: Pair<K, V>) {
        if let &[left] = self.slots.removals()
            && left.slot == slot
        {
            self.slots.clear_removals();
            let limit = self.slots.trim(slot);
            return self.exchange(left, pair, limit);
        }
        // Collect first: the new slot may be one of those that were just freed.
        self.collect();
        let limit = self.slots.trim(slot);
        self.pairs.put(self.slots.slab(), slot, pair, limit);
    }

    /// Stores a pair in the slot of the removed entry `left`; `limit` caps the index's growth.
    #[allow(clippy::inline_always)] // It is the way of most inserts.
    #[inline(always)]
    fn exchange(&mut self, left: Removal, pair: Pair<K, V>, limit: u32) {
        let old = self.pairs.exchange(self.slots.slab(), (left.slot, left.hash), pair, limit);
        // Without a listener or other removals, drop the pair here: the cache is consistent.
        if let Some(old) = old
            && (self.listener.is_some() || !self.left.is_empty())
        {
            self.left.push((old.key, old.value, left.reason));
        }
    }
}
