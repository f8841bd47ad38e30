//! Other systems: the standard library's clock, with no cheaper coarse reading.

use core::time::Duration;
use std::sync::LazyLock;

use crate::time::Instant;

pub(super) use exact as recent;

pub(super) const LAG: Duration = Duration::ZERO;

/// Returns the nanoseconds since the first call.
#[inline]
pub(super) fn exact() -> u64 {
    static START: LazyLock<std::time::Instant> = LazyLock::new(std::time::Instant::now);
    (Instant::ORIGIN + START.elapsed()).as_nanos()
}
