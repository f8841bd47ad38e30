//! The time of a page, from its two clocks: one that may stop while the device sleeps, and the wall
//! clock, which may be set.
//!
//! The time advances with the first clock, and catches up whenever the wall clock is ahead of it.
//! The wall clock is compared with a fixed origin, not with its last reading, so its rounding
//! errors do not add up.

use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A wall clock that is further off has jumped. Browsers round both clocks, by up to 100 ms.
const JUMP_MS_MIN: f64 = 1_000.0;

/// Jumps never take the time past this, 292 years, which leaves the rest of a `u64` to TTLs.
const HORIZON: u64 = u64::MAX / 2;

/// One jump covers at most this part of the way to [`HORIZON`], at first three years. So sleep
/// still counts after a test has set the year 9999 many times.
const JUMP_DIVISOR: u64 = 100;

/// The wall clock's reading at time zero, in milliseconds. Threads share it, so that one that first
/// reads the time after a sleep agrees with the others.
pub(super) struct WallOrigin(AtomicU64);

impl WallOrigin {
    /// Returns an origin that the first reading replaces, as if the wall clock had been set back.
    pub(super) const fn unknown() -> Self {
        Self(AtomicU64::new(f64::INFINITY.to_bits()))
    }

    fn get(&self) -> f64 {
        f64::from_bits(self.0.load(Relaxed))
    }

    fn set(&self, wall_ms: f64) {
        self.0.store(wall_ms.to_bits(), Relaxed);
    }
}

/// The time of one thread, in nanoseconds. It never goes back.
#[derive(Clone, Copy)]
pub(super) struct Timeline {
    pub(super) now: u64,
    /// The last reading of the clock that stops during sleep.
    awake: u64,
}

impl Timeline {
    pub(super) const START: Self = Self { now: 0, awake: 0 };

    /// Returns the timeline after a reading of both clocks.
    pub(super) fn advanced(self, awake: u64, wall_ms: f64, origin: &WallOrigin) -> Self {
        let mut now = self.now.saturating_add(awake.saturating_sub(self.awake));
        let lead_ms = wall_ms - origin.get() - millis(now);
        if lead_ms > 0.0 {
            let jump_max = HORIZON.saturating_sub(now) / JUMP_DIVISOR;
            now += jump_max.min((lead_ms * 1e6) as u64);
        }
        if lead_ms.abs() > JUMP_MS_MIN {
            origin.set(wall_ms - millis(now));
        }
        Self { now, awake }
    }
}

fn millis(nanos: u64) -> f64 {
    nanos as f64 / 1e6
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: f64 = 3_600_000.0;
    const TODAY_MS: f64 = 1_800_000_000_000.0;
    const YEAR_9999_MS: f64 = 253_370_764_800_000.0;

    struct Page {
        timeline: Timeline,
        origin: WallOrigin,
        awake_ms: f64,
        wall_ms: f64,
    }

    impl Page {
        fn new() -> Self {
            let (timeline, origin) = (Timeline::START, WallOrigin::unknown());
            let mut page = Self { timeline, origin, awake_ms: 0.0, wall_ms: TODAY_MS };
            assert_eq!(page.pass(0.0, 0.0), 0);
            page
        }

        /// Moves the clocks, and returns by how many milliseconds the time has advanced.
        fn pass(&mut self, awake_ms: f64, wall_ms: f64) -> u64 {
            self.awake_ms += awake_ms;
            self.wall_ms += wall_ms;
            let (before, awake) = (self.timeline.now, (self.awake_ms * 1e6) as u64);
            self.timeline = self.timeline.advanced(awake, self.wall_ms, &self.origin);
            let passed = self.timeline.now.checked_sub(before).expect("time never goes back");
            millis(passed).round() as u64
        }
    }

    #[test]
    fn a_sleep_of_any_length_counts_once() {
        let mut page = Page::new();
        for sleep_ms in [5.0, 900.0, 8.0 * HOUR_MS, 365.0 * 24.0 * HOUR_MS] {
            assert_eq!(page.pass(10.0, 10.0 + sleep_ms), 10 + sleep_ms as u64);
            assert_eq!(page.pass(10.0, 10.0), 10);
        }
    }

    #[test]
    fn sleep_counts_after_the_wall_clock_was_set_back() {
        for back_ms in [2_000.0, 24.0 * HOUR_MS, TODAY_MS, 2.0 * TODAY_MS] {
            let mut page = Page::new();
            assert_eq!(page.pass(10.0, -back_ms), 10);
            assert_eq!(page.pass(0.0, 60_000.0), 60_000, "{back_ms}");
        }
    }

    #[test]
    fn time_passes_while_the_wall_clock_stands_still_or_is_no_number() {
        let mut page = Page::new();
        for wall_ms in [0.0, 0.0, 0.0, f64::NAN, 0.0] {
            assert_eq!(page.pass(700.0, wall_ms), 700);
        }
    }

    #[test]
    fn time_goes_on_when_fake_timers_set_both_clocks_back() {
        let mut page = Page::new();
        page.pass(HOUR_MS, HOUR_MS);
        assert_eq!(page.pass(-HOUR_MS, -HOUR_MS), 0);
        assert_eq!(page.pass(10.0, 10.0), 10);
    }

    #[test]
    fn time_passes_and_sleep_counts_in_the_year_9999_and_after_it() {
        let mut page = Page::new();
        for _ in 0..500 {
            assert!(page.pass(0.0, YEAR_9999_MS - TODAY_MS) > 24 * HOUR_MS as u64);
            assert_eq!(page.pass(10.0, 60_000.0), 60_000);
            assert_eq!(page.pass(10.0, TODAY_MS - YEAR_9999_MS), 10);
            assert_eq!(page.pass(10.0, 60_000.0), 60_000);
        }
    }

    #[test]
    fn no_number_of_jumps_stops_the_time() {
        let mut page = Page::new();
        for _ in 0..10_000 {
            page.pass(0.0, YEAR_9999_MS);
            assert_eq!(page.pass(10.0, -YEAR_9999_MS), 10);
        }
    }

    #[test]
    fn rounded_clocks_do_not_make_time_run_fast() {
        for (awake_step_ms, wall_step_ms) in [(0.005, 1.0), (0.1, 1.0), (1.0, 1.0), (100.0, 100.0)]
        {
            let (mut timeline, origin) = (Timeline::START, WallOrigin::unknown());
            for reading in 0..100_000 {
                let true_ms = f64::from(reading) * 0.37;
                let awake_ms = (true_ms / awake_step_ms).floor() * awake_step_ms;
                let wall_ms = TODAY_MS + (true_ms / wall_step_ms + 0.6).floor() * wall_step_ms;
                timeline = timeline.advanced((awake_ms * 1e6) as u64, wall_ms, &origin);
                let error_ms = millis(timeline.now) - true_ms;
                assert!(error_ms.abs() <= awake_step_ms + wall_step_ms, "{error_ms} at {true_ms}");
            }
        }
    }

    #[test]
    fn a_thread_that_first_reads_after_a_sleep_has_the_time_of_the_others() {
        let mut page = Page::new();
        page.pass(5_000.0, 8.0 * HOUR_MS);
        let worker = Timeline::START.advanced(0, page.wall_ms, &page.origin);
        assert_eq!(worker.now, page.timeline.now);
    }
}
