//! The end of a run, called *peace*. All faults stop, and the cluster has to recover completely.

use std::time::Duration;

use tidecache::internals::cluster::{Action, Consistency, KnownVersion, Outcome, ReadRepair};
use tidecache::internals::wire::{DIGEST_VALUE_BYTES_MAX, Version};

use super::history::value_of;
use super::network::MS;
use super::plan::Plan;
use super::world::World;

impl World {
    /// Ends all faults, restarts the stopped nodes, and waits for the requests in flight.
    pub(crate) fn make_peace(&mut self) {
        self.is_faulty = false;
        for wire in &mut self.wires {
            wire.cuts_requests = false;
            wire.cuts_replies = false;
        }
        for node in 0..self.plan.nodes {
            self.nodes[node as usize].paused_until = self.now;
            if self.nodes[node as usize].replica.is_none() {
                self.start(node);
            }
        }
        for client in 0..self.plan.clients {
            self.pause_client(client, 0);
            for node in 0..self.plan.nodes {
                if !self.wire(client, node).is_up {
                    self.reconnect(client, node);
                }
            }
        }
        // A client replaces a dead or silent link only when it uses it. A clear uses all links.
        for client in 0..self.plan.clients {
            if self.plan.faults.dead_link_ppm > 0
                || (0..self.plan.nodes).any(|node| self.is_silent(client, node))
            {
                self.request(client, Action::Clear { namespace: b"unused".to_vec() });
            }
        }
        // Outlasts backoffs, floors that are ahead of the clocks, and the slowest messages.
        self.run_for(6_000 + 4 * self.plan.max_drift_ms + 2 * self.plan.timeout_ms);
        // A greeting that a partition has dropped is awaited for four seconds. Three seconds after
        // the last reply in that time, its link counts as silent and is replaced.
        let end = self.now + 2_000 * MS;
        while self.now < end && (0..self.plan.clients).any(|client| self.is_unsettled(client)) {
            self.run_for(100);
        }
        // A client whose clock has jumped ahead takes all entries for expired. A request makes it
        // sample the nodes' time again.
        for client in 0..self.plan.clients {
            let get = Action::Get { key: Plan::key(0), consistency: Consistency::One };
            self.request(client, get);
        }
        self.run_for(500);
    }

    /// Whether a client has a timer or a silent link.
    fn is_unsettled(&self, client: u32) -> bool {
        self.clients[client as usize].coordinator.deadline().is_some()
            || (0..self.plan.nodes).any(|node| self.is_silent(client, node))
    }

    /// Checks that reads and writes succeed, that the replicas agree, and that nothing has leaked.
    pub(crate) fn ask_last_questions(&mut self) {
        for at in 0..self.plan.keys {
            self.ask_whether_reads_converge(at);
            self.ask_whether_writes_arrive(at);
        }
        self.run_for(2 * self.plan.timeout_ms + 1_000);
        self.check_what_is_left();
    }

    /// Checks that a read of all replicas repairs each of them up to the version that it returns.
    /// Even a miss has to spread the newest record, if its value is short enough for a digest.
    fn ask_whether_reads_converge(&mut self, at: u64) {
        let (key, client) = (Plan::key(at), at as u32 % self.plan.clients);
        let replicas = self.replicas(client, &key);
        let mut newest = Version::ZERO;
        for &node in &replicas {
            let wall_ms = self.wall_of(node);
            let replica = self.nodes[node as usize].replica.as_mut().expect("all nodes run");
            let held = replica.held(wall_ms, &key);
            let is_short = |value: &Vec<u8>| value.len() <= DIGEST_VALUE_BYTES_MAX;
            let held = held.filter(|held| held.value.as_ref().is_some_and(is_short));
            newest = newest.max(held.map_or(Version::ZERO, |held| held.version));
        }
        let get = Action::Get { key: key.clone(), consistency: Consistency::All };
        let is_answer = |outcome: &Outcome| matches!(outcome, Outcome::Hit(_) | Outcome::Miss);
        let get = self.ask(client, get, is_answer);
        if let Some(Outcome::Hit(hit)) = &self.history.ops[get].outcome {
            newest = newest.max(hit.version);
        }
        self.run_for(200);
        if self.plan.read_repair == ReadRepair::Off {
            return;
        }
        self.expect_known(&replicas, &key, newest);
    }

