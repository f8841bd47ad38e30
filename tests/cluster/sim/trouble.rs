//! Checks G4: no call fails while at most N − max(R, W) replicas are down, cut off or silent.
//!
//! Each fault of a message, link, node or clock is recorded as *trouble* between a client and a
//! node. A request may fail only if it had trouble with more replicas than G4 tolerates. Trouble
//! outlasts its fault, because a link needs a new greeting, and the other nodes' clocks have to
//! reach a version that was drawn above a floor. `docs/nodes/quorum-cluster.md`, which the quotes
//! below are from too, counts neither node as up: it is `suspect` while it is connecting, and "A
//! node whose clock is too far off can refuse writes. It then counts as `down`".

use tidecache::internals::cluster::{Action, Cause, Consistency, Error, Outcome, QuorumError};

use super::history::key_of;
use super::network::MS;
use super::plan::Plan;
use super::world::World;

/// For each client and node, the time at which their trouble ends.
#[derive(Debug)]
pub(crate) struct Trouble {
    until: Vec<u64>,
    nodes: u32,
    /// The time by which trouble outlasts its fault.
    grace: u64,
}

impl Trouble {
    pub(crate) fn new(plan: &Plan) -> Self {
        let grace = (2 * plan.max_drift_ms + plan.timeout_ms + 100) * MS;
        Self { until: vec![0; (plan.nodes * plan.clients) as usize], nodes: plan.nodes, grace }
    }

    /// Records a fault between a client and a node that lasts until `cause_ends`.
    pub(crate) fn note(&mut self, client: u32, node: u32, cause_ends: u64) {
        let until = &mut self.until[(client * self.nodes + node) as usize];
        *until = (*until).max(cause_ends + self.grace);
    }

    /// Records a fault between a client and all nodes.
    pub(crate) fn note_client(&mut self, client: u32, cause_ends: u64) {
        (0..self.nodes).for_each(|node| self.note(client, node, cause_ends));
    }

    /// Whether a client has had trouble with a node since `begun`.
    fn was_there(&self, client: u32, node: u32, begun: u64) -> bool {
        self.until[(client * self.nodes + node) as usize] >= begun
    }
}

impl World {
    /// Checks that a request with a quorum error had trouble with more replicas than G4 tolerates.
    /// Skips clients of an old epoch, because a set of nodes "rejects clients with a different
    /// epoch". Also skips the plans that [`Plan::has_time_to_spare`] excludes, and those with loose
    /// clocks: G4 needs clocks "within half of `maxDrift` of the true time".
    pub(crate) fn check_excuse(&mut self, client: u32, id: usize, outcome: &Outcome) {
        let Outcome::Failed(Error::Quorum(error)) = outcome else { return };
        let is_left_behind = self.clients[client as usize].epoch != self.plan.epoch;
        let has_loose_clocks = self.plan.faults.has_loose_clocks;
        if is_left_behind || has_loose_clocks || !self.plan.has_time_to_spare() {
            return;
        }
        let op = &self.history.ops[id];
        let asked = match key_of(&op.action) {
            Some(key) => self.replicas(client, key),
            None => self.clients[client as usize].nodes.clone(),
        };
        let quorum = self.plan.quorum;
        let spare = match op.action {
            // "To ask one replica or all of them in a read, pass `consistency: 'one'` or `'all'`."
            Action::Get { consistency: Consistency::All, .. } => 0,
            _ => quorum.replicas - quorum.read.max(quorum.write),
        };
        let has_trouble = |&&node: &&u32| {
            !self.wires[(client * self.plan.nodes + node) as usize].is_up
                || self.is_silent(client, node)
                || self.trouble.was_there(client, node, op.begun)
        };
        let troubled = asked.iter().filter(has_trouble).count();
        if troubled > spare as usize || self.was_too_short(error) {
            return;
        }
        let key = key_of(&op.action).map(String::from_utf8_lossy);
        let what = format!("G4: request {id} of {key:?} failed, {troubled} replicas in trouble");
        self.history.violations.push(format!("{what}: {error:?}"));
    }

    /// Whether the timeout was too short for a node's clock to reach the version of a write. A
    /// clock may be behind a version by up to `max_drift_ms`: "Keep `timeout` above `maxDrift`, or
    /// a write can fail right after a `clear`."
    fn was_too_short(&self, error: &QuorumError) -> bool {
        self.plan.timeout_ms < self.plan.max_drift_ms
            && error.causes.iter().any(|missing| missing.cause == Cause::Clock)
    }
}
