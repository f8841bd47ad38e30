//! The time source of a shared cache: the system's clock, or one from the builder.

use alloc::boxed::Box;
use core::time::Duration;

use crate::local::native::SystemClock;
use crate::time::{Clock, Instant};

/// The clock of a cache.
pub(super) struct Time {
    system: SystemClock,
    custom: Option<Box<dyn Clock + Send + Sync>>,
    /// How many nanoseconds a coarse reading may be behind.
    lag: u64,
}

/// The TTL of an entry that does not expire, in nanoseconds.
pub(super) const FOREVER: u64 = u64::MAX;

/// A TTL of 10 s or more may count from the coarse reading, which is cheaper.
const COARSE_TTL_MIN: u64 = 10_000_000_000;

/// Converts a duration to nanoseconds, saturating at [`FOREVER`].
#[inline]
pub(super) fn nanos(span: Duration) -> u64 {
    (Instant::ORIGIN + span).as_nanos()
}

impl Time {
    pub(super) fn new(custom: Option<Box<dyn Clock + Send + Sync>>) -> Self {
        let system = SystemClock::new();
        Self { system, lag: nanos(custom.as_ref().map_or(system.lag(), Clock::lag)), custom }
    }

    /// Returns a cheap, coarse reading that is never ahead of the exact time.
    #[inline]
    pub(super) fn recent(&self) -> Instant {
        self.custom.as_ref().map_or_else(|| self.system.recent(), Clock::recent)
    }

    /// Returns the exact time.
    #[cold]
    pub(super) fn now(&self) -> Instant {
        self.custom.as_ref().map_or_else(|| self.system.now(), Clock::now)
    }

    /// Returns an upper bound on the exact time, given the coarse reading `recent`.
    #[inline]
    pub(super) fn latest(&self, recent: Instant) -> Instant {
        Instant::from_nanos(recent.as_nanos().saturating_add(self.lag))
    }

    /// Whether `deadline` has passed. Reads the exact time only if `recent` is too close to it.
    #[inline]
    pub(super) fn is_past(&self, deadline: Instant, recent: Instant) -> bool {
        deadline <= self.latest(recent)
            && deadline != Instant::NEVER
            && (deadline <= recent || deadline <= self.now())
    }

    /// Returns the end of a TTL that begins now; `recent` is the coarse reading.
    #[inline]
    pub(super) fn deadline(&self, ttl: u64, recent: Instant) -> Instant {
        if ttl == FOREVER {
            return Instant::NEVER;
        }
        let start = if ttl >= COARSE_TTL_MIN { recent } else { self.now() };
        Instant::from_nanos(start.as_nanos().saturating_add(ttl))
    }
}
