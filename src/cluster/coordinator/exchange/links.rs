//! The connections to the nodes, with their health and hints.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::clock::Now;
use crate::cluster::coordinator::event::Cause;
use crate::cluster::coordinator::health::{NodeHealth, NodeState};
use crate::cluster::coordinator::hint::{Hint, MissedWrite};
use crate::cluster::coordinator::identity::Conflict;
use crate::cluster::coordinator::node::{LinkState, Node};
use crate::cluster::coordinator::window::Window;
use crate::cluster::wire::Reply;
use crate::index::sort_few;
use crate::time::Instant;

use super::Exchange;

/// Whether this client has the same nodes configured as the other clients.
#[derive(Debug, Default)]
pub(super) struct NodeListAgreement {
    /// Whether all nodes have accepted the client at the same time, and most still do.
    is_settled: bool,
    /// See [`Exchange::is_apart`].
    pub(super) is_apart: bool,
}

impl Exchange {
    /// Whether the node exists. After a change of epoch, an event may still name an old one.
    pub(in crate::cluster::coordinator) fn has_node(&self, node: u32) -> bool {
        (node as usize) < self.nodes.len()
    }

    /// Records a new connection. The caller sends the greeting.
    pub(in crate::cluster::coordinator) fn link_up(&mut self, node: u32) {
        let state = &mut self.nodes[node as usize];
        state.link = LinkState::Greeted;
        (state.is_full, state.window) = (false, Window::new());
        state.identity.conflict = None;
        state.silence.end(None);
        self.near.relink(node);
    }

    /// Records that a node accepted the greeting.
    pub(super) fn link_greeted(&mut self, node: u32) {
        let state = &mut self.nodes[node as usize];
        (state.greetings, state.link, state.refuses_nodes) = (0, LinkState::Up, false);
        self.compare();
    }

    /// Records a lost connection and returns its unanswered messages. `has_dialer`: it can be
    /// restored on request.
    pub(in crate::cluster::coordinator) fn link_down(
        &mut self,
        node: u32,
        has_dialer: bool,
    ) -> Vec<u64> {
        let state = &mut self.nodes[node as usize];
        state.has_dialer = has_dialer;
        let cause = match state.link {
            LinkState::Refused(cause @ (Cause::Auth | Cause::Nodes)) => cause,
            LinkState::Refused(Cause::Refused) if state.identity.conflict.is_some() => {
                Cause::Refused
            }
            _ => Cause::Down,
        };
        state.identity.unlink(self.now.instant);
        state.identity.conflict.take_if(|_| cause != Cause::Refused);
        if state.silence.is_silent {
            // This attempt has not shown that the node is down: the calls get another.
            state.dialed = None;
            state.silence.give_up();
        }
        state.silence.end(None);
        state.link = LinkState::Down(cause);
        state.refuses_nodes &= cause == Cause::Nodes;
        state.queue.clear();
        self.near.relink(node);
        self.compare();
        self.of_node(node)
    }

    /// Records a reply, or the failure of a message, also if no operation waits for it any more.
    pub(super) fn link_heard(&mut self, node: u32, id: u64, reply: Option<&Reply>) {
        let Some(state) = self.nodes.get_mut(node as usize) else { return };
        let was_silent = state.silence.is_silent && state.link == LinkState::Up;
        state.silence.hear(self.now.instant, id, reply);
        if let Some(allowed) = state.allowed.filter(|_| was_silent) {
            self.take_limits(node, allowed);
        }
    }

    /// Counts how long each link has owed a reply. `are_awaited`: requests wait for any to open.
    pub(in crate::cluster::coordinator) fn watch_links(&mut self, are_awaited: bool) {
        let now = self.now.instant;
        for (node, state) in (0..).zip(&mut self.nodes) {
            if state.silence.due.is_some_and(|due| due <= now) {
                let since = state.silence.since.filter(|_| state.link == LinkState::Up);
                let sent = self.pending.iter().filter_map(|(_, it)| {
                    (it.node == node && Some(it.sent.instant) <= since).then_some(it.bytes)
                });
                let needs_check = state.silence.count(now, sent.reduce(|sum, bytes| sum + bytes));
                self.checks |= u32::from(needs_check) << node;
            }
            let is_opening = matches!(state.link, LinkState::Opening | LinkState::Dialed);
            let is_awaited = (are_awaited && is_opening) || state.in_flight > 0 || state.is_full;
            state.silence.arm(now, is_awaited && !is_lost(state));
        }
    }

