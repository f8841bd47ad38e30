//! Systems without a cheaper clock than the one of the standard library.

use core::time::Duration;

use crate::time::Instant;

pub(super) const LAG: Duration = Duration::ZERO;

/// A moment of the standard library.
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

    /// Returns the time since `origin`, zero if it is not after that.
    #[inline]
    pub(super) fn since(self, origin: Self) -> Instant {
        Instant::ORIGIN + self.0.saturating_duration_since(origin.0)
    }
}
