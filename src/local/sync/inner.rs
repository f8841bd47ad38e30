//! The state that all handles of a cache share, with its reads, inserts, removals and loads.

use alloc::boxed::Box;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::local::store::RemovalReason;
use crate::time::Instant;

use super::bytes::WAYS;
use super::clock::{FOREVER, Time, nanos};
use super::limits::Limits;
use super::primitives::atomic::Ordering::Relaxed;
use super::primitives::atomic::{AtomicBool, AtomicU64};
use super::removals::Removals;
use super::slot::{Extra, Slot};
use super::sweeper::Sweeper;
use super::table::{SetGuard, Table};
use super::tags::Tags;

/// Computes the weight or the TTL of an entry.
pub(super) type Rule<K, V, T> = Box<dyn Fn(&K, &V) -> T + Send + Sync>;

/// The removal listener.
pub(super) type Listener<K, V> = Box<dyn Fn(K, V, RemovalReason) + Send + Sync>;

/// The state of a cache. Durations are in nanoseconds.
pub(crate) struct Inner<K, V, S> {
    pub(super) table: Table<K, V>,
    pub(super) hasher: S,
    pub(super) time: Time,
    pub(super) default_ttl: u64,
    pub(super) time_to_idle: u64,
    pub(super) sliding: bool,
    /// Whether a hit changes the deadline.
    pub(super) renews: bool,
    /// How long expired entries are kept to be served stale.
    pub(super) grace: u64,
    /// Whether each entry has an [`Extra`].
    pub(super) keeps_extras: bool,
    pub(super) weigher: Option<Rule<K, V, u64>>,
    pub(super) expire_after: Option<Rule<K, V, Duration>>,
    pub(super) listener: Option<Listener<K, V>>,
    pub(super) limits: Limits,
    /// Whether entries can have deadlines: until then no clock is read.
    pub(super) expires: AtomicBool,
    pub(super) sweeper: Sweeper,
    pub(super) expirations: AtomicU64,
    pub(super) tags: Tags,
}

impl<K: Hash + Eq, V, S: BuildHasher> Inner<K, V, S> {
    /// Returns the hash of a key, mixed again: the table uses bits in which some hashers are weak.
    #[inline]
    pub(crate) fn hash<Q: Hash + ?Sized>(&self, key: &Q) -> u64 {
        let product = u128::from(self.hasher.hash_one(key)) * 0x9e37_79b9_7f4a_7c15;
        product as u64 ^ (product >> 64) as u64
    }

