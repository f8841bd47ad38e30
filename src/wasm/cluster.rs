//! The exports of a cluster's client, for `src/ts/cluster/client/coordinator.ts`.
//!
//! The module never calls JavaScript. TypeScript has the connections, timers and Promises. It
//! reports events with the time, processes the result, and takes the frames for each node at the
//! end of the turn of its event loop.
//!
//! The result of a call has the outcomes of requests ([`TurnWriter`]), then:
//! 1. flags: close this connection (1), the node has accepted the greeting (2), close all
//!    connections because the other clients have other nodes configured (4);
//! 2. the time of the next call;
//! 3. the longest timeout of an operation;
//! 4. the nodes to connect to at once, and those whose links need a check, one bit each;
//! 5. for each node, the number of bytes to send.

use alloc::vec::Vec;
use core::time::Duration;

use wasm_bindgen::prelude::wasm_bindgen;

use crate::cluster::coordinator::link::{
    ALONE_WITH_PUSHES, KEEP_MS, LinkReport, NodeLink, ORDERED, ReplyReader, SentMessage,
};
use crate::cluster::wire::{self, KnownNodes, Version};
use crate::cluster::{
    Action, ClientRequest, Config, Consistency, Coordinator, Input, LoadLease, Now, Output, Purpose,
};
use crate::time::Instant;

use super::client_config;
use super::turn_writer::{DROP, END, NANOS_PER_MS, TurnWriter};

/// A client of a cluster, without its connections.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ClientCore {
    coordinator: Coordinator,
    links: Vec<NodeLink>,
    /// The configuration epoch in greetings.
    epoch: u64,
    is_near: bool,
    /// The list of nodes after a greeting: their ids, and a hash of how keys are distributed.
    known: (Vec<u8>, u64),
}

#[wasm_bindgen]
impl ClientCore {
    /// Returns a client with this configuration (`client_config.rs`); `None` if it is invalid.
    pub fn open(numbers: &[f64], names: &[u8]) -> Option<Self> {
        let config = client_config::read(numbers, names);
        let (links, epoch, is_near) = (links_of(&config), config.epoch, config.near > 0);
        let mut coordinator = Coordinator::new(config).ok()?;
        coordinator.excuse_stalls();
        let known = coordinator.known();
        Some(Self { coordinator, links, epoch, is_near, known })
    }

    /// Changes to a configuration with a higher epoch. The caller has closed all connections and
    /// opens new ones. Returns nothing if the configuration is invalid; then nothing has changed.
    pub fn reconfigure(
        &mut self,
        instant_ms: f64,
        wall_ms: f64,
        numbers: &[f64],
        names: &[u8],
    ) -> Vec<u8> {
        let (now, config) = (now(instant_ms, wall_ms), client_config::read(numbers, names));
        let (links, epoch, is_near) = (links_of(&config), config.epoch, config.near > 0);
        if self.coordinator.reconfigure(now, config).is_err() {
            return Vec::new();
        }
        self.known = self.coordinator.known();
        (self.links, self.epoch, self.is_near) = (links, epoch, is_near);
        self.turn(now, LinkReport::default())
    }

    /// Starts a request. The values of `kind` are: 0 to 2 read from one replica, a quorum or all; 3
    /// store; 4 delete; 5 touch; 6 clear a namespace; 7 read or get the lease to load; 8 store a
    /// loaded value; 9 return the lease; 10 renew it. For 8 to 10, `key` starts with the version of
    /// the lease. With `flags`, 7 ends with a miss if another client has the lease.
    #[expect(clippy::too_many_arguments, reason = "numbers cost nothing in a call, objects do")]
    pub fn ask(
        &mut self,
        instant_ms: f64,
        wall_ms: f64,
        kind: u32,
        id: f64,
        timeout_ms: f64,
        ttl_ms: f64,
        flags: u32,
        key: Vec<u8>,
        value: Vec<u8>,
    ) -> Vec<u8> {
        let now = now(instant_ms, wall_ms);
        let ttl = millis(ttl_ms);
        let action = match kind {
            0 => Action::Get { key, consistency: Consistency::One },
            1 => Action::Get { key, consistency: Consistency::Quorum },
            2 => Action::Get { key, consistency: Consistency::All },
            3 => Action::Put { key, value, flags, ttl },
            4 => Action::Delete { key },
            5 => Action::Touch { key, ttl },
            6 => Action::Clear { namespace: key },
            7 => Action::Load { key },
            8 => Action::Fill { ticket: ticket(&key), value, flags, ttl },
            9 => Action::Release { key: ticket(&key).key },
            _ => Action::Renew { key: ticket(&key).key },
        };
        let request = ClientRequest { id: id as u64, timeout: millis(timeout_ms), action };
        self.coordinator.handle_as(now, Input::Request(request), flags == 0);
        self.turn(now, LinkReport::default())
    }

