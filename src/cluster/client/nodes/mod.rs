//! The nodes of a cluster as a backend: the coordinator of `cluster`, with tasks and connections.
//!
//! The coordinator, the connections and the near copies are one [`State`] behind a lock. A call
//! hands its request to it and waits (`calls.rs`). Messages stay in the link of their node until
//! the task of that link sends them (`tasks.rs`), so concurrent calls share frames. No code waits
//! or does I/O under the lock, and tasks are woken after it is released.

mod calls;
mod state;
mod tasks;

use core::future::poll_fn;
use core::task::{Poll, Waker};
use core::time::Duration;
use std::sync::{Arc, Mutex};

use super::address::NodeAddress;
use super::backend::{Answer, Backend, Claim, Held, Lease, Stored};
use super::error::ClientError;
use super::options::Options;
use super::platform::Connector;
use super::value::Encoded;
use super::{ClientStats, NodeStatus, lock, platform};
use crate::cluster::wire::Version;
use crate::cluster::wire::limits::VALUE_BYTES_MAX;
use crate::cluster::{Action, Config, Consistency, Hit, LoadLease, NODES_MAX, Outcome, Quorum};

use state::{CallKind, Peer, State};

/// The state that the calls, the leases and the tasks of one client share.
pub(super) struct Nodes {
    state: Mutex<State>,
    connector: Connector,
    options: Options,
}

impl Backend for Arc<Nodes> {
    fn near_copy(&self, key: &str) -> Option<Stored> {
        let mut state = lock(&self.state);
        let (copy, has_woken) = (state.near_copy(key.as_bytes()), state.record_call());
        drop(state);
        if has_woken {
            self.change(|_| ());
        }
        copy
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        consistency: Consistency,
        timeout: Duration,
    ) -> Answer<'a, Option<Stored>> {
        self.read(CallKind::Request(Action::Get { key: key.into(), consistency }), timeout)
    }

    fn get_shared<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, Option<Stored>> {
        self.read(CallKind::Lookup(key.into()), timeout)
    }

    fn put<'a>(
        &'a self,
        key: &'a str,
        value: Encoded,
        ttl: Duration,
        timeout: Duration,
    ) -> Answer<'a, ()> {
        Box::pin(async move {
            let Encoded { bytes: value, flags } = self.check(value, ttl)?;
            let action = Action::Put { key: key.into(), value, flags, ttl };
            self.request(action, timeout).await.map(drop)
        })
    }

    fn replace<'a>(
        &'a self,
        key: &'a str,
        held: Held,
        value: Encoded,
        ttl: Duration,
        timeout: Duration,
    ) -> Answer<'a, bool> {
        let version = self.change(|state| {
            state.coordinator.replacing_version(state.now, held.version, held.read_at, held.kind)
        });
        self.fill(LoadLease { key: key.into(), version }, value, ttl, timeout)
    }

    fn note_marker(&self, key: &str, version: Version, timeout: Duration) {
        let key = key.as_bytes();
        self.change(|state| state.coordinator.note_marker(state.now, key, version, timeout));
    }

    fn delete<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, bool> {
        Box::pin(async move {
            let action = Action::Delete { key: key.into() };
            let outcome = self.request(action, timeout).await?;
            Ok(matches!(outcome, Outcome::Stored { removed: true, .. }))
        })
    }

    fn touch<'a>(&'a self, key: &'a str, ttl: Duration, timeout: Duration) -> Answer<'a, bool> {
        Box::pin(async move {
            self.check_ttl(ttl)?;
            let action = Action::Touch { key: key.into(), ttl };
            Ok(matches!(self.request(action, timeout).await?, Outcome::Touched(true)))
        })
    }

    fn clear(&self, timeout: Duration) -> Answer<'_, ()> {
        let action = Action::Clear { namespace: Vec::new() };
        Box::pin(async move { self.request(action, timeout).await.map(drop) })
    }

    fn claim<'a>(&'a self, key: &'a str, is_first: bool, timeout: Duration) -> Answer<'a, Claim> {
        Box::pin(async move {
            let claim = CallKind::Claim { key: key.into(), is_quick: is_first };
            Ok(match self.call(claim, timeout).await? {
                Outcome::Hit(hit) => Claim::Found(hit.into()),
                Outcome::Load(lease) => {
                    Claim::Granted(Box::new(NodeLease { nodes: Arc::clone(self), lease }))
                }
                _ => Claim::Taken,
            })
        })
    }

    fn try_lease<'a>(
        &'a self,
        key: &'a str,
        timeout: Duration,
    ) -> Answer<'a, Option<Box<dyn Lease>>> {
        Box::pin(async move {
            let Claim::Granted(lease) = self.claim(key, true, timeout).await? else {
                return Ok(None);
            };
            Ok(Some(lease))
        })
    }

    fn now_ms(&self) -> u64 {
        lock(&self.state).coordinator.wall_ms_at(platform::now())
    }

    fn max_ttl(&self) -> Duration {
        lock(&self.state).max_ttl()
    }

    fn connect(&self, timeout: Duration) -> Answer<'_, ()> {
        Box::pin(async move { self.call(CallKind::Connect, timeout).await.map(drop) })
    }

    fn check_ttl(&self, ttl: Duration) -> Result<(), ClientError> {
        let longest = self.options.max_ttl;
        if ttl > longest { Err(ClientError::TtlTooLong { longest }) } else { Ok(()) }
    }

    fn nodes(&self) -> Vec<NodeStatus> {
        lock(&self.state).nodes()
    }

    fn count(&self, stats: &mut ClientStats) {
        lock(&self.state).count(stats);
    }

    fn reconfigure(&self, nodes: Vec<NodeAddress>, epoch: u64) -> Result<(), ClientError> {
        let writer = lock(&self.state).config.writer;
        let membership = Membership::new(&self.options, nodes, epoch, writer)?;
        self.change(|state| state.reconfigure(membership))
    }

    fn close(&self) {
        self.change(State::close);
    }

    fn drain(&self) -> Answer<'_, ()> {
        Box::pin(poll_fn(|context| lock(&self.state).poll_closed(context.waker()).map(Ok)))
    }
}

