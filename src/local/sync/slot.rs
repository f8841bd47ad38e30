//! An entry as its set holds it.

use core::num::NonZeroU64;

use crate::time::Instant;

/// A key with its value, its deadline and 16 bits of its hash.
#[derive(Debug)]
pub(super) struct Slot<K, V> {
    /// The deadline without its lowest 18 bits (a quarter of a millisecond). Those hold
    /// [`OCCUPIED`], [`TAGGED`] and the fingerprint.
    packed: NonZeroU64,
    pub(super) key: K,
    pub(super) value: V,
}

/// A bit that is always set, so that `Option<Slot>` is no larger than `Slot`.
const OCCUPIED: NonZeroU64 = NonZeroU64::new(1 << 17).expect("it is not zero");
/// The bit that says whether the entry has tags.
const TAGGED: u64 = 1 << 16;
/// The bits of the deadline.
const DEADLINE: u64 = !0 << 18;

impl<K, V> Slot<K, V> {
    #[inline]
    pub(super) fn new(
        fingerprint: u16,
        deadline: Instant,
        is_tagged: bool,
        key: K,
        value: V,
    ) -> Self {
        let tagged = if is_tagged { TAGGED } else { 0 };
        let bits = deadline.as_nanos() & DEADLINE | tagged | u64::from(fingerprint);
        Self { packed: OCCUPIED | bits, key, value }
    }

    pub(super) fn is_tagged(&self) -> bool {
        self.packed.get() & TAGGED != 0
    }

    /// Returns 16 bits of the key's hash.
    #[inline]
    pub(super) fn fingerprint(&self) -> u16 {
        self.packed.get() as u16
    }

    /// Returns when the entry expires.
    #[inline]
    pub(super) fn deadline(&self) -> Instant {
        let nanos = self.packed.get() & DEADLINE;
        if nanos == DEADLINE { Instant::NEVER } else { Instant::from_nanos(nanos) }
    }

    /// Whether the deadline is certainly after `moment`.
    #[inline]
    pub(super) fn outlives(&self, moment: Instant) -> bool {
        self.packed.get() & DEADLINE > moment.as_nanos()
    }

    pub(super) fn set_deadline(&mut self, deadline: Instant) {
        let bits = deadline.as_nanos() & DEADLINE | self.packed.get() & !DEADLINE;
        self.packed = OCCUPIED | bits;
    }
}

/// The data of an entry that only caches with a weigher, sliding expiration, a time to idle or
/// refresh-ahead need.
#[derive(Debug, Clone, Copy)]
pub(super) struct Extra {
    pub(super) weight: u64,
    /// The time to live in nanoseconds.
    pub(super) ttl: u64,
    /// When that ends. With a time to idle the slot's deadline may be earlier.
    pub(super) ttl_end: Instant,
}

impl Default for Extra {
    #[inline]
    fn default() -> Self {
        Self { weight: 0, ttl: 0, ttl_end: Instant::NEVER }
    }
}
