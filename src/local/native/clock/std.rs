//! Other systems: the standard library's clock, with no cheaper coarse reading.

use core::time::Duration;

use crate::time::Instant;

pub(super) const LAG: Duration = Duration::ZERO;

/// A reading of the standard library's clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading(std::time::Instant);

impl Reading {
    #[inline]
    pub(super) fn exact() -> Self {
        Self(std::time::Instant::now())
    }

    #[inline]
    pub(super) fn recent() -> Self {
        Self::exact()
    }

    /// Returns the time since `origin`, or zero if `origin` is later.
    #[inline]
    pub(super) fn since(self, origin: Self) -> Instant {
        Instant::ORIGIN + self.0.saturating_duration_since(origin.0)
    }
}