    /// Reports an event of the connection to `node`. The values of `kind` are: 0 only time has
    /// passed; 1 it is open, `number` is its kind and `status` the nodes with its address, one bit
    /// each; 2 it was lost or failed, and is restored on request if `number` is 1; 3 the node
    /// refuses the token; 4 the send buffer is full (`number` 1) or no longer; 5 bytes arrived in
    /// order; 6 pushes arrived separately; 7 the frame `number` has the result `status`.
    #[expect(clippy::too_many_arguments, reason = "numbers cost nothing in a call, objects do")]
    pub fn tell(
        &mut self,
        instant_ms: f64,
        wall_ms: f64,
        kind: u32,
        node: u32,
        number: u32,
        status: u32,
        bytes: &[u8],
    ) -> Vec<u8> {
        let now = now(instant_ms, wall_ms);
        let Self { coordinator, links, epoch, is_near, .. } = self;
        let mut report = LinkReport::default();
        if let Some(link) = links.get_mut(node as usize) {
            let mut reader = ReplyReader { node, now, coordinator };
            match kind {
                1 => {
                    let pushes = *is_near && number == ALONE_WITH_PUSHES;
                    let greeting = wire::Request::Hello { epoch: *epoch, pushes };
                    link.connect(number, status, (number != ORDERED).then_some(greeting));
                    coordinator.handle(now, Input::Up { node });
                }
                2 => {
                    *link = NodeLink::new();
                    let is_kept = number == 1;
                    let lost = if is_kept { Input::Lost { node } } else { Input::Down { node } };
                    coordinator.handle(now, lost);
                }
                3 => coordinator.handle(now, Input::Stranger { node }),
                4 => coordinator.handle(now, Input::Congested { node, is_full: number == 1 }),
                5 => report = link.receive(&mut reader, bytes),
                6 => reader.pushes(bytes),
                7 => report = link.take_answer(&mut reader, number, status, bytes),
                _ => coordinator.handle(now, Input::Wake),
            }
        }
        self.turn(now, report)
    }

    /// Returns the next frame for `node`; empty if there is none.
    pub fn take(&mut self, node: u32) -> Vec<u8> {
        self.links.get_mut(node as usize).and_then(NodeLink::take_frame).unwrap_or_default()
    }

    /// Whether the link to `node` has owed a reply for seconds.
    #[wasm_bindgen(js_name = isSilent)]
    pub fn is_silent(&self, node: u32) -> bool {
        self.coordinator.is_silent(node)
    }

    /// Returns why `node` does not count although it answers; empty if it does.
    pub fn conflict(&self, node: u32) -> Vec<u8> {
        self.coordinator.conflict(node).unwrap_or_default()
    }

    /// Whether the near copy of `key` is valid now. If `version` is not empty, the copy must have
    /// it.
    #[wasm_bindgen(js_name = nearHas)]
    pub fn near_has(&self, instant_ms: f64, wall_ms: f64, key: &[u8], version: &[u8]) -> bool {
        let known = self.coordinator.near_version(now(instant_ms, wall_ms), key);
        known.is_some_and(|known| version.is_empty() || version == known.to_bytes())
    }

    /// Returns the numbers of the nodes that hold `key`, the preferred one first.
    pub fn replicas(&self, key: &[u8]) -> Vec<u8> {
        self.coordinator.replicas(key).into_iter().map(|node| node as u8).collect()
    }

