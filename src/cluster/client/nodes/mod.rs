//! The nodes of a cluster as a backend: the coordinator of `cluster`, with tasks and connections.
//!
//! The coordinator and all that belongs to it are one [`State`] behind a lock. A call hands its
//! request to it and waits; the messages stay in the link of their node until the task of that link
//! sends them, so calls at the same time share frames. Nobody waits or does I/O under the lock, and
//! tasks are woken after it is released.
//!
//! | file | job |
//! |---|---|
//! | `membership.rs` | checks nodes and quorums |
//! | `state.rs` | gives the coordinator its events, passes on its outputs, has the near cache |
//! | `calls.rs` | the calls that wait for an answer or for nodes, and the leases that they hold |
//! | `peer.rs` | the connection to one node as the state knows it |
//! | `tasks.rs` | the timer, and the task that keeps each connection |

mod calls;
mod state;
mod tasks;

use core::future::poll_fn;
use core::task::Poll;
use core::time::Duration;
use std::sync::{Arc, Mutex};

use super::address::{Member, NodeAddress};
use super::backend::{Answer, Backend, Lease, Lookup};
use super::error::ClientError;
use super::options::Options;
use super::platform::Connector;
use super::value::Encoded;
use super::{ClientStats, NodeStatus, lock, platform};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;
use crate::cluster::{
    Action, Config, Consistency, Hit, LoadLease, NODES_MAX, NodeConfig, Outcome, Quorum,
};

use calls::Wish;
use state::State;

/// The state that the calls, the leases and the tasks of one client share.
pub(super) struct Nodes {
    state: Mutex<State>,
    connector: Connector,
    options: Options,
}

impl Backend for Arc<Nodes> {
    fn get<'a>(
        &'a self,
        key: &'a str,
        consistency: Consistency,
        timeout: Duration,
    ) -> Answer<'a, Option<Encoded>> {
        Box::pin(async move {
            if consistency == Consistency::One
                && let Some((copy, hits)) = self.near_copy(key)
            {
                if hits.is_multiple_of(NEAR_HITS_A_TURN) {
                    yield_now().await;
                }
                return Ok(Some(copy));
            }
            let action = Action::Get { key: key.into(), consistency };
            Ok(match self.call(Wish::Request(action), timeout).await? {
                Outcome::Hit(hit) => Some(value_of(hit)),
                _ => None,
            })
        })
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
            self.call(Wish::Request(action), timeout).await.map(drop)
        })
    }

    fn delete<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, bool> {
        Box::pin(async move {
            let wish = Wish::Request(Action::Delete { key: key.into() });
            let outcome = self.call(wish, timeout).await?;
            Ok(matches!(outcome, Outcome::Stored { removed: true, .. }))
        })
    }

    fn touch<'a>(&'a self, key: &'a str, ttl: Duration, timeout: Duration) -> Answer<'a, bool> {
        Box::pin(async move {
            self.check_ttl(ttl)?;
            let wish = Wish::Request(Action::Touch { key: key.into(), ttl });
            Ok(matches!(self.call(wish, timeout).await?, Outcome::Touched(true)))
        })
    }

    fn clear(&self, timeout: Duration) -> Answer<'_, ()> {
        let wish = Wish::Request(Action::Clear { namespace: Vec::new() });
        Box::pin(async move { self.call(wish, timeout).await.map(drop) })
    }

    fn load<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, Lookup> {
        Box::pin(async move {
            let wish = Wish::Request(Action::Load { key: key.into() });
            Ok(match self.call(wish, timeout).await? {
                Outcome::Hit(hit) => Lookup::Found(value_of(hit)),
                Outcome::Load(lease) => {
                    Lookup::Lease(Box::new(NodeLease { nodes: Arc::clone(self), lease }))
                }
                _ => unreachable!("a load ends with a value, a lease or a failure"),
            })
        })
    }

    fn connect(&self, timeout: Duration) -> Answer<'_, ()> {
        Box::pin(async move { self.call(Wish::Connection, timeout).await.map(drop) })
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

    /// Changes the state at the present time, and then wakes whoever has something to do.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = lock(&self.state);
        state.now = platform::now();
        let result = change(&mut state);
        let woken = state.end_turn();
        drop(state);
        woken.into_iter().for_each(core::task::Waker::wake);
        result
    }

    /// Makes a call and waits for its outcome, which is no [`Outcome::Failed`].
    async fn call(self: &Arc<Self>, wish: Wish, timeout: Duration) -> Result<Outcome, ClientError> {
        let (mut wish, mut call) = (Some(wish), WaitingCall { nodes: self, id: None });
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
                let needs_tasks = state.take_start();
                drop(state);
                if needs_tasks {
                    // A runtime that is shutting down drops the tasks at once.
                    starts += 1;
                    tasks::start(self, starts <= STARTS_MAX)?;
                } else if let Some(wish) = wish.take() {
                    call.id =
                        Some(self.change(|state| state.begin(wish, timeout, context.waker()))?);
                    return Poll::Pending;
                } else {
                    return Poll::Pending;
                }
            }
        })
        .await
    }

    fn near_copy(&self, key: &str) -> Option<(Encoded, u64)> {
        lock(&self.state).near_copy(key.as_bytes())
    }

    fn check(self: &Arc<Self>, value: Encoded, ttl: Duration) -> Result<Encoded, ClientError> {
        self.check_ttl(ttl)?;
        let (bytes, limit) = (value.bytes.len(), VALUE_BYTES_MAX);
        if bytes > limit { Err(ClientError::ValueTooLarge { bytes, limit }) } else { Ok(value) }
    }
}

