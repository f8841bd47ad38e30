//! The messages between the coordinator and the nodes.
//!
//! Operations send messages with [`Exchange::send`] and get the answers with the index of the
//! replica and a tag. What an answer says about the clock, the version or the health of its node is
//! recorded here.
//!
//! The number and size of messages in flight to a node are limited ([`Node::is_busy`]). Beyond
//! that, a message fails at once with [`Cause::Busy`].

mod links;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::config::Config;
use super::event::{Cause, Hit, Output, Purpose, Stats};
use super::health::{Budget, SeededRandom};
use super::node::{LinkState, Node, NodeLimits, bytes_of};
use super::window::WINDOW_START;
use crate::cluster::clock::{HybridClock, Now};
use crate::cluster::near::{NearCache, NearCopy, ReadStamp};
use crate::cluster::replica::namespace_of;
use crate::cluster::rules::Rule;
use crate::cluster::wire::{DIGEST_VALUE_BYTES_MAX, Push, ReplicaRecord, Reply, Request, Version};
use crate::index::{Sequence, sort_few};
use crate::time::Instant;

use links::NodeListAgreement;

/// The state that all operations share.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) config: Config,
    pub(super) now: Now,
    pub(super) clock: HybridClock,
    pub(super) budget: Budget,
    pub(super) stats: Stats,
    pub(super) limits: Limits,
    /// Which copies may still be used.
    pub(super) near: NearCache<Version>,
    /// The timing of the operation that is handled now.
    pub(super) current: OperationTime,
    /// When the client's last stall ended, and how long it was.
    pub(super) stall: (Instant, Duration),
    nodes: Vec<Node>,
    pending: Sequence<Pending>,
    /// The weight of all nodes.
    weight: u64,
    /// The mean length of the values that were read last.
    read_bytes: usize,
    outputs: VecDeque<Output>,
    /// Messages that were dropped because the node refused the greeting.
    refused: Vec<(u32, u64, Cause)>,
    /// The nodes to reconnect to, one bit each.
    dials: u32,
    /// The nodes whose links need a check, one bit each.
    checks: u32,
    agreement: NodeListAgreement,
    random: SeededRandom,
    wants_time: bool,
}

/// The start and timeout of an operation, and the ids of its messages.
#[derive(Debug, Clone, Copy)]
pub(super) struct OperationTime {
    /// The id before that of its first message. The messages of an operation have consecutive ids.
    pub(super) base: u64,
    pub(super) sent: u64,
    pub(super) started: Now,
    pub(super) timeout: Duration,
    /// How often a stall of the client has moved `started`.
    pub(super) extensions: u8,
}

impl OperationTime {
    pub(super) const fn new(operation: u64, started: Now, timeout: Duration) -> Self {
        Self { base: operation * MESSAGES_MAX, sent: 0, started, timeout, extensions: 0 }
    }

    /// Starts the timeout again.
    pub(super) const fn restart(&mut self, now: Now) {
        (self.started, self.extensions) = (now, 0);
    }
}

#[derive(Debug)]
struct Pending {
    node: u32,
    is_hello: bool,
    to: Correlation,
    sent: Now,
    bytes: usize,
    weight: u64,
    /// The load of the node with this message.
    load: usize,
    timeout: Duration,
}

/// Identifies a message within its operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Correlation {
    /// The index of the replica or of the hint.
    pub(super) index: u32,
    /// Distinguishes messages to the same replica, by round or by type.
    pub(super) tag: u8,
}

#[derive(Debug)]
pub(super) struct Completion {
    pub(super) operation: u64,
    pub(super) to: Correlation,
    pub(super) result: Result<Reply, Cause>,
}

impl Exchange {
    pub(super) fn new(config: Config) -> Self {
        let now = Now { instant: Instant::ORIGIN, wall_ms: 0 };
        Self {
            now,
            clock: HybridClock::new(config.writer),
            budget: Budget::default(),
            stats: Stats::default(),
            limits: Limits::of(&config),
            near: near_cache(&config),
            current: OperationTime::new(0, now, Duration::ZERO),
            stall: (now.instant, Duration::ZERO),
            nodes: config.nodes.iter().map(|_| Node::new()).collect(),
            pending: Sequence::default(),
            weight: 0,
            read_bytes: 0,
            outputs: VecDeque::new(),
            refused: Vec::new(),
            dials: 0,
            checks: 0,
            agreement: NodeListAgreement::default(),
            random: SeededRandom::new(config.seed),
            wants_time: false,
            config,
        }
    }

