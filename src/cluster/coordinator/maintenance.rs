//! Work after every event: timers, probes, greetings and hints.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::operation::{Event, HintDelivery, Task};
use crate::index::sort_few;
use crate::wire::KnownNodes;

use super::Coordinator;

impl Coordinator {
    /// Runs probes, greetings and hints; with `runs_timers` also the expired timers.
    pub(super) fn run_maintenance(&mut self, runs_timers: bool) {
        let now = self.exchange.now.instant;
        while let Some((node, id, cause)) = self.exchange.take_refused() {
            self.settle(node, id, Err(cause));
        }
        while let Some((at, id)) = self.timers.first()
            && at <= now
            && runs_timers
        {
            self.timers.pop();
            if self.operations.get(id).is_some_and(|operation| operation.wake_at == at) {
                self.run(id, Event::Wake);
            }
        }
        while let Some(node) = self.exchange.take_probe() {
            self.greet(node);
        }
        if self.exchange.take_wants_time() {
            for node in self.exchange.linked() {
                self.greet(node);
            }
        }
        if !self.parked.is_empty() && self.exchange.has_no_quorum() {
            for id in core::mem::take(&mut self.parked) {
                self.run(id, Event::Wake);
            }
        }
        if !self.parked.is_empty() {
            // Any node may be the first to send its time.
            self.exchange.dial_all();
        }
        if self.exchange.clock.is_set() {
            for id in core::mem::take(&mut self.parked) {
                self.enqueue(id);
            }
            self.admit();
        }
        for node in 0..self.exchange.config.nodes.len() as u32 {
            self.deliver_hints(node);
        }
        self.exchange.watch_links(!self.parked.is_empty());
        self.exchange.output_drops();
        let operations = &self.operations;
        let wakes = |id| operations.get(id).map(|operation| operation.wake_at);
        self.timers.forget(operations.len(), |at, id| wakes(id) != Some(at));
    }

    /// Sends a greeting. If there is no answer, it is sent again, since the connection may be dead.
    pub(super) fn greet(&mut self, node: u32) {
        let patience = self.exchange.greeting_patience(node);
        self.spawn(None, patience, Task::Hello(node));
    }

    /// Greets the nodes again that refused this client because of its list of nodes and whose
    /// connection is still open. Some transports cannot reconnect, so it is not closed.
    pub(super) fn greet_refusing(&mut self) {
        for node in self.exchange.refusing() {
            self.greet(node);
        }
    }

    /// Returns the nodes of this client as sent after each greeting: their ids, and a hash of how
    /// keys are distributed.
    pub fn known(&self) -> (Vec<u8>, u64) {
        let nodes = &self.exchange.config.nodes;
        let mut order: Vec<u32> = (0..nodes.len() as u32).collect();
        sort_few(&mut order, |&node| &nodes[node as usize].id);
        let ids = order.iter().map(|&node| &nodes[node as usize].id[..]);
        (KnownNodes::join(ids), self.placement.spread(&order))
    }

    /// Sends some of the missed writes to a node that is connected again.
    fn deliver_hints(&mut self, node: u32) {
        let is_ready = self.exchange.hints(node) > 0 && self.exchange.is_up(node);
        if !is_ready || self.delivering & 1 << node != 0 {
            return;
        }
        self.delivering |= 1 << node;
        let mut hints = Vec::new();
        while hints.len() < HINTS_AT_ONCE {
            let Some(hint) = self.exchange.take_hint(node) else { break };
            hints.push(Some(hint));
        }
        self.spawn(None, HINTS_TIMEOUT, Task::Hints(HintDelivery { node, hints, waits: false }));
    }
}

/// Hints without an answer are sent again after this.
const HINTS_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum number of hints in flight to a node.
const HINTS_AT_ONCE: usize = 16;
