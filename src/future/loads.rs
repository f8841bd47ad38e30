//! The loads under way, by their keys.

use alloc::borrow::ToOwned;
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::pin::Pin;
use core::task::{Context, Poll};
use std::sync::{Mutex, MutexGuard, PoisonError};

use hashbrown::HashTable;

use crate::sync::{Cache, Loaded, Watch};

use super::platform::{AnyError, MaybeSend, MaybeSync};
use super::shared::{End, Shared};

/// One load a key, unless the key has changed since it began.
pub(super) struct Loads<K, V>(Mutex<HashTable<Load<K, V>>>);

struct Load<K, V> {
    hash: u64,
    key: K,
    watch: Watch,
    future: Arc<Shared<Outcome<V>>>,
}

/// What those who wait for a load get.
pub(super) type Outcome<V> = Result<V, AnyError>;

/// How a caller takes part.
pub(super) enum Part<K, V> {
    /// Nothing has to be loaded any more.
    Found(V),
    /// It has begun the load.
    Began(Waiter<K, V>),
    /// Another has.
    Joined(Waiter<K, V>),
}

impl<K, V> Default for Loads<K, V> {
    fn default() -> Self {
        Self(Mutex::new(HashTable::new()))
    }
}

impl<K, V> Loads<K, V> {
    fn lock(&self) -> MutexGuard<'_, HashTable<Load<K, V>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K, V> Loads<K, V>
where
    K: Hash + Eq + Clone + MaybeSend + 'static,
    V: Clone + MaybeSend + 'static,
{
    /// Joins the load of `key`. If there is none, looks by `find` whether one has just ended, and
    /// if not begins one, for which it takes `load`; `split` turns its output into a result.
    pub(super) fn join<Q, S, F>(
        self: &Arc<Self>,
        cache: &Cache<K, V, S>,
        key: &Q,
        find: impl FnOnce() -> Option<V>,
        load: &mut Option<F>,
        split: impl FnOnce(F::Output) -> Result<Loaded<V>, AnyError> + MaybeSend + 'static,
    ) -> Part<K, V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        S: BuildHasher + MaybeSend + MaybeSync + 'static,
        F: Future + MaybeSend + 'static,
    {
        let hash = cache.hash(key);
        let mut loads = self.lock();
        let under_way = loads.find(hash, |load| load.key.borrow() == key);
        if let Some(load) = under_way.filter(|load| cache.is_unchanged(hash, &load.watch)) {
            return Part::Joined(self.waiter(load));
        }
        if let Some(value) = find() {
            return Part::Found(value);
        }
        let Some(load) = load.take() else { unreachable!("who began a load gets its outcome") };
        let watched = cache.watch(hash);
        let (watch, own) = (watched.watch(), key.to_owned());
        let future = Shared::new(Box::pin(async move {
            let outcome = split(load.await).map(|loaded| {
                let value = loaded.value.clone();
                watched.store(own, loaded);
                value
            });
            // Who asks from now on does not join.
            drop(watched);
            outcome
        }));
        let load = Load { hash, key: key.to_owned(), watch, future: Arc::new(future) };
        let waiter = self.waiter(&load);
        let old = loads.find_entry(hash, |load| load.key.borrow() == key).ok();
        let old = old.map(|load| load.remove().0);
        loads.insert_unique(hash, load, |load| load.hash);
        drop(loads);
        drop(old);
        Part::Began(waiter)
    }

    /// Returns one more who waits for `load`, while the table is locked.
    fn waiter(self: &Arc<Self>, load: &Load<K, V>) -> Waiter<K, V> {
        let (future, member) = (load.future.clone(), load.future.join());
        Waiter { loads: self.clone(), hash: load.hash, future, member }
    }
}

/// Waits for a load, and drives it. A load for which nobody waits is dropped.
pub(super) struct Waiter<K, V> {
    loads: Arc<Loads<K, V>>,
    hash: u64,
    future: Arc<Shared<Outcome<V>>>,
    member: usize,
}

impl<K, V: Clone> Future for Waiter<K, V> {
    type Output = End<Outcome<V>>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.future.poll(self.member, context.waker())
    }
}

impl<K, V> Drop for Waiter<K, V> {
    fn drop(&mut self) {
        let mut loads = self.loads.lock();
        let is_own = |load: &Load<K, V>| Arc::ptr_eq(&load.future, &self.future);
        let last = self.future.leave(self.member).then(|| loads.find_entry(self.hash, is_own));
        let load = last.and_then(Result::ok).map(|load| load.remove().0);
        drop(loads);
        // The loader's future may use the cache when it is dropped.
        drop(load);
    }
}
