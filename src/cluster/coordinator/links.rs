//! What a driver has to ask and tell about its links: whether they are silent, and where they lead.

use alloc::vec::Vec;

use crate::cluster::clock::Now;
use crate::cluster::identity::Conflict;

use super::Coordinator;

impl Coordinator {
    /// Returns the nodes whose links need a check, one bit each, and clears the list.
    ///
    /// A check is a second connection to the same address, with a `PING`. If that is answered while
    /// the link [is silent](Self::is_silent), close both, report the loss, and connect again.
    pub fn take_checks(&mut self) -> u32 {
        self.exchange.take_checks()
    }

    /// Whether the link to `node`, or the attempt to open one, has owed a reply for seconds.
    pub fn is_silent(&self, node: u32) -> bool {
        self.exchange.is_silent(node)
    }

    /// Takes the identity in a greeting of `node`, 0 for none, before that reply is handled.
    /// `aliases` are the nodes with the same address, one bit each.
    ///
    /// Returns whether the link may be used. If not, pass on none of its replies, close it and
    /// report the loss: there is a [conflict](Self::conflict), or the node has restarted.
    pub fn identify(&mut self, now: Now, node: u32, aliases: u32, identity: u64) -> bool {
        self.exchange.now = now;
        let requests = || self.operations.iter().filter(|(_, it)| !it.has_outcome && !it.is_parked);
        let oldest = || requests().map(|(_, it)| it.current.started.instant).min();
        let is_usable = self.exchange.identify((node, aliases), identity, oldest);
        if !is_usable {
            self.run_maintenance(false);
        }
        is_usable
    }

    /// Returns why `node` does not count although it answers, with the remedy, in UTF-8.
    pub fn conflict(&self, node: u32) -> Option<Vec<u8>> {
        let (what, id): (&[u8], &[u8]) = match self.exchange.conflict(node)? {
            Conflict::SameAs(other) => {
                (b"the same node as ", &self.exchange.config.nodes[other].id)
            }
            Conflict::Shared => (b"several nodes at the same time", b""),
        };
        let remedy = b"; give each node an address of its own, not that of a load balancer";
        Some([b"its address leads to ", what, id, remedy].concat())
    }
}
