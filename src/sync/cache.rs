//! The calls of a shared cache.

use alloc::borrow::ToOwned;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use core::convert::Infallible;
use core::fmt;
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use hashbrown::DefaultHashBuilder;

use crate::time::Instant;

use super::inner::{Inner, print};
use super::loaded::Loaded;
use super::loads::Part;
use super::passing::{Left, Newcomer};

/// A cache that threads share: clones are handles of one cache, and every call takes `&self`.
///
/// Values are cloned out of it; wrap large ones in an [`Arc`]. An entry is dead at its deadline,
/// and a dead entry is a miss, whether its memory was freed or not. While there is room nothing is
/// evicted; then an entry leaves that is used little.
///
/// A call locks the dozen entries around its key. `Eq` and `Hash` of keys and `Clone` of values run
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
pub struct Cache<K, V, S = DefaultHashBuilder>(pub(super) Arc<Inner<K, V, S>>);

impl<K, V, S> Clone for Cache<K, V, S> {
    /// Returns another handle of the same cache.
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<K, V, S> From<Inner<K, V, S>> for Cache<K, V, S> {
    fn from(inner: Inner<K, V, S>) -> Self {
        Self(Arc::new(inner))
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
        self.look(self.0.hash(key), key)
    }

    #[inline]
    fn look<Q>(&self, hash: u64, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        // Before the lock, which is a barrier: the clock is read while the set is on its way.
        let now = self.0.recent();
        let (set, way) = self.0.find_used(hash, key, now)?;
        set.slot(way).map(|slot| slot.value.clone())
    }

    /// Holds `value` for `key` for the default lifetime; false if the two are heavier than the
    /// cache may be. An older value leaves either way. O(1).
    pub fn insert(&self, key: K, value: V) -> bool {
        self.insert_with_ttl(key, value, self.0.default_ttl)
    }

    /// Holds `value` for `key` for `ttl`, otherwise as [`Cache::insert`]. With a `ttl` of zero
    /// nothing is held, with [`Duration::MAX`] the entry does not expire.
    pub fn insert_with_ttl(&self, key: K, value: V, ttl: Duration) -> bool {
        let hash = self.0.hash(&key);
        self.put(Newcomer { hash, key, value, ttl, is_tagged: false, is_valid: None })
    }

    fn put(&self, newcomer: Newcomer<'_, K, V>) -> bool {
        let mut left = Left::new();
        let held = self.0.put(newcomer, &mut left);
        self.0.tell(left);
        held
    }

    /// Returns the value of `key`, or makes it by `load` and holds it for the default lifetime. Of
    /// callers that miss a key at once one runs its loader and the others wait for it.
    ///
    /// What is inserted or removed for the key meanwhile holds: the loaded value is returned then,
    /// not stored. If `load` panics, the next caller runs its own.
    ///
    /// ```
    /// let cache = tidecache::sync::Cache::new(100);
    /// assert_eq!(cache.get_or_insert_with(7, || "seven".to_string()), "seven");
    /// assert_eq!(cache.get_or_insert_with(7, || unreachable!()), "seven");
    /// ```
    pub fn get_or_insert_with(&self, key: K, load: impl FnOnce() -> V) -> V {
        unfailing(self.try_get_or_insert_with(key, || Ok(load())))
    }

    /// As [`Cache::get_or_insert_with`], for a loader that may fail.
    ///
    /// # Errors
    ///
    /// What the loader returns; nothing is stored then. All who wait for it get the same error, so
    /// that an outage is not asked about once for each of them.
    pub fn try_get_or_insert_with<E: Send + Sync + 'static>(
        &self,
        key: K,
        load: impl FnOnce() -> Result<V, E>,
    ) -> Result<V, Arc<E>> {
        let hash = self.0.hash(&key);
        self.look(hash, &key).map_or_else(|| self.load(hash, key, || load().map(Loaded::new)), Ok)
    }

    /// As [`Cache::get_or_insert_with`], with a borrowed key, which is cloned for a load alone.
    ///
    /// ```
    /// let cache = tidecache::sync::Cache::<String, String>::new(100);
    /// assert_eq!(cache.get_or_load("/", || "front".into()), "front");
    /// ```
    pub fn get_or_load<Q>(&self, key: &Q, load: impl FnOnce() -> V) -> V
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
    {
        unfailing(self.try_get_or_load(key, || Ok(load())))
    }

    /// As [`Cache::get_or_load`], for a loader that may fail.
    ///
    /// # Errors
    ///
    /// As [`Cache::try_get_or_insert_with`].
    pub fn try_get_or_load<Q, E>(
        &self,
        key: &Q,
        load: impl FnOnce() -> Result<V, E>,
    ) -> Result<V, Arc<E>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        E: Send + Sync + 'static,
    {
        self.try_get_or_load_entry(key, || load().map(Loaded::new))
    }

