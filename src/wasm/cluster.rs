//! The exports of a cluster's client, for `src/ts/cluster/client/quorum/coordinator.ts`.
//!
//! The module never calls JavaScript. TypeScript has the connections, timers and Promises. It
//! reports events with the time, processes the result, and takes the frames for each node at the
//! end of the turn of its event loop.
//!
//! The result of a call has the outcomes of requests ([`TurnWriter`]), then:
//! 1. the flags [`IS_OVER`], [`IS_PROVEN`], [`IS_APART`] and [`HAS_WARNING`];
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
    Action, ClientRequest, Config, Consistency, Coordinator, Input, LoadLease, NodeConfig, Now,
    Output, Purpose, Quorum, ReadRepair, ReplaceKind, Stats,
};
use crate::time::Instant;

use super::turn_writer::{DROP, END, NANOS_PER_MS, TurnWriter};

// The requests of `ClientCore::ask`.

/// Reads from one replica.
const READ_ONE: u32 = 0;
/// Reads from a quorum.
const READ_QUORUM: u32 = 1;
/// Reads from all replicas.
const READ_ALL: u32 = 2;
const PUT: u32 = 3;
const DELETE: u32 = 4;
const TOUCH: u32 = 5;
/// Clears the namespace `key`.
const CLEAR: u32 = 6;
/// Reads, or gets the lease to load.
const LOAD: u32 = 7;
/// Stores a loaded value. From here on, `key` starts with the version of the lease.
const FILL: u32 = 8;
const RELEASE: u32 = 9;
const RENEW: u32 = 10;
/// Asks whether a lease is current. `value` is the instant at which it was granted, a double.
const CHECK: u32 = 11;
/// Gets the lease of a missing key, or a miss if that is taken. With `flags`, in one round trip.
const CLAIM: u32 = 12;
/// Names the marker of an entry that is written; `key` starts with its version. No outcome.
const NOTE_MARKER: u32 = 13;

// The events of `ClientCore::tell`.

/// Only time has passed.
const WAKE: u32 = 0;
/// The connection is open. `number` is its kind, `status` has a bit for each of its nodes.
const UP: u32 = 1;
/// It was lost or has failed. If `number` is 1, it is restored on request.
const DOWN: u32 = 2;
/// The node refuses the token.
const REFUSED: u32 = 3;
/// The send buffer is full (`number` is 1), or no longer.
const FULL: u32 = 4;
/// Bytes have arrived in order.
const RECEIVED: u32 = 5;
/// Pushes have arrived separately.
const PUSHED: u32 = 6;
/// The frame `number` has the result `status`.
const FRAME_DONE: u32 = 7;

/// Flag: close this connection.
const IS_OVER: u8 = 1;
/// Flag: the node has accepted the greeting.
const IS_PROVEN: u8 = 2;
/// Flag: close all connections, because other clients have other nodes configured.
const IS_APART: u8 = 4;
/// Flag: there is a warning to take.
const HAS_WARNING: u8 = 8;

const REPAIR_BLOCKING: u64 = 0;
const REPAIR_ASYNC: u64 = 1;
const REPAIR_OFF: u64 = 2;

