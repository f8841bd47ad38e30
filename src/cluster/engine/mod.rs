//! Entries in Redis, Valkey or NATS, for the gateway and for the Rust client.
//!
//! The format of entries is that of the npm package, so that all three share one cache
//! (docs/redis.md). [`store::EntryStore`] is what an engine offers; `redis/` and `nats/`
//! implement it. Calls run in the caller's task, on any thread of a tokio runtime.
#![cfg_attr(
    not(all(feature = "node", any(feature = "redis", feature = "nats"))),
    allow(dead_code, reason = "the gateway and the client each use a part")
)]

pub(crate) mod address;
pub(crate) mod any;
pub(crate) mod base64;
pub(crate) mod changes;
pub(crate) mod clock;
pub(crate) mod header;
#[cfg(any(feature = "nats", feature = "node"))]
pub(crate) mod nats;
pub(crate) mod reconnect;
#[cfg(any(feature = "redis", feature = "node"))]
pub(crate) mod redis;
pub(crate) mod shared;
pub(crate) mod store;
pub(crate) mod tls;
#[cfg(feature = "node")]
pub(crate) mod update;
pub(crate) mod window;
