//! The state that a coordinator keeps for each node.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::clock::Sample;
use crate::cluster::wire::Request;
use crate::time::Instant;

use super::event::{Cause, Output};
use super::health::{Health, NodeState};
use super::hint::Hints;
use super::identity::Identity;
use super::silence::Silence;
use super::window::Window;

#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) link: LinkState,
    /// Whether it last refused this client because of its list of nodes.
    pub(super) refuses_nodes: bool,
    /// Whether a lost connection can be restored on request.
    pub(super) has_dialer: bool,
    /// When that was last requested.
    pub(super) dialed: Option<Instant>,
    /// When the connection was last lost, or an attempt to open one has failed.
    pub(super) lost_at: Option<Instant>,
    /// Whether the send buffer of the connection is full.
    pub(super) is_full: bool,
    /// The number of unanswered messages.
    pub(super) in_flight: usize,
    /// The expected length of those messages and their answers.
    pub(super) weight: u64,
    pub(super) window: Window,
    /// The total length of the values in flight.
    pub(super) bytes: usize,
    /// Greetings since the last one that was answered.
    pub(super) greetings: u32,
    /// Its limits, sent with its answer to the greeting.
    pub(super) allowed: Option<NodeLimits>,
    /// When it first reported the startup floor in those limits. It has not restarted since.
    pub(super) known_since: Option<Instant>,
    pub(super) health: Health,
    pub(super) clock: NodeClock,
    pub(super) silence: Silence,
    pub(super) identity: Identity,
    pub(super) hints: Hints,
    /// Messages that wait for the answer to the greeting, or for the end of a silence.
    pub(super) queue: Vec<(u64, Output)>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct NodeLimits {
    pub(super) ttl: Duration,
    pub(super) op: Duration,
    pub(super) drift_ms: u64,
    /// The node refuses some versions until its clock has passed this time.
    pub(super) floor_ms: u64,
}

impl NodeLimits {
    /// Whether the record in this message would live longer than the node allows.
    pub(super) fn is_too_long(&self, message: &Request) -> bool {
        match message {
            Request::Put { version, expires_at_ms, .. }
            | Request::Touch { version, expires_at_ms, .. } => {
                u128::from(expires_at_ms.saturating_sub(version.ms())) > self.ttl.as_millis()
            }
            Request::Hello { .. }
            | Request::Get { .. }
            | Request::Clear { .. }
            | Request::Lease { .. } => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum LinkState {
    /// It is not yet known whether there is a connection. Messages wait.
    #[default]
    Opening,
    /// There is no connection, for this reason.
    Down(Cause),
    /// A new connection was requested. Messages wait for the result.
    Dialed,
    /// The greeting was sent. Messages wait for the answer.
    Greeted,
    Up,
    /// The node refuses the client, for this reason.
    Refused(Cause),
}

/// What is known about the clock of one node; `wrong_clock.rs` judges it.
#[derive(Debug, Default)]
pub(super) struct NodeClock {
    /// The time in its last greeting or refusal.
    pub(super) last: Option<Sample>,
    pub(super) fault: Option<ClockFault>,
    /// From when new samples can confirm `fault`.
    pub(super) confirmable_at: Option<Instant>,
    /// The last fault that new samples have confirmed.
    pub(super) confirmed: Option<ClockFault>,
    /// The fault that the last warning was about.
    pub(super) reported: Option<ClockFault>,
}

/// Why a node refuses writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClockFault {
    /// New versions are too far ahead of its clock.
    Behind,
    /// New versions are below its startup floor, even if its clock was corrected since.
    StartedAhead,
}

impl Node {
    /// Whether a greeting can be sent.
    pub(super) const fn is_connected(&self) -> bool {
        matches!(self.link, LinkState::Greeted | LinkState::Up | LinkState::Refused(_))
    }

    pub(super) const fn is_lost(&self) -> bool {
        matches!(self.link, LinkState::Down(_))
    }

    /// Whether it is lost, and was not tried for longer than a client usually pauses.
    pub(super) fn is_in_long_pause(&self, now: Instant) -> bool {
        let usual = if self.allowed.is_some() { PAUSE_MAX_KNOWN } else { PAUSE_MAX };
        self.link == LinkState::Down(Cause::Down)
            && self.lost_at.is_some_and(|lost_at| now.saturating_since(lost_at) >= usual)
    }

    /// Returns when a probe is due.
    pub(super) fn probe_at(&self) -> Option<Instant> {
        self.health.probe_at().filter(|_| self.is_connected())
    }

    /// Whether it has stopped answering.
    pub(super) const fn is_failing(&self) -> bool {
        self.health.is_open() || self.silence.is_silent
    }

    /// Returns whether it answers, regardless of its clock.
    pub(super) fn state(&self) -> NodeState {
        match self.link {
            LinkState::Down(_) | LinkState::Dialed | LinkState::Refused(_) => NodeState::Down,
            LinkState::Up if !self.is_failing() => NodeState::Up,
            LinkState::Up | LinkState::Greeted | LinkState::Opening => NodeState::Suspect,
        }
    }

    /// Returns the sort key for the order in which a read asks its replicas.
    pub(super) fn order(&self) -> (bool, bool, bool, u32) {
        let (is_open, mean_us) = self.health.order();
        let is_failing = is_open || self.silence.is_silent;
        (self.state() == NodeState::Down, is_failing, self.link != LinkState::Up, mean_us)
    }

    /// Returns how much of its window is in use: its share, by weight, of the `messages` to all
    /// nodes, which have `weight`. A digest loads a connection far less than a long value.
    pub(super) fn load(&self, messages: usize, weight: u64) -> usize {
        let share = (self.weight * messages as u64 + weight / 2) / weight.max(1);
        (share as usize).max(self.in_flight.div_ceil(4))
    }

    /// Whether a value may be sent. The largest ones are sent alone.
    pub(super) fn has_room_for(&self, bytes: usize) -> bool {
        bytes == 0 || self.bytes == 0 || self.bytes + bytes <= self.window.bytes()
    }

    /// Whether only greetings may be sent. `widest` is the largest window of all nodes. The limits
    /// exceed the window to leave room for running requests: when a connection is lost, all its
    /// requests fail over to other nodes at once.
    pub(super) const fn is_busy(&self, bytes: usize, widest: usize) -> bool {
        let is_over = bytes > 0 && self.bytes > 0 && self.bytes + bytes > BEHIND_BYTES_MAX;
        self.is_full || self.in_flight >= 4 * widest + 256 || is_over
    }
}

/// The maximum length of values in flight to a node that is slower than the quorum.
const BEHIND_BYTES_MAX: usize = 2 << 20;

/// The longest usual pause before a client tries to connect again.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The same for a node that was up before.
pub(crate) const PAUSE_MAX_KNOWN: Duration = Duration::from_secs(1);
