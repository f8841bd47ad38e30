//! The clock of a client: time corrected by the nodes, and versions drawn from it.
//!
//! *Corrected time* is the wall clock of a node, taken from the answer with the shortest round
//! trip. Only nodes that agree with the median clock count, so neither a wrong clock of the client
//! nor that of one node can distort it. *Versions* come from a hybrid logical clock [1] over
//! corrected time: each is unique, and above all that the client has seen.
//!
//! Elapsed time is the larger of the monotonic and the wall clock's readings, since a monotonic
//! clock may stop while a laptop sleeps and a wall clock may be set back. Running ahead is the safe
//! error: it causes misses or refused writes, and a refusal starts a new measurement. Running
//! behind would return expired entries.
//!
//! [1] S. Kulkarni et al., "Logical Physical Clocks", OPODIS 2014.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::wire::Version;
use crate::index::sort_few;
use crate::time::Instant;

/// The current time by both clocks. Read them once for each event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// The monotonic clock.
    pub instant: Instant,
    /// The wall clock in milliseconds since 1970, which may be wrong.
    pub wall_ms: u64,
}

impl Now {
    /// Returns the time since `earlier`: the larger of the two clocks' readings.
    pub fn since(self, earlier: Self) -> Duration {
        let by_wall = Duration::from_millis(self.wall_ms.saturating_sub(earlier.wall_ms));
        self.instant.saturating_since(earlier.instant).max(by_wall)
    }
}

/// The clock of a node, from one of its answers.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sample {
    taken: Now,
    /// The node's wall clock at `taken`, with an error of up to half the round trip.
    wall_ms: u64,
    round_trip: Duration,
}

impl Sample {
    pub(super) fn new(taken: Now, wall_ms: u64, round_trip: Duration) -> Self {
        let wall_ms = wall_ms.saturating_add((round_trip / 2).as_millis() as u64);
        Self { taken, wall_ms: wall_ms.min(MS_MAX), round_trip }
    }

    /// Returns when the answer arrived, by the client's monotonic clock.
    pub(super) const fn taken_at(&self) -> Instant {
        self.taken.instant
    }

    /// Returns the node's clock at `now`, if both clocks run at the same speed.
    fn wall_ms_at(&self, now: Now) -> u64 {
        self.wall_ms + now.since(self.taken).as_millis() as u64
    }

    /// Returns twice the maximum error at `now`.
    fn error(&self, now: Now) -> Duration {
        self.round_trip + now.since(self.taken) / DRIFT_DIVISOR
    }

    /// Whether both samples are possible if the two clocks differ by at most `drift_ms`.
    fn agrees(&self, other: &Self, now: Now, drift_ms: u64) -> bool {
        let error = (self.error(now) + other.error(now)) / 2;
        let apart_ms = self.wall_ms_at(now).abs_diff(other.wall_ms_at(now));
        apart_ms <= drift_ms.saturating_add(error.as_millis() as u64)
    }

    /// Whether this clock is certainly more than `drift_ms` behind the other one. Either of the
    /// client's clocks may have jumped between the two samples, so both have to show it.
    pub(super) fn is_behind(&self, other: &Self, drift_ms: u64) -> bool {
        let by_instant = |now: Now| now.instant.as_nanos() / 1_000_000;
        let by_wall = |now: Now| now.wall_ms.min(MS_MAX);
        let error_ms = ((self.round_trip + other.round_trip) / 2).as_millis() as u64 + ROUNDING_MS;
        let shows = |own_at: u64, other_at: u64| {
            let lag_ms = (other.wall_ms + own_at).saturating_sub(self.wall_ms + other_at);
            lag_ms > drift_ms.saturating_add(error_ms + own_at.abs_diff(other_at) / SLEW_DIVISOR)
        };
        shows(by_instant(self.taken), by_instant(other.taken))
            && shows(by_wall(self.taken), by_wall(other.taken))
    }

