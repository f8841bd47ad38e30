//! A cache's own time: its clock's readings, corrected for steps back and jumps.

use core::time::Duration;

use super::number::SharedNumber;
use super::{Clock, Instant};

/// A monotonic wrapper around any clock.
///
/// - After a step back of up to [`JITTER`], time stands still until the clock has caught up.
/// - After a longer step back, time continues from where it was, at the clock's rate.
/// - A jump forward counts as [`LEAP_MAX`] at most, so one bad reading cannot exhaust the range.
///
/// No reading is [`Instant::NEVER`].
#[derive(Debug, Clone)]
pub(crate) struct SteadyClock<C> {
    clock: C,
    /// The offset that is added to the clock's readings, with wrapping.
    offset: SharedNumber,
    /// The latest time returned.
    latest: SharedNumber,
}

const SECOND: u64 = 1_000_000_000;

/// A second.
const JITTER: u64 = SECOND;

/// A century.
const LEAP_MAX: u64 = 100 * 365 * 24 * 3600 * SECOND;

/// The latest possible reading: below `Instant::NEVER`, so that entries without a TTL never expire.
const LAST: u64 = u64::MAX - 1;

impl<C: Clock> SteadyClock<C> {
    pub(crate) fn new(clock: C) -> Self {
        Self { clock, offset: SharedNumber::default(), latest: SharedNumber::default() }
    }

    /// Whether it is before `deadline`. Reads the exact time only if the coarse one is too close.
    #[allow(clippy::inline_always)] // Each hit calls it.
    #[inline(always)]
    pub(crate) fn is_before(&self, deadline: Instant) -> bool {
        if deadline == Instant::NEVER {
            return true;
        }
        let recent = self.recent();
        deadline > recent && (deadline > recent + self.clock.lag() || deadline > self.now())
    }

    /// Returns the time from which `ttl` counts: the coarse reading if the TTL is long.
    #[inline]
    pub(crate) fn start_of(&self, ttl: Duration) -> Instant {
        if ttl >= COARSE_TTL_MIN { self.recent() } else { self.now() }
    }

    /// Converts `moment` to the time of the wrapped clock.
    pub(crate) fn to_clock(&self, moment: Instant) -> Instant {
        Instant::from_nanos(moment.as_nanos().wrapping_sub(self.offset.get()))
    }

    /// Reads the wrapped clock and returns the corrected time.
    ///
    /// The state is loaded before the clock is read, so that a thread that is preempted in between
    /// does not mistake its stale reading for a step back.
    #[inline]
    fn read_corrected(&self, read: impl Fn(&C) -> Instant) -> Instant {
        let (offset, latest) = (self.offset.get(), self.latest.get());
        let reading = read(&self.clock).as_nanos();
        let before = latest.wrapping_sub(offset);
        let ahead = reading.wrapping_sub(before);
        if ahead <= LEAP_MAX && ahead <= LAST - latest {
            if ahead != 0 {
                self.latest.set(latest + ahead);
            }
            return Instant::from_nanos(latest + ahead);
        }
        if reading < before && before - reading > JITTER || reading > before {
            return self.correct(offset, latest, reading);
        }
        Instant::from_nanos(latest)
    }

    /// Adjusts the offset after a long step back or a jump, and returns the corrected time.
    #[cold]
    #[inline(never)]
    fn correct(&self, offset: u64, latest: u64, reading: u64) -> Instant {
        let before = latest.wrapping_sub(offset);
        let lag = Instant::ORIGIN + self.clock.lag();
        if reading < before && before - reading <= lag.as_nanos() {
            return Instant::from_nanos(latest);
        }
        let corrected =
            if reading < before { latest } else { latest.saturating_add(LEAP_MAX).min(LAST) };
        // Another thread may have corrected it already.
        if self.offset.compare_and_set(offset, corrected.wrapping_sub(reading)) {
            self.latest.set(corrected);
        }
        Instant::from_nanos(self.latest.get())
    }
}

/// A TTL of at least this length may count from the coarse reading, and so end slightly early.
const COARSE_TTL_MIN: Duration = Duration::from_secs(10);

impl<C: Clock> Clock for SteadyClock<C> {
    #[inline]
    fn now(&self) -> Instant {
        self.read_corrected(C::now)
    }

    #[inline]
    fn recent(&self) -> Instant {
        self.read_corrected(C::recent)
    }

    #[inline]
    fn lag(&self) -> Duration {
        self.clock.lag()
    }
}

#[cfg(test)]
mod tests {
    use crate::time::ManualClock;

    use super::*;

    fn seconds(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * SECOND)
    }

    #[test]
    fn after_a_step_back_time_goes_on_at_the_clocks_pace() {
        let inner = ManualClock::new();
        let clock = SteadyClock::new(inner.clone());
        inner.set(seconds(3600));
        assert_eq!(clock.now(), seconds(3600));
        inner.set(seconds(10));
        assert_eq!(clock.now(), seconds(3600));
        inner.set(seconds(15));
        assert_eq!((clock.now(), clock.to_clock(seconds(3610))), (seconds(3605), seconds(20)));
    }

    #[test]
    fn a_small_step_back_is_waited_out() {
        let inner = ManualClock::new();
        let clock = SteadyClock::new(inner.clone());
        for (read, corrected) in [(100, 100), (99, 100), (100, 100), (101, 101)] {
            inner.set(seconds(read));
            assert_eq!(clock.now(), seconds(corrected));
        }
    }

    #[test]
    fn wrong_readings_leave_time_to_come() {
        let inner = ManualClock::new();
        let clock = SteadyClock::new(inner.clone());
        for _ in 0..4 {
            inner.set(Instant::NEVER);
            clock.now();
            inner.set(Instant::ORIGIN);
            let start = clock.now();
            inner.set(seconds(60));
            assert_eq!(clock.now(), start + Duration::from_secs(60));
        }
        assert!(clock.now() < Instant::from_nanos(LAST));
    }

    #[test]
    fn time_ends_before_never() {
        let inner = ManualClock::new();
        let clock = SteadyClock::new(inner.clone());
        for century in 1..=9 {
            inner.set(Instant::from_nanos(LEAP_MAX.saturating_mul(century)));
            assert!(clock.now() < Instant::NEVER);
        }
        assert_eq!(clock.now(), Instant::from_nanos(LAST));
    }
}
