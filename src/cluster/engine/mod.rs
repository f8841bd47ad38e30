//! Entries in Redis, Valkey or NATS, for the gateway and for the Rust client.
//!
//! The format of entries is that of the npm package, so that all three share one cache
//! (docs/redis.md). [`EntryStore`] is what an engine offers; `redis/` and `nats/`
//! implement it. Calls run in the caller's task, on any thread of a tokio runtime.
#![cfg_attr(
    not(all(feature = "node", any(feature = "redis", feature = "nats"))),
    allow(dead_code, reason = "the gateway and the client each use a part")
)]

pub(crate) mod address;
pub(crate) mod changes;
pub(crate) mod header;
#[cfg(any(feature = "nats", feature = "node"))]
pub(crate) mod nats;
pub(crate) mod reconnect;
#[cfg(any(feature = "redis", feature = "node"))]
pub(crate) mod redis;
pub(crate) mod tls;
#[cfg(feature = "node")]
pub(crate) mod update;
pub(crate) mod window;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use data_encoding::BASE64URL_NOPAD;

#[cfg(any(feature = "redis", feature = "node"))]
use self::redis::Redis;
#[cfg(feature = "node")]
use super::wire::{self, KeyScan, StoreCondition, Update, UpdateReply};
use address::{Address, EngineKind};
use changes::{ChangeFeed, OnChange};
#[cfg(feature = "node")]
use header::Header;
use header::{FORMAT, newer_version};
#[cfg(any(feature = "nats", feature = "node"))]
use nats::Nats;

/// Entries by key. Stored values begin with a header (`header.rs`).
///
/// Writes that must not happen twice fail rather than being repeated. Nothing continues after a
/// call has returned.
///
/// A load has a *lease*, the right to load, and a *guard*, the right to store what was loaded.
/// Whatever removes a key removes its guard. The loads of a key share the guard that is there.
pub(crate) trait EntryStore {
    /// Returns the entry of a key, even if another program has written it.
    async fn find(&self, key: &[u8]) -> EngineResult<Option<StoredEntry>>;