    pub(in crate::cluster::coordinator) fn take_checks(&mut self) -> u32 {
        core::mem::take(&mut self.checks)
    }

    pub(in crate::cluster::coordinator) fn is_silent(&self, node: u32) -> bool {
        self.nodes.get(node as usize).is_some_and(|state| state.silence.is_silent)
    }

    /// See [`Coordinator::identify`](crate::cluster::Coordinator::identify). `oldest` is when the
    /// oldest request began that may have counted answers.
    pub(in crate::cluster::coordinator) fn identify(
        &mut self,
        (node, aliases): (u32, u32),
        identity: u64,
        oldest: impl Copy + Fn() -> Option<Instant>,
    ) -> bool {
        let (now, state) = (self.now.instant, &mut self.nodes[node as usize]);
        let is_up = state.link == LinkState::Up;
        if is_up && identity == state.identity.current {
            return true;
        }
        state.identity.unlink(now);
        let mut conflict = state.identity.record(now, identity).then_some(Conflict::Shared);
        for (at, Node { identity: other, .. }) in self.nodes.iter().enumerate() {
            if identity == 0 || at == node as usize {
                continue;
            }
            if other.has_counted(identity, oldest) {
                conflict = conflict.or(Some(Conflict::SameAs(at)));
            } else if other.is_linked && aliases & 1 << at != 0 {
                conflict = Some(Conflict::Shared);
            }
        }
        let state = &mut self.nodes[node as usize].identity;
        (state.conflict, state.is_linked) = (conflict, conflict.is_none() && !is_up);
        let is_linked = state.is_linked;
        if conflict.is_some() {
            self.link_refused(node, Cause::Refused);
        }
        is_linked
    }

    pub(in crate::cluster::coordinator) fn conflict(&self, node: u32) -> Option<Conflict> {
        self.nodes.get(node as usize)?.identity.conflict
    }

    /// Whether this client has other nodes configured than the other clients. Then it sends no
    /// requests, since it would look for keys on other replicas.
    ///
    /// Each node accepts the list of nodes that it receives first, so some nodes may accept a list
    /// that others refuse. Therefore one refusal is enough. A client that all nodes have accepted
    /// before goes on: a restarted node may have received a wrong list first, and only counts as
    /// missing.
    pub(in crate::cluster::coordinator) const fn is_apart(&self) -> bool {
        self.agreement.is_apart
    }

    /// Updates the result, after a node has accepted or refused this client or was lost.
    fn compare(&mut self) {
        let NodeListAgreement { is_settled, is_apart } = &mut self.agreement;
        let unlike = self.nodes.iter().filter(|node| node.refuses_nodes).count();
        *is_settled &= 2 * unlike <= self.nodes.len();
        *is_settled |= self.nodes.iter().all(|node| node.link == LinkState::Up);
        *is_apart = unlike > 0 && !*is_settled;
    }

    /// Requests a new connection to `node` if it was lost, unless that has failed since the current
    /// operation began. Returns whether a message to the node will get an answer or fail with the
    /// connection.
    pub(in crate::cluster::coordinator) fn dial(&mut self, node: u32) -> bool {
        if self.is_apart() {
            return false;
        }
        let begun = self.current.started.instant;
        let state = &mut self.nodes[node as usize];
        let is_new = state.dialed.is_none_or(|dialed| dialed < begun);
        if state.has_dialer && is_new && state.link == LinkState::Down(Cause::Down) {
            state.link = LinkState::Dialed;
            state.dialed = Some(self.now.instant);
            self.dials |= 1 << node;
        }
        state.has_dialer
            && matches!(state.link, LinkState::Dialed | LinkState::Greeted | LinkState::Up)
    }

