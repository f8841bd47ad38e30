//! How many messages may be in flight to a node.
//!
//! If a message took time t while n were in flight, the throughput is n / t (Little's law). The
//! window approaches the number of messages answered within the shortest round trip plus a third of
//! the remaining timeout. So it doubles per round trip on an underused high-latency connection, and
//! stops growing, or shrinks, when more messages would only wait in buffers. Only answers change
//! the window, because a missing answer gives no measure of the load.

use core::time::Duration;

use crate::time::Instant;

/// The window of one connection.
#[derive(Debug)]
pub(super) struct Window {
    pub(super) size: usize,
    /// The round trip without a queue; `None` before the first answer.
    pub(super) shortest: Option<Duration>,
}

impl Default for Window {
    fn default() -> Self {
        Self { size: WINDOW_START, shortest: None }
    }
}

impl Window {
    /// Records the answer to a message that was one of `in_flight`, for a call with `timeout`.
    pub(super) fn record_answer(
        &mut self,
        in_flight: usize,
        round_trip: Duration,
        timeout: Duration,
    ) {
        // With 48 bits, which are three days, nothing overflows.
        let nanos = |span| (Instant::ORIGIN + span).as_nanos().clamp(1, 1 << 48);
        let (took, timeout) = (nanos(round_trip), nanos(timeout));
        let mut shortest = self.shortest.map_or(took, |known| took.min(nanos(known)));
        if in_flight <= WINDOW_MIN {
            // There was no queue, so the base latency may have increased.
            shortest += (took - shortest) / 4;
        }
        self.shortest = Some(Duration::from_nanos(shortest));
        let limit = (shortest + timeout.saturating_sub(shortest) / 3).min(2 * took);
        let goal = if took > limit {
            (in_flight as u64 * limit / took) as usize
        } else {
            let fits = (in_flight as u64 * limit).div_ceil(took) as usize;
            // A window that is not used returns to its first size.
            fits.max(WINDOW_START.min(self.size + usize::from(2 * in_flight <= self.size)))
        };
        self.approach(goal);
    }

    /// Records an answer that came after its call had ended, while `in_flight` others wait.
    pub(super) fn record_late_answer(&mut self, in_flight: usize) {
        self.approach(in_flight.min(self.size - 1));
    }

    /// Returns how many bytes of values may be in flight. The limit shrinks with the window, so
    /// that large values reach it before they reach the limit on messages.
    pub(super) fn bytes(&self) -> usize {
        (self.size.min(WINDOW_START) * BYTES_MAX / WINDOW_START).max(BYTES_MAX / 4)
    }

    fn approach(&mut self, goal: usize) {
        let goal = goal.clamp(WINDOW_MIN, WINDOW_MAX);
        let step = self.size.abs_diff(goal).div_ceil(8);
        self.size = if goal > self.size { self.size + step } else { self.size - step };
    }
}

const WINDOW_MIN: usize = 2;
pub(super) const WINDOW_START: usize = 192;
const WINDOW_MAX: usize = 4096;

/// The most bytes of values in flight to a node, except for a single longer value.
const BYTES_MAX: usize = 1 << 20;