    /// Like [`find`](Self::find), without the lifetime, which may cost more.
    async fn read(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>>;

    /// Stores a value; returns whether the condition was met.
    async fn put(&self, key: &[u8], stored: &[u8], options: PutOptions<'_>) -> EngineResult<bool>;

    /// Carries out a command atomically. A new value gets this header.
    #[cfg(feature = "node")]
    async fn update(&self, update: &Update<'_>, header: Header) -> EngineResult<UpdateReply>;

    /// Removes an entry; returns whether it existed.
    async fn remove(&self, key: &[u8]) -> EngineResult<bool>;

    /// Whether the entry exists.
    async fn has(&self, key: &[u8]) -> EngineResult<bool>;

    /// Returns the remaining lifetime in milliseconds: -1 for entries without an end, -2 for
    /// missing ones.
    async fn left(&self, key: &[u8]) -> EngineResult<i64>;

    /// Changes the lifetime of an entry; returns whether it exists.
    async fn extend(&self, key: &[u8], ttl_ms: Option<u64>) -> EngineResult<bool>;

    /// Takes the lease to load a key; returns `false` while another token holds it.
    async fn claim(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool>;

    /// Gives a lease a new lifetime; returns `false` unless this token holds it.
    async fn renew(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool>;

    /// Releases a lease; returns `false` if another token holds it.
    async fn release(&self, key: &[u8], token: &[u8]) -> EngineResult<bool>;

    /// Sets the guard of a key and returns the ticket that names it; `None` may be the result if
    /// the key has an entry.
    async fn guard(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>>;

    /// Removes a guard; returns `false` unless the ticket names it.
    async fn unguard(&self, key: &[u8], ticket: &[u8]) -> EngineResult<bool>;

    /// Removes all entries and guards whose keys begin with `prefix`, but no leases.
    async fn wipe(&self, prefix: &[u8]) -> EngineResult<()>;

    /// Returns some keys and the next position, 0 at the end. A full scan returns every key that
    /// exists all the time.
    #[cfg(feature = "node")]
    async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)>;

    /// Reports changes to a feed, forever.
    async fn watch(&self, changes: &ChangeFeed<impl OnChange>);

    /// Describes the engine; fails if it lacks a required feature.
    async fn info(&self) -> EngineResult<EngineInfo>;

    /// Whether all servers that accept writes respond within [`PING_TIMEOUT`]. A check also
    /// replaces silent connections and follows failovers.
    async fn is_reachable(&self) -> bool;

    /// Returns what the engine accepts.
    fn limits(&self) -> EngineLimits;
}

/// A stored value and its remaining lifetime in milliseconds, -1 without an end.
pub(crate) struct StoredEntry {
    pub(crate) stored: Vec<u8>,
    pub(crate) ttl_left_ms: i64,
}

/// The options of [`EntryStore::put`].
#[derive(Clone, Copy)]
pub(crate) struct PutOptions<'a> {
    /// The lifetime in milliseconds; `None` is forever.
    pub(crate) ttl_ms: Option<u64>,
    pub(crate) condition: WriteCondition<'a>,
}

/// The condition of a write, checked by the engine.
#[derive(Clone, Copy)]
pub(crate) enum WriteCondition<'a> {
    Always,
    IfAbsent,
    IfPresent,
    IfVersion([u8; 16]),
    /// There is no entry, and the guard of this ticket is still there. It ends with the write.
    IfGuarded(&'a [u8]),
}

#[cfg(feature = "node")]
impl From<StoreCondition> for WriteCondition<'_> {
    fn from(condition: StoreCondition) -> Self {
        match condition {
            StoreCondition::Always => Self::Always,
            StoreCondition::IfAbsent => Self::IfAbsent,
            StoreCondition::IfVersion(version) => Self::IfVersion(version),
        }
    }
}

#[cfg(feature = "node")]
impl From<wire::Condition> for WriteCondition<'_> {
    fn from(condition: wire::Condition) -> Self {
        match condition {
            wire::Condition::Always => Self::Always,
            wire::Condition::IfAbsent => Self::IfAbsent,
            wire::Condition::IfPresent => Self::IfPresent,
        }
    }
}

/// The properties of an engine.
pub(crate) struct EngineInfo {
    /// The engine's name for clients: `redis` or `nats`.
    pub(crate) name: &'static str,
    pub(crate) version: String,
    /// The servers that accept writes, and whether they respond.
    pub(crate) servers: Arc<[(String, bool)]>,
}

/// What an engine accepts.
#[derive(Clone, Copy)]
pub(crate) struct EngineLimits {
    /// The shortest lifetime, in milliseconds.
    pub(crate) ttl_ms_min: u64,
    /// The longest value with its header, in bytes.
    pub(crate) stored_bytes_max: usize,
}

/// The error of a call, as text of a RESP error.
#[derive(Clone)]
pub(crate) struct EngineError {
    pub(crate) text: String,
    /// Whether the engine has failed, rather than refused an unsupported call.
    pub(crate) is_failure: bool,
    /// Whether the connection was lost, so that the next call opens a new one.
    pub(crate) is_lost: bool,
}

/// The result of a call.
pub(crate) type EngineResult<T> = Result<T, EngineError>;

impl EngineError {
    /// The engine has failed. RESP errors have one line, so control characters are replaced.
    pub(crate) fn failure(why: impl std::fmt::Display) -> Self {
        let text = format!("ENGINE {why}").replace(char::is_control, " ");
        Self {
            text: text.chars().take(ERROR_CHARS_MAX).collect(),
            is_failure: true,
            is_lost: false,
        }
    }

    /// The call is not supported; `text` begins with a code.
    pub(crate) fn unsupported(text: impl Into<String>) -> Self {
        Self { text: text.into(), is_failure: false, is_lost: false }
    }

    /// Another program has written the value.
    pub(crate) fn foreign() -> Self {
        Self::unsupported(FOREIGN)
    }

    /// Returns the error for a value without a header of this format.
    pub(crate) fn of(stored: &[u8]) -> Self {
        newer_version(stored).map_or_else(Self::foreign, |version| {
            Self::unsupported(format!(
                "FOREIGN the value of this key has a header of version {version}, and this gateway \
                 reads {FORMAT}: update tidecache-node, or give the cache its own prefix"
            ))
        })
    }
}

/// Returns the first three numbers of a server's version.
pub(crate) fn version_numbers(text: &str) -> [u32; 3] {
    let mut numbers = text.split(['.', '-']).map(|part| part.parse().unwrap_or(0));
    std::array::from_fn(|_| numbers.next().unwrap_or(0))
}

/// The longest text of a failure.
const ERROR_CHARS_MAX: usize = 300;

const FOREIGN: &str = "FOREIGN the value of this key was written by another program; \
    give the cache its own prefix";

/// How long a guard stays that nobody removes: longer than any load.
pub(crate) const GUARD_MS: u64 = 3_600_000;

/// The timeout for health checks, and for opening and closing connections.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// One of the engines that were compiled. It is `Send` and `Sync`, and so are its futures.
pub(crate) enum AnyStore {
    #[cfg(any(feature = "redis", feature = "node"))]
    Redis(Box<Redis>),
    #[cfg(any(feature = "nats", feature = "node"))]
    Nats(Box<Nats>),
}

impl AnyStore {
    /// Returns a store that connects when it is first used; `None` if its engine was not compiled.
    #[allow(clippy::unnecessary_wraps, reason = "it depends on the features")]
    pub(crate) fn new(address: Address, prefix: &str) -> Option<Self> {
        match address.kind.clone() {
            #[cfg(any(feature = "redis", feature = "node"))]
            EngineKind::Redis(topology) => {
                Some(Self::Redis(Box::new(Redis::new(address, topology, prefix))))
            }
            #[cfg(not(any(feature = "redis", feature = "node")))]
            EngineKind::Redis(_) => None,
            #[cfg(any(feature = "nats", feature = "node"))]
            EngineKind::Nats(bucket) => {
                Some(Self::Nats(Box::new(Nats::new(address, bucket, prefix))))
            }
            #[cfg(not(any(feature = "nats", feature = "node")))]
            EngineKind::Nats(_) => None,
        }
    }
}

/// Evaluates `$call` with the engine's own store as `$store`.
macro_rules! with {
    ($any:expr, $store:ident => $call:expr) => {
        match $any {
            #[cfg(any(feature = "redis", feature = "node"))]
            AnyStore::Redis($store) => $call,
            #[cfg(any(feature = "nats", feature = "node"))]
            AnyStore::Nats($store) => $call,
        }
    };
}

impl EntryStore for AnyStore {
    async fn find(&self, key: &[u8]) -> EngineResult<Option<StoredEntry>> {
        with!(self, store => store.find(key).await)
    }

    async fn read(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        with!(self, store => store.read(key).await)
    }

    async fn put(&self, key: &[u8], stored: &[u8], options: PutOptions<'_>) -> EngineResult<bool> {
        with!(self, store => store.put(key, stored, options).await)
    }

    #[cfg(feature = "node")]
    async fn update(&self, update: &Update<'_>, header: Header) -> EngineResult<UpdateReply> {
        with!(self, store => store.update(update, header).await)
    }

    async fn remove(&self, key: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.remove(key).await)
    }

    async fn has(&self, key: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.has(key).await)
    }