impl Nodes {
    pub(super) fn new(mut options: Options) -> Result<Arc<Self>, ClientError> {
        let connector = Connector::new(&options.root_certificates)?;
        options.token.check()?;
        let nodes = core::mem::take(&mut options.nodes);
        let membership = Membership::new(&options, nodes, options.epoch, platform::random())?;
        let state = Mutex::new(State::new(membership, options.timeout));
        let nodes = Arc::new(Self { state, connector, options });
        nodes.check_ttl(nodes.options.default_ttl)?;
        Ok(nodes)
    }

    /// Changes the state at the present time, and then wakes the tasks and calls that can go on.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = lock(&self.state);
        state.now = platform::now();
        let result = change(&mut state);
        let woken = state.end_turn();
        let warning = state.coordinator.take_warning();
        drop(state);
        woken.into_iter().for_each(Waker::wake);
        if let Some(warning) = warning {
            platform::warn(&format!("tidecache: {}", String::from_utf8_lossy(&warning)));
        }
        result
    }

    fn read(self: &Arc<Self>, kind: CallKind, timeout: Duration) -> Answer<'_, Option<Stored>> {
        Box::pin(async move {
            Ok(match self.call(kind, timeout).await? {
                Outcome::Hit(hit) => Some(hit.into()),
                Outcome::Miss => None,
                _ => unreachable!("a read ends with a value, a miss or a failure"),
            })
        })
    }

    /// Sends a request, and waits for its outcome.
    fn request(
        self: &Arc<Self>,
        action: Action,
        timeout: Duration,
    ) -> impl Future<Output = Result<Outcome, ClientError>> {
        self.call(CallKind::Request(action), timeout)
    }

    /// Starts the tasks if necessary, and waits for the outcome of a call.
    /// [`Outcome::Failed`] is returned as an error.
    async fn call(
        self: &Arc<Self>,
        kind: CallKind,
        timeout: Duration,
    ) -> Result<Outcome, ClientError> {
        let (mut kind, mut call) = (Some(kind), WaitingCall { nodes: self, id: None });
        let mut starts = 0;
        poll_fn(|context| {
            loop {
                let mut state = lock(&self.state);
                if let Some(id) = call.id
                    && let Poll::Ready(result) = state.calls.poll(id, context.waker())
                {
                    call.id = None;
                    return Poll::Ready(result);
                }
                if !state.take_start() {
                    break;
                }
                drop(state);
                // A runtime that is shutting down drops the tasks at once.
                starts += 1;
                tasks::start(self, starts <= STARTS_MAX)?;
            }
            if let Some(kind) = kind.take() {
                call.id = Some(self.change(|state| state.begin(kind, timeout, context.waker()))?);
            }
            Poll::Pending
        })
        .await
    }

    /// Writes a value with the version of `ticket`; returns `false` if the key has a newer one.
    fn fill(
        self: &Arc<Self>,
        ticket: LoadLease,
        value: Encoded,
        ttl: Duration,
        timeout: Duration,
    ) -> Answer<'_, bool> {
        Box::pin(async move {
            let Encoded { bytes: value, flags } = self.check(value, ttl)?;
            let action = Action::Fill { ticket, value, flags, ttl };
            let outcome = self.request(action, timeout).await?;
            Ok(matches!(outcome, Outcome::Stored { .. }))
        })
    }

    fn check(self: &Arc<Self>, value: Encoded, ttl: Duration) -> Result<Encoded, ClientError> {
        self.check_ttl(ttl)?;
        let (bytes, limit) = (value.bytes.len(), VALUE_BYTES_MAX);
        if bytes > limit { Err(ClientError::ValueTooLarge { bytes, limit }) } else { Ok(value) }
    }
}

