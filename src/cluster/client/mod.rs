//! The distributed cache for Rust programs. Its items are public in [`cluster`](crate::cluster).
//!
//! A call passes through:
//! 1. `handle.rs`: [`Client`] checks the arguments, and `value/` encodes or decodes the value;
//! 2. `loads.rs` and `flights.rs`: calls of `get_with` for one key share a load, and `breaker.rs`
//!    spares them the wait for a silent cache;
//! 3. `backend.rs`: the interface of what holds the entries, which is one of
//!    - `nodes/`: the coordinator of `cluster`, with a task for each connection;
//!    - `engine/`: Redis, Valkey or NATS;
//! 4. `platform/`: tasks, timers and connections of tokio or of a browser.

mod address;
mod backend;
mod breaker;
mod builder;
mod engine;
mod error;
mod flights;
mod handle;
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
mod js_values;
mod loads;
mod nodes;
mod options;
mod platform;
mod status;
mod token;
mod value;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use address::NodeAddress;
pub use builder::ClientBuilder;
pub use error::{ClientError, LoadError, NodeFailure, QuorumFailure};
pub use handle::Client;
pub use status::{ClientStats, NodeStatus};
pub use value::{Codec, JsBytes, JsDate, JsMap, JsSet, ValueError};

/// Locks a mutex, also after a panic. No code of the application runs under these locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
