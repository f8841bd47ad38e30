//! The distributed cache for Rust programs. Its items are public in [`cluster`](crate::cluster).
//!
//! A call passes through these steps:
//! 1. [`Client`] checks the arguments, `names.rs` shortens a long key, and `value/` encodes or
//!    decodes the value.
//! 2. In `loads.rs`, the calls of `get_with` for one key share a load; `claims.rs` and `notes.rs`
//!    decide which client runs it.
//! 3. `entry.rs` and `markers.rs` decide whether an entry is fresh, stale or invalidated.
//!    `removals.rs` retries the removals that have failed, and hides their entries until then.
//! 4. A [`Backend`] reads or writes the entry: `nodes/` with the coordinator and a task for each
//!    connection, or `engine/` in Redis, Valkey or NATS.
//! 5. `platform/` has the tasks, timers and connections of tokio or of a browser.

mod address;
mod backend;
mod breaker;
mod builder;
mod claims;
#[cfg(all(
    any(feature = "redis", feature = "nats"),
    not(all(target_arch = "wasm32", target_os = "unknown"))
))]
mod engine;
mod entry;
mod envelope;
mod error;
mod flights;
mod hold;
mod loads;
mod markers;
mod names;
mod nodes;
mod notes;
mod options;
mod platform;
mod removals;
mod value;

use core::fmt;
use core::time::Duration;
use std::borrow::Cow;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::channel::oneshot;
use futures::future::Shared;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use serde::Serialize;
use serde::de::DeserializeOwned;
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
use wasm_bindgen::JsValue;

use super::{Consistency, NodeState};

pub use address::{NodeAddress, TokenTarget};
use backend::Backend;
use breaker::{Breaker, WarningLimit};
pub use builder::ClientBuilder;
use entry::{Entry, Freshness};
#[cfg(all(any(test, fuzzing), feature = "node"))]
pub use envelope::fuzz as fuzz_envelopes;
pub use error::{ClientError, LoadError, NodeFailure, QuorumFailure};
use flights::Flights;
use options::{Options, rounded_up, whole_timeout, whole_ttl};
use value::Encoded;
#[cfg(all(any(test, fuzzing), feature = "node"))]
pub use value::fuzz as fuzz_values;
pub use value::{Codec, JsBytes, JsDate, JsMap, JsSet, ValueError};

/// The distributed cache: entries on several nodes with quorum reads and writes, or in an engine.
///
/// It shares entries with `DistributedCache` of the npm package, and has the same
/// [guarantees](crate::cluster#guarantees). It runs on tokio, and in pages and workers.
///
/// ```no_run
/// use serde::{Deserialize, Serialize};
/// use tidecache::cluster::Client;
///
/// #[derive(Serialize, Deserialize)]
/// struct User {
///     name: String,
/// }
///
/// # async fn run() -> Result<(), tidecache::cluster::ClientError> {
/// let cache = Client::new(["ws://a:5000", "ws://b:5000", "ws://c:5000"])?;
/// cache.set("user:1", &User { name: "Ada".into() }).await?;
/// let user: Option<User> = cache.get("user:1").await?;
/// # Ok(()) }
/// ```
///
/// Clones are cheap and share connections, near cache and counters. The connections are opened by
/// the first call, restored when they are lost, and closed with the last clone. Their tasks
/// run on that call's runtime, so a single-threaded one has to stay in `block_on`. They restart if
/// the runtime ends, so the client may be in a `static`.
///
/// A call ends within its timeout. The timeout pauses while a write is queued behind large values.
/// In a load, and for an entry with tags or a stale window, it applies to each request.
/// Dropping the future cancels the call, but a write that has started may still take effect, and a
/// removal is [retried](Self::delete). A key over 1 KiB is stored under its start and its hash.
/// Encoded values on nodes have up to 1 MiB.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
    /// In whole milliseconds. Each call checks its range first.
    timeout: Duration,
    ttl: Duration,
    consistency: Consistency,
    /// The names of the markers of its tags.
    tags: Arc<[String]>,
}

