//! What is reached through `&mut` alone.

#[cfg(not(feature = "std"))]
use alloc::boxed::Box;
#[cfg(feature = "std")]
use std::sync::{Arc, Mutex, PoisonError};

/// A value that no shared reference reaches, so that others may share what holds it: with `std` it
/// is `Sync` if the value is `Send`. No lock is taken.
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

/// A weigher that several caches may share, which use it one at a time.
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

/// The same without `std`, for one cache.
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

/// The same without `std`, which has no such type: `Sync` only if the value is.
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
