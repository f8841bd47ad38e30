//! The requests of a coordinator and the replies of a replica.

use alloc::vec::Vec;

use super::Version;

/// The version of the `TC.` commands.
pub const WIRE_PROTOCOL: u64 = 1;

/// A request to one node. Times are in milliseconds since 1970 by the clock of the node; the sender
/// corrects for the difference to its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Greets the node; answered by [`Reply::Hello`].
    Hello {
        /// The configuration epoch of the client.
        epoch: u64,
        /// Whether the client has a near cache and needs a [`Push`] for each write.
        ///
        /// [`Push`]: super::Push
        pushes: bool,
    },
    /// Reads the record of a key. With `digest`, without its value, unless that is short
    /// ([`DIGEST_VALUE_BYTES_MAX`]).
    Get {
        /// The key.
        key: Vec<u8>,
        /// Whether the version is sufficient.
        digest: bool,
    },
    /// Writes a record: a normal write, a hint or a repair. Answered by [`Reply::Applied`], or by
    /// [`Reply::Removed`] if a delete removed a live record.
    Put {
        /// The key.
        key: Vec<u8>,
        /// The version of the record.
        version: Version,
        /// The deadline.
        expires_at_ms: u64,
        /// The encoding of the value.
        flags: u32,
        /// The value; `None` for a delete.
        value: Option<Vec<u8>>,
    },
    /// Extends the deadline of a record with exactly this version. Answered by [`Reply::Applied`],
    /// or by the state of the key if it has no such record: gone, superseded or forgot.
    Touch {
        /// The key.
        key: Vec<u8>,
        /// The version of the record.
        version: Version,
        /// The new deadline.
        expires_at_ms: u64,
    },
    /// Raises the floor of a namespace, which removes its records. Answered by [`Reply::Applied`],
    /// or by [`Reply::Superseded`] if it is raised and the node has seen a higher version.
    Clear {
        /// The part of the keys before the first `:`; empty for all keys.
        namespace: Vec<u8>,
        /// Records up to this version are removed.
        version: Version,
    },
    /// Asks for the lease to load a key.
    Lease {
        /// The key.
        key: Vec<u8>,
        /// The client that asks.
        holder: u64,
        /// The duration of the lease.
        ttl_ms: u64,
    },
}

/// The longest value that is returned despite `digest`, since that costs less than a second
/// request.
pub const DIGEST_VALUE_BYTES_MAX: usize = 4096;

/// A record of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaRecord {
    /// The version of the record.
    pub version: Version,
    /// The deadline.
    pub expires_at_ms: u64,
    /// The encoding of the value.
    pub flags: u32,
    /// The value; `None` if it is long and only a digest was requested.
    pub value: Option<Vec<u8>>,
}

/// The reply of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The settings of the node.
    Hello {
        /// The configuration epoch of the node.
        epoch: u64,
        /// The clock of the node.
        wall_ms: u64,
        /// The longest TTL that the node accepts.
        max_ttl_ms: u64,
        /// The longest timeout that the node accepts.
        max_op_ms: u64,
        /// How far the version of a write may be ahead of the node's clock.
        max_drift_ms: u64,
        /// The node refuses new versions up to this time: it may have lost writes that it
        /// acknowledged before its last start.
        floor_ms: u64,
    },
    /// The record of the key.
    Held(ReplicaRecord),
    /// The version of the key is known, but there is no value: it was evicted, deleted or expired.
    Gone {
        /// The last known version.
        version: Version,
        /// The deadline of that record.
        expires_at_ms: u64,
        /// Whether the record was deleted or has expired; false if it was evicted.
        dead: bool,
    },
    /// Nothing is known of the key, except that the node may have forgotten versions up to the
    /// floor.
    Forgot {
        /// The highest version that may have been forgotten.
        floor: Version,
    },
    /// The write was applied, now or earlier.
    Applied,
    /// The delete was applied and removed a live record.
    Removed,
    /// The key has a newer version.
    Superseded {
        /// The newer version.
        version: Version,
    },
    /// The version is too far ahead of the node's clock. Nothing was changed.
    Clock {
        /// The clock of the node.
        wall_ms: u64,
    },
    /// The lease was granted.
    Granted,
    /// Another client has the lease.
    Denied {
        /// When that lease ends at the latest.
        until_ms: u64,
    },
    /// The node is overloaded. Nothing was changed.
    Busy,
    /// The node has another configuration epoch. Nothing was changed.
    Epoch {
        /// The configuration epoch of the node.
        epoch: u64,
    },
    /// The node refuses the request because of a limit, missing rights or an unknown command.
    /// Nothing was changed.
    Refused {
        /// The reason: a code and a message.
        reason: Vec<u8>,
    },
}