    pub(in crate::cluster::coordinator) fn dial_all(&mut self) {
        self.current.started = self.now;
        (0..self.nodes.len() as u32).for_each(|node| _ = self.dial(node));
    }

    /// Returns the nodes to connect to, one bit each, and clears the list.
    pub(in crate::cluster::coordinator) fn take_dials(&mut self) -> u32 {
        core::mem::take(&mut self.dials)
    }

    /// Records that a node refused the greeting. Messages that wait for it fail.
    pub(in crate::cluster::coordinator) fn link_refused(&mut self, node: u32, cause: Cause) {
        let state = &mut self.nodes[node as usize];
        state.link = LinkState::Refused(cause);
        state.refuses_nodes = cause == Cause::Nodes;
        let ids = state.queue.drain(..).map(|(id, _)| id);
        self.refused.extend(ids.map(|id| (node, id, cause)));
        self.compare();
    }

    /// Returns a message that failed because the greeting was refused.
    pub(in crate::cluster::coordinator) fn take_refused(&mut self) -> Option<(u32, u64, Cause)> {
        self.refused.pop()
    }

    /// Returns the unanswered messages to `node`. O(messages in flight).
    pub(in crate::cluster::coordinator) fn of_node(&self, node: u32) -> Vec<u64> {
        let pending = self.pending.iter().filter(|(_, pending)| pending.node == node);
        pending.map(|(id, _)| id).collect()
    }

    /// Records whether the send buffer of a connection is full.
    pub(in crate::cluster::coordinator) fn set_full(&mut self, node: u32, is_full: bool) {
        self.nodes[node as usize].is_full = is_full;
    }

    /// Records that a node did not answer in time.
    pub(in crate::cluster::coordinator) fn blame(&mut self, node: u32) {
        self.nodes[node as usize].health.failed(self.now.instant, &mut self.random);
    }

    /// Sorts `replicas` for a read: fast nodes first, failing ones last, and otherwise as placed.
    /// Under load, room counts instead of speed: all reads would rush to the fastest.
    pub(in crate::cluster::coordinator) fn order<T>(
        &self,
        replicas: &mut [T],
        number: fn(&T) -> u32,
    ) {
        let node = |replica: &T| &self.nodes[number(replica) as usize];
        let is_full = replicas.iter().any(|replica| !self.has_room(node(replica)));
        let late = (is_full || self.is_crowded()).then(|| self.replica_timeout());
        sort_few(replicas, |replica| {
            let (node, mut order) = (node(replica), node(replica).order());
            if late.is_some_and(|late| node.health.round_trip() <= late) {
                order.3 = u32::from(!self.has_room(node));
            }
            order
        });
    }

    /// Whether `node`, which was asked `at`, takes longer than usual. If so, the next reads prefer
    /// other nodes from now on, without waiting for this answer.
    pub(in crate::cluster::coordinator) fn is_slow(&mut self, node: u32, at: Instant) -> bool {
        let waited = self.now.instant.saturating_since(at);
        let is_slow = waited >= self.late_after(node);
        if is_slow {
            self.nodes[node as usize].health.late(waited);
        }
        is_slow
    }

    /// Returns the time after which an answer of `node` is later than usual.
    pub(in crate::cluster::coordinator) fn late_after(&self, node: u32) -> Duration {
        self.nodes[node as usize].health.late_after()
    }

    /// Stores a write or clear for a node that missed it.
    pub(in crate::cluster::coordinator) fn hint(&mut self, node: u32, missed: &Arc<MissedWrite>) {
        if self.config.hints {
            let wall_ms = self.wall_ms();
            self.nodes[node as usize].hints.push(wall_ms, Arc::clone(missed));
            self.stats.hints += 1;
        }
    }

    /// Returns the next write that `node` missed.
    pub(in crate::cluster::coordinator) fn take_hint(&mut self, node: u32) -> Option<Hint> {
        let wall_ms = self.wall_ms();
        self.nodes[node as usize].hints.take(wall_ms)
    }

    /// Stores a hint again that could not be delivered.
    pub(in crate::cluster::coordinator) fn keep_hint(&mut self, node: u32, hint: Hint) {
        self.nodes[node as usize].hints.keep(hint);
    }