    /// Whether `floor_ms` is further ahead of this clock at `now` than a correct clock puts it.
    pub(super) fn is_far_before(&self, now: Now, floor_ms: u64, drift_ms: u64) -> bool {
        let age_ms = now.since(self.taken).as_millis() as u64;
        let error_ms = self.round_trip.as_millis() as u64 + ROUNDING_MS + age_ms / SLEW_DIVISOR;
        floor_ms.saturating_sub(self.wall_ms_at(now) + error_ms) > drift_ms.saturating_mul(2)
    }

    /// Returns the maximum error at `taken`.
    fn half_trip_ms(&self) -> u64 {
        (self.round_trip / 2).as_millis() as u64
    }
}

/// Corrected time, and the hybrid logical clock for versions.
#[derive(Debug, Default)]
pub(super) struct HybridClock {
    /// The best sample of each node.
    samples: Vec<(u32, Sample)>,
    /// The clocks of nodes that refused a version as too far ahead of them.
    refusals: Vec<(u32, Sample)>,
    /// After a reset, the median is used only with at least this many samples.
    samples_min: usize,
    /// The best of the samples that agree with the median.
    sample: Option<Sample>,
    /// When the nodes were last asked for their time.
    asked: Option<Now>,
    /// The last version drawn or observed, with milliseconds and counter in one number.
    last: u64,
    /// The highest version observed from others. `last` starts from it again after a reset.
    observed: u64,
    writer: u64,
    /// Whether a node has sent a version that contradicts corrected time.
    is_doubted: bool,
}

impl HybridClock {
    pub(super) fn new(writer: u64) -> Self {
        Self { writer, ..Self::default() }
    }

    pub(super) const fn is_set(&self) -> bool {
        self.sample.is_some()
    }

    /// Whether corrected time is within `drift_ms` / 2. Its error is half a round trip.
    pub(super) fn is_precise(&self, drift_ms: u64) -> bool {
        self.sample.is_some_and(|sample| sample.round_trip <= Duration::from_millis(drift_ms))
    }

    /// Whether to ask the nodes for their time: the sample is imprecise, in doubt or old, or the
    /// client's two clocks have diverged since, as after sleep or when one is set. True at most
    /// once a second, however many requests there are.
    pub(super) fn wants_time(&mut self, now: Now, drift_ms: u64) -> bool {
        let Some(sample) = self.sample else { return false };
        let age = now.since(sample.taken);
        let divergence = age.saturating_sub(now.instant.saturating_since(sample.taken.instant));
        let is_young = age <= SAMPLE_AGE_MAX && divergence <= Duration::from_millis(drift_ms);
        let is_good = is_young && self.is_precise(drift_ms) && !self.is_doubted;
        let was_asked = self.asked.is_some_and(|asked| now.since(asked) < ASK_PAUSE);
        if is_good || was_asked {
            return false;
        }
        (self.asked, self.is_doubted) = (Some(now), false);
        true
    }

    /// Records the wall clock of `node`, received at `now` after `round_trip`. It replaces the
    /// node's last sample if its error is smaller, where each second of age counts as a tenth of a
    /// millisecond, or if it contradicts that one, as when a clock was set. O(n²) for a few nodes.
    pub(super) fn measure(
        &mut self,
        now: Now,
        node: u32,
        wall_ms: u64,
        round_trip: Duration,
        drift_ms: u64,
    ) {
        let sample = Sample::new(now, wall_ms, round_trip);
        match self.samples.iter_mut().find(|(of, _)| *of == node) {
            Some((_, known))
                if round_trip <= known.error(now) || !known.agrees(&sample, now, drift_ms) =>
            {
                *known = sample;
            }
            Some(_) => {}
            None => self.samples.push((node, sample)),
        }
        self.choose(now, drift_ms);
    }

