//! Wrappers that keep the cache `Sync` although its callbacks are only `Send`.

#[cfg(feature = "std")]
use std::sync::{Arc, Mutex, PoisonError};

/// A value that is only accessible through `&mut`, and is therefore `Sync` if it is `Send`. The
/// mutex is never locked. Without `std` there is none, so this is `Sync` only if the value is.
pub(super) struct Exclusive<T>(#[cfg(feature = "std")] Mutex<T>, #[cfg(not(feature = "std"))] T);

impl<T> Exclusive<T> {
    pub(super) const fn new(value: T) -> Self {
        #[cfg(feature = "std")]
        let value = Mutex::new(value);
        Self(value)
    }

    pub(super) fn get_mut(&mut self) -> &mut T {
        #[cfg(feature = "std")]
        return self.0.get_mut().unwrap_or_else(PoisonError::into_inner);
        #[cfg(not(feature = "std"))]
        return &mut self.0;
    }
}

/// A weigher that the clones of a cache share and call one at a time. Without `std` a cache has no
/// clones.
pub(super) struct Weigher<K, V>(
    #[cfg(feature = "std")] Arc<Mutex<Weigh<K, V>>>,
    #[cfg(not(feature = "std"))] alloc::boxed::Box<Weigh<K, V>>,
);

type Weigh<K, V> = dyn Fn(&K, &V) -> u64 + Send;

impl<K, V> Weigher<K, V> {
    pub(super) fn new(weigh: impl Fn(&K, &V) -> u64 + Send + 'static) -> Self {
        #[cfg(feature = "std")]
        return Self(Arc::new(Mutex::new(weigh)));
        #[cfg(not(feature = "std"))]
        return Self(alloc::boxed::Box::new(weigh));
    }

    pub(super) fn weigh(&mut self, key: &K, value: &V) -> u64 {
        #[cfg(feature = "std")]
        return match Arc::get_mut(&mut self.0) {
            Some(own) => own.get_mut().unwrap_or_else(PoisonError::into_inner)(key, value),
            None => self.0.lock().unwrap_or_else(PoisonError::into_inner)(key, value),
        };
        #[cfg(not(feature = "std"))]
        return (self.0)(key, value);
    }
}

#[cfg(feature = "std")]
impl<K, V> Clone for Weigher<K, V> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}
