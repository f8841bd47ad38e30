//! A cache that threads share. [`Cache`] is a cloneable handle whose methods take `&self`.

// The cache is a hash table of *sets*, each with about a dozen entries and its own lock (`set`).
// `table` finds the set of a hash, grows one set at a time, and shrinks when it is too large. Reads
// and writes wait for no global lock. A *way* is the index of an entry in its set.
//
// `Inner` is the state that all handles share (`inner`). Its limits hold at every moment, because
// an insert reserves its room first (`limits`). The victim is chosen within a set, by hit rates
// that the whole cache learns (`ranks`), or at the weight limit from a sample of sets (`eviction`).
// Expired entries are removed on access and by an incremental sweep (`sweeper`).
//
// Each set also lists its loads in flight (`loads`), so a miss and the start of its load take one
// lock. Threads wait for a load in `blocking`; the async cache joins loads through `tasks`.
//
// Lock order: the tag index, then a set. Removed entries are dropped, and the listener is called,
// only after all locks are released, so both may use the cache (`listener`).

#![expect(clippy::inline_always, reason = "without it a hit makes three calls instead of none")]

mod blocking;
mod builder;
mod cache;
mod clock;
mod compute;
mod eviction;
mod inner;
mod limits;
mod listener;
mod load_stats;
mod loads;
mod lost_loads;
pub(crate) mod primitives;
mod ranks;
mod set;
mod shards;
mod sweeper;
mod table;
mod tags;
mod tasks;
mod update;

pub use blocking::Op;
pub(crate) use blocking::infallible;
pub use builder::CacheBuilder;
pub use cache::{Cache, Iter};
pub(crate) use inner::{Inner, Joined};
pub use load_stats::LoadStats;
pub use loads::Loaded;
pub(crate) use loads::{LoadKind, TaskWaiters, Ticket};
#[cfg(feature = "client")]
pub(crate) use lost_loads::{LOST_AFTER, Repeats};
pub(crate) use tasks::{AgedValue, LockedSet};
