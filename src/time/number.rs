//! A `u64` with interior mutability.

/// Atomic on targets with 64-bit atomics, otherwise a `Cell`. It publishes no other data, so
/// relaxed ordering is enough.
#[derive(Debug, Default)]
pub(super) struct SharedNumber(Word);

#[cfg(target_has_atomic = "64")]
type Word = core::sync::atomic::AtomicU64;
#[cfg(not(target_has_atomic = "64"))]
type Word = core::cell::Cell<u64>;

impl Clone for SharedNumber {
    fn clone(&self) -> Self {
        Self(self.get().into())
    }
}

#[cfg(target_has_atomic = "64")]
impl SharedNumber {
    #[inline]
    pub(super) fn get(&self) -> u64 {
        self.0.load(core::sync::atomic::Ordering::Relaxed)
    }

    #[inline]
    pub(super) fn set(&self, number: u64) {
        self.0.store(number, core::sync::atomic::Ordering::Relaxed);
    }

    /// Sets `new` if the number is still `old`.
    pub(super) fn compare_and_set(&self, old: u64, new: u64) -> bool {
        use core::sync::atomic::Ordering::Relaxed;
        self.0.compare_exchange(old, new, Relaxed, Relaxed).is_ok()
    }
}

#[cfg(not(target_has_atomic = "64"))]
impl SharedNumber {
    pub(super) fn get(&self) -> u64 {
        self.0.get()
    }

    pub(super) fn set(&self, number: u64) {
        self.0.set(number);
    }

    pub(super) fn compare_and_set(&self, _old: u64, new: u64) -> bool {
        self.0.set(new);
        true
    }
}