    /// Chooses the best of the samples that agree with the median. Otherwise a node with a wrong
    /// clock would determine the time of all clients that are near it.
    fn choose(&mut self, now: Now, drift_ms: u64) {
        let mut samples: Vec<Sample> = self.samples.iter().map(|&(_, sample)| sample).collect();
        sort_few(&mut samples, |sample| sample.wall_ms_at(now));
        if samples.len() < self.samples_min {
            // Uses the latest clock: running ahead only causes another refusal, but running behind
            // would return expired entries.
            self.sample = samples.last().copied();
            return;
        }
        let Some(&middle) = samples.get(samples.len().saturating_sub(1) / 2) else { return };
        let agreeing = samples.into_iter().filter(|one| one.agrees(&middle, now, drift_ms));
        self.sample = agreeing.min_by_key(|sample| sample.error(now));
    }

    /// Removes the samples, since the numbers of the nodes have changed. The time stays.
    pub(super) fn forget_nodes(&mut self) {
        self.samples.clear();
        self.refusals.clear();
        self.samples_min = 0;
    }

    /// Records the clock of `node`, which refused a version as too far ahead of it.
    pub(super) fn refused(&mut self, now: Now, node: u32, wall_ms: u64, round_trip: Duration) {
        self.refusals.retain(|(of, _)| *of != node);
        self.refusals.push((node, Sample::new(now, wall_ms, round_trip)));
    }

    /// Whether `version` is further ahead of corrected time than a node with a correct clock
    /// accepts. Such versions are ignored: a client that observed one could no longer write.
    pub(super) fn is_ahead(&self, now: Now, version: Version, drift_ms: u64) -> bool {
        self.sample.is_some_and(|sample| {
            let error_ms = sample.error(now).as_millis() as u64;
            let latest_ms = sample.wall_ms_at(now).saturating_add(error_ms);
            version.ms() > latest_ms.saturating_add(drift_ms.saturating_mul(2))
        })
    }

    /// Records that corrected time may be wrong, so that the next request asks for it.
    pub(super) fn request_resync(&mut self) {
        self.is_doubted = true;
    }

    /// Resets corrected time and versions, after too many of `nodes` nodes refused a version as too
    /// far ahead. The clocks in their refusals are the first new samples; until one more node has
    /// answered, the latest of them is used.
    ///
    /// Milliseconds and counters may repeat after this, so the writer's id changes.
    pub(super) fn reset(&mut self, now: Now, nodes: usize, drift_ms: u64) {
        self.samples = core::mem::take(&mut self.refusals);
        self.samples.retain(|(_, sample)| now.since(sample.taken) <= REFUSAL_AGE_MAX);
        self.samples_min = nodes.min(self.samples.len() + 1);
        self.choose(now, drift_ms);
        self.last = self.observed;
        self.writer = self.writer.rotate_left(1).wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    }

    /// Whether it has been reset since it generated `version`, so that later versions may be lower.
    pub(super) const fn is_reset_since(&self, version: Version) -> bool {
        version.writer() != self.writer
    }

    /// Returns corrected time in milliseconds since 1970, or the wall clock before the first
    /// sample.
    pub(super) fn wall_ms(&self, now: Now) -> u64 {
        self.sample.map_or(now.wall_ms, |sample| sample.wall_ms_at(now))
    }

    /// Returns corrected time plus the error of its measurement.
    pub(super) fn latest_ms(&self, now: Now) -> u64 {
        self.wall_ms(now) + self.sample.map_or(0, |sample| sample.half_trip_ms())
    }

    /// Returns from when the nodes' time is certainly past `wall_ms`. Here running ahead is not
    /// safe, so only the monotonic clock counts.
    pub(super) fn surely_past(&self, wall_ms: u64) -> Instant {
        let Some(sample) = self.sample else { return Instant::NEVER };
        let end_ms = wall_ms.saturating_add(sample.half_trip_ms() + ROUNDING_MS);
        let left_ms = end_ms.saturating_sub(sample.wall_ms);
        sample.taken.instant + Duration::from_millis(left_ms)
    }

    /// Returns a new version above all that were drawn or observed. O(1).
    pub(super) fn tick(&mut self, now: Now) -> Version {
        self.last = self.last.saturating_add(1).max(self.wall_ms(now) << 16);
        Version::new(self.last >> 16, self.last as u16, self.writer)
    }