const REPLACE_LOAD: u32 = 0;
const REPLACE_EXPIRE: u32 = 1;
const REPLACE_MARKER: u32 = 2;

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
    /// Returns a client with this configuration ([`read_config`]); `None` if it is invalid.
    pub fn open(numbers: &[f64], names: &[u8]) -> Option<Self> {
        let config = read_config(numbers, names);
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
        let (now, config) = (now(instant_ms, wall_ms), read_config(numbers, names));
        let (links, epoch, is_near) = (links_of(&config), config.epoch, config.near > 0);
        if self.coordinator.reconfigure(now, config).is_err() {
            return Vec::new();
        }
        self.known = self.coordinator.known();
        (self.links, self.epoch, self.is_near) = (links, epoch, is_near);
        self.turn(now, LinkReport::default())
    }

    /// Starts a request; `kind` is one of the constants above.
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
        let (id, timeout, ttl) = (id as u64, millis(timeout_ms), millis(ttl_ms));
        let action = match kind {
            READ_ONE => Action::Get { key, consistency: Consistency::One },
            READ_QUORUM => Action::Get { key, consistency: Consistency::Quorum },
            READ_ALL => Action::Get { key, consistency: Consistency::All },
            PUT => Action::Put { key, value, flags, ttl },
            DELETE => Action::Delete { key },
            TOUCH => Action::Touch { key, ttl },
            CLEAR => Action::Clear { namespace: key },
            LOAD => Action::Load { key },
            FILL => Action::Fill { ticket: lease(&key), value, flags, ttl },
            RELEASE => Action::Release { key: lease(&key).key },
            RENEW => Action::Renew { key: lease(&key).key },
            CHECK => {
                let granted_ms = value.first_chunk().copied().map_or(0.0, f64::from_le_bytes);
                self.coordinator.check_lease(now, id, timeout, lease(&key), instant(granted_ms));
                return self.turn(now, LinkReport::default());
            }
            CLAIM => {
                self.coordinator.claim(now, id, timeout, key, flags != 0);
                return self.turn(now, LinkReport::default());
            }
            NOTE_MARKER => {
                let LoadLease { key, version } = lease(&key);
                self.coordinator.note_marker(now, &key, version, timeout);
                return self.turn(now, LinkReport::default());
            }
            _ => unreachable!("unknown request"),
        };
        let request = ClientRequest { id, timeout, action };
        self.coordinator.handle(now, Input::Request(request));
        self.turn(now, LinkReport::default())
    }

    /// Reports an event of the connection to `node`; `kind` is one of the constants above.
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
                UP => {
                    let pushes = *is_near && number == ALONE_WITH_PUSHES;
                    let greeting = wire::Request::Hello { epoch: *epoch, pushes };
                    link.connect(number, status, (number != ORDERED).then_some(greeting));
                    coordinator.handle(now, Input::Up { node });
                }
                DOWN => {
                    *link = NodeLink::new();
                    let is_kept = number == 1;
                    let lost = if is_kept { Input::Lost { node } } else { Input::Down { node } };
                    coordinator.handle(now, lost);
                }
                REFUSED => coordinator.handle(now, Input::Stranger { node }),
                FULL => coordinator.handle(now, Input::Congested { node, is_full: number == 1 }),
                RECEIVED => report = link.receive(&mut reader, bytes),
                PUSHED => reader.report_pushes(bytes),
                FRAME_DONE => report = link.take_answer(&mut reader, number, status, bytes),
                WAKE => coordinator.handle(now, Input::Wake),
                _ => unreachable!("unknown event"),
            }
        }
        self.turn(now, report)
    }

    /// Returns the next frame for `node`; empty if there is none.
    pub fn take(&mut self, node: u32) -> Vec<u8> {
        self.links.get_mut(node as usize).and_then(NodeLink::take_frame).unwrap_or_default()
    }

    /// Whether a reply on the link to `node` has been outstanding for seconds.
    #[wasm_bindgen(js_name = isSilent)]
    pub fn is_silent(&self, node: u32) -> bool {
        self.coordinator.is_silent(node)
    }

    /// Returns why `node` is excluded from quorums although it answers; empty if it is not.
    pub fn conflict(&self, node: u32) -> Vec<u8> {
        self.coordinator.conflict(node).unwrap_or_default()
    }

    /// Returns the next warning for the operator; empty if there is none.
    #[wasm_bindgen(js_name = takeWarning)]
    pub fn take_warning(&mut self) -> Vec<u8> {
        self.coordinator.take_warning().unwrap_or_default()
    }

    /// Whether the near copy of `key` is valid now. If `version` is not empty, the copy must have
    /// it.
    #[wasm_bindgen(js_name = nearHas)]
    pub fn near_has(&self, instant_ms: f64, wall_ms: f64, key: &[u8], version: &[u8]) -> bool {
        let known = self.coordinator.near_version(now(instant_ms, wall_ms), key);
        known.is_some_and(|known| version.is_empty() || version == known.to_bytes())
    }

    /// Returns the corrected time in milliseconds since 1970; 0 until a node has reported it.
    #[wasm_bindgen(js_name = wallMs)]
    pub fn wall_ms(&self, instant_ms: f64, wall_ms: f64) -> f64 {
        let corrected_ms = self.coordinator.wall_ms_at(now(instant_ms, wall_ms));
        if self.coordinator.has_time() { corrected_ms as f64 } else { 0.0 }
    }

    /// Returns the version with which [`FILL`] replaces the entry of the version `held`.
    #[wasm_bindgen(js_name = replacingVersion)]
    pub fn replacing_version(
        &mut self,
        instant_ms: f64,
        wall_ms: f64,
        read_instant_ms: f64,
        read_wall_ms: f64,
        held: &[u8],
        kind: u32,
    ) -> Vec<u8> {
        let kind = match kind {
            REPLACE_LOAD => ReplaceKind::Load,
            REPLACE_EXPIRE => ReplaceKind::Expire,
            REPLACE_MARKER => ReplaceKind::Marker,
            _ => unreachable!("unknown replacement"),
        };
        let (now, read_at) = (now(instant_ms, wall_ms), now(read_instant_ms, read_wall_ms));
        let version = self.coordinator.replacing_version(now, lease(held).version, read_at, kind);
        version.to_bytes().to_vec()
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

    /// Returns the numbers of read repairs, failovers, hedges and hints.
    pub fn stats(&self) -> Vec<f64> {
        let Stats { repairs, failovers, hedges, hints, .. } = self.coordinator.stats();
        [repairs, failovers, hedges, hints].map(|count| count as f64).to_vec()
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
        writer.byte(
            (u8::from(report.is_over()) * IS_OVER)
                | (u8::from(report.is_proven) * IS_PROVEN)
                | (u8::from(self.coordinator.is_apart()) * IS_APART)
                | (u8::from(self.coordinator.has_warning()) * HAS_WARNING),
        );
        writer.number(self.coordinator.deadline().map_or(f64::INFINITY, to_ms));
        writer.span(self.coordinator.longest());
        writer.word(self.coordinator.take_dials());
        writer.word(self.coordinator.take_checks());
        for link in &self.links {
            writer.word(link.pending_bytes() as u32);
        }
        // In a burst, the coordinator holds the values of all writes that wait.
        crate::index::grow_ahead();
        writer.finish()
    }
}

