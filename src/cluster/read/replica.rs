//! The state of one replica in a read.

use crate::time::Instant;
use crate::wire::{ReplicaRecord, Reply, Request, Version};

use super::repair::Repair;
use crate::cluster::event::{Cause, Missing};

#[derive(Debug)]
pub(super) struct ReadReplica {
    pub(super) node: u32,
    pub(super) asked: Option<Instant>,
    /// Whether the last request is unanswered.
    pub(super) is_open: bool,
    pub(super) is_late: bool,
    pub(super) answer: Option<ReplicaAnswer>,
    pub(super) failure: Option<(Cause, Instant)>,
    pub(super) repair: Repair,
}

/// The answer of a replica. Version and value come from the same message.
#[derive(Debug)]
pub(super) struct ReplicaAnswer {
    pub(super) version: Version,
    pub(super) is_exact: bool,
    pub(super) is_dead: bool,
    pub(super) held: Option<ReplicaRecord>,
    pub(super) expires_at_ms: u64,
}

impl ReadReplica {
    pub(super) fn new(node: u32) -> Self {
        Self {
            node,
            asked: None,
            is_open: false,
            is_late: false,
            answer: None,
            failure: None,
            repair: Repair::default(),
        }
    }

    /// Whether a request is unanswered and not late.
    pub(super) const fn is_waiting(&self) -> bool {
        self.is_open && !self.is_late
    }

    /// Whether the first request is unanswered and not late.
    pub(super) const fn is_prompt(&self) -> bool {
        self.is_waiting() && self.answer.is_none()
    }

    /// Whether there is an answer or may be one.
    pub(super) const fn may_answer(&self) -> bool {
        self.answer.is_some() || self.is_open
    }

    /// Records at `now` that the last request failed.
    pub(super) fn fail(&mut self, cause: Cause, now: Instant) {
        self.answer = None;
        self.failure = Some((cause, now));
    }

    /// Returns why the answer is missing at `now`; `None` if the replica was not asked or has
    /// answered. `is_over`: the timeout has passed.
    pub(super) fn missing(&self, now: Instant, is_over: bool) -> Option<Missing> {
        let asked = self.asked?;
        let silent = if is_over || self.is_late { Cause::Timeout } else { Cause::Pending };
        let (cause, at) = match (&self.answer, self.repair.failure()) {
            (None, _) => self.failure.unwrap_or((silent, now)),
            (Some(_), Some(cause)) => (cause, now),
            (Some(_), None) => return None,
        };
        Some(Missing { node: self.node, cause, elapsed: at.saturating_since(asked) })
    }
}

impl ReplicaAnswer {
    /// Returns the answer in a reply; `None` if it is none.
    pub(super) fn new(reply: Reply) -> Option<Self> {
        let known = |version, expires_at_ms| Self {
            version,
            is_exact: true,
            is_dead: false,
            held: None,
            expires_at_ms,
        };
        match reply {
            Reply::Held(held) => {
                let known = known(held.version, held.expires_at_ms);
                Some(Self { held: Some(held), ..known })
            }
            Reply::Gone { version, expires_at_ms, dead } => {
                Some(Self { is_dead: dead, ..known(version, expires_at_ms) })
            }
            Reply::Forgot { floor } => Some(Self { is_exact: false, ..known(floor, u64::MAX) }),
            _ => None,
        }
    }

    /// Whether the record is deleted, or has expired at `wall_ms`.
    pub(super) fn is_dead_at(&self, wall_ms: u64) -> bool {
        self.is_dead || (self.is_exact && self.expires_at_ms <= wall_ms)
    }

    /// Returns the message that brings another replica to this state.
    pub(super) fn to_message(&self, key: &[u8], wall_ms: u64) -> Request {
        let held = self.held.as_ref().filter(|_| !self.is_dead_at(wall_ms));
        Request::Put {
            key: key.to_vec(),
            version: self.version,
            expires_at_ms: self.expires_at_ms,
            flags: held.map_or(0, |held| held.flags),
            value: held.and_then(|held| held.value.clone()),
        }
    }
}