    async fn left(&self, key: &[u8]) -> EngineResult<i64> {
        with!(self, store => store.left(key).await)
    }

    async fn extend(&self, key: &[u8], ttl_ms: Option<u64>) -> EngineResult<bool> {
        with!(self, store => store.extend(key, ttl_ms).await)
    }

    async fn claim(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        with!(self, store => store.claim(key, token, ttl_ms).await)
    }

    async fn renew(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        with!(self, store => store.renew(key, token, ttl_ms).await)
    }

    async fn release(&self, key: &[u8], token: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.release(key, token).await)
    }

    async fn guard(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        with!(self, store => store.guard(key).await)
    }

    async fn unguard(&self, key: &[u8], ticket: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.unguard(key, ticket).await)
    }

    async fn wipe(&self, prefix: &[u8]) -> EngineResult<()> {
        with!(self, store => store.wipe(prefix).await)
    }

    #[cfg(feature = "node")]
    async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)> {
        with!(self, store => store.scan(request).await)
    }

    async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        with!(self, store => store.watch(changes).await);
    }

    async fn info(&self) -> EngineResult<EngineInfo> {
        with!(self, store => store.info().await)
    }

    async fn is_reachable(&self) -> bool {
        with!(self, store => store.is_reachable().await)
    }

    fn limits(&self) -> EngineLimits {
        with!(self, store => store.limits())
    }
}

/// A mutex that is held for a few instructions, never across an await.
#[derive(Default)]
pub(crate) struct Shared<T>(Mutex<T>);

impl<T> Shared<T> {
    pub(crate) const fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Locks the value. No code of the application runs under the lock, so poison is ignored.
    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self) -> T
    where
        T: Clone,
    {
        self.lock().clone()
    }

    pub(crate) fn set(&self, value: T) {
        *self.lock() = value;
    }
}

/// Returns the system's wall clock.
pub(crate) fn wall_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    since.as_millis() as u64
}

/// Decodes either alphabet, padded or not; `None` if the text is invalid.
pub(crate) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
    BASE64URL_NOPAD.decode(text.as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;

    #[test]
    fn both_alphabets_are_decoded_with_and_without_padding() {
        let all = [&b""[..], b"f", b"fo", b"foo", b"foob", b"\xff\xef", b"\xfb\xff"];
        for bytes in all {
            for text in [BASE64.encode(bytes), BASE64URL_NOPAD.encode(bytes)] {
                assert_eq!(decode_base64(&text).as_deref(), Some(bytes), "{text}");
            }
        }
    }

    #[test]
    fn invalid_text_is_refused() {
        for wrong in ["A", "c2Vj cmV0", "c2VjcmV0\n", "ä"] {
            assert_eq!(decode_base64(wrong), None, "{wrong}");
        }
    }
}