    /// Makes later versions higher than `version`. O(1).
    pub(super) fn observe(&mut self, version: Version) {
        let clock = version.ms() << 16 | u64::from(version.counter());
        self.last = self.last.max(clock);
        self.observed = self.observed.max(clock);
    }
}

/// Requests ask for the time again when the sample is older than this.
const SAMPLE_AGE_MAX: Duration = Duration::from_secs(30);

/// The minimum interval between two requests for the time.
const ASK_PAUSE: Duration = Duration::from_secs(1);

/// Refusals older than this are ignored in a reset.
const REFUSAL_AGE_MAX: Duration = Duration::from_secs(5);

/// Larger values are not accepted as a clock: versions have 48 bits for milliseconds.
const MS_MAX: u64 = 1 << 47;

/// The error of a sample grows by its age divided by this: 100 µs a second.
const DRIFT_DIVISOR: u32 = 10_000;

/// Two clocks that NTP slews in opposite directions move apart by a millisecond a second.
const SLEW_DIVISOR: u64 = 1_000;

/// Covers the rounding of several times to whole milliseconds.
const ROUNDING_MS: u64 = 5;

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64, wall_ms: u64) -> Now {
        Now { instant: Instant::from_nanos(ms * 1_000_000), wall_ms }
    }

    #[test]
    fn the_shortest_round_trip_sets_the_clock() {
        let mut clock = HybridClock::new(1);
        clock.measure(at(100, 5), 0, 1_000_000, Duration::from_millis(80), 500);
        assert_eq!(clock.wall_ms(at(100, 5)), 1_000_040);
        clock.measure(at(100, 5), 0, 1_000_000, Duration::from_millis(10), 500);
        clock.measure(at(100, 5), 0, 1_000_400, Duration::from_millis(50), 500);
        assert_eq!(clock.wall_ms(at(130, 35)), 1_000_035);
    }

    /// The client's own clock was set a minute ahead: the earlier sample is a minute off.
    #[test]
    fn a_sample_that_refutes_a_more_precise_one_takes_its_place() {
        let mut clock = HybridClock::new(1);
        clock.measure(at(0, 0), 0, 1_000, Duration::from_millis(1), 20);
        let now = at(100, 60_100);
        assert_eq!(clock.wall_ms(now), 61_100);
        clock.measure(now, 0, 1_080, Duration::from_millis(40), 20);
        assert_eq!(clock.wall_ms(now), 1_100);
        clock.measure(now, 0, 1_090, Duration::from_millis(80), 20);
        assert_eq!(clock.wall_ms(now), 1_100, "that one agrees and is less precise");
    }

    #[test]
    fn time_passes_also_while_the_monotonic_clock_sleeps() {
        let mut clock = HybridClock::new(1);
        clock.measure(at(0, 0), 0, 1_000, Duration::ZERO, 500);
        assert_eq!(clock.wall_ms(at(10, 60_000)), 61_000);
        assert_eq!(clock.wall_ms(at(10, 0)), 1_010);
    }

    #[test]
    fn an_imprecise_or_old_sample_asks_for_a_better_one_once_a_second() {
        let mut clock = HybridClock::new(1);
        assert!(!clock.wants_time(at(0, 0), 500), "the first greetings ask already");
        clock.measure(at(0, 0), 0, 1_000, Duration::from_millis(501), 500);
        assert!(!clock.is_precise(500) && clock.wants_time(at(0, 0), 500));
        assert!(!clock.wants_time(at(999, 999), 500));
        assert!(clock.wants_time(at(1_000, 1_000), 500));
        clock.measure(at(1_001, 1_001), 0, 2_000, Duration::from_millis(500), 500);
        assert!(clock.is_precise(500) && !clock.wants_time(at(3_000, 3_000), 500));
        assert!(clock.wants_time(at(31_002, 31_002), 500), "it is old");
    }

    #[test]
    fn a_wall_clock_that_is_set_forward_is_measured_again() {
        let mut clock = HybridClock::new(1);
        clock.measure(at(0, 0), 0, 1_000, Duration::ZERO, 500);
        assert!(!clock.wants_time(at(10, 510), 500), "drift may do that");
        assert!(!clock.wants_time(at(9_000, 0), 500), "it was set back: the other one counts");
        assert!(clock.wants_time(at(9_000, 9_501), 500));
        clock.measure(at(9_001, 9_502), 0, 10_001, Duration::ZERO, 500);
        assert_eq!(clock.wall_ms(at(9_001, 9_502)), 10_001);
        assert!(!clock.wants_time(at(12_000, 12_501), 500));
    }

    #[test]
    fn of_three_nodes_one_cannot_set_the_clock_alone() {
        for (order, wrong_ms) in [([0, 1, 2], 9_000_000), ([1, 2, 0], 9_000_000), ([2, 0, 1], 5)] {
            let mut clock = HybridClock::new(1);
            for node in order {
                let (wall_ms, micros) = if node == 0 { (wrong_ms, 1) } else { (1_000_000, 5_000) };
                clock.measure(at(0, 7), node, wall_ms, Duration::from_micros(micros), 500);
            }
            assert_eq!(clock.wall_ms(at(0, 7)), 1_000_002);
            assert!(clock.is_ahead(at(0, 7), Version::new(1_001_008, 0, 1), 500));
            assert!(!clock.is_ahead(at(0, 7), Version::new(1_001_007, 0, 1), 500));
        }
    }

    #[test]
    fn extreme_times_of_a_node_overflow_nothing() {
        let mut clock = HybridClock::new(1);
        clock.measure(at(0, 0), 0, u64::MAX, Duration::from_secs(1), u64::MAX);
        clock.observe(Version::new(u64::MAX, u16::MAX, u64::MAX));
        assert!(!clock.is_ahead(at(0, 0), Version::new(u64::MAX, 0, 0), u64::MAX));
        assert_eq!(clock.tick(at(1, 1)).ms(), (1 << 48) - 1);
    }

    #[test]
    fn versions_rise_whatever_the_clock_does() {
        let mut clock = HybridClock::new(7);
        let first = clock.tick(at(0, 1_000));
        let second = clock.tick(at(0, 900));
        assert!(first < second);
        clock.observe(Version::new(5_000, 3, 9));
        assert_eq!(clock.tick(at(0, 1_000)), Version::new(5_000, 4, 7));
    }

    #[test]
    fn a_single_refusal_cannot_set_the_clock_back() {
        let (now, zero) = (at(0, 9_000_000), Duration::ZERO);
        for order in [[0, 1], [1, 0]] {
            let mut clock = HybridClock::new(1);
            clock.refused(now, 2, 8_999_000, zero);
            let now = at(6_000, 9_006_000);
            for node in order {
                clock.refused(now, node, if node == 0 { 5 } else { 1_000_000 }, zero);
            }
            clock.reset(now, 3, 500);
            assert_eq!(clock.wall_ms(now), 1_000_000, "the third one was long ago");
            clock.measure(now, 0, 5, zero, 500);
            assert_eq!(clock.wall_ms(now), 1_000_000, "two are no majority");
            clock.measure(now, 2, 1_000_100, zero, 500);
            assert_eq!(clock.wall_ms(now), 1_000_000);
            clock.measure(now, 1, 7, zero, 500);
            assert_eq!(clock.wall_ms(now), 5, "two of three are a majority");
        }
    }

    #[test]
    fn a_reset_changes_the_id_of_the_writer() {
        let mut clock = HybridClock::new(7);
        let refused = clock.tick(at(0, 9_000_000));
        clock.refused(at(0, 9_000_000), 0, 1_000, Duration::ZERO);
        clock.reset(at(0, 9_000_000), 3, 500);
        let drawn = clock.tick(at(0, 9_000_000));
        assert!(drawn < refused);
        assert_ne!(drawn.writer(), refused.writer());
    }
}