    /// Locks the set of `hash`.
    #[inline(always)]
    pub(super) fn lock(&self, hash: u64) -> SetGuard<'_, K, V> {
        self.table.lock(self.table.locate(hash), |key| self.hash(key))
    }

    /// Returns the coarse time. Reads no clock while no entry can expire.
    #[inline]
    pub(super) fn recent(&self) -> Instant {
        if self.expires.load(Relaxed) { self.time.recent() } else { Instant::ORIGIN }
    }

    /// Like [`Inner::recent`], for a call that gives an entry this TTL.
    #[inline]
    pub(super) fn recent_for(&self, ttl: Option<Duration>) -> Instant {
        if ttl.is_some_and(|ttl| ttl != Duration::MAX) && !self.expires.load(Relaxed) {
            self.expires.store(true, Relaxed);
        }
        self.recent()
    }

    /// Returns the deadline up to which entries are past their grace period at `now`.
    #[inline]
    pub(super) fn cutoff(&self, now: Instant) -> Instant {
        Instant::from_nanos(now.as_nanos().saturating_sub(self.grace))
    }

    /// Returns the end of a `ttl` that begins now, and the deadline, which the time to idle may
    /// make earlier.
    #[inline]
    pub(super) fn deadlines(&self, ttl: u64, recent: Instant) -> (Instant, Instant) {
        let ttl_end = self.time.deadline(ttl, recent);
        (ttl_end, ttl_end.min(self.time.deadline(self.time_to_idle, recent)))
    }

    /// Returns the value of `key` and counts a hit, or counts a miss and returns the locked set.
    #[inline(always)]
    pub(super) fn get<Q>(&self, hash: u64, key: &Q) -> Result<V, SetGuard<'_, K, V>>
    where
        K: Borrow<Q>,
        V: Clone,
        Q: Eq + ?Sized,
    {
        // Reading the clock overlaps with the prefetch of the set.
        let location = self.table.locate(hash);
        let recent = if self.expires.load(Relaxed) { self.tick() } else { Instant::ORIGIN };
        let mut set = self.table.lock(location, |key| self.hash(key));
        let Some(way) = set.find(fingerprint(hash), key) else {
            set.counts.misses += 1;
            return Err(set);
        };
        if way < WAYS
            && let Some(slot) = set.slot(way)
            && slot.outlives(self.time.latest(recent))
            && !self.renews
        {
            let value = slot.value.clone();
            set.hit(way, &self.table.ranks);
            return Ok(value);
        }
        self.get_slow(set, (hash, key), recent)
    }

    /// Reads the coarse time, and runs a step of the sweep if one is due.
    #[inline(never)]
    pub(super) fn tick(&self) -> Instant {
        let recent = self.time.recent();
        self.sweep_if_due(recent);
        recent
    }

    /// The slow path of [`Inner::get`]: the entry may have expired, or the hit moves or renews it.
    #[inline(never)]
    fn get_slow<'a, Q>(
        &'a self,
        mut set: SetGuard<'a, K, V>,
        (hash, key): (u64, &Q),
        recent: Instant,
    ) -> Result<V, SetGuard<'a, K, V>>
    where
        K: Borrow<Q>,
        V: Clone,
        Q: Eq + ?Sized,
    {
        loop {
            if let Some(way) = set.find(fingerprint(hash), key) {
                if !self.is_expired(&set, way, recent) {
                    return self.hit(&mut set, way, recent).ok_or(set);
                }
                if self.is_past_grace(&set, way) {
                    set = self.expire(set, hash, way);
                    continue;
                }
            }
            set.counts.misses += 1;
            return Err(set);
        }
    }

    /// Counts a hit of the entry at `way`, and returns its value.
    #[inline]
    pub(super) fn hit(&self, set: &mut SetGuard<'_, K, V>, way: usize, recent: Instant) -> Option<V>
    where
        V: Clone,
    {
        let way = set.hit(way, &self.table.ranks);
        if self.renews {
            self.renew(set, way, self.sliding, recent);
        }
        set.slot(way).map(|slot| slot.value.clone())
    }

    /// Restarts the time to idle of an entry that was used, and its time to live if it `slides`.
    #[inline(never)]
    pub(super) fn renew(
        &self,
        set: &mut SetGuard<'_, K, V>,
        way: usize,
        slides: bool,
        recent: Instant,
    ) {
        if slides {
            let ttl = set.extra(way).ttl;
            self.set_ttl(set, way, ttl, recent);
        } else if self.time_to_idle != FOREVER {
            let idle_end = self.time.deadline(self.time_to_idle, recent);
            let ttl_end = set.extra(way).ttl_end;
            set.set_deadline(way, idle_end.min(ttl_end));
        }
    }

    fn set_ttl(&self, set: &mut SetGuard<'_, K, V>, way: usize, ttl: u64, recent: Instant) {
        let (ttl_end, deadline) = self.deadlines(ttl, recent);
        set.set_deadline(way, deadline);
        self.sweeper.note(deadline);
        if self.keeps_extras {
            let weight = set.extra(way).weight;
            set.set_extra(way, Extra { weight, ttl, ttl_end });
        }
    }

    /// Sets the entry for `key` to expire `ttl` from now; false if it is missing or expired.
    pub(super) fn touch<Q>(&self, hash: u64, key: &Q, ttl: Duration) -> bool
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        let (recent, mut set) = (self.recent_for(Some(ttl)), self.lock(hash));
        let Some(way) = set.find(fingerprint(hash), key) else { return false };
        let is_fresh = !self.is_expired(&set, way, recent);
        if is_fresh && !ttl.is_zero() {
            self.set_ttl(&mut set, way, nanos(ttl), recent);
        } else if is_fresh || self.is_past_grace(&set, way) {
            self.expire(set, hash, way);
        }
        is_fresh
    }

    /// Whether the entry at `way` has expired; `recent` is the coarse time.
    #[inline]
    pub(super) fn is_expired(&self, set: &SetGuard<'_, K, V>, way: usize, recent: Instant) -> bool {
        set.slot(way).is_some_and(|slot| self.time.is_past(slot.deadline(), recent))
    }

    /// Whether an expired entry may no longer be served stale.
    #[cold]
    fn is_past_grace(&self, set: &SetGuard<'_, K, V>, way: usize) -> bool {
        let is_past = |slot: &Slot<K, V>| slot.deadline() <= self.cutoff(self.time.now());
        self.grace == 0 || set.slot(way).is_some_and(is_past)
    }

    /// Removes an expired entry, notifies the listener, and locks the set of `hash` again.
    #[cold]
    fn expire(&self, mut set: SetGuard<'_, K, V>, hash: u64, way: usize) -> SetGuard<'_, K, V> {
        let mut removals = Removals::new();
        self.release(set.extra(way).weight, RemovalReason::Expired);
        removals.push(set.take(way), RemovalReason::Expired);
        drop(set);
        self.notify(removals);
        self.lock(hash)
    }

    /// Voids the loads of `key` and removes its entry; false if it had no fresh one.
    pub(super) fn remove<Q>(
        &self,
        set: &mut SetGuard<'_, K, V>,
        (hash, key): (u64, &Q),
        reason: RemovalReason,
        removals: &mut Removals<K, V>,
    ) -> bool
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        set.loads.void(hash, |other| other.borrow() == key);
        set.find(fingerprint(hash), key)
            .is_some_and(|way| self.remove_at(set, way, reason, removals))
    }

    /// Removes an entry for `reason`. If it has expired, reports that instead and returns false.
    pub(super) fn remove_at(
        &self,
        set: &mut SetGuard<'_, K, V>,
        way: usize,
        reason: RemovalReason,
        removals: &mut Removals<K, V>,
    ) -> bool {
        let is_expired = self.is_expired(set, way, self.recent());
        let reason = if is_expired { RemovalReason::Expired } else { reason };
        self.release(set.extra(way).weight, reason);
        removals.push(set.take(way), reason);
        !is_expired
    }

    /// Removes the entries of a set for which `reason` returns one.
    #[inline(never)]
    pub(super) fn remove_where(
        &self,
        set: &mut SetGuard<'_, K, V>,
        removals: &mut Removals<K, V>,
        reason: impl FnMut(&Slot<K, V>) -> Option<RemovalReason>,
    ) {
        set.remove_where(reason, |slot, weight, reason| {
            self.release(weight, reason);
            removals.push(Some(slot), reason);
        });
    }

    /// Releases the capacity of a removed entry.
    fn release(&self, weight: u64, reason: RemovalReason) {
        self.limits.release_weight(weight);
        self.limits.release_entry();
        self.count_expiration(reason);
    }

    #[inline]
    pub(super) fn count_expiration(&self, reason: RemovalReason) {
        if reason == RemovalReason::Expired {
            self.expirations.fetch_add(1, Relaxed);
        }
    }

    /// Removes the entries of a set whose deadlines are not after `cutoff`.
    #[inline]
    pub(super) fn purge(
        &self,
        set: &mut SetGuard<'_, K, V>,
        cutoff: Instant,
        removals: &mut Removals<K, V>,
    ) {
        if set.earliest <= cutoff {
            self.remove_where(set, removals, |slot| {
                (slot.deadline() <= cutoff).then_some(RemovalReason::Expired)
            });
        }
    }

    /// Runs a step of the sweep if one is due. The caller must hold no lock.
    #[inline]
    pub(super) fn sweep_if_due(&self, recent: Instant) {
        if self.sweeper.is_due(self.cutoff(recent)) {
            self.sweep_step(self.cutoff(recent));
        }
    }

    #[cold]
    fn sweep_step(&self, cutoff: Instant) {
        let Some(step) = self.sweeper.begin_step(cutoff, self.table.sets()) else { return };
        let mut removals = Removals::new();
        for mut set in step.sets.clone().filter_map(|number| self.table.lock_nth(number)) {
            self.purge(&mut set, cutoff, &mut removals);
        }
        self.notify(removals);
    }

    /// Whether an entry has tags and its key has this hash.
    pub(super) fn is_tagged(&self, slot: &Slot<K, V>, hash: u64) -> bool {
        slot.is_tagged() && slot.fingerprint() == fingerprint(hash) && self.hash(&slot.key) == hash
    }

    /// Passes removed entries to the listener, or drops them. The caller must hold no lock.
    #[inline]
    pub(super) fn notify(&self, removals: Removals<K, V>) {
        if let Some(listener) = &self.listener {
            for (slot, reason) in removals.into_all() {
                listener(slot.key, slot.value, reason);
            }
        }
    }
}

/// Returns the 16 bits of a hash that are stored with its key. They do not select the set.
#[inline]
pub(super) const fn fingerprint(hash: u64) -> u16 {
    (hash >> 32) as u16
}
