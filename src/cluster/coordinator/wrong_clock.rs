//! Finds the nodes that refuse writes because of their clocks.
//!
//! This only changes what is reported. Such a node is asked as before: it may answer reads, and one
//! that is slightly behind accepts a write a moment later.
//!
//! A node is blamed only if more than half of all nodes contradict it. Corrected time would be no
//! proof, since it comes from the wrong node if that answers first, and an operator who restarts a
//! healthy node on our advice causes an outage.
//!
//! The warning also waits until new samples confirm the fault two seconds later. If both clocks of
//! the client stand still, as in a paused virtual machine, its samples from before and after the
//! pause contradict each other although all nodes are right.

use alloc::vec::Vec;
use core::time::Duration;

use super::Coordinator;
use super::exchange::Exchange;
use super::node::{ClockFault, Node, NodeClock};
use crate::cluster::clock::Sample;
use crate::time::Instant;

/// How long after a fault was found the samples that confirm it have to be taken.
const CONFIRMATION_DELAY: Duration = Duration::from_secs(2);

impl NodeClock {
    fn needs_warning(&self) -> bool {
        self.confirmed != self.reported
    }
}

impl Exchange {
    /// Records the time of `node`, and judges all nodes again. O(n²) for a few nodes.
    pub(super) fn compare_clocks(&mut self, node: u32, sample: Sample) {
        self.nodes[node as usize].clock.last = Some(sample);
        for at in 0..self.nodes.len() {
            let judged = &self.nodes[at];
            let fault = self.clock_fault(judged, Instant::ORIGIN);
            let by_new_samples =
                judged.clock.confirmable_at.and_then(|since| self.clock_fault(judged, since));
            let clock = &mut self.nodes[at].clock;
            if fault != clock.fault {
                clock.fault = fault;
                clock.confirmable_at = Some(self.now.instant + CONFIRMATION_DELAY);
            } else if fault.is_some() && fault == by_new_samples {
                clock.confirmed = fault;
            }
            if fault.is_some() && self.nodes[at].is_connected() {
                // Requests keep asking for the time, so that a correction is noticed.
                self.clock.request_resync();
            }
        }
    }

    /// Judges `node` by the samples that were taken at `since` or later.
    fn clock_fault(&self, node: &Node, since: Instant) -> Option<ClockFault> {
        let sample_of = |node: &Node| node.clock.last.filter(|sample| sample.taken_at() >= since);
        let (own, allowed) = sample_of(node).zip(node.allowed)?;
        let drift_ms = allowed.drift_ms.max(self.limits.drift_ms);
        let (mut later, mut below_floor) = (0, 0);
        for other in self.nodes.iter().filter_map(sample_of) {
            later += usize::from(own.is_behind(&other, allowed.drift_ms));
            below_floor += usize::from(other.is_far_before(self.now, allowed.floor_ms, drift_ms));
        }
        if 2 * below_floor > self.nodes.len() {
            return Some(ClockFault::StartedAhead);
        }
        (2 * later > self.nodes.len()).then_some(ClockFault::Behind)
    }
}

#[cfg_attr(
    not(any(feature = "client", feature = "js-client")),
    expect(dead_code, reason = "only clients warn")
)]
impl Coordinator {
    /// Whether [`take_warning`](Self::take_warning) would return one.
    #[cfg(feature = "js-client")]
    pub(crate) fn has_warning(&self) -> bool {
        self.exchange.nodes.iter().any(|node| node.clock.needs_warning())
    }

    /// Returns the next warning about a node's clock, in UTF-8. Each is returned once.
    pub(crate) fn take_warning(&mut self) -> Option<Vec<u8>> {
        let at = self.exchange.nodes.iter().position(|node| node.clock.needs_warning())?;
        let clock = &mut self.exchange.nodes[at].clock;
        clock.reported = clock.confirmed;
        let why: &[u8] = match clock.confirmed? {
            ClockFault::Behind => b"its clock is behind the other nodes; correct the clock",
            ClockFault::StartedAhead => {
                b"it started with its clock ahead of the other nodes; correct the clock, then \
                restart it without its state file"
            }
        };
        let id = &self.exchange.config.nodes[at].id[..];
        Some([b"node ", id, b" refuses writes and counts as down: ", why].concat())
    }
}
