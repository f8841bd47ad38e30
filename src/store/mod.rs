//! The cache for one thread: [`Cache`] has the calls of [`crate::Cache`], which is this type with
//! the platform's clock.

// `Slots` is the one core: which slots are in use, until when, how heavy, who goes next and why. It
// knows neither keys nor values. Two thin shells put them beside it: the native `Cache` here, and
// the JavaScript cache over the interface in `wasm`.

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
#[doc(hidden)]
pub use config::Capacity;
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
pub use slots::Slots;
pub use stats::Stats;
#[doc(hidden)]
pub use sweep::NextSweep;
