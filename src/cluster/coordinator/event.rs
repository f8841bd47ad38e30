//! The inputs and outputs of a coordinator.

use alloc::vec::Vec;
use core::time::Duration;

use crate::cluster::wire::{Push, Reply, Request, Version};

/// An event that a driver reports to the coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The application makes a request.
    Request(ClientRequest),
    /// A node has answered a message.
    Reply {
        /// The node.
        node: u32,
        /// The id that [`Output::Send`] assigned to the message.
        id: u64,
        /// Its answer.
        reply: Reply,
    },
    /// A message will not be answered, but the link is still there.
    Failed {
        /// The node it was for.
        node: u32,
        /// The id that [`Output::Send`] assigned to the message.
        id: u64,
    },
    /// A node has pushed an invalidation for the near cache.
    Push {
        /// The node.
        node: u32,
        /// Its message.
        push: Push,
    },
    /// The link to a node is up. The coordinator sends a greeting before anything else.
    ///
    /// Before the first [`Up`](Self::Up) or [`Down`](Self::Down) the link counts as connecting, and
    /// messages wait for it.
    Up {
        /// The node.
        node: u32,
    },
    /// The link to a node is lost, with all messages on it, or could not be made.
    Down {
        /// The node.
        node: u32,
    },
    /// As [`Down`](Self::Down), and the driver goes on trying to connect: immediately for the nodes
    /// that [`Coordinator::take_dials`](super::Coordinator::take_dials) names. It reports the
    /// result.
    Lost {
        /// The node.
        node: u32,
    },
    /// A node rejects the client's token, so that there is no link. [`Down`](Self::Down) follows.
    Stranger {
        /// The node.
        node: u32,
    },
    /// The link's send buffer has passed its limit, or is below it again.
    Congested {
        /// The node.
        node: u32,
        /// Whether it is above the limit.
        is_full: bool,
    },
    /// The time of [`Coordinator::deadline`](super::Coordinator::deadline) has come.
    Wake,
}

/// An action that the driver has to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a message.
    Send {
        /// The node it is for.
        node: u32,
        /// The id by which [`Input::Reply`] or [`Input::Failed`] names it.
        id: u64,
        /// The purpose of the message.
        why: Purpose,
        /// The message.
        message: Request,
    },
    /// Tell the application the outcome of a request.
    Done {
        /// The id of the request.
        id: u64,
        /// Its outcome.
        outcome: Outcome,
    },
    /// Drop the near cache's copy of a key.
    Drop {
        /// The key.
        key: Vec<u8>,
    },
}

/// The purpose of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A greeting: begins a session, measures the node's clock, or probes whether it is back.
    Hello,
    /// A read.
    Read,
    /// A read sent to another replica because one failed or did not answer in time.
    Failover,
    /// A read sent to another replica because one is slower than usual; limited by a budget.
    Hedge,
    /// A write, a touch or a clear.
    Write,
    /// A record for a replica that has an older version than a read returns.
    Repair,
    /// A write for a replica that missed it.
    Hint,
    /// A request to acquire, renew or release the lease of a key.
    Lease,
}

/// A request of the application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientRequest {
    /// The id by which [`Output::Done`] names it.
    pub id: u64,
    /// How long it may take; at most the nodes' `max_op`.
    pub timeout: Duration,
    /// The operation to perform.
    pub action: Action,
}

/// An operation on the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Reads a key.
    Get {
        /// The key.
        key: Vec<u8>,
        /// How many replicas have to agree.
        consistency: Consistency,
    },
    /// Stores a value.
    Put {
        /// The key.
        key: Vec<u8>,
        /// The value.
        value: Vec<u8>,
        /// The encoding of the value.
        flags: u32,
        /// The TTL; at most the nodes' `max_ttl`.
        ttl: Duration,
    },
    /// Removes a key, by a write without a value.
    Delete {
        /// The key.
        key: Vec<u8>,
    },
    /// Extends the deadline of the entry that a quorum holds.
    Touch {
        /// The key.
        key: Vec<u8>,
        /// The new TTL. The deadline is at most `max_ttl` after the entry was written.
        ttl: Duration,
    },
    /// Removes every key of a namespace.
    Clear {
        /// The part of the keys before the first `:`; empty for all keys.
        namespace: Vec<u8>,
    },
    /// Reads a key, or returns the lease to load it.
    Load {
        /// The key.
        key: Vec<u8>,
    },
    /// Releases the lease to load a key, whether or not the load succeeded, so that the next client
    /// need not wait until it expires. It is sent to all replicas; on a replica that misses it, the
    /// lease expires.
    Release {
        /// The key.
        key: Vec<u8>,
    },
    /// Extends the lease to load a key to two seconds from now. Send it about twice a second while
    /// the load runs, or other clients load the key too.
    Renew {
        /// The key.
        key: Vec<u8>,
    },
    /// Stores a loaded value, or replaces an entry.
    Fill {
        /// The lease that [`Outcome::Load`] returned, or the key with a version from
        /// [`Coordinator::replacing_version`](super::Coordinator::replacing_version).
        ticket: LoadLease,
        /// The value.
        value: Vec<u8>,
        /// The encoding of the value.
        flags: u32,
        /// The TTL. The deadline is at most `max_ttl` after the version of the lease.
        ttl: Duration,
    },
}