    /// Sends `message` for the current operation.
    ///
    /// # Errors
    /// Why the message cannot be sent.
    pub(super) fn send(
        &mut self,
        node: u32,
        to: Correlation,
        why: Purpose,
        message: Request,
    ) -> Result<(), Cause> {
        let is_hello = why == Purpose::Hello;
        let is_allowed = self.is_allowed(node, why, &message);
        let widest = self.nodes.iter().fold(WINDOW_START, |most, node| most.max(node.window.size));
        let state = &mut self.nodes[node as usize];
        match state.link {
            _ if self.agreement.is_apart && !is_hello => return Err(Cause::Nodes),
            LinkState::Down(cause) => return Err(cause),
            LinkState::Refused(cause) if !is_hello => return Err(cause),
            _ if !is_allowed => return Err(Cause::Refused),
            _ => {}
        }
        let bytes = bytes_of(&message);
        if state.is_busy(bytes, widest) && !is_hello {
            self.stats.busy += 1;
            return Err(if state.link == LinkState::Dialed { Cause::Down } else { Cause::Busy });
        }
        self.current.sent += 1;
        debug_assert!(self.current.sent < MESSAGES_MAX, "an operation sends so many at most");
        let id = self.current.base + self.current.sent;
        let is_short = self.read_bytes <= DIGEST_VALUE_BYTES_MAX;
        let is_read = matches!(message, Request::Get { digest, .. } if !digest || is_short);
        let weight = (MESSAGE_BYTES + if is_read { self.read_bytes } else { bytes }) as u64;
        let output = Output::Send { node, id, why, message };
        (state.in_flight, state.bytes) = (state.in_flight + 1, state.bytes + bytes);
        (state.weight, self.weight) = (state.weight + weight, self.weight + weight);
        let load = state.load(self.pending.len() + 1, self.weight);
        let (sent, timeout) = (self.now, self.current.timeout);
        self.pending.push(id, Pending { node, is_hello, to, sent, bytes, weight, load, timeout });
        if (state.link == LinkState::Up && !state.silence.is_silent) || is_hello {
            self.outputs.push_back(output);
        } else {
            state.queue.push((id, output));
        }
        Ok(())
    }

    /// Handles an answer and records what it says about its node. Returns `None` if no operation
    /// waits for it.
    pub(super) fn settle(
        &mut self,
        node: u32,
        id: u64,
        result: Result<Reply, Cause>,
    ) -> Option<Completion> {
        self.link_heard(node, id, result.as_ref().ok());
        let state = self.nodes.get_mut(node as usize)?;
        if self.pending.get(id).is_none_or(|pending| pending.node != node) {
            if result.is_ok() && state.link == LinkState::Up {
                state.window.answered_too_late(state.load(self.pending.len(), self.weight));
            }
            return None;
        }
        let Pending { to, sent, is_hello, load, timeout, .. } = self.take_pending(id)?;
        let (is_reply, round_trip) = (result.is_ok(), self.now.since(sent));
        let state = &mut self.nodes[node as usize];
        let (resumed, stall) = self.stall;
        match &result {
            Ok(Reply::Busy) => {}
            // The answer has mostly waited for the client.
            Ok(_) if sent.instant < resumed && round_trip < stall + stall => {
                state.health.answered(self.now.instant, state.health.round_trip());
            }
            Ok(_) => {
                state.health.answered(self.now.instant, round_trip);
                if !is_hello {
                    state.window.answered(load, round_trip, timeout);
                }
            }
            Err(_) => state.health.failed(self.now.instant, &mut self.random),
        }
        if let Ok(reply) = &result {
            self.learn(node, reply, round_trip);
        }
        let result = result.and_then(|reply| match refusal(&reply) {
            Some(cause) => Err(cause),
            None => Ok(reply),
        });
        // Only `Reply::Hello` accepts a greeting. Any other answer refuses it, except that a node
        // which has accepted one before may be overloaded.
        let is_up = self.nodes[node as usize].link == LinkState::Up;
        let is_passing = is_up && matches!(result, Ok(Reply::Hello { .. }) | Err(Cause::Busy));
        let is_refused = is_hello && !is_passing;
        if is_reply && (is_refused || matches!(result, Err(Cause::Epoch | Cause::Nodes))) {
            let cause = result.as_ref().err().copied();
            self.link_refused(node, cause.unwrap_or(Cause::Refused));
        }
        Some(Completion { operation: id / MESSAGES_MAX, to, result })
    }

