//! One run a key: who misses a key while somebody loads it waits for that value.
//!
//! A change of the key voids its load: those who wait already get the value, but it is not stored,
//! and who asks later loads anew. So what a load read before a change never comes after it.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::any::Any;
use std::collections::HashMap;
use std::sync::PoisonError;

use super::padded::Padded;
use super::primitives::atomic::AtomicUsize;
use super::primitives::atomic::Ordering::SeqCst;
use super::primitives::thread::{self, ThreadId};
use super::primitives::{Condvar, Mutex, MutexGuard};

/// The loads under way, by the hashes of their keys.
#[derive(Debug)]
pub(super) struct Loads<K, V> {
    /// How many there are: most changes find none and look no further.
    count: Padded<AtomicUsize>,
    by_hash: Mutex<HashMap<u64, Arc<Load<K, V>>>>,
    /// The loads that tasks drive: of each only whether its key has changed.
    watches: Mutex<HashMap<u64, Vec<Watch>>>,
}

/// Stands for a key that has not changed since its load began.
pub(crate) type Watch = Arc<()>;

/// One load.
#[derive(Debug)]
struct Load<K, V> {
    thread: ThreadId,
    state: Mutex<State<K, V>>,
    bell: Condvar,
}

/// How far a load is.
#[derive(Debug)]
enum State<K, V> {
    /// The loader runs; the key is here meanwhile.
    Running(K),
    /// The value is being stored.
    Storing,
    /// The loader has ended.
    Ended(Outcome<V>),
}

/// What became of a load.
#[derive(Debug)]
enum Outcome<V> {
    Value(V),
    /// The loader's error, of whatever type.
    Failed(Arc<dyn Any + Send + Sync>),
    /// The loader panicked, or there was nothing to load.
    Nothing,
}

/// How a caller takes part.
pub(super) enum Part<'a, K, V> {
    /// It runs its loader.
    Lead(Lead<'a, K, V>),
    /// It has waited for another's value.
    Waited(V),
    /// It has waited for another, whose loader failed. The key is for a load of its own.
    Failed(Arc<dyn Any + Send + Sync>, K),
    /// It runs its loader alone: the load under way waits for this very call, or is for another key
    /// of the same hash.
    Alone(K),
}