/// The state that the clones of a client share.
struct Inner {
    backend: Box<AnyBackend>,
    flights: Flights,
    /// The markers that are being created or extended.
    marker_writes: Flights,
    unnoted: Mutex<notes::Unnoted>,
    removals: removals::Removals,
    /// The timeout of the builder, which retries have.
    timeout: Duration,
    /// The beginning of all reserved keys.
    stem: String,
    /// `stale_while_revalidate` and `stale_if_error`, in whole milliseconds.
    windows: [Duration; 2],
    counts: Counts,
    /// Resolves when `closer` is dropped.
    closed: Shared<oneshot::Receiver<()>>,
    closer: Mutex<Option<oneshot::Sender<()>>>,
    codec: Codec,
    /// Only with the option `load_when_unavailable`.
    breaker: Option<Breaker>,
    /// One limit for each kind of failure that the option hides, so that neither hides the other.
    unavailable_warnings: WarningLimit,
    undecodable_warnings: WarningLimit,
    load_warnings: WarningLimit,
    loss_warnings: WarningLimit,
}

/// The backend of a client.
#[cfg(not(all(target_arch = "wasm32", target_os = "unknown")))]
type AnyBackend = dyn Backend;
/// Browsers reach only nodes. Without a vtable, a page downloads only the methods that it calls.
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
type AnyBackend = Arc<nodes::Nodes>;

#[derive(Default)]
struct Counts {
    hits: AtomicU64,
    misses: AtomicU64,
    near_hits: AtomicU64,
    stale_hits: AtomicU64,
    coalesced: AtomicU64,
    loads: AtomicU64,
    load_errors: AtomicU64,
    unstored: AtomicU64,
    undecodable: AtomicU64,
}

impl Client {
    fn with_backend(backend: Box<AnyBackend>, options: &Options) -> Self {
        let Options { codec, loads_when_unavailable, timeout, consistency, .. } = *options;
        let (sender, receiver) = oneshot::channel();
        let inner = Arc::new(Inner {
            backend,
            flights: Flights::new(options.lost_after),
            marker_writes: Flights::default(),
            unnoted: Mutex::default(),
            removals: removals::Removals::default(),
            timeout,
            stem: options.reserved_prefix.clone() + markers::STEM,
            windows: [options.stale_while_revalidate, options.stale_if_error].map(rounded_up),
            counts: Counts::default(),
            closed: receiver.shared(),
            closer: Mutex::new(Some(sender)),
            codec,
            breaker: loads_when_unavailable.then(Breaker::new),
            unavailable_warnings: WarningLimit::default(),
            undecodable_warnings: WarningLimit::default(),
            load_warnings: WarningLimit::default(),
            loss_warnings: WarningLimit::default(),
        });
        Self { inner, timeout, ttl: options.default_ttl, consistency, tags: Arc::new([]) }
    }