    /// Records what a reply says about its node.
    fn learn(&mut self, node: u32, reply: &Reply, round_trip: Duration) {
        if let Reply::Held(ReplicaRecord { value: Some(value), .. }) = reply {
            self.read_bytes = (7 * self.read_bytes + value.len()) / 8;
        }
        match *reply {
            Reply::Hello { wall_ms, max_ttl_ms, max_op_ms, max_drift_ms, floor_ms, .. } => {
                self.link_greeted(node);
                let [ttl, op] = [max_ttl_ms, max_op_ms].map(Duration::from_millis);
                self.take_limits(node, NodeLimits { ttl, op, drift_ms: max_drift_ms, floor_ms });
                self.clock.measure(self.now, node, wall_ms, round_trip, self.limits.drift_ms);
            }
            Reply::Held(ReplicaRecord { version, .. })
            | Reply::Gone { version, .. }
            | Reply::Superseded { version } => {
                if self.is_ahead(version) {
                    self.clock.doubt();
                } else {
                    self.clock.observe(version);
                }
            }
            Reply::Clock { wall_ms } => self.clock.refused(self.now, node, wall_ms, round_trip),
            _ => {}
        }
    }

    /// Whether `version` is higher than any that a node with a correct clock may have.
    pub(super) fn is_ahead(&self, version: Version) -> bool {
        self.clock.is_ahead(self.now, version, self.limits.drift_ms)
    }

    /// Resets the clock, after too many nodes refused a version as too far ahead of theirs.
    pub(super) fn reset_clock(&mut self) {
        self.clock.reset(self.now, self.nodes.len(), self.limits.drift_ms);
        self.wants_time = true;
    }

    /// Requests the time of the nodes if the current time is not precise enough.
    pub(super) fn look_at_clock(&mut self) {
        self.wants_time |= self.clock.wants_time(self.now, self.limits.drift_ms);
    }

    /// Whether to ask the nodes for their time; resets the request.
    pub(super) fn take_wants_time(&mut self) -> bool {
        core::mem::take(&mut self.wants_time)
    }

    /// Keeps what is still valid after a change of nodes: the clock, the outputs for the
    /// application, the random number generator and the statistics. Connections, messages, hints
    /// and near copies are dropped.
    pub(super) fn take_over(&mut self, former: &mut Self) {
        former.outputs.retain(|output| !matches!(output, Output::Send { .. }));
        // The stamps of the former near cache end with the operations that have them.
        former.near.flush();
        former.output_drops();
        former.clock.forget_nodes();
        mem::swap(&mut self.outputs, &mut former.outputs);
        mem::swap(&mut self.clock, &mut former.clock);
        mem::swap(&mut self.random, &mut former.random);
        mem::swap(&mut self.budget, &mut former.budget);
        (self.stats, self.wants_time) = (former.stats, former.wants_time);
    }

    /// Removes the messages of an operation that ends. Unanswered ones count as failures of their
    /// nodes.
    pub(super) fn abandon(&mut self, operation: u64) {
        for node in self.forget(operation * MESSAGES_MAX) {
            self.blame(node);
        }
    }

    /// Removes the messages of the current operation before it sends new ones, so that a late
    /// answer is not mistaken for a new one. They do not count as failures.
    pub(super) fn forget_messages(&mut self) {
        self.forget(self.current.base);
    }

    /// Removes the messages with ids from `base` and returns their nodes.
    fn forget(&mut self, base: u64) -> Vec<u32> {
        let ids: Vec<u64> = self.pending.numbers(base..base + MESSAGES_MAX).collect();
        let mut nodes = Vec::new();
        for id in ids {
            if let Some(pending) = self.take_pending(id) {
                self.nodes[pending.node as usize].unqueue(id);
                nodes.push(pending.node);
            }
        }
        nodes
    }