    /// Checks that a write reaches all replicas, and that another client reads it.
    fn ask_whether_writes_arrive(&mut self, at: u64) {
        let (key, client) = (Plan::key(at), at as u32 % self.plan.clients);
        let replicas = self.replicas(client, &key);
        let first = self.history.ops.len();
        let value = value_of(first + usize::from(self.plan.faults.reject_ppm > 0), 8);
        let ttl = Duration::from_millis(self.plan.max_ttl_ms);
        let put = Action::Put { key: key.clone(), value: value.clone(), flags: 7, ttl };
        if self.plan.faults.reject_ppm > 0 {
            // An extra write uses up the rejections that faults have left pending on replicas.
            self.ask(client, put.clone(), |outcome| matches!(outcome, Outcome::Stored { .. }));
        }
        let put = self.ask(client, put, |outcome| matches!(outcome, Outcome::Stored { .. }));
        let Some(Outcome::Stored { version, .. }) = self.history.ops[put].outcome else { return };
        // Waits for the remaining replicas, but only briefly, since the TTL may be a second.
        let is_loose = self.plan.faults.has_loose_clocks;
        self.run_for(50 + if is_loose { self.plan.max_drift_ms / 2 } else { 0 });
        self.expect_known(&replicas, &key, version);
        let get = Action::Get { key: key.clone(), consistency: Consistency::Quorum };
        let other = (client + 1) % self.plan.clients;
        let get = self.ask(other, get, |outcome| matches!(outcome, Outcome::Hit(_)));
        if !matches!(&self.history.ops[get].outcome, Some(Outcome::Hit(hit)) if hit.value == value)
        {
            self.history.violations.push(format!("request {get} did not read request {put}"));
        }
    }

    fn expect_known(&mut self, replicas: &[u32], key: &[u8], version: Version) {
        for &node in replicas {
            let know = self.know(node, key);
            if know.is_some_and(|know: KnownVersion| know.version() < version) {
                let what = format!("node {node} knows {know:?} of {key:?}, not {version:?}");
                self.history.violations.push(what);
            }
        }
    }

    /// Returns the indices of a key's replicas in the world.
    pub(crate) fn replicas(&self, client: u32, key: &[u8]) -> Vec<u32> {
        let client = &self.clients[client as usize];
        let replicas = client.coordinator.replicas(key);
        replicas.into_iter().map(|node| client.nodes[node as usize]).collect()
    }

    /// Checks that no request, message, hint or timer is left, and that hedges kept to their
    /// budget.
    fn check_what_is_left(&mut self) {
        for client in 0..self.plan.clients {
            let coordinator = &self.clients[client as usize].coordinator;
            let (load, stats) = (coordinator.load(), coordinator.stats());
            let deadline = coordinator.deadline();
            if stats.hedges * 20 > stats.reads || (!self.plan.hedge && stats.hedges > 0) {
                self.history.violations.push(format!("client {client} hedges: {stats:?}"));
            }
            if load != [0, 0, 0] {
                self.history.violations.push(format!("client {client} is left with {load:?}"));
            }
            if deadline.is_some() {
                self.history.violations.push(format!("client {client} has a timer: {deadline:?}"));
            }
        }
        if let Some(id) = self.history.ops.iter().position(|op| op.ended.is_none()) {
            self.history.violations.push(format!("request {id} never ended"));
        }
    }

    fn ask(&mut self, client: u32, action: Action, is_right: fn(&Outcome) -> bool) -> usize {
        let id = self.request(client, action);
        let end = self.now + (self.plan.timeout_ms + 10) * MS;
        while self.history.ops[id].outcome.is_none() && self.step(end) {}
        let outcome = self.history.ops[id].outcome.clone();
        if !outcome.as_ref().is_some_and(is_right) {
            self.history.violations.push(format!("in peace request {id} came to {outcome:?}"));
        }
        id
    }
}