    pub(in crate::cluster::coordinator) fn hints(&self, node: u32) -> usize {
        self.nodes[node as usize].hints.len()
    }

    /// Whether `node` accepted the greeting and its circuit breaker is closed.
    pub(in crate::cluster::coordinator) fn is_up(&self, node: u32) -> bool {
        let state = &self.nodes[node as usize];
        state.link == LinkState::Up && !state.health.is_open()
    }

    /// Returns the nodes that have room for a value of `bytes`, or no connection; one bit each.
    pub(in crate::cluster::coordinator) fn with_room(&self, bytes: usize) -> u32 {
        self.those(|node| is_lost(node) || (self.has_room(node) && node.has_room_for(bytes)))
    }

    fn has_room(&self, node: &Node) -> bool {
        !node.is_full && node.load(self.pending.len(), self.weight) < node.window.size
    }

    /// Whether most nodes are loaded.
    pub(super) fn is_crowded(&self) -> bool {
        2 * self.nodes.iter().filter(|node| self.is_loaded(node)).count() > self.nodes.len()
    }

    /// Whether half of the window of `node` is in use.
    fn is_loaded(&self, node: &Node) -> bool {
        let messages = self.pending.len();
        2 * messages >= node.window.size && 2 * node.load(messages, self.weight) >= node.window.size
    }

