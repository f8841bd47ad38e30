//! The time of a cache: the system's, or that of a clock that its builder was given.

use alloc::boxed::Box;
use core::time::Duration;

use crate::local::native::SystemClock;
use crate::time::{Clock, Instant};

/// The clock of a cache.
pub(super) struct Time {
    system: SystemClock,
    custom: Option<Box<dyn Clock + Send + Sync>>,
    /// How many nanoseconds earlier than now a recent moment may be.
    lag: u64,
}

/// The lifetime of an entry that does not expire, in nanoseconds.
pub(super) const FOREVER: u64 = u64::MAX;

/// Lifetimes of 10 s and more may begin at the recent moment, which is cheaper to read.
const COARSE_TTL_MIN: u64 = 10_000_000_000;

/// Returns a span in nanoseconds, [`FOREVER`] if they do not fit.
#[inline]
pub(super) fn nanos(span: Duration) -> u64 {
    (Instant::ORIGIN + span).as_nanos()
}

impl Time {
    pub(super) fn new(custom: Option<Box<dyn Clock + Send + Sync>>) -> Self {
        let system = SystemClock::new();
        Self { system, lag: nanos(custom.as_ref().map_or(system.lag(), Clock::lag)), custom }
    }

    /// Returns a moment that is not later than now and hardly earlier.
    #[inline]
    pub(super) fn recent(&self) -> Instant {
        self.custom.as_ref().map_or_else(|| self.system.recent(), Clock::recent)
    }

    /// Returns now.
    #[cold]
    pub(super) fn now(&self) -> Instant {
        self.custom.as_ref().map_or_else(|| self.system.now(), Clock::now)
    }

    /// Returns the latest moment that it may be when the clock shows `recent`.
    #[inline]
    pub(super) fn latest(&self, recent: Instant) -> Instant {
        Instant::from_nanos(recent.as_nanos().saturating_add(self.lag))
    }

    /// Whether `deadline` has come. Reads the clock exactly only where `recent` cannot tell.
    #[inline]
    pub(super) fn is_past(&self, deadline: Instant, recent: Instant) -> bool {
        deadline <= self.latest(recent)
            && deadline != Instant::NEVER
            && (deadline <= recent || deadline <= self.now())
    }

    /// Returns the end of a lifetime that begins now; `recent` is what the clock showed.
    #[inline]
    pub(super) fn deadline(&self, ttl: u64, recent: Instant) -> Instant {
        let start = if ttl >= COARSE_TTL_MIN { recent } else { self.now() };
        Instant::from_nanos(start.as_nanos().saturating_add(ttl))
    }
}
