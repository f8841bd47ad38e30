//! The insert path.
//!
//! The limits hold at every moment: an entry reserves its count and weight before it gets a slot.
//! At the entry limit, the victim comes from the key's set or one other. At the weight limit, the
//! insert evicts from one set after another and keeps the freed weight, so other writers cannot
//! starve it.

use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::local::store::RemovalReason;
use crate::time::Instant;

use super::clock::nanos;
use super::inner::{Inner, fingerprint};
use super::limits::Reservation;
use super::loads::Ticket;
use super::primitives::atomic::Ordering::Relaxed;
use super::primitives::thread;
use super::ranks::{VALUABLE_RANK, Victim};
use super::removals::Removals;
use super::slot::{Extra, Slot};
use super::table::SetGuard;

/// The minimum and maximum number of sets that are searched for one victim by weight.
pub(super) const SAMPLE_MIN: usize = 4;
const SAMPLE_MAX: usize = 32;

/// How many inserts probe a random set after one has found an overflow list.
const PROBES: u8 = 16;

/// An entry that is about to be stored.
pub(super) struct PendingInsert<K, V> {
    hash: u64,
    slot: Slot<K, V>,
    extra: Extra,
    /// Whether its TTL or time to idle is zero.
    is_expired: bool,
    recent: Instant,
}

/// Where an entry goes.
enum Room {
    /// Nowhere: it has expired, or the cache is too small for it.
    Refused,
    /// To the way of its key's previous value.
    Replace(usize),
    /// To a free way, with this mark.
    Free(u8),
    /// To the way of this victim, with this mark.
    Victim(usize, u8),
}

impl<K: Hash + Eq, V, S: BuildHasher> Inner<K, V, S> {
    /// Stores a value, with the cache's own TTL if `ttl` is `None`. Returns false if it is refused.
    #[inline]
    pub(super) fn insert(&self, key: K, value: V, ttl: Option<Duration>, tags: &[&str]) -> bool {
        let (hash, recent, mut removals) = (self.hash(&key), self.recent_for(ttl), Removals::new());
        let pending = self.prepare((hash, key), value, ttl, !tags.is_empty(), recent);
        let put = || self.put(self.lock(hash), pending, None, &mut removals);
        let stored = if tags.is_empty() { put() } else { self.with_tags(hash, tags, None, put) };
        self.after_write(removals, recent);
        stored == Some(true)
    }

    /// Weighs an entry and finds its deadline.
    #[inline]
    pub(super) fn prepare(
        &self,
        (hash, key): (u64, K),
        value: V,
        ttl: Option<Duration>,
        is_tagged: bool,
        recent: Instant,
    ) -> PendingInsert<K, V> {
        let weight = self.weigher.as_ref().map_or(0, |weigh| weigh(&key, &value));
        let ttl = match (ttl, &self.expire_after) {
            (Some(ttl), _) => nanos(ttl),
            (None, Some(rule)) => nanos(rule(&key, &value)).min(self.default_ttl),
            (None, None) => self.default_ttl,
        };
        let (ttl_end, deadline) = self.deadlines(ttl, recent);
        let slot = Slot::new(fingerprint(hash), deadline, is_tagged, key, value);
        let is_expired = ttl == 0 || self.time_to_idle == 0;
        PendingInsert { hash, slot, extra: Extra { weight, ttl, ttl_end }, is_expired, recent }
    }

