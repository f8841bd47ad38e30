//! The replicas that a read can still ask.

use super::replica::ReadReplica;
use crate::cluster::event::{Cause, Purpose};
use crate::cluster::exchange::Exchange;

use super::Read;

impl Read {
    /// Returns the best replica that was not asked yet.
    pub(super) fn idle(&self) -> Option<usize> {
        self.replicas.iter().position(|replica| replica.asked.is_none())
    }

    pub(super) fn has_idle(&self) -> bool {
        self.idle().is_some()
    }

    /// Whether R replicas have answered or may do so. If not, requests new connections to lost
    /// nodes.
    pub(super) fn can_reach_quorum(&mut self, exchange: &mut Exchange) -> bool {
        let is_enough = |read: &Self| {
            read.replicas.iter().filter(|replica| replica.may_answer()).count() >= read.needed
        };
        if is_enough(self) {
            return true;
        }
        for replica in 0..self.replicas.len() {
            let ReadReplica { node, is_open, failure, .. } = self.replicas[replica];
            let is_lost = !is_open && matches!(failure, Some((Cause::Down, _)));
            if is_lost && exchange.dial(node) {
                self.ask(exchange, replica, Purpose::Failover);
            }
        }
        is_enough(self)
    }
}
