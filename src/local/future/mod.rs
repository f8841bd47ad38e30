//! A cache for async code: [`Cache`] loads what it misses, on any runtime and in browsers.
//!
//! Its entries are those of [`sync::Cache`](crate::sync::Cache), and so are all calls that need no
//! waiting. A load runs in the task of the caller who began it; the others are woken at its end.

mod builder;
mod cache;
mod entry;
mod loads;
#[cfg_attr(target_arch = "wasm32", path = "web.rs")]
mod platform;

pub use crate::local::sync::{Loaded, Op};
pub use builder::CacheBuilder;
pub use cache::Cache;
pub use entry::{CompResult, Entry, EntrySelector};
pub use platform::{BoxFuture, MaybeSend, MaybeSync};