    /// Stores an entry in its locked set, and ends the load of `ticket`. Returns whether the entry
    /// was stored, or `None` if the load is void.
    pub(super) fn put<'a>(
        &'a self,
        mut set: SetGuard<'a, K, V>,
        pending: PendingInsert<K, V>,
        ticket: Option<&mut Ticket<V>>,
        removals: &mut Removals<K, V>,
    ) -> Option<bool> {
        let hash = pending.hash;
        let mut reservation = Reservation::new(&self.limits);
        let room = loop {
            if ticket.as_ref().is_some_and(|ticket| !set.loads.is_valid(ticket)) {
                if let Some(load) = ticket.and_then(|ticket| set.loads.get(ticket)) {
                    load.key = Some(pending.slot.key);
                }
                drop(set);
                return None;
            }
            if let Some(room) = self.find_room(&mut set, &pending, &mut reservation, removals) {
                break room;
            }
            self.evict_elsewhere(set, pending.extra.weight, &mut reservation, removals);
            set = self.lock(hash);
        };
        let PendingInsert { slot, extra, is_expired, .. } = pending;
        let is_write = ticket.is_none_or(|ticket| {
            set.loads.end(ticket);
            ticket.kind.is_compute()
        });
        if is_write {
            set.loads.void(hash, |key| *key == slot.key);
        }
        let (extra, ranks) = (self.keeps_extras.then_some(extra), &self.table.ranks);
        let deadline = slot.deadline();
        match room {
            Room::Victim(way, mark) => {
                removals.push(set.evict_for(way, slot, extra, mark, ranks), RemovalReason::Evicted);
            }
            Room::Free(mark) => set.add(slot, extra, mark, ranks),
            Room::Replace(way) => {
                let is_over = self.grace == 0 && self.is_expired(&set, way, self.recent());
                let reason = if is_over { RemovalReason::Expired } else { RemovalReason::Replaced };
                self.count_expiration(reason);
                removals.push(set.replace(way, slot, extra), reason);
            }
            Room::Refused => {
                if let Some(way) = set.find(slot.fingerprint(), &slot.key) {
                    self.remove_at(&mut set, way, RemovalReason::Replaced, removals);
                }
                let reason =
                    if is_expired { RemovalReason::Expired } else { RemovalReason::Refused };
                removals.push(Some(slot), reason);
                return Some(false);
            }
        }
        self.sweeper.note(deadline);
        Some(true)
    }

    /// Reserves room for an entry, evicting from its set or one other. `None` if that is not
    /// enough.
    #[inline]
    fn find_room(
        &self,
        set: &mut SetGuard<'_, K, V>,
        PendingInsert { slot, extra, is_expired, recent, .. }: &PendingInsert<K, V>,
        reservation: &mut Reservation<'_>,
        removals: &mut Removals<K, V>,
    ) -> Option<Room> {
        // Checked on every attempt, because the limit may have been lowered.
        if *is_expired || !self.limits.admits(extra.weight) {
            return Some(Room::Refused);
        }
        self.purge(set, self.cutoff(*recent), removals);
        let old = set.find(slot.fingerprint(), &slot.key);
        if !reservation.commit(old.map_or(0, |way| set.extra(way).weight), extra.weight) {
            return None;
        }
        if let Some(way) = old {
            return Some(Room::Replace(way));
        }
        let ranks = &self.table.ranks;
        let mark = set.note_miss(slot.fingerprint(), ranks);
        if self.limits.reserve_entry() {
            self.table.reserve(self.limits.entries());
            return Some(Room::Free(mark));
        }
        let own = set.victim(ranks);
        let is_probe = self.should_probe(set);
        let skip = if is_probe { usize::from(slot.fingerprint()) } else { 0 };
        if (is_probe || own.is_none_or(|own| own.rank >= VALUABLE_RANK))
            && !set.is_full()
            && let Some(mut next) = self.table.try_next(set.position, skip)
            && let Some(other) = next.victim(ranks)
            && own.is_none_or(|own| other.rank < own.rank)
        {
            self.limits.release_weight(next.extra(other.way).weight);
            removals.push(next.evict(other.way), RemovalReason::Evicted);
            return Some(Room::Free(mark));
        }
        let Some(Victim { way, .. }) = own else {
            self.limits.release_weight(extra.weight);
            return None;
        };
        self.limits.release_weight(set.extra(way).weight);
        Some(Room::Victim(way, mark))
    }

    /// Whether an insert into a full cache looks for its victim in a random set. This shortens
    /// overflow lists, which are slow to search and do not shrink by inserts into their own set.
    #[inline]
    fn should_probe(&self, set: &SetGuard<'_, K, V>) -> bool {
        let left = self.limits.used.probes.load(Relaxed);
        let next = if set.has_overflow() { PROBES } else { left.saturating_sub(1) };
        if next != left {
            self.limits.used.probes.store(next, Relaxed);
        }
        next < left
    }

    /// Evicts one entry for an insert of this weight, from any set.
    #[cold]
    fn evict_elsewhere(
        &self,
        set: SetGuard<'_, K, V>,
        weight: u64,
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
        if let Some(freed) = self.evict_from(cursor, lacks_weight, sample, removals) {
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
        removals: &mut Removals<K, V>,
    ) -> Option<u64> {
        let victim = |number| {
            let set = self.table.lock_nth(number)?;
            Some((set.scored_victim(&self.table.ranks, by_weight)?, set))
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

    /// Runs `put` and indexes the tags of the stored entry. Does neither if one of the tags was
    /// invalidated after `epoch`, the start of the entry's load.
    #[cold]
    pub(super) fn with_tags(
        &self,
        hash: u64,
        tags: &[impl AsRef<str>],
        epoch: Option<u64>,
        put: impl FnOnce() -> Option<bool>,
    ) -> Option<bool> {
        let tags: alloc::vec::Vec<&str> = tags.iter().map(AsRef::as_ref).collect();
        let mut index = self.tags.lock();
        if epoch.is_some_and(|epoch| !index.is_unchanged_since(epoch, &tags)) {
            return None;
        }
        index.prune(|hash| self.count_tagged(hash) > 0);
        let stored = put();
        if stored == Some(true) {
            index.set(hash, &tags, || self.count_tagged(hash) > 1);
        }
        stored
    }

    fn count_tagged(&self, hash: u64) -> usize {
        self.lock(hash).slots().filter(|slot| self.is_tagged(slot, hash)).count()
    }

    /// Notifies the listener and runs due maintenance. The caller must hold no lock.
    #[inline]
    pub(super) fn after_write(&self, removals: Removals<K, V>, recent: Instant) {
        self.notify(removals);
        if self.table.ranks.is_due() {
            self.table.ranks.learn(self.limits.entries());
        }
        self.sweep_if_due(recent);
    }
}
