//! The limits of the nodes: of each one, and for the whole cluster.
//!
//! A single node does not limit the requests of a client: the cluster's limit is what enough nodes
//! allow for a quorum of any key. A node with a lower limit gets no request above it, and counts as
//! having refused it.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::config::Config;
use crate::cluster::event::{Cause, Output, Purpose};
use crate::cluster::node::NodeLimits;
use crate::index::sort_few;
use crate::wire::Request;

use super::Exchange;

#[derive(Debug, Clone, Copy)]
pub(in crate::cluster) struct Limits {
    pub(in crate::cluster) ttl: Duration,
    pub(in crate::cluster) read: Duration,
    pub(in crate::cluster) write: Duration,
    pub(in crate::cluster) drift_ms: u64,
}

impl Limits {
    /// Returns the limits that apply until the nodes have sent theirs.
    pub(super) const fn of(config: &Config) -> Self {
        let Config { max_ttl: ttl, max_op, .. } = *config;
        Self { ttl, read: max_op, write: max_op, drift_ms: DRIFT_MS }
    }
}

impl Exchange {
    /// Records the limits of a node, and sends the messages that waited for them.
    pub(super) fn take_limits(&mut self, node: u32, allowed: NodeLimits) {
        let state = &mut self.nodes[node as usize];
        state.allowed = Some(allowed);
        for (id, output) in state.queue.drain(..) {
            let is_long =
                matches!(&output, Output::Send { message, .. } if allowed.is_too_long(message));
            if is_long {
                self.refused.push((node, id, Cause::Refused));
                continue;
            }
            if let Some(pending) = self.pending.get_mut(id) {
                pending.sent = self.now;
            }
            self.outputs.push_back(output);
        }
        self.share_limits();
    }

    /// Whether the limits of `node` allow a message of the current operation.
    pub(super) fn is_allowed(&self, node: u32, why: Purpose, message: &Request) -> bool {
        let Some(allowed) = self.nodes[node as usize].allowed else { return true };
        // Greetings and hints have timeouts of their own, which are short.
        let is_ours = matches!(why, Purpose::Hello | Purpose::Hint);
        (is_ours || self.current.timeout <= allowed.op) && !allowed.is_too_long(message)
    }

    /// Computes the limits for requests. O(n log n) for a few nodes.
    pub(super) fn share_limits(&mut self) {
        let quorum = self.config.quorum;
        let ttls = self.sorted_limits(self.config.max_ttl, |allowed| allowed.ttl);
        let ops = self.sorted_limits(self.config.max_op, |allowed| allowed.op);
        // Of any N nodes, a quorum allows at least this.
        let shared = |sorted: &[Duration], needed| sorted[(quorum.replicas - needed) as usize];
        let mut drifts: Vec<u64> =
            self.nodes.iter().filter_map(|node| Some(node.allowed?.drift_ms)).collect();
        sort_few(&mut drifts, |&drift_ms| drift_ms);
        self.limits = Limits {
            ttl: shared(&ttls, quorum.write),
            read: shared(&ops, quorum.read),
            write: shared(&ops, quorum.write),
            drift_ms: drifts.get(drifts.len().saturating_sub(1) / 2).copied().unwrap_or(DRIFT_MS),
        };
    }

    /// Returns a limit of every node in ascending order, with `default` for those that have not
    /// sent theirs.
    fn sorted_limits(&self, default: Duration, of: fn(NodeLimits) -> Duration) -> Vec<Duration> {
        let mut sorted_limits: Vec<Duration> =
            self.nodes.iter().map(|node| node.allowed.map_or(default, of)).collect();
        sort_few(&mut sorted_limits, |&span| span);
        sorted_limits
    }
}

/// The maximum clock difference until the nodes have sent theirs.
const DRIFT_MS: u64 = 500;
