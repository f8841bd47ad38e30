//! Reads that count as uses.
//!
//! A hit appends its slot to a short log. The log is applied to the policy when it is full and
//! before the entries change, so the policy knows every use before it evicts. A hit therefore
//! writes to no address that depends on the lookup (except with sliding expiration), which would
//! keep the CPU from overlapping it with the next lookup.

use alloc::borrow::ToOwned;
use core::borrow::Borrow;
use core::convert::Infallible;
use core::hash::{BuildHasher, Hash};

use crate::time::Clock;

use super::cache::Cache;
use super::refused::TooHeavy;
use super::removal::RemovalReason;
use super::use_log::LOG_LEN;

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Cache<K, V, C, S> {
    /// Returns the value of `key` and marks it used; counts a hit or a miss. Amortised O(1).
    #[inline]
    pub fn get<Q>(&mut self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let slot = self.lookup(key)?;
        self.pairs.get(slot).map(|pair| &pair.value)
    }

    /// Returns the value of `key` mutably and marks it used; counts a hit or a miss. The entry is
    /// not reweighed: if the change can alter its weight, use [`Cache::update`]. Amortised O(1).
    pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let slot = self.lookup(key)?;
        self.pairs.get_mut(slot).map(|pair| &mut pair.value)
    }

    /// Calls `change` on the value of `key`, reweighs the entry and returns the result of `change`.
    /// Marks the entry used and counts a hit or a miss. A heavier entry may evict others; one that
    /// exceeds the weight limit on its own is removed as refused. Amortised O(1).
    ///
    /// ```
    /// use tidecache::Cache;
    ///
    /// let mut cache = Cache::builder()
    ///     .max_weight(100)
    ///     .weigher(|_, list: &Vec<u8>| list.len() as u64)
    ///     .build()?;
    /// cache.insert("log", vec![1, 2]);
    /// assert_eq!(cache.update("log", |list| list.pop()), Some(Some(2)));
    /// assert_eq!(cache.weight(), 1);
    /// # Ok::<(), tidecache::ConfigError>(())
    /// ```
    pub fn update<Q, R>(&mut self, key: &Q, change: impl FnOnce(&mut V) -> R) -> Option<R>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let slot = self.lookup(key)?;
        let result = change(&mut self.pairs.get_mut(slot)?.value);
        self.reweigh(slot);
        self.notify_listener();
        Some(result)
    }

    /// Returns the value of `key` and marks it used. On a miss, inserts the result of `make` with
    /// the default TTL and returns that. Counts a hit or a miss. Amortised O(1).
    ///
    /// A value that the cache refuses ([`Cache::insert`]) is returned too. It is discarded by the
    /// next operation that removes or inserts.
    ///
    /// ```
    /// let mut cache = tidecache::Cache::with_capacity(1_000);
    /// assert_eq!(cache.get_or_insert_with(7, || "Ada".to_string()), "Ada");
    /// assert_eq!(cache.get_or_insert_with(7, || unreachable!("it is cached")), "Ada");
    /// ```
    pub fn get_or_insert_with(&mut self, key: K, make: impl FnOnce() -> V) -> &V {
        let Ok(value) = self.try_get_or_insert_with(key, || Ok::<V, Infallible>(make()));
        value
    }

    /// Like [`Cache::get_or_insert_with`], but `make` can fail, in which case nothing is inserted.
    ///
    /// # Errors
    ///
    /// Returns the error of `make`.
    ///
    /// # Panics
    ///
    /// Only if `make`, the weigher or the listener does.
    pub fn try_get_or_insert_with<E>(
        &mut self,
        key: K,
        make: impl FnOnce() -> Result<V, E>,
    ) -> Result<&V, E> {
        let found = self.lookup(&key);
        self.get_or_put(found, || Ok((key, make()?)))
    }

    /// Like [`Cache::get_or_insert_with`], with a borrowed key that is cloned only on a miss.
    ///
    /// ```
    /// let mut cache = tidecache::Cache::<String, usize>::with_capacity(1_000);
    /// assert_eq!(cache.get_or_load("four", || 4), &4);
    /// assert_eq!(cache.get_or_load("four", || unreachable!("it is cached")), &4);
    /// ```
    pub fn get_or_load<Q>(&mut self, key: &Q, load: impl FnOnce() -> V) -> &V
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
    {
        let Ok(value) = self.try_get_or_load(key, || Ok::<V, Infallible>(load()));
        value
    }

    /// Like [`Cache::try_get_or_insert_with`], with a borrowed key that is cloned only to insert.
    ///
    /// # Errors
    ///
    /// Returns the error of `load`.
    pub fn try_get_or_load<Q, E>(
        &mut self,
        key: &Q,
        load: impl FnOnce() -> Result<V, E>,
    ) -> Result<&V, E>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
    {
        let found = self.lookup(key);
        self.get_or_put(found, || load().map(|value| (key.to_owned(), value)))
    }

    /// Returns the value in the slot `found`, or else inserts and returns the result of `make`.
    fn get_or_put<E>(
        &mut self,
        found: Option<u32>,
        make: impl FnOnce() -> Result<(K, V), E>,
    ) -> Result<&V, E> {
        let held = if found.is_some() {
            found
        } else {
            let (key, value) = make()?;
            let put = self.put(key, value, self.default_ttl);
            self.notify_listener();
            put.map_err(|TooHeavy { key, value, .. }| {
                self.removed.push((key, value, RemovalReason::Refused));
            })
            .ok()
        };
        let value = match held {
            Some(slot) => self.pairs.get(slot).map(|pair| &pair.value),
            None => self.removed.last().map(|(_, value, _)| value),
        };
        Ok(value.expect("the value is in the cache or was just refused"))
    }

    /// Removes the entry for `key` and returns its value, without calling the listener for it.
    /// Counts a hit or a miss. O(1).
    pub fn take<Q>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let slot = self.lookup(key)?;
        self.flush_hits();
        let hash = self.slots.slab().hash(slot);
        self.slots.remove(slot);
        self.pairs.take(slot, hash).map(|pair| pair.value)
    }

    /// Returns the slot of `key`, and logs the use or counts a miss.
    #[inline]
    fn lookup<Q>(&mut self, key: &Q) -> Option<u32>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        let hash = self.pairs.hash(key);
        let found = self.pairs.find(hash, key);
        if let Some(slot) = found
            && self.clock.is_before(self.slots.deadline(slot))
        {
            if self.hits.len == LOG_LEN {
                self.flush_hits();
            }
            self.hits.slots[self.hits.len % LOG_LEN] = slot;
            self.hits.len += 1;
            if self.sliding.is_some() {
                self.slide(slot);
            }
            return Some(slot);
        }
        self.miss(found, hash);
        None
    }

    /// Counts a miss, and frees the slot `expired` if the lookup found an expired entry.
    #[inline(never)]
    fn miss(&mut self, expired: Option<u32>, hash: u32) {
        if let Some(slot) = expired {
            self.flush_hits();
            self.expire(slot, hash);
        }
        self.slots.stats_mut().misses += 1;
        self.notify_listener();
    }

    /// Restarts the TTL of the entry in `slot`.
    #[inline(never)]
    fn slide(&mut self, slot: u32) {
        if let Some(ttls) = &self.sliding {
            let ttl = ttls[slot as usize];
            self.slots.set_deadline(slot, self.clock.start_of(ttl) + ttl);
        }
    }

    /// Applies the logged uses to the policy. Must be called before a slot is claimed or freed.
    #[inline]
    pub(super) fn flush_hits(&mut self) {
        if self.hits.len != 0 {
            self.apply_hits();
        }
    }

    #[inline(never)]
    fn apply_hits(&mut self) {
        let stamp = self.stamps(self.hits.len as u32);
        self.slots.touch_all(&self.hits.slots[..self.hits.len], stamp);
        self.hits.len = 0;
    }
}