/// How many replicas a read needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Consistency {
    /// One: fast, but the value may be old.
    One,
    /// R replicas.
    #[default]
    Quorum,
    /// All N replicas.
    All,
}

/// The lease to load a key. Its version was generated before the load, so later writes have a
/// higher version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoadLease {
    /// The key.
    pub key: Vec<u8>,
    /// The version for the loaded value.
    pub version: Version,
}

/// The outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The value.
    Hit(Hit),
    /// There is no value, or none that is known to be the newest.
    Miss,
    /// The write succeeded.
    Stored {
        /// The version of the write.
        version: Version,
        /// The number of rounds that it took.
        rounds: u8,
        /// Whether it was a delete that removed a live record, according to a replica.
        removed: bool,
    },
    /// A loaded value was not stored, since the key has a newer version or may have one.
    NotStored,
    /// Whether a touch succeeded: the entry exists, and W replicas know its version as the newest.
    Touched(bool),
    /// No node has the value. Load it, then send [`Action::Fill`] with this lease and
    /// [`Action::Release`].
    Load(LoadLease),
    /// The release or renewal of the lease was sent.
    Released,
    /// The request failed.
    Failed(Error),
}

/// A value that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hit {
    /// Its version.
    pub version: Version,
    /// When it expires, by corrected time, in milliseconds since 1970.
    pub expires_at_ms: u64,
    /// The encoding of the value.
    pub flags: u32,
    /// The value.
    pub value: Vec<u8>,
    /// The node that sent it.
    pub node: u32,
    /// Whether the near cache may keep a copy until [`Output::Drop`] names its key. Check each use
    /// of the copy with [`Coordinator::near_has`](super::Coordinator::near_has).
    pub may_keep: bool,
}

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// Too few replicas answered. A failed write may have taken effect, or still do so.
    Quorum(QuorumError),
    /// The TTL is longer than the nodes allow. Nothing was sent.
    TtlTooLong {
        /// The longest TTL that they allow.
        longest: Duration,
    },
    /// The timeout is longer than the nodes allow. Nothing was sent.
    TimeoutTooLong {
        /// The longest timeout that they allow.
        longest: Duration,
    },
    /// Too many requests of this client are waiting. Nothing was sent.
    TooMany {
        /// The maximum number.
        most: u32,
    },
}

/// Too few replicas answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumError {
    /// Whether it was a write, which may have taken effect.
    pub is_write: bool,
    /// The number of answers that were needed.
    pub required: u32,
    /// The number of answers that counted.
    pub received: u32,
    /// Each node whose answer was missing or did not count, with the reason.
    pub causes: Vec<Missing>,
}

/// A node whose answer was missing or did not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Missing {
    /// The node.
    pub node: u32,
    /// The reason.
    pub cause: Cause,
    /// The time between the message to the node and the failure.
    pub elapsed: Duration,
}

/// Why a node did not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// It did not answer in time.
    Timeout,
    /// It had not answered yet when the request failed because of other nodes.
    Pending,
    /// There is no connection, or it was lost.
    Down,
    /// Too many messages are in flight to it, or it is overloaded.
    Busy,
    /// It has another configuration epoch.
    Epoch,
    /// It rejects the client's token, or the token does not allow the request.
    Auth,
    /// It rejects the request because of a limit or an unknown command.
    Refused,
    /// Its clock is too far behind the version.
    Clock,
    /// It has a newer version, or may have forgotten one.
    Conflict,
    /// Its other clients have other nodes configured.
    Nodes,
}

/// The statistics of a coordinator: counts since its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Reads that were started.
    pub reads: u64,
    /// Reads that asked more than R replicas because those disagreed.
    pub widened: u64,
    /// Reads that waited for a repair.
    pub blocking_repairs: u64,
    /// Records sent to replicas with an older version.
    pub repairs: u64,
    /// Reads sent to another replica because one failed or was unresponsive.
    pub failovers: u64,
    /// Reads sent to another replica because one was slower than usual.
    pub hedges: u64,
    /// Writes stored for a replica that missed them.
    pub hints: u64,
    /// Rounds of writes beyond their first.
    pub second_rounds: u64,
    /// Messages that were not sent because too many were in flight.
    pub busy: u64,
}