    fn take_pending(&mut self, id: u64) -> Option<Pending> {
        let pending = self.pending.remove(id)?;
        let state = &mut self.nodes[pending.node as usize];
        (state.in_flight, state.bytes) = (state.in_flight - 1, state.bytes - pending.bytes);
        (state.weight, self.weight) = (state.weight - pending.weight, self.weight - pending.weight);
        Some(pending)
    }

    /// Whether an operation has unanswered messages.
    pub(super) fn is_waiting(&self, operation: u64) -> bool {
        let base = operation * MESSAGES_MAX;
        self.pending.numbers(base..base + MESSAGES_MAX).next().is_some()
    }

    pub(super) fn pop(&mut self) -> Option<Output> {
        let output = self.outputs.pop_front()?;
        if let Output::Send { node, id, .. } = output {
            self.nodes[node as usize].silence.last_sent = Some(id);
        }
        Some(output)
    }

    pub(super) fn push(&mut self, output: Output) {
        self.outputs.push_back(output);
    }

    pub(super) fn in_flight(&self) -> usize {
        self.pending.len()
    }

    pub(super) fn wall_ms(&self) -> u64 {
        self.clock.wall_ms(self.now)
    }

    pub(super) fn tick(&mut self) -> Version {
        self.clock.tick(self.now)
    }

    /// Returns a version for a value that is loaded from now on: dated back by what the clocks of
    /// two clients may differ, but above `known` and above the floors that `replicas` started with,
    /// once these have passed. It is never above [`Exchange::tick`].
    pub(super) fn tick_back(&mut self, known: Version, replicas: &[u32]) -> Version {
        // A deadline is at most the longest TTL after the version, so that one is shortened.
        let room_ms = self.limits.ttl.as_millis() as u64 / 16;
        let back_ms = self.limits.drift_ms.saturating_mul(2).min(room_ms);
        let latest = self.tick();
        let floors =
            replicas.iter().filter_map(|&at| Some(self.nodes[at as usize].allowed?.floor_ms));
        let passed = floors.filter(|&floor_ms| floor_ms < latest.ms()).map(|floor_ms| floor_ms + 1);
        let earliest_ms = passed.fold(self.wall_ms().saturating_sub(back_ms), u64::max);
        Version::new(earliest_ms, 0, 0).max(known).nudged(latest).min(latest)
    }

    /// Returns when the fraction `part` / `of` of the current operation's timeout has passed.
    pub(super) fn part(&self, (part, of): (u32, u32)) -> Instant {
        self.current.started.instant + self.share(part, of)
    }

    /// Whether that fraction has passed by either clock.
    pub(super) fn is_past(&self, (part, of): (u32, u32)) -> bool {
        self.now.since(self.current.started) >= self.share(part, of)
    }

    /// Returns that fraction of the timeout.
    fn share(&self, part: u32, of: u32) -> Duration {
        let nanos = self.current.timeout.as_nanos() as u64;
        Duration::from_nanos(nanos / u64::from(of) * u64::from(part))
    }

    /// Returns after how long a replica counts as late in the current operation: a quarter of the
    /// timeout, two thirds while most nodes are loaded, or half as long again as the median node
    /// takes. Otherwise reads would ask one more replica just when the connections are full.
    pub(super) fn replica_timeout(&self) -> Duration {
        let least = if self.is_crowded() { self.share(2, 3) } else { self.share(1, 4) };
        let least_us = least.as_secs() * 1_000_000 + u64::from(least.subsec_micros());
        let times = self.nodes.iter().map(|node| u64::from(node.health.mean_us) * 3 / 2);
        let slow = times.filter(|&us| us > least_us);
        let slower = |us: u64| slow.clone().filter(|&other| other >= us).count();
        let median = slow.clone().filter(|&us| 2 * slower(us) > self.nodes.len()).max();
        // The times may be those of a client that was blocked, so some is left for another replica.
        median.map_or(least, |us| Duration::from_micros(us).min(self.share(7, 8)))
    }

