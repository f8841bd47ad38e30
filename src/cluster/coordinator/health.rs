//! The health of a node: its response times, and a circuit breaker [1].
//!
//! An open breaker only puts its node last in the order of reads. It never makes a quorum fail:
//! when the other nodes are not enough, the node is asked anyway.
//!
//! [1] M. Brooker, "Exponential Backoff and Jitter", AWS Architecture Blog, 2015.
//! [2] J. Dean, L. A. Barroso, "The Tail at Scale", CACM 2013.
//! [3] G. Steele et al., "Fast splittable pseudorandom number generators", OOPSLA 2014.

use core::time::Duration;

use crate::time::Instant;

/// The state and response time of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeHealth {
    /// Whether the node answers.
    pub state: NodeState,
    /// The smoothed response time; zero before the first answer.
    pub round_trip: Duration,
}

/// Whether a node answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeState {
    /// The node answers.
    Up,
    /// The node has not accepted the greeting yet, or failed several times in a row. It is asked
    /// last.
    Suspect,
    /// There is no connection, the node rejects the client, or its clock makes it refuse writes.
    Down,
}

/// The recent answers and failures of one node.
#[derive(Debug, Default)]
pub(super) struct Health {
    /// The last response times in microseconds; 0 for those still missing.
    round_trips: [u32; SAMPLES],
    next: usize,
    pub(super) mean_us: u32,
    pub(super) last_answer: Option<Instant>,
    failures: u32,
    /// How often the breaker has opened since the last answer.
    openings: u32,
    /// When the next probe is due, if the breaker is open.
    probe_at: Option<Instant>,
    is_probing: bool,
}

impl Health {
    /// Records an answer at `now` after `round_trip`, and closes the breaker.
    pub(super) fn record_answer(&mut self, now: Instant, round_trip: Duration) {
        let us = u32::try_from(round_trip.as_micros()).unwrap_or(u32::MAX).max(1);
        self.round_trips[self.next] = us;
        self.next = (self.next + 1) % SAMPLES;
        // A node that is asked last gets few samples, so a stale mean is discarded.
        let before = self.last_answer.replace(now);
        let is_old = before.is_none_or(|before| now.saturating_since(before) >= MEAN_AGE_MAX);
        let mean = if is_old { us } else { self.mean_us };
        self.mean_us = mean - mean / 8 + us / 8;
        self.failures = 0;
        self.openings = 0;
        self.probe_at = None;
        self.is_probing = false;
    }

    /// Records a failure. The fifth in a row opens the breaker.
    pub(super) fn record_failure(&mut self, now: Instant, random: &mut SeededRandom) {
        self.failures += 1;
        if self.failures < FAILURES_MAX || (self.is_open() && !self.is_probing) {
            return;
        }
        let longest = BACKOFF_MS_MAX.min(BACKOFF_MS_MIN << self.openings.min(16));
        self.openings += 1;
        self.is_probing = false;
        self.probe_at = Some(now + Duration::from_millis(1 + random.draw_below(longest)));
    }

    pub(super) const fn is_open(&self) -> bool {
        self.probe_at.is_some()
    }

    /// Returns when the next probe is due; `None` if the breaker is closed or a probe is in flight.
    pub(super) fn probe_at(&self) -> Option<Instant> {
        self.probe_at.filter(|_| !self.is_probing)
    }

    /// Records that a probe is sent. If it fails, the breaker stays open for longer.
    pub(super) const fn record_probe(&mut self) {
        self.is_probing = true;
    }

    pub(super) const fn round_trip(&self) -> Duration {
        Duration::from_micros(self.mean_us as u64)
    }

    /// Returns the sort key for the order in which a read asks its replicas: fast nodes first,
    /// failing ones last.
    ///
    /// Response times within a factor of two, or below a millisecond, are equal; such nodes stay in
    /// placement order. So all reads of a key go to the same R replicas, which then make the same
    /// eviction decisions, and the other replicas have room for other keys.
    pub(super) const fn order(&self) -> (bool, u32) {
        (self.is_open(), (self.mean_us | EQUAL_US).ilog2())
    }

    /// Records that an answer takes at least `waited`.
    pub(super) fn record_delay(&mut self, waited: Duration) {
        let us = u32::try_from(waited.as_micros()).unwrap_or(u32::MAX);
        self.mean_us = self.mean_us.max(us);
    }

