//! The calls of a shared cache.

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

/// A cache that threads share: clones are handles of one cache, and every call takes `&self`.
///
/// Values are cloned out of it; wrap large ones in an [`Arc`]. An entry is dead at its deadline,
/// and a dead entry is a miss, whether its memory was freed or not. While there is room nothing is
/// evicted; then an entry leaves that is used little.
///
/// A call locks the dozen entries around its key. `Eq`, `Hash` and `Clone` of keys and values run
/// under that lock and must not use the cache; loaders and listeners may.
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
    /// Returns the value of `key` and notes its use; counts a hit or a miss. O(1).
    #[inline]
    pub fn get<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.0.get(self.0.hash(key), key).ok()
    }

    /// Holds `value` for `key` for the default lifetime; false if the lifetime is zero or the
    /// cache is too small for the two. An older value leaves either way. O(1).
    pub fn insert(&self, key: K, value: V) -> bool {
        self.0.insert(key, value, None, &[])
    }

    /// Holds `value` for `key` for `ttl`, otherwise as [`Cache::insert`]. With a `ttl` of zero
    /// nothing is held, with [`Duration::MAX`] the entry does not expire.
    pub fn insert_with_ttl(&self, key: K, value: V, ttl: Duration) -> bool {
        self.0.insert(key, value, Some(ttl), &[])
    }

    /// Returns the value of `key` without noting a use or counting. O(1).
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

    /// Whether `key` has a living entry; no use, no count. O(1).
    pub fn contains<Q>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.time_to_live(key).is_some()
    }

    /// Returns for how long the entry of `key` still lives, [`Duration::MAX`] if it does not
    /// expire; `None` if there is none. O(1).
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

    /// Lets the entry of `key` live for `ttl` from now on; false if there is none. O(1).
    pub fn touch<Q>(&self, key: &Q, ttl: Duration) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        self.0.touch(self.0.hash(key), key, ttl)
    }

    /// Removes the entry of `key`; false if it had none that lived. O(1).
    pub fn remove<Q>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (was_fresh, removals) = self.detach(key);
        self.0.notify(removals);
        was_fresh
    }

    /// Removes the entry of `key` and returns its value, which the listener does not get. O(1).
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

    /// Returns how many entries are held, expired ones that are not yet freed included. O(1), and
    /// without a lock: the count for metrics.
    pub fn entry_count(&self) -> usize {
        self.0.limits.entries()
    }

    /// Returns how many entries are alive. O(1) until the first deadline has come; then it frees
    /// the dead, as [`Cache::sweep`] does, in O(n). [`Cache::entry_count`] never does.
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

    /// Whether no entry is alive. As [`Cache::len`].
    pub fn is_empty(&self) -> bool {
        self.0.limits.entries() == 0 || self.len() == 0
    }

    /// Returns the weight held, that of dead entries not yet freed included. O(1).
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