    pub(super) fn below(&mut self, limit: u64) -> u64 {
        self.random.below(limit)
    }
}

/// Returns why a reply is a refusal.
fn refusal(reply: &Reply) -> Option<Cause> {
    match reply {
        Reply::Busy => Some(Cause::Busy),
        Reply::Epoch { .. } => Some(Cause::Epoch),
        Reply::Refused { reason } => {
            let word = reason.split(|&byte| byte == b' ').next().unwrap_or_default();
            Some(match word {
                b"NOAUTH" | b"WRONGPASS" | b"NOPERM" => Cause::Auth,
                b"NODES" => Cause::Nodes,
                _ => Cause::Refused,
            })
        }
        _ => None,
    }
}

/// About how long a message and its answer are without a value.
const MESSAGE_BYTES: usize = 128;

/// The range of message ids of one operation, which sends fewer messages.
pub(super) const MESSAGES_MAX: u64 = 1 << 16;

/// The limits of the nodes: of each one, and for the whole cluster.
///
/// A single node does not limit the requests of a client: the cluster's limit is what enough nodes
/// allow for a quorum of any key. A node with a lower limit gets no request above it, and counts as
/// having refused it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) ttl: Duration,
    pub(super) read: Duration,
    pub(super) write: Duration,
    pub(super) drift_ms: u64,
}

impl Limits {
    /// Returns the limits that apply until the nodes have sent theirs.
    const fn of(config: &Config) -> Self {
        let Config { max_ttl: ttl, max_op, .. } = *config;
        Self { ttl, read: max_op, write: max_op, drift_ms: DRIFT_MS }
    }
}

impl Exchange {
    /// Records the limits of a node, and sends the messages that waited for them.
    fn take_limits(&mut self, node: u32, allowed: NodeLimits) {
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
    fn is_allowed(&self, node: u32, why: Purpose, message: &Request) -> bool {
        let Some(allowed) = self.nodes[node as usize].allowed else { return true };
        // Greetings and hints have timeouts of their own, which are short.
        let is_ours = matches!(why, Purpose::Hello | Purpose::Hint);
        (is_ours || self.current.timeout <= allowed.op) && !allowed.is_too_long(message)
    }

    /// Computes the limits for requests. O(n log n) for a few nodes.
    fn share_limits(&mut self) {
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

/// The near cache of a coordinator: what it learns from pushes and reads.
impl Exchange {
    pub(super) fn take_push(&mut self, node: u32, push: &Push) {
        let now = self.now.instant;
        match push {
            Push::Invalidate { key, version, seq } => {
                self.near.pushed_write(now, node, *seq, key, *version);
            }
            Push::Clear { namespace, version, seq } => {
                self.near.pushed_clear(now, node, *seq, namespace, *version);
            }
        }
    }

    /// Whether the near cache may keep what a read has found.
    pub(super) fn keep(&mut self, ticket: ReadStamp, key: &[u8], hit: &Hit) -> bool {
        let Hit { version, expires_at_ms, node, .. } = *hit;
        self.near.fill(self.now.instant, ticket, NearCopy { key, version, expires_at_ms, node })
    }

    /// Returns the version of the near copy of `key`, if it is valid at `now`. The deadline can
    /// only be checked with a precise clock, since no node is asked.
    pub(super) fn near_version(&self, now: Now, key: &[u8]) -> Option<Version> {
        let version = self.near.version(now.instant, self.clock.wall_ms(now), key)?;
        self.clock.is_precise(self.limits.drift_ms).then_some(version)
    }

    /// Tells the application which near copies to drop.
    pub(super) fn output_drops(&mut self) {
        while let Some(key) = self.near.pop_dropped() {
            self.outputs.push_back(Output::Drop { key: key.to_vec() });
        }
    }
}

fn near_cache(config: &Config) -> NearCache<Version> {
    let (nodes, rules) = (config.nodes.len(), config.rules);
    let hash_key = [config.seed, config.writer];
    let mut near = NearCache::new(nodes, config.near, config.near_life, hash_key, namespace_of);
    near.leave_out(!rules.holds(Rule::NearVoid), !rules.holds(Rule::NearGap));
    near
}
