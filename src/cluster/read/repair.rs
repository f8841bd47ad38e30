//! The repair of one replica by a read.
//!
//! The answers `Applied` and `Superseded` mean that the replica knows the version or a higher one.
//! `Forgot` does not: the floor may come from another key.

use core::time::Duration;

use crate::time::Instant;
use crate::wire::{Reply, Version};

use crate::cluster::event::Cause;

#[derive(Debug, Default)]
pub(super) struct Repair {
    version: Version,
    tag: u8,
    state: RepairState,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum RepairState {
    #[default]
    None,
    Sent(Instant),
    Knows,
    Refused,
    Failed(Cause),
}

impl Repair {
    /// Returns the tag for the next repair, which distinguishes its answer from earlier ones.
    pub(super) const fn next_tag(&self) -> u8 {
        self.tag + 1
    }

    /// Records that `version` was sent, or why it could not be.
    pub(super) fn sent(&mut self, at: Result<Instant, Cause>, version: Version, tag: u8) {
        self.version = version;
        self.tag = tag;
        self.state = at.map_or_else(RepairState::Failed, RepairState::Sent);
    }

    /// Handles the answer to the repair with this tag.
    pub(super) fn answer(&mut self, tag: u8, result: &Result<Reply, Cause>) {
        if tag != self.tag {
            return;
        }
        self.state = match *result {
            Ok(Reply::Applied | Reply::Removed | Reply::Superseded { .. }) => RepairState::Knows,
            Ok(_) => RepairState::Refused,
            Err(cause) => RepairState::Failed(cause),
        };
    }

    /// Marks the repair as failed if it was sent more than `patience` ago.
    pub(super) fn give_up(&mut self, now: Instant, patience: Duration) {
        if self.sent_at().is_some_and(|at| now >= at + patience) {
            self.state = RepairState::Failed(Cause::Timeout);
        }
    }

    /// Returns when the unanswered repair was sent.
    pub(super) const fn sent_at(&self) -> Option<Instant> {
        match self.state {
            RepairState::Sent(at) => Some(at),
            _ => None,
        }
    }

    /// Whether neither `version` nor a higher one was sent.
    pub(super) fn is_before(&self, version: Version) -> bool {
        self.state == RepairState::None || self.version < version
    }

    /// Whether the replica has confirmed that it knows `version`.
    pub(super) fn knows(&self, version: Version) -> bool {
        self.state == RepairState::Knows && self.version >= version
    }

    pub(super) const fn failure(&self) -> Option<Cause> {
        match self.state {
            RepairState::Failed(cause) => Some(cause),
            _ => None,
        }
    }
}