    /// Returns a clone whose calls have another timeout.
    ///
    /// ```no_run
    /// # use tidecache::cluster::{Client, ClientError};
    /// # async fn run(cache: Client) -> Result<(), ClientError> {
    /// let hurried = cache.with_timeout(std::time::Duration::from_millis(50));
    /// let price: Option<f64> = hurried.get("price").await?;
    /// # Ok(()) }
    /// ```
    #[must_use = "this client keeps its timeout"]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout: rounded_up(timeout), ..self.clone() }
    }

    /// Returns a clone whose `set` and `get_with` store with another TTL.
    #[must_use = "this client keeps its TTL"]
    pub fn with_ttl(&self, ttl: Duration) -> Self {
        Self { ttl, ..self.clone() }
    }

    /// Returns a clone whose reads need another number of replicas. [`Consistency::One`] may return
    /// an old value, and uses the near cache.
    #[must_use = "this client keeps its consistency"]
    pub fn with_consistency(&self, consistency: Consistency) -> Self {
        Self { consistency, ..self.clone() }
    }

    /// Returns the value of a key; `None` if it has none, or a stale or invalidated one.
    ///
    /// # Errors
    /// [`ClientError::Quorum`] or [`ClientError::Engine`] if the cache does not answer;
    /// [`ClientError::Value`] if the stored value does not fit `T`.
    pub async fn get<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, ClientError> {
        self.read(key).await?.map(|encoded| self.decode(key, &encoded)).transpose()
    }

    /// Returns the values of several keys, in their order. Up to 128 are read at a time, each
    /// within the timeout.
    ///
    /// # Errors
    /// The first error that [`get`](Self::get) returns for any of the keys.
    pub async fn get_many<T: DeserializeOwned>(
        &self,
        keys: impl IntoIterator<Item: AsRef<str>>,
    ) -> Result<Vec<Option<T>>, ClientError> {
        let keys: Vec<String> = keys.into_iter().map(|key| key.as_ref().into()).collect();
        // A closure that takes a reference would keep this future from being `Send`.
        let reads = stream::iter(0..keys.len()).map(|at| self.read(&keys[at]));
        let found: Vec<_> = reads.buffered(READS_AT_ONCE).try_collect().await?;
        let values = keys.iter().zip(found);
        values.map(|(key, one)| one.map(|encoded| self.decode(key, &encoded)).transpose()).collect()
    }

    /// Stores a value with the default TTL.
    ///
    /// # Errors
    /// As [`set_with_ttl`](Self::set_with_ttl).
    pub async fn set<T: Serialize + ?Sized>(
        &self,
        key: &str,
        value: &T,
    ) -> Result<(), ClientError> {
        self.write(key, self.encode(key, value)?, self.ttl).await
    }

    /// Stores a value for `ttl`, which is rounded up to milliseconds.
    ///
    /// # Errors
    /// [`ClientError::Quorum`] or [`ClientError::Engine`] if the cache does not answer; then the
    /// write may have taken effect. Other errors if the key, the value or the TTL is not accepted.
    pub async fn set_with_ttl<T: Serialize + ?Sized>(
        &self,
        key: &str,
        value: &T,
        ttl: Duration,
    ) -> Result<(), ClientError> {
        self.write(key, self.encode(key, value)?, ttl).await
    }

    /// Removes a key; returns whether it had a value, even a stale or invalidated one.
    ///
    /// If the cache does not answer or the future is dropped, the client retries the removal in the
    /// background. Until it succeeds, the key is a miss for this client, whose writes of the key
    /// wait for the removal. A retry also removes what other clients have stored meanwhile.
    ///
    /// # Errors
    /// As [`set_with_ttl`](Self::set_with_ttl), even if the removal is retried.
    pub async fn delete(&self, key: &str) -> Result<bool, ClientError> {
        let (key, timeout) = (&*self.name_of(key)?, self.timeout);
        self.inner.flights.detach(key);
        self.remove(key, timeout).await
    }

    /// Sets an entry to expire `ttl` from now; returns whether there is a fresh one. On nodes the
    /// deadline never moves earlier, or later than `max_ttl` after the write.
    ///
    /// # Errors
    /// As [`set_with_ttl`](Self::set_with_ttl).
    pub async fn touch(&self, key: &str, ttl: Duration) -> Result<bool, ClientError> {
        let (mut life, key) = (whole_ttl(ttl)?, &*self.name_of(key)?);
        let (timeout, backend) = (self.timeout, self.backend());
        backend.check_ttl(life)?;
        let end = platform::now().instant + timeout;
        match self.read_entry(key, Consistency::Quorum).await {
            Ok(Some(entry)) if entry.freshness != Freshness::Fresh => return Ok(false),
            Ok(Some(Entry { envelope, .. })) => {
                let tail = Duration::from_millis(envelope.lifetime.tail as u64);
                life = life.saturating_add(tail).min(backend.max_ttl()).max(life);
                let names: Vec<_> = envelope.tags.into_iter().map(|(name, _)| name).collect();
                self.tokens(&names, life).await?;
            }
            // In its last millisecond, Redis shows no entry, but would still extend it.
            Ok(None) => return backend.check_min_ttl(life).map(|()| false),
            // The backend decides about another program's data.
            Err(ClientError::Value { .. }) => {}
            Err(error) => return Err(error),
        }
        // If the read has outlasted the timeout, the runtime was blocked, which does not count.
        let left = rounded_up(end.saturating_since(platform::now().instant));
        backend.touch(key, life, if left.is_zero() { timeout } else { left }).await
    }

    /// Removes all entries, for all clients. On Redis, it leaves the keys of other programs, and
    /// the entries of caches with a longer prefix. It may also remove entries that are written
    /// before it returns.
    ///
    /// On an engine it works in steps, and the timeout applies to each. It is retried like
    /// [`delete`](Self::delete), from where it stopped.
    ///
    /// # Errors
    /// [`ClientError::Quorum`] or [`ClientError::Engine`] if the cache does not answer.
    pub async fn clear(&self) -> Result<(), ClientError> {
        let timeout = whole_timeout(self.timeout)?;
        self.inner.flights.detach_all();
        self.remove(&self.inner.stem, timeout).await.map(drop)
    }

    /// Waits until reads and writes can succeed. Other calls connect automatically; use this method
    /// to detect a wrong address or token at startup.
    ///
    /// # Errors
    /// [`ClientError::Quorum`] or [`ClientError::Engine`], with the cause, after the timeout.
    pub async fn connect(&self) -> Result<(), ClientError> {
        self.backend().connect(whole_timeout(self.timeout)?).await
    }

    /// Returns the counters of this client and its clones.
    pub fn stats(&self) -> ClientStats {
        let counts = &self.inner.counts;
        let mut stats = ClientStats {
            hits: counts.hits.load(Relaxed),
            misses: counts.misses.load(Relaxed),
            near_hits: counts.near_hits.load(Relaxed),
            stale_hits: counts.stale_hits.load(Relaxed),
            coalesced: counts.coalesced.load(Relaxed),
            loads: counts.loads.load(Relaxed),
            load_errors: counts.load_errors.load(Relaxed),
            unstored: counts.unstored.load(Relaxed),
            undecodable: counts.undecodable.load(Relaxed),
            ..ClientStats::default()
        };
        self.backend().count(&mut stats);
        stats
    }

    /// Returns the nodes as this client last saw them, without asking them. Before the first call
    /// all are down.
    pub fn nodes(&self) -> Vec<NodeStatus> {
        self.backend().nodes()
    }

    /// Switches to another set of nodes, which requires a higher epoch. A new epoch starts empty,
    /// and calls in progress restart in it. Within an epoch, only the nodes' addresses may change.
    ///
    /// # Errors
    /// [`ClientError::InvalidArgument`] for invalid nodes or an epoch that does not fit; then
    /// nothing has changed. [`ClientError::Unsupported`] with an engine.
    pub fn reconfigure(
        &self,
        nodes: impl IntoIterator<Item: Into<NodeAddress>>,
        epoch: u64,
    ) -> Result<(), ClientError> {
        self.backend().reconfigure(nodes.into_iter().map(Into::into).collect(), epoch)
    }

    /// Closes this client and its clones: calls in progress and later ones fail with
    /// [`ClientError::Closed`]. It releases the leases of its loads, so other clients can load
    /// immediately.
    ///
    /// It waits up to a quarter of a second for messages that are on their way, such as a write to
    /// the last replica. Call it before the runtime ends, which would drop those.
    ///
    /// If removals are being [retried](Self::delete), it first waits up to five seconds for them,
    /// and logs a warning if any is left.
    pub async fn close(&self) {
        self.deliver_removals().await;
        self.inner.flights.detach_all();
        self.backend().close();
        // Cancels loaders after the backend is closed, so that no waiting call starts a new load.
        lock(&self.inner.closer).take();
        let _ = self.backend().drain().await;
    }

    fn backend(&self) -> &(impl Backend + ?Sized) {
        &*self.inner.backend
    }

    /// Reads a key, and counts the hit or miss.
    async fn read(&self, key: &str) -> Result<Option<Encoded>, ClientError> {
        let key = &*self.name_of(key)?;
        let mut found = self.near_hit(key).await;
        if found.is_none() {
            let entry = self.read_entry(key, self.consistency).await?;
            found = entry.filter(|it| it.freshness == Freshness::Fresh).map(|it| it.value);
        }
        let counts = &self.inner.counts;
        count(if found.is_some() { &counts.hits } else { &counts.misses });
        Ok(found)
    }

    async fn write(&self, key: &str, value: Encoded, ttl: Duration) -> Result<(), ClientError> {
        let (key, ttl) = (&*self.writable_name_of(key)?, whole_ttl(ttl)?);
        markers::check_tags(&self.tags)?;
        self.settle(key).await?;
        let tags = self.tokens(&self.tags, self.life(ttl)).await?;
        let (value, life) = self.wrap(value, ttl, tags);
        self.inner.flights.detach(key);
        self.backend().put(key, value, life, self.timeout).await
    }

    fn encode<T: Serialize + ?Sized>(&self, key: &str, value: &T) -> Result<Encoded, ClientError> {
        value::encode(self.inner.codec, value)
            .map_err(|error| ClientError::Value { key: key.into(), error })
    }

    fn decode<T: DeserializeOwned>(&self, key: &str, encoded: &Encoded) -> Result<T, ClientError> {
        value::decode(self.inner.codec, encoded)
            .map_err(|error| ClientError::Value { key: key.into(), error })
    }

    /// Checks a key and the timeout of its call, and returns the name under which it is stored.
    fn name_of<'a>(&self, key: &'a str) -> Result<Cow<'a, str>, ClientError> {
        if key.starts_with(&self.inner.stem) {
            return Err(ClientError::ReservedKey);
        }
        whole_timeout(self.timeout)?;
        Ok(names::stored_name(key))
    }

    /// Also refuses the short name of a long key: its value would be served for the long key.
    fn writable_name_of<'a>(&self, key: &'a str) -> Result<Cow<'a, str>, ClientError> {
        if names::is_short_name(key) { Err(ClientError::ReservedKey) } else { self.name_of(key) }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        // The tasks of the backend send its last messages.
        self.backend.close();
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Client").field("nodes", &self.nodes()).finish_non_exhaustive()
    }
}

