//! Entries with a time to live, in a limited capacity.
//!
//! [`Slots`] is the one core: which slots are in use, until when, how heavy, who goes next and why.
//! It knows neither keys nor values. Two thin shells put them beside it: the native [`Cache`] here,
//! and the JavaScript cache over the interface in `wasm`. Time to live, capacity, removal reasons
//! and statistics are written once, in `Slots`.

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

pub use builder::CacheBuilder;
pub use cache::Cache;
pub use config::{Capacity, ConfigError};
pub use entry::Entry;
pub use expiry::SWEEP_SLOTS;
pub use iter::{Iter, Keys};
pub use refused::TooHeavy;
pub use removal::{Removal, RemovalReason};
pub use slots::Slots;
pub use stats::Stats;
pub use sweep::NextSweep;