impl<K, V> Loads<K, V> {
    pub(super) fn new() -> Self {
        Self {
            count: Padded(AtomicUsize::new(0)),
            by_hash: Mutex::new(HashMap::new()),
            watches: Mutex::new(HashMap::new()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Arc<Load<K, V>>>> {
        self.by_hash.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Voids the load of a key that changes now. Its set is locked: who begins a load after this
    /// looks for the key only when the change is done.
    #[inline]
    pub(super) fn void(&self, hash: u64) {
        order();
        if self.count.0.load(SeqCst) != 0 {
            self.lock().remove(&hash);
            self.watches().remove(&hash);
        }
    }

    /// Voids all loads.
    pub(super) fn void_all(&self) {
        order();
        if self.count.0.load(SeqCst) != 0 {
            self.lock().clear();
            self.watches().clear();
        }
    }

    fn watches(&self) -> MutexGuard<'_, HashMap<u64, Vec<Watch>>> {
        self.watches.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Begins a load of a key that tasks drive. [`Loads::unwatch`] ends it.
    pub(super) fn watch(&self, hash: u64) -> Watch {
        let watch = Watch::default();
        self.count.0.fetch_add(1, SeqCst);
        order();
        self.watches().entry(hash).or_default().push(watch.clone());
        watch
    }

    /// Whether the key has not changed since `watch` began.
    pub(super) fn is_unchanged(&self, hash: u64, watch: &Watch) -> bool {
        self.watches().get(&hash).is_some_and(|all| all.iter().any(|own| Arc::ptr_eq(own, watch)))
    }

    /// Ends a load that tasks have driven.
    pub(super) fn unwatch(&self, hash: u64, watch: &Watch) {
        let mut watches = self.watches();
        if let Some(all) = watches.get_mut(&hash) {
            all.retain(|own| !Arc::ptr_eq(own, watch));
            if all.is_empty() {
                watches.remove(&hash);
            }
        }
        drop(watches);
        self.count.0.fetch_sub(1, SeqCst);
    }
}

impl<K: Eq, V: Clone> Loads<K, V> {
    /// Begins a load, or waits for the one under way.
    pub(super) fn join(&self, hash: u64, key: K) -> Result<Part<'_, K, V>, K> {
        let mut loads = self.lock();
        if let Some(load) = loads.get(&hash).cloned() {
            drop(loads);
            return load.wait(key);
        }
        self.count.0.fetch_add(1, SeqCst);
        order();
        let (state, bell) = (Mutex::new(State::Running(key)), Condvar::new());
        let load = Arc::new(Load { thread: thread::current().id(), state, bell });
        loads.insert(hash, load.clone());
        Ok(Part::Lead(Lead { loads: self, hash, load }))
    }
}

impl<K, V> Load<K, V> {
    fn lock(&self) -> MutexGuard<'_, State<K, V>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Eq, V: Clone> Load<K, V> {
    /// Waits for the end; gives the key back to a caller who has to look again, because the load
    /// was not for this key, or came to nothing.
    fn wait<'a>(&self, key: K) -> Result<Part<'a, K, V>, K> {
        let mut state = self.lock();
        let is_known = match &*state {
            State::Running(own) if *own != key || self.thread == thread::current().id() => {
                return Ok(Part::Alone(key));
            }
            State::Running(_) => true,
            // It was for this key or for another of the same hash.
            State::Storing | State::Ended(_) => false,
        };
        loop {
            match &*state {
                State::Ended(Outcome::Value(value)) if is_known => {
                    return Ok(Part::Waited(value.clone()));
                }
                State::Ended(Outcome::Failed(error)) if is_known => {
                    return Ok(Part::Failed(error.clone(), key));
                }
                State::Ended(_) => return Err(key),
                State::Running(_) | State::Storing => {}
            }
            state = self.bell.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

/// Runs a load; however it ends, those who wait go on.
pub(super) struct Lead<'a, K, V> {
    loads: &'a Loads<K, V>,
    hash: u64,
    load: Arc<Load<K, V>>,
}

impl<K: Eq, V: Clone> Lead<'_, K, V> {
    /// Looks something up by the key.
    pub(super) fn with_key<T>(&self, look: impl FnOnce(&K) -> Option<T>) -> Option<T> {
        if let State::Running(key) = &*self.load.lock() { look(key) } else { None }
    }

    /// Has the value stored by `store`, which gets the key, and gives it to those who wait. `store`
    /// asks under the lock of the key's set whether the key has not changed since the load began.
    pub(super) fn finish(self, value: &V, store: impl FnOnce(K, &dyn Fn() -> bool)) {
        let state = core::mem::replace(&mut *self.load.lock(), State::Storing);
        if let State::Running(key) = state {
            store(key, &|| self.is_valid(&self.loads.lock()));
        }
        self.forget();
        // Nobody can join any more: without others nobody needs the value.
        let waits = Arc::strong_count(&self.load) > 1;
        self.end(if waits { Outcome::Value(value.clone()) } else { Outcome::Nothing });
    }

    /// Gives an error to those who wait.
    pub(super) fn fail(&self, error: Arc<dyn Any + Send + Sync>) {
        self.end(Outcome::Failed(error));
    }
}

impl<K, V> Lead<'_, K, V> {
    fn is_valid(&self, loads: &HashMap<u64, Arc<Load<K, V>>>) -> bool {
        loads.get(&self.hash).is_some_and(|load| Arc::ptr_eq(load, &self.load))
    }

    /// Lets nobody join any more.
    fn forget(&self) {
        let mut loads = self.loads.lock();
        if self.is_valid(&loads) {
            loads.remove(&self.hash);
        }
    }

    /// Forgets the load and wakes those who wait.
    fn end(&self, outcome: Outcome<V>) {
        self.forget();
        let mut state = self.load.lock();
        if !matches!(*state, State::Ended(_)) {
            *state = State::Ended(outcome);
            self.load.bell.notify_all();
        }
    }
}

impl<K, V> Drop for Lead<'_, K, V> {
    fn drop(&mut self) {
        self.end(Outcome::Nothing);
        self.loads.count.0.fetch_sub(1, SeqCst);
    }
}

/// Orders what the caller wrote before with what a load reads after it has begun. Where processors
/// have locked instructions, the lock of the set and the count have done so already.
#[inline]
fn order() {
    if cfg!(not(any(target_arch = "x86", target_arch = "x86_64"))) {
        core::sync::atomic::fence(SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_waits_gets_the_outcome_of_the_load() {
        let loads = Loads::<u32, u32>::new();
        let Ok(Part::Lead(turn)) = loads.join(1, 7) else { panic!("nobody else loads") };
        let outcomes = thread::scope(|scope| {
            let others = [(); 3].map(|()| scope.spawn(|| loads.join(1, 7)));
            // The table has one, we have one, and each who joins has one.
            while Arc::strong_count(&turn.load) < 5 {
                thread::yield_now();
            }
            turn.fail(Arc::new("down"));
            others.map(thread::ScopedJoinHandle::join)
        });
        for outcome in outcomes {
            let Ok(Ok(Part::Failed(error, 7))) = outcome else { panic!("an error and the key") };
            assert_eq!(error.downcast_ref(), Some(&"down"));
        }
        assert!(matches!(loads.join(1, 7), Ok(Part::Lead(_))), "nothing is left");
    }
}