/// The number of concurrent reads in `get_many`. It is below a node's initial message window.
const READS_AT_ONCE: usize = 128;

/// Locks a mutex, also after a panic. No code of the application runs under these locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Increments a counter, and returns its new value.
fn count(counter: &AtomicU64) -> u64 {
    counter.fetch_add(1, Relaxed) + 1
}

/// Reads and writes of JavaScript values, in pages and workers.
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
impl Client {
    /// Returns the value of a key as `DistributedCache` of the npm package does: with its `Date`s,
    /// `Map`s, `Set`s, `BigInt`s, typed arrays, shared references and cycles.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub async fn get_js(&self, key: &str) -> Result<Option<JsValue>, ClientError> {
        let Some(encoded) = self.read(key).await? else { return Ok(None) };
        let value = value::decode_js(self.inner.codec, &encoded);
        value.map(Some).map_err(|error| ClientError::Value { key: key.into(), error })
    }

    /// Stores a JavaScript value with the client's TTL, as `DistributedCache` does.
    ///
    /// # Errors
    /// As [`set`](Self::set). [`ClientError::Value`] if the value is `undefined`, or contains data
    /// that would not survive a round trip: a function, a symbol, a regular expression, or an
    /// instance of a class that the codec does not support.
    pub async fn set_js(&self, key: &str, value: &JsValue) -> Result<(), ClientError> {
        let encoded = value::encode_js(self.inner.codec, value)
            .map_err(|error| ClientError::Value { key: key.into(), error })?;
        self.write(key, encoded, self.ttl).await
    }
}

