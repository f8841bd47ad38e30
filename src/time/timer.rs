//! The timer that schedules sweeps of an idle cache.

use super::Instant;

/// Receives the next time at which a cache should be advanced.
///
/// A cache sets at most one deadline. It is never later than the earliest expiry, and is absent if
/// no entry can expire, so that an idle host can sleep.
pub trait Timer {
    /// Replaces the armed deadline; `None` disarms.
    fn arm(&mut self, deadline: Option<Instant>);
}
