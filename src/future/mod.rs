//! A cache for async code: [`Cache`] loads what it misses, on any runtime and in browsers.
//!
//! The entries are those of [`sync::Cache`](crate::sync::Cache), and so are all calls that need no
//! waiting. `loads` finds the load of a key, `shared` lets all who wait for it drive it: there is
//! no task of its own that has to be spawned for it, and none whose end would strand the others.

mod builder;
mod cache;
mod loads;
#[cfg_attr(target_arch = "wasm32", path = "web.rs")]
mod platform;
mod shared;

pub use crate::sync::Loaded;
pub use builder::CacheBuilder;
pub use cache::Cache;
pub use platform::{BoxFuture, MaybeSend, MaybeSync};