/// The counters of a [`Client`] and its clones since it was built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct ClientStats {
    /// Reads that returned a value, also from the near cache.
    pub hits: u64,
    /// Reads that found none, and calls of `get_with` that waited for a loader of this client.
    pub misses: u64,
    /// Hits that asked no node.
    pub near_hits: u64,
    /// Calls that got a stale value: a hit while it is refreshed, a miss if a loader has failed.
    pub stale_hits: u64,
    /// Calls of `get_with` that got the result of another call's loader.
    pub coalesced: u64,
    /// Loaders that were started.
    pub loads: u64,
    /// Loaders that returned an error.
    pub load_errors: u64,
    /// Loaded values that were returned but not stored.
    pub unstored: u64,
    /// Reads of `get_with` that took an entry for a miss because it could not be decoded; see
    /// [`load_when_unavailable`](ClientBuilder::load_when_unavailable).
    pub undecodable: u64,
    /// Records sent to replicas with an older version.
    pub repairs: u64,
    /// Writes kept for a replica that missed them.
    pub hints: u64,
    /// Reads sent to another replica because one was slower than usual.
    pub hedges: u64,
    /// Reads sent to another replica because one failed or was unresponsive.
    pub failovers: u64,
}

impl ClientStats {
    /// Returns the share of hits among reads, from 0 to 1; 0 before the first read.
    pub fn hit_rate(&self) -> f64 {
        self.hits as f64 / (self.hits + self.misses).max(1) as f64
    }
}

/// A node, or a server of an engine, as a client last saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The id of the node, or the address of the server.
    pub id: String,
    /// Whether it answers. After a 503 without `Retry-After`, which a proxy sends for a node that
    /// is down, a node is not `Up` until a call has reached it again.
    pub state: NodeState,
    /// The smoothed response time; zero before the first answer.
    pub round_trip: Duration,
}
