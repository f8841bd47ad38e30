//! A cache for threads: [`Cache`] is a handle that is cloned and used by `&self`.
//!
//! Its entries lie in sets of a dozen, each with a lock of its own (`set`), which a table finds by
//! the key's hash (`table`). `ranks` says who leaves, `loads` that one caller loads a key for all,
//! `sweeper` when dead entries are freed, `tasks` what the cache for async code needs.

mod all;
mod builder;
mod bytes;
mod cache;
mod clock;
mod inner;
mod limits;
mod loaded;
mod loads;
mod padded;
mod passing;
mod primitives;
mod ranks;
mod room;
mod set;
mod slot;
mod sweeper;
mod table;
mod tags;
mod tasks;

pub use all::Iter;
pub use builder::CacheBuilder;
pub use cache::Cache;
pub(crate) use cache::unfailing;
pub use loaded::Loaded;
pub(crate) use loads::Watch;
pub(crate) use tasks::Aged;
