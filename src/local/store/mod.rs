//! The single-threaded cache. [`Cache`] documents the methods of [`crate::Cache`], which is this
//! type with the platform's clock.

// `Slots` is the core: it tracks the slots in use, their deadlines and weights, and evicts by a
// policy. It stores no keys or values. Its *owner* does: the native `Cache` here, or the JavaScript
// cache through `wasm`. The owner numbers its operations with *stamps*, which give the policy the
// order of uses.
//
// Each operation of `Cache` finds the key's slot (`pairs`), updates `Slots`, collects the removed
// pairs, and calls the listener last, when the cache is consistent again. Hits reach the policy in
// batches (`reads`). Expired entries are freed on access and by an incremental sweep (`expiry`).

mod alarm;
mod builder;
mod cache;
mod config;
#[cfg(feature = "std")]
mod copy;
mod entry;
mod exclusive;
mod expiry;
mod iter;
mod look;
mod pairs;
mod put;
mod reads;
mod refused;
mod removal;
mod slots;
mod stats;
mod sweep;
mod use_log;

#[doc(hidden)]
pub use crate::policy::Capacity;
pub use builder::CacheBuilder;
pub use cache::Cache;
pub use config::ConfigError;
pub use entry::Entry;
#[doc(hidden)]
pub use expiry::SWEEP_SLOTS;
pub use iter::{Iter, Keys};
pub use refused::TooHeavy;
#[doc(hidden)]
pub use removal::Removal;
pub use removal::RemovalReason;
#[doc(hidden)]
pub use slots::{FOR_SIZE, FOR_SPEED, Slots};
pub use stats::Stats;
#[doc(hidden)]
pub use sweep::NextSweep;
