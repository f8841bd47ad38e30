//! What goes through the entries: the sweep, a condition for all of them, and the way back from
//! many entries to few.

use alloc::vec::Vec;
use core::hash::{BuildHasher, Hash};
#[cfg(feature = "std")]
use core::task::Waker;
use core::time::Duration;

use crate::time::{Clock, Instant};

use super::cache::Cache;
use super::pairs::Pair;
use super::removal::RemovalReason;

/// When a cache wants its next step of the sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextSweep {
    /// There may be more that is dead.
    Now,
    /// At a deadline, and how long it is until then.
    At(Instant, Duration),
    /// No entry can expire.
    Never,
}

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Frees the dead among the next [`SWEEP_SLOTS`](super::SWEEP_SLOTS) slots and returns whether
    /// there may be more of those that were dead when this pass began, so that
    /// `while cache.advance() {}` ends. Bounded work, for whoever has time to spare. Inserts do the
    /// same when the clock has moved.
    pub fn advance(&mut self) -> bool {
        self.settle();
        self.shrink();
        let (now, next) = (self.clock.now(), self.slots.next_deadline());
        let began = self.pass.filter(|&began| next <= began).unwrap_or(now);
        self.slots.sweep(now);
        let more = self.slots.next_deadline() <= began;
        self.pass = more.then_some(began);
        self.collect();
        self.tell();
        more
    }

    /// Makes one step of the sweep and says when the next is wanted. `waker` is woken if it is
    /// wanted earlier than that, but not if that is within `pause`, and when the cache is dropped.
    #[cfg(feature = "std")]
    pub(crate) fn sweep_step(&mut self, pause: Duration, waker: &Waker) -> NextSweep {
        if self.advance() {
            return NextSweep::Now;
        }
        let next = self.slots.next_deadline();
        let wait = next.saturating_since(self.clock.now());
        self.alarm.set(if wait > pause { next } else { Instant::ORIGIN }, waker);
        if next == Instant::NEVER { NextSweep::Never } else { NextSweep::At(next, wait) }
    }

    /// Removes every entry and returns the memory to the allocator; the counters go on. O(n).
    pub fn clear(&mut self) {
        self.settle();
        self.slots.clear();
        let pairs = self.pairs.clear();
        if self.listener.is_some() {
            let cleared = |pair: Pair<K, V>| (pair.key, pair.value, RemovalReason::Cleared);
            self.left.extend(pairs.map(cleared));
        }
        self.tell();
    }

    /// Removes the living entries for which `keep` returns false, and the dead. Not a use. O(n).
    ///
    /// ```
    /// let mut cache = tidecache::Cache::with_capacity(100);
    /// for id in 0..10 {
    ///     cache.insert(id, id % 3);
    /// }
    /// cache.retain(|_, &group| group == 0);
    /// assert_eq!(cache.len(), 4);
    /// ```
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &V) -> bool) {
        self.settle();
        let now = self.clock.now();
        let mut leave = Vec::new();
        for slot in 0..self.slots.slab().extent() {
            let Some(pair) = self.pairs.get(slot) else { continue };
            if self.slots.deadline(slot) <= now {
                leave.push((slot, RemovalReason::Expired));
            } else if !keep(&pair.key, &pair.value) {
                leave.push((slot, RemovalReason::Deleted));
            }
        }
        for (slot, reason) in leave {
            let hash = self.slots.slab().hash(slot);
            if reason == RemovalReason::Expired {
                self.expire(slot, hash);
            } else {
                self.slots.remove(slot);
                self.give_up(slot, hash, reason);
            }
        }
        self.shrink();
        self.tell();
    }

    /// Gives memory back when most entries have left. Amortised O(1).
    #[inline]
    pub(super) fn shrink(&mut self) {
        if self.slots.is_sparse() {
            self.compact();
        }
    }

    #[cold]
    #[inline(never)]
    fn compact(&mut self) {
        let created = |slot| self.pairs.get(slot).map(|pair| pair.created.moment());
        let order = self.slots.compact(created);
        self.pairs.compact(self.slots.slab(), &order);
        if let Some(ttls) = &mut self.sliding {
            *ttls = order.iter().map(|&from| ttls[from as usize]).collect();
        }
        self.stamp = order.len() as u32;
    }
}