    /// Returns how long an answer takes at least and usually, of those of `nodes` that are loaded.
    pub(in crate::cluster::coordinator) fn pace(&self, nodes: u32) -> Option<(Duration, Duration)> {
        let loaded = nodes & self.those(|node| self.is_loaded(node));
        let loaded = (0..).zip(&self.nodes).filter(|(at, _)| loaded & 1 << at != 0);
        loaded
            .filter_map(|(_, node)| Some((node.window.shortest?, node.health.round_trip())))
            .reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)))
    }

    /// Returns the nodes without a connection, one bit each.
    pub(in crate::cluster::coordinator) fn lost(&self) -> u32 {
        self.those(is_lost)
    }

    fn those(&self, are: impl Fn(&Node) -> bool) -> u32 {
        let nodes = (0..).zip(&self.nodes).filter(|(_, node)| are(node));
        nodes.fold(0, |bits, (at, _)| bits | 1 << at)
    }

    /// Whether at least `needed` of `nodes` have answered a message after `since`.
    pub(in crate::cluster::coordinator) fn has_heard(
        &self,
        nodes: u32,
        needed: u32,
        since: Instant,
    ) -> bool {
        let ours = (0..).zip(&self.nodes).filter(|(at, _)| nodes & 1 << at != 0);
        let heard = ours.filter(|(_, node)| node.health.last_answer() > Some(since));
        heard.count() as u32 >= needed.max(1)
    }

    /// Returns why `node` has not answered, which may not even have been sent a message.
    pub(in crate::cluster::coordinator) fn why_silent(&self, node: u32) -> Cause {
        match self.nodes[node as usize].link {
            _ if self.is_apart() => Cause::Nodes,
            LinkState::Down(cause) | LinkState::Refused(cause) => cause,
            LinkState::Dialed => Cause::Down,
            LinkState::Opening | LinkState::Greeted | LinkState::Up => Cause::Timeout,
        }
    }

    /// As [`why_silent`](Self::why_silent), for the current operation, which may have time left.
    pub(in crate::cluster::coordinator) fn why_missing(&self, node: u32) -> Cause {
        match self.why_silent(node) {
            Cause::Timeout if !self.is_past((1, 1)) => Cause::Pending,
            // The request did not have its turn in time.
            Cause::Timeout if self.current.sent == 0 && self.clock.is_set() => Cause::Busy,
            cause => cause,
        }
    }

    /// Whether so many nodes refuse this client that no quorum is possible.
    pub(in crate::cluster::coordinator) fn has_no_quorum(&self) -> bool {
        let nodes = 0..self.nodes.len() as u32;
        let left = nodes.filter(|&node| self.why_silent(node) != Cause::Auth).count();
        self.is_apart() || left < self.config.quorum.read.min(self.config.quorum.write) as usize
    }

    /// Returns when all connected nodes accept every new version. For a moment after its start, a
    /// node refuses some, since it may have forgotten writes that it acknowledged. Nodes whose
    /// clock is far off are ignored.
    pub(in crate::cluster::coordinator) fn warm_at(&self, now: Now) -> Option<Instant> {
        let wall_ms = self.clock.wall_ms(now);
        let cold = self.nodes.iter().filter(|node| node.link == LinkState::Up);
        let left_ms =
            cold.filter_map(|node| node.allowed?.floor_ms.saturating_add(1).checked_sub(wall_ms));
        let left_ms =
            left_ms.filter(|left_ms| *left_ms <= self.limits.drift_ms.saturating_mul(2)).max()?;
        (left_ms > 0).then(|| now.instant + Duration::from_millis(left_ms))
    }

    pub(in crate::cluster::coordinator) fn health(&self) -> Vec<NodeHealth> {
        let health = |node: &Node| NodeHealth {
            state: match node.link {
                _ if self.is_apart() => NodeState::Down,
                LinkState::Down(_) | LinkState::Dialed | LinkState::Refused(_) => NodeState::Down,
                LinkState::Up if !node.health.is_open() && !node.silence.is_silent => NodeState::Up,
                LinkState::Up | LinkState::Greeted | LinkState::Opening => NodeState::Suspect,
            },
            round_trip: node.health.round_trip(),
        };
        self.nodes.iter().map(health).collect()
    }

    /// Returns the nodes that can be sent a greeting.
    pub(in crate::cluster::coordinator) fn linked(&self) -> Vec<u32> {
        (0..).zip(&self.nodes).filter(|(_, node)| node.link.is_there()).map(|(at, _)| at).collect()
    }

    /// Returns the nodes that refused this client because of its list of nodes and have no message
    /// in flight.
    pub(in crate::cluster::coordinator) fn refusing(&self) -> Vec<u32> {
        let is_idle =
            |node: &Node| node.link == LinkState::Refused(Cause::Nodes) && node.in_flight == 0;
        (0..).zip(&self.nodes).filter(|(_, node)| is_idle(node)).map(|(at, _)| at).collect()
    }

    /// Returns how long to wait for the answer to the next greeting: longer each time, so that it
    /// succeeds on slow connections too.
    pub(in crate::cluster::coordinator) fn greeting_patience(&mut self, node: u32) -> Duration {
        let state = &mut self.nodes[node as usize];
        let patience = GREETING_PATIENCE * (1 << state.greetings.min(GREETING_DOUBLINGS_MAX));
        state.greetings += 1;
        patience
    }

    /// Whether `node` has not answered its greeting and no probe will send another one.
    pub(in crate::cluster::coordinator) fn wants_greeting(&self, node: u32) -> bool {
        let state = &self.nodes[node as usize];
        state.link == LinkState::Greeted && !state.health.is_open()
    }

    /// Returns a node that is due for a probe, and records the probe.
    pub(in crate::cluster::coordinator) fn take_probe(&mut self) -> Option<u32> {
        let now = self.now.instant;
        let is_due = |node: &Node| {
            node.link.is_there() && node.health.probe_at().is_some_and(|at| at <= now)
        };
        let at = self.nodes.iter().position(is_due)?;
        self.nodes[at].health.probing();
        Some(at as u32)
    }

    /// Returns when a probe is due next, or [`watch_links`](Self::watch_links).
    pub(in crate::cluster::coordinator) fn next_probe(&self) -> Option<Instant> {
        let linked = self.nodes.iter().filter(|node| node.link.is_there());
        let probes = linked.filter_map(|node| node.health.probe_at());
        probes.chain(self.nodes.iter().filter_map(|node| node.silence.due)).min()
    }
}

const fn is_lost(node: &Node) -> bool {
    matches!(node.link, LinkState::Down(_))
}

/// How long to wait for the answer to the first greeting. The time doubles with each further one.
const GREETING_PATIENCE: Duration = Duration::from_millis(250);

/// The maximum number of doublings, which gives four seconds.
const GREETING_DOUBLINGS_MAX: u32 = 4;