    /// Returns when all connected nodes will accept every write; then for each node its state, why
    /// it has not answered, and its response time in milliseconds.
    pub fn health(&self, instant_ms: f64, wall_ms: f64) -> Vec<f64> {
        let warm_at = self.coordinator.warm_at(now(instant_ms, wall_ms));
        let mut health = Vec::new();
        health.push(warm_at.map_or(0.0, to_ms));
        for (node, seen) in (0..).zip(self.coordinator.nodes()) {
            let silent = self.coordinator.why_silent(node);
            let round_trip = to_ms(Instant::from_nanos(seen.round_trip.as_nanos() as u64));
            health.extend([f64::from(seen.state as u8), f64::from(silent as u8), round_trip]);
        }
        health
    }

    /// Returns the statistics in the order of `Stats`; exact up to 2⁵³.
    pub fn stats(&self) -> Vec<f64> {
        let stats = self.coordinator.stats();
        let counts = [
            stats.reads,
            stats.widened,
            stats.repairs,
            stats.blocking_repairs,
            stats.failovers,
            stats.hedges,
            stats.hints,
            stats.second_rounds,
            stats.busy,
        ];
        counts.iter().map(|&count| count as f64).collect()
    }
}

impl ClientCore {
    /// Takes all outputs of the coordinator. Messages are added to the frames of their nodes; the
    /// rest is returned.
    fn turn(&mut self, now: Now, report: LinkReport) -> Vec<u8> {
        let mut writer = TurnWriter::new();
        while let Some(output) = self.coordinator.poll() {
            match output {
                Output::Send { node, id, why, message } => {
                    let sent = SentMessage { id, is_hello: why == Purpose::Hello, ends: 0 };
                    let (ids, spread) = &self.known;
                    // A client that other nodes refuse must not lock out the others here.
                    let keep_ms = if self.coordinator.is_apart() { 0 } else { KEEP_MS };
                    let known = KnownNodes { ids, spread: *spread, keep_ms };
                    let link = self.links.get_mut(node as usize);
                    if link.is_none_or(|link| link.add(sent, &message, &known).is_err()) {
                        self.coordinator.handle(now, Input::Failed { node, id });
                    }
                }
                Output::Done { id, outcome } => {
                    let is_pushed_to = |node: u32| {
                        self.links.get(node as usize).is_some_and(NodeLink::is_pushed_to)
                    };
                    writer.outcome(id, &outcome, is_pushed_to);
                }
                Output::Drop { key } => {
                    writer.byte(DROP);
                    writer.bytes(&key);
                }
            }
        }
        writer.byte(END);
        let is_apart = self.coordinator.is_apart();
        let flags = [report.is_over(), report.is_proven, is_apart];
        writer.byte((0..).zip(flags).fold(0, |bits, (at, flag)| bits | u8::from(flag) << at));
        writer.number(self.coordinator.deadline().map_or(f64::INFINITY, to_ms));
        writer.span(self.coordinator.longest());
        writer.word(self.coordinator.take_dials());
        writer.word(self.coordinator.take_checks());
        for link in &self.links {
            writer.word(link.pending_bytes() as u32);
        }
        writer.finish()
    }
}

fn links_of(config: &Config) -> Vec<NodeLink> {
    config.nodes.iter().map(|_| NodeLink::new()).collect()
}

/// Returns the current time. NaN and negative values become zero, since casts saturate.
fn now(instant_ms: f64, wall_ms: f64) -> Now {
    let instant = Instant::from_nanos((instant_ms * NANOS_PER_MS) as u64);
    Now { instant, wall_ms: wall_ms as u64 }
}

fn to_ms(at: Instant) -> f64 {
    at.as_nanos() as f64 / NANOS_PER_MS
}

/// Converts a duration. NaN and negative values become zero, and infinity is longer than any node
/// allows.
fn millis(ms: f64) -> Duration {
    Duration::from_millis(ms as u64)
}

/// Returns the lease in `bytes`: its version, then its key.
fn ticket(bytes: &[u8]) -> LoadLease {
    let (version, key) = bytes.split_first_chunk().unwrap_or((&[0; 16], &[]));
    LoadLease { key: key.to_vec(), version: Version::from_bytes(*version) }
}
