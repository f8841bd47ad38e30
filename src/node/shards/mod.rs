//! Worker threads, each with a shard of the node's keys.
//!
//! Each thread owns a replica with its part of the keys and the capacity, and its own connections.
//! When a connection has read a batch of commands, it runs those for its own shard at once and
//! sends all others in one message to each thread. When all replies are back, it writes them in the
//! order of the commands and reads the next batch (`batch.rs`). So a pipeline costs one message per
//! thread, whatever its length, and no thread waits for a lock.
//!
//! # Guarantees across shards
//!
//! 1. Commands of a connection on the same key run in order.
//! 2. A command on all keys runs on each shard in order with the connection's other commands. Its
//!    reply is sent when all shards have executed it: after `TC.CLEAR` is acknowledged, every shard
//!    has applied it, and `DBSIZE` counts the connection's earlier writes.
//! 3. A command with keys of several shards is not atomic.
//! 4. A shard's changes and replies reach a thread in order, so no client reads a new value and
//!    then receives an older change. Each shard announces a clear for its own keys, since a single
//!    announcement could arrive before another shard has cleared.
//!
//! Channels are unbounded. A connection has at most one request under way to each thread and is not
//! read meanwhile. Changes may come faster than a thread processes them: beyond a limit they are
//! dropped, and subscribers learn of the gap.

pub(crate) mod batch;
pub(crate) mod shared;
pub(crate) mod worker;
