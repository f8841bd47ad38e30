//! Linux and Android: the monotonic clock, and its coarse variant that is updated every tick.

use core::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// Two ticks of the slowest kernel (100 Hz).
pub(super) const LAG: Duration = Duration::from_millis(20);

#[inline]
pub(super) fn exact() -> u64 {
    nanos(ClockId::Monotonic)
}

#[inline]
pub(super) fn recent() -> u64 {
    nanos(ClockId::MonotonicCoarse)
}

#[inline]
fn nanos(clock: ClockId) -> u64 {
    let at = clock_gettime(clock);
    (at.tv_sec as u64).wrapping_mul(1_000_000_000).wrapping_add(at.tv_nsec as u64)
}