    /// As [`Cache::get_or_load`], for a loader that also says the lifetime and the tags of its
    /// value.
    ///
    /// ```
    /// use std::time::Duration;
    /// use tidecache::sync::{Cache, Loaded};
    ///
    /// let cache = Cache::<String, String>::new(100);
    /// let load = || Loaded::new("none".into()).ttl(Duration::from_secs(5));
    /// assert_eq!(cache.get_or_load_entry("/news", load), "none");
    /// ```
    pub fn get_or_load_entry<Q>(&self, key: &Q, load: impl FnOnce() -> Loaded<V>) -> V
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
    {
        unfailing(self.try_get_or_load_entry(key, || Ok(load())))
    }

    /// As [`Cache::get_or_load_entry`], for a loader that may fail.
    ///
    /// # Errors
    ///
    /// As [`Cache::try_get_or_insert_with`].
    pub fn try_get_or_load_entry<Q, E>(
        &self,
        key: &Q,
        load: impl FnOnce() -> Result<Loaded<V>, E>,
    ) -> Result<V, Arc<E>>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        E: Send + Sync + 'static,
    {
        let hash = self.0.hash(key);
        self.look(hash, key).map_or_else(|| self.load(hash, key.to_owned(), load), Ok)
    }

    /// Loads a key that was missed.
    fn load<E: Send + Sync + 'static>(
        &self,
        hash: u64,
        mut key: K,
        load: impl FnOnce() -> Result<Loaded<V>, E>,
    ) -> Result<V, Arc<E>> {
        let load = || load().map_err(Arc::new);
        loop {
            match self.0.loads.join(hash, key) {
                Ok(Part::Lead(leader)) => {
                    // Another may have finished between our look and our turn.
                    if let Some(value) = leader.with_key(|key| self.peek(key)) {
                        return Ok(value);
                    }
                    let turn = self.0.tags.turn();
                    let loaded = load().inspect_err(|error| leader.fail(error.clone()))?;
                    let value = loaded.value.clone();
                    leader.finish(&value, |key, is_valid| {
                        self.put_loaded((hash, key), loaded, Some((turn, is_valid)));
                    });
                    return Ok(value);
                }
                Ok(Part::Alone(key)) => {
                    let watched = self.watch(hash);
                    let loaded = load()?;
                    let value = loaded.value.clone();
                    watched.store(key, loaded);
                    return Ok(value);
                }
                Ok(Part::Waited(value)) => return Ok(value),
                Ok(Part::Failed(error, same)) => match error.downcast() {
                    Ok(error) => return Err(error),
                    // Of another type is the error of another call: this one finds its own.
                    Err(_) => key = same,
                },
                Err(same) => key = same,
            }
            if let Some(value) = self.look(hash, &key) {
                return Ok(value);
            }
        }
    }

    /// Holds what a load has returned. `since` has the turn at which it began, and says whether the
    /// key has not changed since; without it the load is a change itself.
    pub(super) fn put_loaded(
        &self,
        (hash, key): (u64, K),
        loaded: Loaded<V>,
        since: Option<(u64, &dyn Fn() -> bool)>,
    ) {
        let Loaded { value, ttl, tags } = loaded;
        let (ttl, is_tagged) = (ttl.unwrap_or(self.0.default_ttl), !tags.is_empty());
        let (turn, is_valid) = since.unzip();
        let newcomer = Newcomer { hash, key, value, ttl, is_tagged, is_valid };
        if is_tagged {
            let tags: Vec<&str> = tags.iter().map(|tag| &**tag).collect();
            self.put_tagged(newcomer, &tags, turn);
        } else {
            self.put(newcomer);
        }
    }

    /// Returns the value of `key` without noting a use or counting. O(1).
    pub fn peek<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let (hash, now) = (self.0.hash(key), self.0.recent());
        let set = self.0.lock(hash);
        let slot = set.slot(set.find(print(hash), key)?)?;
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
        let deadline = set.slot(set.find(print(hash), key)?)?.deadline();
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
        let mut left = Left::new();
        let found = self.0.remove(self.0.hash(key), key, &mut left);
        self.0.tell(left);
        found
    }

    /// Removes the entry of `key` and returns its value, which the listener does not get. O(1).
    pub fn take<Q>(&self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let mut left = Left::new();
        let found = self.0.remove(self.0.hash(key), key, &mut left);
        if !found {
            self.0.tell(left);
            return None;
        }
        left.into_first().map(|slot| slot.value)
    }

    /// Returns how many entries are alive. O(1) until the first deadline has come; then it frees
    /// the dead, as [`Cache::sweep`] does.
    pub fn len(&self) -> usize {
        self.sweep();
        if self.0.grace == 0 { self.0.limits.entries() } else { self.count_fresh() }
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

/// Returns the value of a load that cannot fail.
pub(crate) fn unfailing<V>(loaded: Result<V, Arc<Infallible>>) -> V {
    loaded.unwrap_or_else(|never| match *never {})
}

impl<K, V, S> fmt::Debug for Cache<K, V, S> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Cache")
            .field("held", &self.0.limits.entries())
            .field("weight", &self.0.limits.weight())
            .finish_non_exhaustive()
    }
}
