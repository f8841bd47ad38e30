//! The shared `Cache` and its calls that do not load.

use alloc::sync::Arc;
use core::borrow::Borrow;
use core::fmt;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use hashbrown::DefaultHashBuilder;

use crate::local::store::RemovalReason;
use crate::time::Instant;

use super::inner::{Inner, fingerprint};
use super::removals::Removals;

/// A cache that threads share. Clones are handles of the same cache, and every call takes `&self`.
///
/// Reads return clones of the values, so wrap large ones in an [`Arc`]. An entry expires at its
/// deadline and is a miss from then on, even if its memory has not been freed yet. Nothing is
/// evicted while there is room; after that, rarely used entries are.
///
/// A call locks its key's group of about a dozen entries. `Eq`, `Hash` and `Clone` of keys and
/// values run under that lock and must not use the cache; loaders and listeners may.
///
/// ```
/// use std::{thread, time::Duration};
/// use tidecache::sync::Cache;
///
/// let cache = Cache::builder().max_entries(10_000).default_ttl(Duration::from_secs(300)).build()?;
/// thread::scope(|scope| {
///     for _ in 0..4 {
///         // One of the four computes the value, the others wait for it.
///         scope.spawn(|| assert_eq!(cache.get_or_insert_with("answer", || 42), 42));
///     }
/// });
/// assert_eq!(cache.get("answer"), Some(42));
/// # Ok::<(), tidecache::ConfigError>(())
/// ```
pub struct Cache<K, V, S = DefaultHashBuilder>(pub(crate) Arc<Inner<K, V, S>>);

impl<K, V, S> Clone for Cache<K, V, S> {
    /// Returns another handle of the same cache.
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K: Hash + Eq, V: Clone, S: BuildHasher> Cache<K, V, S> {
    /// Returns the value of `key` and marks it used; counts a hit or a miss. O(1).
    #[inline]
    pub fn get<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.0.get(self.0.hash(key), key).ok()
    }

    /// Inserts `value` with the default TTL. Returns false if that is zero or the entry exceeds the
    /// capacity. Any previous value is removed in both cases. O(1).
    pub fn insert(&self, key: K, value: V) -> bool {
        self.0.insert(key, value, None, &[])
    }

    /// Like [`Cache::insert`], with the given `ttl`. With zero nothing is stored; with
    /// [`Duration::MAX`] the entry never expires.
    pub fn insert_with_ttl(&self, key: K, value: V, ttl: Duration) -> bool {
        self.0.insert(key, value, Some(ttl), &[])
    }

    /// Returns the value of `key` without recording a use, a hit or a miss. O(1).
    pub fn peek<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (hash, now) = (self.0.hash(key), self.0.recent());
        let set = self.0.lock(hash);
        let slot = set.slot(set.find(fingerprint(hash), key)?)?;
        (!self.0.time.is_past(slot.deadline(), now)).then(|| slot.value.clone())
    }

    /// Whether `key` has an unexpired entry. Records no use, hit or miss. O(1).
    pub fn contains<Q>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.time_to_live(key).is_some()
    }

    /// Returns the remaining TTL of the entry for `key`: [`Duration::MAX`] if it never expires,
    /// `None` if it is missing or expired. O(1).
    pub fn time_to_live<Q>(&self, key: &Q) -> Option<Duration>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let hash = self.0.hash(key);
        let set = self.0.lock(hash);
        let deadline = set.slot(set.find(fingerprint(hash), key)?)?.deadline();
        if deadline == Instant::NEVER {
            return Some(Duration::MAX);
        }
        Some(deadline.saturating_since(self.0.time.now())).filter(|left| !left.is_zero())
    }

    /// Sets the entry for `key` to expire `ttl` from now. Returns false if it is missing or
    /// expired. O(1).
    pub fn touch<Q>(&self, key: &Q, ttl: Duration) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.0.touch(self.0.hash(key), key, ttl)
    }

    /// Removes the entry for `key`. Returns false if it is missing or expired. O(1).
    pub fn remove<Q>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (was_fresh, removals) = self.detach(key);
        self.0.notify(removals);
        was_fresh
    }

    /// Removes the entry for `key` and returns its value, without calling the listener for it.
    /// O(1).
    pub fn take<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (was_fresh, removals) = self.detach(key);
        if !was_fresh {
            self.0.notify(removals);
            return None;
        }
        removals.into_all().next().map(|(slot, _)| slot.value)
    }

    /// Removes the entry of `key` without notifying the listener; false if it had no fresh one.
    fn detach<Q>(&self, key: &Q) -> (bool, Removals<K, V>)
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (hash, mut removals) = (self.0.hash(key), Removals::new());
        let mut set = self.0.lock(hash);
        (self.0.remove(&mut set, (hash, key), RemovalReason::Deleted, &mut removals), removals)
    }

    /// Returns the number of entries, including expired ones that have not been freed. O(1) and
    /// without a lock, so it suits metrics.
    pub fn entry_count(&self) -> usize {
        self.0.limits.entries()
    }

    /// Returns the number of unexpired entries. O(1) until a deadline passes; then it runs
    /// [`Cache::sweep`], which is O(n). [`Cache::entry_count`] never does.
    pub fn len(&self) -> usize {
        self.sweep();
        if self.0.grace == 0 {
            return self.entry_count();
        }
        let (now, mut walk, mut count) = (self.0.time.now(), self.0.table.walk(), 0);
        while let Some(set) = walk.next(&|key| self.0.hash(key)) {
            count += set.slots().filter(|slot| slot.deadline() > now).count();
        }
        count
    }

    /// Whether there is no unexpired entry. Costs as much as [`Cache::len`].
    pub fn is_empty(&self) -> bool {
        self.0.limits.entries() == 0 || self.len() == 0
    }

    /// Returns the total weight, including expired entries that have not been freed. O(1).
    pub fn weight(&self) -> u64 {
        self.0.limits.weight()
    }
}

impl<K, V, S> fmt::Debug for Cache<K, V, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Cache")
            .field("held", &self.0.limits.entries())
            .field("weight", &self.0.limits.weight())
            .finish_non_exhaustive()
    }
}
