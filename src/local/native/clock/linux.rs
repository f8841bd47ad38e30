//! Linux and Android: the monotonic clock, and its coarse variant that is updated every tick.

use core::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::time::Instant;

/// Two ticks of the slowest kernel (100 Hz).
pub(super) const LAG: Duration = Duration::from_millis(20);

/// Nanoseconds since boot.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading(u64);

impl Reading {
    #[inline]
    pub(super) fn exact() -> Self {
        Self::of(ClockId::Monotonic)
    }

    #[inline]
    pub(super) fn recent() -> Self {
        Self::of(ClockId::MonotonicCoarse)
    }

    /// Returns the time since `origin`, or zero if `origin` is later.
    #[inline]
    pub(super) fn since(self, origin: Self) -> Instant {
        Instant::from_nanos(self.0.saturating_sub(origin.0))
    }

    #[inline]
    fn of(clock: ClockId) -> Self {
        let at = clock_gettime(clock);
        Self((at.tv_sec as u64).wrapping_mul(1_000_000_000).wrapping_add(at.tv_nsec as u64))
    }
}
