//! What the handles of one cache share, and the ways in which entries come and go.
//!
//! The capacity holds at every moment: a newcomer first gets room, by the count of entries and by
//! the weight, and only then a slot. What leaves is handed out of all locks before the listener
//! hears of it or it is dropped, so both may use the cache.

use alloc::boxed::Box;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::store::RemovalReason;
use crate::time::Instant;

use super::clock::Time;
use super::limits::Limits;
use super::loads::Loads;
use super::passing::{Left, Newcomer};
use super::primitives::atomic::Ordering::Relaxed;
use super::primitives::atomic::{AtomicBool, AtomicU64};
use super::ranks::Victim;
use super::room::Way;
use super::slot::{Extra, Slot};
use super::sweeper::{self, Sweeper};
use super::table::{Held, Table};
use super::tags::Tags;

/// Says what an entry weighs.
pub(super) type Weigher<K, V> = Box<dyn Fn(&K, &V) -> u64 + Send + Sync>;

/// Is given every pair that leaves.
pub(super) type Listener<K, V> = Box<dyn Fn(K, V, RemovalReason) + Send + Sync>;

/// What one cache is.
pub(super) struct Inner<K, V, S> {
    pub(super) table: Table<K, V>,
    pub(super) hasher: S,
    pub(super) time: Time,
    pub(super) default_ttl: Duration,
    pub(super) sliding: bool,
    /// For how many nanoseconds dead entries stay, to be served stale.
    pub(super) grace: u64,
    /// Whether the lifetime of each entry is kept beside its deadline.
    pub(super) keeps_ttls: bool,
    pub(super) weigher: Option<Weigher<K, V>>,
    pub(super) listener: Option<Listener<K, V>>,
    pub(super) limits: Limits,
    /// Whether any entry has ever had a deadline: until then no clock is read.
    pub(super) expires: AtomicBool,
    pub(super) sweeper: Sweeper,
    pub(super) expirations: AtomicU64,
    pub(super) loads: Loads<K, V>,
    pub(super) tags: Tags,
}

impl<K: Hash + Eq, V, S: BuildHasher> Inner<K, V, S> {
    /// Returns the hash of a key. The table uses bits that some hashers hardly mix.
    #[inline]
    pub(super) fn hash<Q: Hash + ?Sized>(&self, key: &Q) -> u64 {
        let product = u128::from(self.hasher.hash_one(key)) * 0x9e37_79b9_7f4a_7c15;
        product as u64 ^ (product >> 64) as u64
    }

