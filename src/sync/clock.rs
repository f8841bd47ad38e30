//! The time of a cache: the system's, or that of a clock that its builder was given.

use alloc::sync::Arc;
use core::fmt;
use core::time::Duration;

use crate::native::SystemClock;
use crate::time::{Clock, Instant};

/// Says what time it is.
#[derive(Clone)]
pub(super) enum Time {
    System(SystemClock),
    Given(Arc<dyn Clock + Send + Sync>),
}

/// Lifetimes of at least this may begin at a moment that is a little old: it costs less.
const LONG: Duration = Duration::from_secs(10);

impl Time {
    /// Returns a moment that is not later than now and hardly earlier.
    #[inline]
    pub(super) fn recent(&self) -> Instant {
        match self {
            Self::System(clock) => clock.recent(),
            Self::Given(clock) => clock.recent(),
        }
    }

    /// Returns now.
    #[cold]
    pub(super) fn now(&self) -> Instant {
        match self {
            Self::System(clock) => clock.now(),
            Self::Given(clock) => clock.now(),
        }
    }

    /// Returns how much earlier than now a recent moment may be.
    #[inline]
    fn lag(&self) -> Duration {
        match self {
            Self::System(clock) => clock.lag(),
            Self::Given(clock) => clock.lag(),
        }
    }

    /// Whether `deadline` has come. Reads the clock exactly only where `recent` cannot tell.
    #[inline]
    pub(super) fn is_past(&self, deadline: Instant, recent: Instant) -> bool {
        if deadline == Instant::NEVER {
            return false;
        }
        deadline <= recent || (deadline <= recent + self.lag() && deadline <= self.now())
    }

    /// Returns when what lives for `ttl` from now on dies; `recent` is what the clock showed.
    #[inline]
    pub(super) fn deadline(&self, ttl: Duration, recent: Instant) -> Instant {
        if ttl == Duration::MAX {
            return Instant::NEVER;
        }
        (if ttl >= LONG { recent } else { self.now() }) + ttl
    }
}

impl fmt::Debug for Time {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::System(_) => "System",
            Self::Given(_) => "Given",
        })
    }
}