/// After so many near hits other tasks run, among them those that bring the news of writes.
const NEAR_HITS_A_TURN: u64 = 64;

async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if core::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// How often one call starts the tasks, each time after the runtime that ran them has ended.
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
        Box::pin(async move {
            let Encoded { bytes: value, flags } = self.nodes.check(value, ttl)?;
            let action = Action::Fill { ticket: self.lease.clone(), value, flags, ttl };
            let outcome = self.nodes.call(Wish::Request(action), timeout).await?;
            Ok(matches!(outcome, Outcome::Stored { .. }))
        })
    }
}

impl Drop for NodeLease {
    fn drop(&mut self) {
        self.nodes.change(|state| state.release(&self.lease.key));
    }
}

fn value_of(hit: Hit) -> Encoded {
    Encoded { bytes: hit.value, flags: hit.flags }
}

/// Checked nodes with quorums that overlap.
struct Membership {
    members: Vec<Member>,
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
                "there are {count} nodes; give 1 to {NODES_MAX}, such as ws://host:5000"
            )));
        }
        if !(1..=EPOCH_MAX).contains(&epoch) {
            return Err(ClientError::invalid(format!("the epoch is {epoch}; give 1 to 2^53 - 1")));
        }
        let mut members: Vec<Member> = Vec::new();
        for node in nodes {
            let member = node.check(members.len() + 1)?;
            if members.iter().any(|other| other.id == member.id) {
                let text = format!("two nodes have the id {}; give each its own", member.id);
                return Err(ClientError::invalid(text));
            }
            members.push(member);
        }
        let placed = members.iter().map(|Member { id, weight, zone, .. }| NodeConfig {
            id: id.as_bytes().into(),
            weight: *weight,
            zone: zone.as_bytes().into(),
        });
        let defaults = Config::new(placed.collect(), writer);
        let config = Config {
            epoch,
            quorum: quorum(options, members.len() as u32)?,
            read_repair: options.read_repair,
            hedge: options.hedge,
            near: options.near,
            max_ttl: options.max_ttl,
            max_op: defaults.max_op.max(options.timeout),
            ..defaults
        };
        Ok(Self { members, config })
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
            "the present epoch is {}; start other nodes with a higher one, and give that",
            present.epoch
        )))
    }
}

/// JavaScript's clients have to count as far.
const EPOCH_MAX: u64 = (1 << 53) - 1;

fn quorum(options: &Options, nodes: u32) -> Result<Quorum, ClientError> {
    let within = |name: &str, count: u32, least: u32, most: u32, why: &str| {
        if (least..=most).contains(&count) {
            return Ok(count);
        }
        Err(ClientError::invalid(format!("{name} is {count}; give {least} to {most}{why}")))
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