    /// Locks the set of `hash`.
    #[inline]
    pub(super) fn lock(&self, hash: u64) -> Held<'_, K, V> {
        self.table.lock(hash, |key| self.hash(key))
    }

    /// Returns a moment that is not later than now and hardly earlier; any while nothing expires.
    #[inline]
    pub(super) fn recent(&self) -> Instant {
        if self.expires.load(Relaxed) { self.time.recent() } else { Instant::ORIGIN }
    }

    /// Returns the moment up to which deadlines say that an entry leaves at `now`.
    #[inline]
    pub(super) fn cutoff(&self, now: Instant) -> Instant {
        Instant::from_nanos(now.as_nanos().saturating_sub(self.grace))
    }

    /// Finds the living entry of `key` and notes its use.
    #[inline]
    pub(super) fn find_used<Q>(
        &self,
        hash: u64,
        key: &Q,
        now: Instant,
    ) -> Option<(Held<'_, K, V>, usize)>
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        let mut set = self.lock(hash);
        let Some(way) = set.find(print(hash), key) else {
            set.counts().misses += 1;
            return None;
        };
        if self.is_dead(&set, way, now) {
            set.counts().misses += 1;
            self.expire(set, way);
            return None;
        }
        let way = set.hit(way, &self.table.ranks);
        if self.sliding {
            self.slide(&mut set, way);
        }
        Some((set, way))
    }

    #[cold]
    pub(super) fn slide(&self, set: &mut Held<'_, K, V>, way: usize) {
        let deadline = self.deadline(set.extra(way).ttl);
        set.set_deadline(way, deadline);
        self.sweeper.note(deadline);
    }

    /// Lets the entry of `key` live for `ttl` from now on; false if there is none.
    pub(super) fn touch<Q>(&self, hash: u64, key: &Q, ttl: Duration) -> bool
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        let deadline = self.deadline(ttl);
        let mut set = self.lock(hash);
        let Some(way) = set.find(print(hash), key) else { return false };
        if self.is_dead(&set, way, self.recent()) {
            self.expire(set, way);
            return false;
        }
        set.set_deadline(way, deadline);
        self.sweeper.note(deadline);
        if self.keeps_extras() {
            let weight = set.extra(way).weight;
            set.set_extra(way, Extra { weight, ttl });
        }
        true
    }

    /// Takes out the entry of `key`; false if there was none that lived.
    pub(super) fn remove<Q>(&self, hash: u64, key: &Q, left: &mut Left<K, V>) -> bool
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        let mut set = self.lock(hash);
        self.loads.void(hash);
        let Some(way) = set.find(print(hash), key) else { return false };
        self.release_for(&mut set, way, RemovalReason::Deleted, left)
    }

    /// Takes out an entry for `reason`; false if it was dead, which is the reason then.
    pub(super) fn release_for(
        &self,
        set: &mut Held<'_, K, V>,
        way: usize,
        reason: RemovalReason,
        left: &mut Left<K, V>,
    ) -> bool {
        let is_dead = self.is_dead(set, way, self.recent());
        self.release(set, way, if is_dead { RemovalReason::Expired } else { reason }, left);
        !is_dead
    }

    /// Whether the deadline of the entry at `way` has come; `recent` is what the clock showed.
    #[inline]
    fn is_dead(&self, set: &Held<'_, K, V>, way: usize, recent: Instant) -> bool {
        set.slot(way).is_some_and(|slot| self.time.is_past(slot.deadline(), recent))
    }

    /// Whether entries have a weight, or a lifetime of their own that begins anew.
    fn keeps_extras(&self) -> bool {
        self.weigher.is_some() || self.sliding || self.keeps_ttls
    }

    /// Removes a dead entry, unless it may still be served stale.
    #[cold]
    pub(super) fn expire(&self, mut set: Held<'_, K, V>, way: usize) {
        let cutoff = self.cutoff(self.time.now());
        if self.grace != 0 && set.slot(way).is_some_and(|slot| slot.deadline() > cutoff) {
            return;
        }
        let mut left = Left::new();
        self.release(&mut set, way, RemovalReason::Expired, &mut left);
        drop(set);
        self.tell(left);
    }

    /// Takes out an entry, whose room is free then.
    pub(super) fn release(
        &self,
        set: &mut Held<'_, K, V>,
        way: usize,
        reason: RemovalReason,
        left: &mut Left<K, V>,
    ) {
        self.limits.give_weight(set.extra(way).weight);
        self.note_released(reason);
        left.push(set.take(way), reason);
    }

    /// Counts that an entry has left.
    fn note_released(&self, reason: RemovalReason) {
        self.limits.give_entry();
        if reason == RemovalReason::Expired {
            self.expirations.fetch_add(1, Relaxed);
        }
    }

    /// Removes the entries of a set whose deadlines are not after `cutoff`.
    pub(super) fn purge(&self, set: &mut Held<'_, K, V>, cutoff: Instant, left: &mut Left<K, V>) {
        if set.earliest <= cutoff {
            self.sift_set(set, left, |slot| {
                (slot.deadline() <= cutoff).then_some(RemovalReason::Expired)
            });
        }
    }

    /// Takes out the entries of a set for which there is a reason.
    pub(super) fn sift_set(
        &self,
        set: &mut Held<'_, K, V>,
        left: &mut Left<K, V>,
        reason: impl FnMut(&Slot<K, V>) -> Option<RemovalReason>,
    ) {
        set.sift(reason, |slot, weight, reason| {
            self.limits.give_weight(weight);
            self.note_released(reason);
            left.push(slot, reason);
        });
    }

    /// Holds a newcomer, and does what is due now and then; false if it is heavier than the cache
    /// may be, or dead already.
    pub(super) fn put(&self, newcomer: Newcomer<'_, K, V>, left: &mut Left<K, V>) -> bool {
        self.note_ttl(newcomer.ttl);
        let recent = self.recent();
        let held = self.hold(newcomer, recent, left);
        self.maintain(recent, left);
        held
    }

    #[inline]
    fn hold(&self, newcomer: Newcomer<'_, K, V>, recent: Instant, left: &mut Left<K, V>) -> bool {
        let Newcomer { hash, key, value, ttl, is_tagged, is_valid } = newcomer;
        let weight = self.weigher.as_ref().map_or(0, |weigh| weigh(&key, &value));
        let extra = self.keeps_extras().then_some(Extra { weight, ttl });
        let deadline = self.time.deadline(ttl, recent);
        let slot = Slot::new(print(hash), deadline, is_tagged, key, value);
        let mut next = None;
        loop {
            let mut set = self.lock(hash);
            match is_valid {
                Some(is_valid) if !is_valid() => {
                    left.drop_later(slot);
                    return false;
                }
                Some(_) => {}
                None => self.loads.void(hash),
            }
            // Each time: the limit may have been lowered.
            if weight > self.limits.weight_max() || ttl.is_zero() {
                self.refuse(&mut set, slot, ttl, left);
                return false;
            }
            self.sweeper.note(slot.deadline());
            self.purge(&mut set, self.cutoff(recent), left);
            let old = set.find(slot.print(), &slot.key);
            let before = old.map_or(0, |way| set.extra(way).weight);
            if self.limits.take_weight(before, weight) {
                if let Some(way) = old {
                    left.push(set.replace(way, slot, extra), RemovalReason::Replaced);
                    return true;
                }
                let ranks = &self.table.ranks;
                let mark = set.welcome(slot.print(), ranks);
                if self.limits.take_entry() {
                    set.add(slot, extra, mark, ranks);
                    drop(set);
                    self.table.make_room(self.limits.entries());
                    return true;
                }
                match self.limits.make_way(&self.table, &mut set, left) {
                    Way::Free => {
                        set.add(slot, extra, mark, ranks);
                        return true;
                    }
                    Way::Of(way) => {
                        self.limits.give_weight(set.extra(way).weight);
                        let old = set.evict_for(way, slot, extra, mark, ranks);
                        left.push(old, RemovalReason::Evicted);
                        return true;
                    }
                    Way::None => self.limits.give_weight(weight),
                }
            }
            drop(set);
            let own = || self.table.number(self.lock(hash).place);
            next = Some(self.evict_from(next.unwrap_or_else(own), left));
        }
    }

    /// Does what is due now and then, when no lock is held: learns who had better stay, and frees
    /// the dead of a few sets.
    #[inline]
    fn maintain(&self, recent: Instant, left: &mut Left<K, V>) {
        if self.table.ranks.is_due() {
            self.table.ranks.learn(self.limits.entries());
        }
        let cutoff = self.cutoff(recent);
        if let Some(first) = self.sweeper.step(cutoff) {
            self.sweep_some(first, cutoff, left);
        }
    }

    #[cold]
    fn sweep_some(&self, first: usize, cutoff: Instant, left: &mut Left<K, V>) {
        for step in 0..sweeper::SETS.min(self.table.sets()) {
            if let Some(mut set) = self.table.hold_numbered(first.wrapping_add(step)) {
                self.purge(&mut set, cutoff, left);
            }
        }
    }

    /// Returns when what lives for `ttl` from now on dies.
    fn deadline(&self, ttl: Duration) -> Instant {
        self.note_ttl(ttl);
        self.time.deadline(ttl, self.recent())
    }

    /// Lets clocks be read from the first lifetime on that ends.
    #[inline]
    fn note_ttl(&self, ttl: Duration) {
        if ttl != Duration::MAX && !self.expires.load(Relaxed) {
            self.expires.store(true, Relaxed);
        }
    }

    /// Gives a newcomer back; what its key had leaves.
    #[cold]
    fn refuse(
        &self,
        set: &mut Held<'_, K, V>,
        slot: Slot<K, V>,
        ttl: Duration,
        left: &mut Left<K, V>,
    ) {
        if let Some(way) = set.find(slot.print(), &slot.key) {
            self.release_for(set, way, RemovalReason::Replaced, left);
        }
        let reason = if ttl.is_zero() { RemovalReason::Expired } else { RemovalReason::Refused };
        left.push(slot, reason);
    }

    /// Evicts one entry of the first set that has any, from the one of number `start` on. Returns
    /// the number of the set after it.
    #[cold]
    pub(super) fn evict_from(&self, start: usize, left: &mut Left<K, V>) -> usize {
        for number in start..start + self.table.sets() {
            let Some(mut set) = self.table.hold_numbered(number) else { continue };
            if let Some(Victim { way, .. }) = set.victim(&self.table.ranks) {
                self.limits.give_weight(set.extra(way).weight);
                self.limits.give_entry();
                left.push(set.evict(way), RemovalReason::Evicted);
                return number + 1;
            }
        }
        start
    }

    /// Tells the listener what left, or drops it. No lock is held: both may use the cache.
    #[inline]
    pub(super) fn tell(&self, left: Left<K, V>) {
        if let Some(listener) = &self.listener {
            for (slot, reason) in left.into_all() {
                listener(slot.key, slot.value, reason);
            }
        }
    }
}

/// Returns the bits of a hash that are kept with its key: others than those that choose the set.
#[inline]
pub(super) const fn print(hash: u64) -> u16 {
    (hash >> 32) as u16
}
