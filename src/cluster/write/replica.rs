//! The state of one replica in a write.

use crate::cluster::event::Cause;
use crate::cluster::exchange::Exchange;
use crate::time::Instant;
use crate::wire::Version;

#[derive(Debug)]
pub(super) struct WriteReplica {
    pub(super) node: u32,
    pub(super) state: WriteState,
    pub(super) at: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cluster) enum WriteState {
    /// No answer yet.
    Waiting,
    /// The version is ahead of the replica's clock. The write is sent again at this time.
    Early(Instant),
    Applied,
    Superseded(Version),
    Forgot(Version),
    Failed(Cause),
}

impl WriteReplica {
    pub(super) const fn new(node: u32, now: Instant) -> Self {
        Self { node, state: WriteState::Waiting, at: now }
    }

    pub(super) const fn floor(&self) -> Option<Version> {
        match self.state {
            WriteState::Forgot(floor) => Some(floor),
            _ => None,
        }
    }

    pub(super) fn cause(&self, exchange: &Exchange) -> Cause {
        match self.state {
            WriteState::Failed(cause) => cause,
            WriteState::Early(_) => Cause::Clock,
            WriteState::Superseded(_) | WriteState::Forgot(_) => Cause::Conflict,
            WriteState::Waiting | WriteState::Applied => exchange.why_missing(self.node),
        }
    }
}