fn links_of(config: &Config) -> Vec<NodeLink> {
    config.nodes.iter().map(|_| NodeLink::new()).collect()
}

/// Returns the current time. NaN and negative values become zero, since casts saturate.
fn now(instant_ms: f64, wall_ms: f64) -> Now {
    Now { instant: instant(instant_ms), wall_ms: wall_ms as u64 }
}

fn instant(ms: f64) -> Instant {
    Instant::from_nanos((ms * NANOS_PER_MS) as u64)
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
fn lease(bytes: &[u8]) -> LoadLease {
    let (version, key) = bytes.split_first_chunk().unwrap_or((&[0; 16], &[]));
    LoadLease { key: key.to_vec(), version: Version::from_bytes(*version) }
}

/// Returns the configuration. The numbers are: four random words; epoch, replicas, read quorum,
/// write quorum, type of read repair, whether to hedge, size of the near cache; the timeout and the
/// maximum TTL in milliseconds; then for each node its weight and the lengths of its id and zone,
/// which follow each other in `names`.
///
/// Missing numbers are read as zero, which [`Config::check`] refuses.
fn read_config(numbers: &[f64], mut names: &[u8]) -> Config {
    let mut numbers = numbers.iter().copied();
    let mut next = || numbers.next().unwrap_or(0.0) as u64;
    let writer = next() << 32 | next();
    let seed = next() << 32 | next();
    let (epoch, replicas, read, write) = (next(), next() as u32, next() as u32, next() as u32);
    let (repair, hedges, near) = (next(), next(), next() as u32);
    let (timeout, max_ttl) = (Duration::from_millis(next()), Duration::from_millis(next()));
    let mut name = |len: u64| {
        let (name, rest) = names.split_at_checked(len as usize).unwrap_or_default();
        names = rest;
        name.to_vec()
    };
    let mut nodes = Vec::new();
    loop {
        let (weight, id, zone) = (next() as u32, next(), next());
        if weight == 0 {
            break;
        }
        nodes.push(NodeConfig { id: name(id), weight, zone: name(zone) });
    }
    let defaults = Config::new(nodes, writer);
    Config {
        epoch,
        quorum: Quorum { replicas, read, write },
        seed,
        read_repair: match repair {
            REPAIR_BLOCKING => ReadRepair::Blocking,
            REPAIR_ASYNC => ReadRepair::Async,
            REPAIR_OFF => ReadRepair::Off,
            _ => unreachable!("unknown read repair"),
        },
        hedge: hedges != 0,
        near,
        max_ttl,
        max_op: defaults.max_op.max(timeout),
        ..defaults
    }
}
