//! The calls that the cache for async code needs: stale entries, and loads whose callers do not
//! block a thread.

use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use super::cache::Cache;
use super::clock::FOREVER;
use super::inner::fingerprint;
use super::loaded::Loaded;
use super::loads::{Kind, Ticket, Waiters, Waiting};
use super::single_flight::Lookup;

/// A value, and how old it is.
pub(crate) struct Aged<V> {
    pub(crate) value: V,
    /// What remains of its time to live: zero if it is stale.
    pub(crate) left: Duration,
    /// The lifetime that it was given, if the cache keeps those.
    pub(crate) ttl: Duration,
}

/// Says whether a value is to be loaded anew.
type IsDue<'a, V> = &'a dyn Fn(&Aged<V>) -> bool;

impl<K: Hash + Eq, V: Clone, S: BuildHasher> Cache<K, V, S> {
    /// Returns the hash by which entries and loads of `key` are found.
    #[inline]
    pub(crate) fn hash<Q: Hash + ?Sized>(&self, key: &Q) -> u64 {
        self.0.hash(key)
    }

    /// Returns the value of `key`, also if it is stale for less than `window`; otherwise as
    /// [`Cache::get`].
    pub(crate) fn get_aged<Q>(
        &self,
        key: &Q,
        window: Duration,
        is_due: impl Fn(&Aged<V>) -> bool,
    ) -> Option<Aged<V>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.0.tick();
        self.aged(key, window, Some(&is_due))
    }

    /// As [`Cache::get_aged`], without noting a use or counting.
    pub(crate) fn peek_aged<Q>(&self, key: &Q, window: Duration) -> Option<Aged<V>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.aged(key, window, None)
    }

    fn aged<Q>(&self, key: &Q, window: Duration, is_due: Option<IsDue<'_, V>>) -> Option<Aged<V>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (hash, now) = (self.0.hash(key), self.0.time.now());
        let mut set = self.0.lock(hash);
        let deadline = |way| set.slot(way).map(|slot| (way, slot.deadline()));
        let found = set.find(fingerprint(hash), key).and_then(deadline);
        let Some((mut way, deadline)) = found.filter(|(_, deadline)| *deadline + window > now)
        else {
            set.counts().misses += u64::from(is_due.is_some());
            return None;
        };
        if is_due.is_some() {
            way = set.hit(way, &self.0.table.ranks);
        }
        let (extra, is_fresh) = (set.extra(way), deadline > now);
        let end = if is_fresh && self.0.time_to_idle != FOREVER { extra.ttl_end } else { deadline };
        let left = end.saturating_since(now);
        let ttl =
            if extra.ttl == FOREVER { Duration::MAX } else { Duration::from_nanos(extra.ttl) };
        let aged = set.slot(way).map(|slot| Aged { value: slot.value.clone(), left, ttl })?;
        if is_fresh && let Some(is_due) = is_due {
            // What is to be loaded anew keeps its time to live, by which the load sees that.
            self.0.renew(&mut set, way, self.0.sliding && !is_due(&aged), now);
        }
        Some(aged)
    }

    /// Returns how many entries are fresh. O(n).
    pub(super) fn count_fresh(&self) -> usize {
        let (now, mut count) = (self.0.time.now(), 0);
        let mut walk = self.0.table.walk();
        while let Some(set) = walk.next(&|key| self.0.hash(key)) {
            count += set.slots().filter(|slot| slot.deadline() > now).count();
        }
        count
    }

    /// As [`Cache::get`]; after a miss as [`Cache::join`], under the same lock.
    #[inline]
    pub(crate) fn get_or_join<Q: Eq + ?Sized, T: Borrow<Q>>(
        &self,
        hash: u64,
        key: T,
        own: impl FnOnce(T) -> K,
        kind: Kind,
        new_waiters: impl FnOnce() -> Waiters,
    ) -> Lookup<V, T>
    where
        K: Borrow<Q>,
    {
        match self.0.get(hash, key.borrow()) {
            Ok(value) => Lookup::Hit(value),
            Err(set) => self.0.join(set, (hash, key), own, kind, |all| tasks(all, new_waiters)),
        }
    }

    /// Reads the entry of a compute. Only later changes void the ticket.
    pub(crate) fn restart(&self, ticket: &Ticket<V>) -> Option<V> {
        self.0.restart(ticket)
    }

    /// Joins the load of a key, or begins one. Both closures run under the lock of the set.
    pub(crate) fn join<Q: Eq + ?Sized, T: Borrow<Q>>(
        &self,
        hash: u64,
        key: T,
        own: impl FnOnce(T) -> K,
        kind: Kind,
        new_waiters: impl FnOnce() -> Waiters,
    ) -> Lookup<V, T>
    where
        K: Borrow<Q>,
    {
        self.0.join(self.0.lock(hash), (hash, key), own, kind, |all| tasks(all, new_waiters))
    }
}

impl<K: Hash + Eq, V, S: BuildHasher> Cache<K, V, S> {
    /// Returns what the waiters of a registered load share.
    pub(crate) fn waiters(&self, ticket: &Ticket<V>, new: impl FnOnce() -> Waiters) -> Waiters {
        match self.0.lock(ticket.hash).loads.get(ticket) {
            Some(load) => tasks(&mut load.waiting, new),
            None => unreachable!("the load is registered"),
        }
    }

    /// Whether the key of a load was written since it began.
    pub(crate) fn is_void(&self, ticket: &Ticket<V>) -> bool {
        self.0.lock(ticket.hash).loads.get(ticket).is_none_or(|load| load.is_void)
    }

    /// Stores the result of a load; false if it is void.
    #[inline]
    pub(crate) fn store(&self, ticket: &mut Ticket<V>, loaded: Loaded<V>) -> bool {
        self.0.store(ticket, loaded)
    }

    /// Removes the entry of a compute; false if that is void.
    pub(crate) fn remove_for(&self, ticket: &mut Ticket<V>) -> bool {
        self.0.remove_for(ticket)
    }

    /// Ends a load. The first call returns what its waiters share, if there are any.
    #[inline]
    pub(crate) fn end(&self, ticket: &mut Ticket<V>) -> Option<Waiters> {
        self.0.unregister(ticket);
        match ticket.waiting.take()? {
            Waiting::Tasks(waiters) => Some(waiters),
            Waiting::Threads(_) => None,
        }
    }
}

/// Returns what the waiters of a load share, which the first of them makes.
#[cold]
fn tasks<V>(waiting: &mut Option<Waiting<V>>, new: impl FnOnce() -> Waiters) -> Waiters {
    match waiting.get_or_insert_with(|| Waiting::Tasks(new())) {
        Waiting::Tasks(waiters) => waiters.clone(),
        Waiting::Threads(_) => unreachable!("tasks join tasks"),
    }
}