/// The maximum number of times that one call restarts the tasks after their runtime has ended.
const STARTS_MAX: u32 = 8;

/// Cancels a call whose future is dropped.
struct WaitingCall<'a> {
    nodes: &'a Nodes,
    id: Option<u64>,
}

impl Drop for WaitingCall<'_> {
    fn drop(&mut self) {
        if let Some(id) = self.id {
            self.nodes.change(|state| state.cancel(id));
        }
    }
}

/// A lease that the state renews until this is dropped.
struct NodeLease {
    nodes: Arc<Nodes>,
    lease: LoadLease,
}

impl Lease for NodeLease {
    fn fill(&self, value: Encoded, ttl: Duration, timeout: Duration) -> Answer<'_, bool> {
        self.nodes.fill(self.lease.clone(), value, ttl, timeout)
    }
}

impl Drop for NodeLease {
    fn drop(&mut self) {
        self.nodes.change(|state| state.release(&self.lease.key));
    }
}

impl From<Hit> for Stored {
    fn from(Hit { value: bytes, flags, version, expires_at_ms, .. }: Hit) -> Self {
        Self { value: Encoded { bytes, flags }, version, deadline_ms: expires_at_ms, is_old: false }
    }
}

/// A validated set of nodes, with overlapping read and write quorums.
struct Membership {
    peers: Vec<Peer>,
    config: Config,
}

impl Membership {
    /// Checks the nodes of an epoch against the options. `writer` makes versions unique.
    fn new(
        options: &Options,
        nodes: Vec<NodeAddress>,
        epoch: u64,
        writer: u64,
    ) -> Result<Self, ClientError> {
        if !(1..=NODES_MAX).contains(&nodes.len()) {
            let count = nodes.len();
            return Err(ClientError::invalid(format!(
                "there are {count} nodes; pass 1 to {NODES_MAX}, such as ws://host:5000"
            )));
        }
        if !(1..=EPOCH_MAX).contains(&epoch) {
            return Err(ClientError::invalid(format!("the epoch is {epoch}; use 1 to 2^53 - 1")));
        }
        let (mut peers, mut placed) = (Vec::<Peer>::new(), Vec::new());
        for node in nodes {
            let url = node.url.clone();
            let (node, endpoint) = node.check(peers.len() + 1)?;
            let id = String::from_utf8_lossy(&node.id).into_owned();
            if peers.iter().any(|peer| peer.id == id) {
                let text = format!("two nodes have the id {id}; give each its own");
                return Err(ClientError::invalid(text));
            }
            peers.push(Peer::new(id, url, endpoint));
            placed.push(node);
        }
        let defaults = Config::new(placed, writer);
        let config = Config {
            epoch,
            quorum: quorum(options, peers.len() as u32)?,
            read_repair: options.read_repair,
            hedge: options.hedge,
            near: options.near,
            max_ttl: options.max_ttl,
            max_op: defaults.max_op.max(options.timeout),
            ..defaults
        };
        Ok(Self { peers, config })
    }

    /// Checks that a client with the configuration `present` may change to these nodes.
    fn check_follows(&self, present: &Config) -> Result<(), ClientError> {
        let Config { epoch, nodes, .. } = &self.config;
        let is_same = nodes.len() == present.nodes.len()
            && nodes.iter().all(|node| present.nodes.contains(node));
        if *epoch > present.epoch || (*epoch == present.epoch && is_same) {
            return Ok(());
        }
        Err(ClientError::invalid(format!(
            "the current epoch is {}; to change nodes, start them with a higher epoch and pass it",
            present.epoch
        )))
    }
}

/// The largest integer that JavaScript clients can hold.
const EPOCH_MAX: u64 = (1 << 53) - 1;

fn quorum(options: &Options, nodes: u32) -> Result<Quorum, ClientError> {
    let within = |name: &str, count: u32, least: u32, most: u32, why: &str| {
        if (least..=most).contains(&count) {
            return Ok(count);
        }
        Err(ClientError::invalid(format!("{name} is {count}; use {least} to {most}{why}")))
    };
    let replicas = options.replicas.unwrap_or(Quorum::of_nodes(nodes).replicas);
    let replicas = within("replication_factor", replicas, 1, nodes, ", the number of nodes")?;
    let read = options.read_quorum.unwrap_or(Quorum::of_nodes(replicas).read);
    let read = within("read_quorum", read, 1, replicas, ", the number of replicas")?;
    let least = Quorum::of_reads(replicas, read).write;
    let why = ", so that every read and every write meets a replica of the last write";
    let write =
        within("write_quorum", options.write_quorum.unwrap_or(least), least, replicas, why)?;
    Ok(Quorum { replicas, read, write })
}
