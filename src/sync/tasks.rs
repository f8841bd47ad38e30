//! What the cache for async code needs: entries that died lately, and loads whose callers do not
//! block a thread.

use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use super::cache::Cache;
use super::inner::print;
use super::loaded::Loaded;
use super::loads::Watch;

/// A value, and how old it is.
pub(crate) struct Aged<V> {
    pub(crate) value: V,
    /// For how long it is still fresh: zero if it is stale.
    pub(crate) left: Duration,
    /// The lifetime that it was given, if the cache keeps those.
    pub(crate) ttl: Duration,
}

/// Says whether a value is to be loaded anew.
type IsDue<'a, V> = &'a dyn Fn(&Aged<V>) -> bool;

impl<K: Hash + Eq, V: Clone, S: BuildHasher> Cache<K, V, S> {
    /// Returns the hash by which entries and loads of `key` are found.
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
        let found = set.find(print(hash), key).and_then(deadline);
        let Some((mut way, deadline)) = found.filter(|(_, deadline)| *deadline + window > now)
        else {
            set.counts().misses += u64::from(is_due.is_some());
            return None;
        };
        let left = deadline.saturating_since(now);
        if is_due.is_some() {
            way = set.hit(way, &self.0.table.ranks);
        }
        let ttl = set.extra(way).ttl;
        let aged = set.slot(way).map(|slot| Aged { value: slot.value.clone(), left, ttl })?;
        // What is to be loaded anew keeps its deadline, by which the load sees that it is due.
        if self.0.sliding && !left.is_zero() && is_due.is_some_and(|is_due| !is_due(&aged)) {
            self.0.slide(&mut set, way);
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

    /// Begins a load whose value is stored unless the key changes before.
    pub(crate) fn watch(&self, hash: u64) -> Watched<K, V, S> {
        let watch = self.0.loads.watch(hash);
        Watched { cache: self.clone(), hash, watch, turn: self.0.tags.turn() }
    }

    /// Whether the load of `watch` is under way and its key has not changed.
    pub(crate) fn is_unchanged(&self, hash: u64, watch: &Watch) -> bool {
        self.0.loads.is_unchanged(hash, watch)
    }
}

/// A load under way. It ends when this is dropped.
pub(crate) struct Watched<K, V, S> {
    cache: Cache<K, V, S>,
    hash: u64,
    watch: Watch,
    turn: u64,
}

impl<K, V, S> Watched<K, V, S> {
    /// Returns what [`Cache::is_unchanged`] knows the load by.
    pub(crate) fn watch(&self) -> Watch {
        self.watch.clone()
    }
}

impl<K: Hash + Eq, V: Clone, S: BuildHasher> Watched<K, V, S> {
    /// Holds what was loaded unless the key has changed since the load began.
    pub(crate) fn store(&self, key: K, loaded: Loaded<V>) {
        let is_valid = || self.cache.is_unchanged(self.hash, &self.watch);
        self.cache.put_loaded((self.hash, key), loaded, Some((self.turn, &is_valid)));
    }
}

impl<K, V, S> Drop for Watched<K, V, S> {
    fn drop(&mut self) {
        self.cache.0.loads.unwatch(self.hash, &self.watch);
    }
}
