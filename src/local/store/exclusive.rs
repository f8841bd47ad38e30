//! Wrappers that keep the cache `Sync` although its callbacks are only `Send`.

#[cfg(not(feature = "std"))]
use alloc::boxed::Box;
#[cfg(feature = "std")]
use std::sync::{Arc, Mutex, PoisonError};

/// A value that is only accessible through `&mut`, and is therefore `Sync` if it is `Send`. The
/// mutex is never locked.
#[cfg(feature = "std")]
pub(super) struct Exclusive<T>(Mutex<T>);

#[cfg(feature = "std")]
impl<T> Exclusive<T> {
    pub(super) const fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    pub(super) fn get_mut(&mut self) -> &mut T {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A weigher that the clones of a cache share and call one at a time.
#[cfg(feature = "std")]
pub(super) struct Weigher<K, V>(Arc<Mutex<Weigh<K, V>>>);

type Weigh<K, V> = dyn Fn(&K, &V) -> u64 + Send;

#[cfg(feature = "std")]
impl<K, V> Weigher<K, V> {
    pub(super) fn new(weigh: impl Fn(&K, &V) -> u64 + Send + 'static) -> Self {
        Self(Arc::new(Mutex::new(weigh)))
    }

    pub(super) fn weigh(&mut self, key: &K, value: &V) -> u64 {
        match Arc::get_mut(&mut self.0) {
            Some(own) => own.get_mut().unwrap_or_else(PoisonError::into_inner)(key, value),
            None => self.0.lock().unwrap_or_else(PoisonError::into_inner)(key, value),
        }
    }
}

#[cfg(feature = "std")]
impl<K, V> Clone for Weigher<K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// Without `std` a weigher belongs to one cache.
#[cfg(not(feature = "std"))]
pub(super) struct Weigher<K, V>(Box<Weigh<K, V>>);

#[cfg(not(feature = "std"))]
impl<K, V> Weigher<K, V> {
    pub(super) fn new(weigh: impl Fn(&K, &V) -> u64 + Send + 'static) -> Self {
        Self(Box::new(weigh))
    }

    pub(super) fn weigh(&mut self, key: &K, value: &V) -> u64 {
        (self.0)(key, value)
    }
}

/// Without `std` there is no `Mutex`, so this is `Sync` only if the value is.
#[cfg(not(feature = "std"))]
pub(super) struct Exclusive<T>(T);

#[cfg(not(feature = "std"))]
impl<T> Exclusive<T> {
    pub(super) const fn new(value: T) -> Self {
        Self(value)
    }

    pub(super) const fn get_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