    /// Returns the 95th percentile of the last response times, at least five milliseconds: below
    /// that, a second message costs more than it saves.
    pub(super) fn late_after(&self) -> Duration {
        // The 95th percentile of twenty samples is the second largest.
        let (mut greatest, mut second) = (0, 0);
        for &sample in &self.round_trips {
            // With too few samples, no answer is considered late before the deadline.
            if sample == 0 {
                return Duration::MAX;
            }
            second = second.max(sample.min(greatest));
            greatest = greatest.max(sample);
        }
        Duration::from_micros(u64::from(second)).max(LATE_MIN)
    }
}

/// A token bucket that limits hedged reads to one in twenty: each read adds a twentieth of a token,
/// and each hedge takes a whole one.
#[derive(Debug, Default)]
pub(super) struct Budget {
    twentieths: u32,
}

impl Budget {
    pub(super) fn count_read(&mut self) {
        self.twentieths = (self.twentieths + 1).min(20 * TOKENS_MAX);
    }

    pub(super) fn take(&mut self) -> bool {
        let has_token = self.twentieths >= 20;
        if has_token {
            self.twentieths -= 20;
        }
        has_token
    }
}

const SAMPLES: usize = 20;
const FAILURES_MAX: u32 = 5;
/// Response times below this are equal for the order of reads.
const EQUAL_US: u32 = 1_023;
/// The smoothed response time starts again after this time without an answer.
const MEAN_AGE_MAX: Duration = Duration::from_secs(10);
const BACKOFF_MS_MIN: u64 = 50;
const BACKOFF_MS_MAX: u64 = 5_000;
const LATE_MIN: Duration = Duration::from_millis(5);
const TOKENS_MAX: u32 = 10;

/// The generator `SplitMix64` [3], for delays only and not for ids. It is written out here, so that
/// a seed gives the same delays on every platform and in every version.
#[derive(Debug, Clone)]
pub(super) struct SeededRandom(pub(super) u64);

impl SeededRandom {
    /// Returns a random number below `limit`; 0 if that is 0. O(1).
    pub(super) fn draw_below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((u128::from(word ^ (word >> 31)) * u128::from(limit)) >> 64) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_failures_open_the_breaker_and_one_answer_closes_it() {
        let (mut health, mut random) = (Health::default(), SeededRandom(1));
        for _ in 0..4 {
            health.record_failure(Instant::ORIGIN, &mut random);
        }
        assert!(!health.is_open());
        health.record_failure(Instant::ORIGIN, &mut random);
        assert!(health.is_open());
        health.record_answer(Instant::ORIGIN, Duration::from_millis(1));
        assert!(!health.is_open());
    }

    /// Full jitter: each pause is a random part of twice the one before, from 50 ms up to 5 s.
    #[test]
    fn a_probe_that_fails_opens_the_breaker_for_longer_up_to_five_seconds() {
        let mut longest = [0; 12];
        for seed in 0..300 {
            let (mut health, mut random) = (Health::default(), SeededRandom(seed));
            (0..4).for_each(|_| health.record_failure(Instant::ORIGIN, &mut random));
            for longest in &mut longest {
                health.record_failure(Instant::ORIGIN, &mut random);
                let at = health.probe_at().expect("it is open");
                *longest = at.saturating_since(Instant::ORIGIN).as_millis().max(*longest);
                health.record_failure(Instant::ORIGIN, &mut random);
                assert_eq!(health.probe_at(), Some(at), "only a probe opens it for longer");
                health.record_probe();
                assert_eq!(health.probe_at(), None, "one probe at a time");
            }
        }
        let bounds = [50, 100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000, 5_000, 5_000, 5_000];
        for (longest, bound) in longest.into_iter().zip(bounds) {
            assert!((bound * 9 / 10..=bound).contains(&longest), "{longest} of {bound} ms");
        }
    }

    #[test]
    fn hedges_are_a_twentieth_of_the_reads() {
        let mut budget = Budget::default();
        let mut hedges = 0;
        for _ in 0..1_000 {
            budget.count_read();
            hedges += u32::from(budget.take());
        }
        assert_eq!(hedges, 50);
    }
}
