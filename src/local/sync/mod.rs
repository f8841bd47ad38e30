//! A cache for threads: [`Cache`] is a handle that is cloned and used by `&self`.

// Entries lie in sets of a dozen, each with its own lock (`set`), which `table` finds by the key's
// hash. `inner` reads and removes entries, `insert` stores them, `ranks` chooses victims, `sweeper`
// schedules expiration. `loads` lists the loads in flight of a set; `single_flight` begins and ends
// them, for threads (`blocking`) and for the cache for async code (`tasks`).

#![expect(clippy::inline_always, reason = "a hit calls no function; left alone, it calls three")]

mod all;
mod blocking;
mod builder;
mod bytes;
mod cache;
mod clock;
mod inner;
mod insert;
mod limits;
mod loaded;
mod loads;
mod prefetch;
pub(crate) mod primitives;
mod ranks;
mod removals;
mod set;
mod single_flight;
mod slot;
mod sweeper;
mod table;
mod tags;
mod tasks;

pub use all::Iter;
pub use blocking::Op;
pub(crate) use blocking::infallible;
pub use builder::CacheBuilder;
pub use cache::Cache;
pub(crate) use inner::Inner;
pub use loaded::Loaded;
pub(crate) use loads::{LoadKind, Ticket, Waiters};
pub(crate) use single_flight::Joined;
pub(crate) use tasks::AgedValue;
