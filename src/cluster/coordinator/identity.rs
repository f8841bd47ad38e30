//! Tracks which node answers at an address, so that a quorum counts nodes and not addresses.
//!
//! A node generates an identity when it starts, and sends it with each greeting. A new identity
//! means a restart. If an earlier identity returns, several nodes answer at the same address.

use alloc::vec::Vec;
use core::time::Duration;

use super::config::NODES_MAX;
use crate::time::Instant;

/// The identities that have answered at one address. 0 stands for a node that sends none.
#[derive(Debug, Default)]
pub(super) struct Identity {
    pub(super) current: u64,
    /// Whether `current` counts for quorums on this link. It then counts on no other link.
    pub(super) is_linked: bool,
    pub(super) conflict: Option<Conflict>,
    /// The identity that last counted for quorums here, and when it stopped counting.
    unlinked: Option<(u64, Instant)>,
    former: Vec<u64>,
    /// Until this time, the address is treated as shared by several nodes.
    shared_until: Option<Instant>,
}

/// Why the node at an address is excluded from quorums.
#[derive(Debug, Clone, Copy)]
pub(super) enum Conflict {
    /// The address leads to the same node as the address with this index.
    SameAs(usize),
    /// Several nodes answer at the address.
    Shared,
}

impl Identity {
    /// Records the identity in an answer, and returns whether several nodes share the address.
    pub(super) fn record(&mut self, now: Instant, identity: u64) -> bool {
        let is_shared = |until: Option<Instant>| until > Some(now);
        if identity != self.current {
            if self.former.contains(&identity) || is_shared(self.shared_until) {
                self.shared_until = Some(now + SHARED_FOR);
            }
            self.former.truncate(NODES_MAX);
            if self.current != 0 {
                self.former.insert(0, self.current);
            }
            self.current = identity;
        }
        is_shared(self.shared_until)
    }

    /// Records that the current identity no longer counts for quorums at this address.
    pub(super) const fn unlink(&mut self, now: Instant) {
        if core::mem::replace(&mut self.is_linked, false) {
            self.unlinked = Some((self.current, now));
        }
    }

    /// Whether `identity` counts for quorums here, or has counted since the time from `since`.
    pub(super) fn has_counted(&self, identity: u64, since: impl Fn() -> Option<Instant>) -> bool {
        let did = |(former, until)| former == identity && since().is_some_and(|at| at <= until);
        (self.is_linked && self.current == identity) || self.unlinked.is_some_and(did)
    }
}

/// A shared address is used again after its identity has not changed for this long.
const SHARED_FOR: Duration = Duration::from_secs(10);
