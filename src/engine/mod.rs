//! Entries in Redis, Valkey or NATS, for the gateway and for the Rust client.
//!
//! The format of entries is that of the npm package, so that all three share one cache
//! (docs/engines.md). [`store::EntryStore`] is what an engine offers; `redis/` and `nats/`
//! implement it.

pub(crate) mod address;
pub(crate) mod base64;
pub(crate) mod changes;
pub(crate) mod clock;
pub(crate) mod header;
pub(crate) mod nats;
pub(crate) mod reconnect;
pub(crate) mod redis;
pub(crate) mod store;
