//! Sets the options of a client, and builds it.

use core::fmt;
use core::time::Duration;
use std::sync::Arc;

use super::address::{NodeAddress, TokenTarget};
use super::error::ClientError;
use super::markers::RESERVED_PREFIX_BYTES_MAX;
use super::nodes::Nodes;
use super::options::{Options, TTL_MAX, Token, whole_timeout, whole_ttl};
use super::value::Codec;
use super::{AnyBackend, Client};
use crate::cluster::{Consistency, ReadRepair};
use crate::local::future::MaybeSend;

/// The options of a [`Client`]. They have the same defaults as `DistributedCache` in the npm
/// package.
///
/// All clients of a cluster need the same nodes, epoch, replication factor and quorums.
#[derive(Clone, Default)]
#[must_use = "call build()"]
pub struct ClientBuilder(Options);

impl Client {
    /// Returns a client of these nodes with the default options.
    ///
    /// # Errors
    /// [`ClientError::InvalidArgument`] for an invalid address, or if there is none.
    pub fn new(nodes: impl IntoIterator<Item: Into<NodeAddress>>) -> Result<Self, ClientError> {
        Self::builder().nodes(nodes).build()
    }

    /// Returns the default options.
    pub fn builder() -> ClientBuilder {
        ClientBuilder::default()
    }
}

impl ClientBuilder {
    /// Adds nodes, up to 32 in all: URLs, `(host, port)` or [`NodeAddress`].
    pub fn nodes(mut self, nodes: impl IntoIterator<Item: Into<NodeAddress>>) -> Self {
        self.0.nodes.extend(nodes.into_iter().map(Into::into));
        self
    }

    /// Keeps the entries in an engine instead of nodes: `redis://…` with the feature `redis`,
    /// `nats://…` with the feature `nats`.
    pub fn engine(mut self, url: impl Into<String>) -> Self {
        self.0.engine = Some(url.into());
        self
    }

    /// Sets the password of the sentinels of an engine at `redis+sentinel://…`. The login in the
    /// address is for the master.
    pub fn sentinel_password(mut self, password: impl Into<String>) -> Self {
        self.0.sentinel_password = Some(password.into());
        self
    }

    /// Sets the prefix of all keys in the engine.
    pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
        self.0.prefix = Some(prefix.into());
        self
    }

    /// Sets the number of this set of nodes; the default is 1. Nodes reject clients of other
    /// epochs.
    pub const fn epoch(mut self, epoch: u64) -> Self {
        self.0.epoch = epoch;
        self
    }

    /// Sets on how many nodes each key is stored: by default 3, or all if there are fewer.
    pub const fn replication_factor(mut self, replicas: u32) -> Self {
        self.0.replicas = Some(replicas);
        self
    }

    /// Sets how many replicas a read needs: by default 2, or 1 of fewer than 3.
    pub const fn read_quorum(mut self, answers: u32) -> Self {
        self.0.read_quorum = Some(answers);
        self
    }

    /// Sets how many replicas a write needs: by default the fewest that are a majority and include
    /// one replica of every read.
    pub const fn write_quorum(mut self, answers: u32) -> Self {
        self.0.write_quorum = Some(answers);
        self
    }

    /// Sets how a read updates replicas that have an older version.
    pub const fn read_repair(mut self, repair: ReadRepair) -> Self {
        self.0.read_repair = repair;
        self
    }

    /// Sets whether a read asks another replica when one is slower than usual; the default is true.
    pub const fn hedge(mut self, hedge: bool) -> Self {
        self.0.hedge = hedge;
        self
    }

    /// Sets the token for the nodes. White space around it is ignored.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.0.token = Token::Fixed(token.into());
        self
    }

    /// Asks `ask` for the token before each connection, for tokens that change. If it fails, the
    /// connection is tried again later; its error is not shown, since it may quote a secret.
    pub fn token_with<F, E>(self, ask: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, E>> + MaybeSend + 'static,
    {
        self.token_for(move |_| ask())
    }

    /// Like [`token_with`](Self::token_with), but `ask` is told the node. Use it for tickets, which
    /// only their issuer accepts. Of `token`, `token_with` and `token_for`, the last call counts.
    ///
    /// ```
    /// use tidecache::cluster::{Client, NodeAddress};
    /// # async fn post(_: String) -> std::io::Result<String> { Ok(String::new()) }
    ///
    /// let nodes = ["a", "b", "c"].map(|id| NodeAddress::new(format!("wss://{id}.test")).id(id));
    /// let options = Client::builder().nodes(nodes);
    /// let client = options.token_for(|node| post(format!("/tickets/{}", node.id))).build()?;
    /// # Ok::<(), tidecache::cluster::ClientError>(())
    /// ```
    pub fn token_for<F, E>(mut self, ask: impl Fn(TokenTarget) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, E>> + MaybeSend + 'static,
    {
        self.0.token = Token::Asked(Arc::new(move |target| {
            let token = ask(target);
            Box::pin(async move { token.await.ok() })
        }));
        self
    }

    /// Trusts these certificates in PEM, in addition to the system's. Browsers ignore them.
    pub fn root_certificates(mut self, pem: impl Into<Vec<u8>>) -> Self {
        self.0.root_certificates.push(pem.into());
        self
    }

    /// Keeps copies of up to `entries` values that were read, and drops them when they change.
    ///
    /// Only reads of [`Consistency::One`] use them, since a copy is stale until the write is
    /// reported. Set that with [`consistency`](Self::consistency) or [`Client::with_consistency`].
    ///
    /// On an engine, the client also remembers up to 10,000 changed keys, in at most 280 kB.
    pub const fn near_cache(mut self, entries: u32) -> Self {
        self.0.near = entries;
        self
    }

    /// Sets how many replicas a read needs; the default is a quorum.
    pub const fn consistency(mut self, consistency: Consistency) -> Self {
        self.0.consistency = consistency;
        self
    }

    /// Sets how values are stored. The default is the same as in the npm package.
    pub const fn codec(mut self, codec: Codec) -> Self {
        self.0.codec = codec;
        self
    }

    /// Sets the TTL of `set` and `get_with`; the default is 5 minutes.
    pub const fn default_ttl(mut self, ttl: Duration) -> Self {
        self.0.default_ttl = ttl;
        self
    }

    /// Sets how long after its TTL [`Client::get_or_load`] and [`Client::get_with`] may return an
    /// entry while it is refreshed. The window is stored with each entry; the default is none.
    pub const fn stale_while_revalidate(mut self, window: Duration) -> Self {
        self.0.stale_while_revalidate = window;
        self
    }

    /// Sets how long after its TTL an entry is returned in place of a loader's error. The window is
    /// stored with each entry; the default is none.
    pub const fn stale_if_error(mut self, window: Duration) -> Self {
        self.0.stale_if_error = window;
        self
    }

    /// Sets the prefix of the keys that tags and refreshes need, for a token that allows only keys
    /// with a prefix. It has up to 256 bytes, and all clients that share entries need the same one.
    pub fn reserved_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.0.reserved_prefix = prefix.into();
        self
    }

    /// Sets the longest TTL on nodes; the default is 24 hours. They have to allow it, too.
    pub const fn max_ttl(mut self, ttl: Duration) -> Self {
        self.0.max_ttl = ttl;
        self
    }

    /// Sets how long a call may take, including connecting; the default is 1 second. Nodes allow up
    /// to 5 seconds unless they were started with another `--max-timeout`.
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.0.timeout = timeout;
        self
    }

    /// Sets whether `get_with` runs its loader when the cache cannot be reached, and returns the
    /// value without storing it. After three timeouts it loads without waiting, until the cache
    /// answers a probe. By default it fails, so that the origin is not flooded. The cause, such as
    /// a wrong password, goes to standard error or the browser's console, at most once a minute.
    ///
    /// With it, an entry that cannot be decoded, as after a change of the codec, is a miss for
    /// `get_with`, and is left as it is. It causes a warning, too, and counts in
    /// [`undecodable`](super::ClientStats::undecodable). `get` returns an error in both cases.
    pub const fn load_when_unavailable(mut self, loads: bool) -> Self {
        self.0.loads_when_unavailable = loads;
        self
    }

    /// Sets when a load counts as lost, so that a test need not wait for five minutes.
    #[cfg(feature = "internals")]
    pub(crate) const fn lost_after(mut self, time: Duration) -> Self {
        self.0.lost_after = Some(time);
        self
    }

    /// Returns the client. It connects at its first call, so this needs no runtime.
    ///
    /// # Errors
    /// [`ClientError::InvalidArgument`] for an invalid option or quorums that do not overlap;
    /// [`ClientError::TtlTooLong`] if the default TTL is above `max_ttl`;
    /// [`ClientError::Unsupported`] for an engine that was not compiled in.
    pub fn build(mut self) -> Result<Client, ClientError> {
        self.0.timeout = whole_timeout(self.0.timeout)?;
        self.0.default_ttl = whole_ttl(self.0.default_ttl)?;
        self.0.max_ttl = self.0.max_ttl.min(TTL_MAX);
        let (bytes, limit) = (self.0.reserved_prefix.len(), RESERVED_PREFIX_BYTES_MAX);
        if bytes > limit {
            let text = format!("reserved_prefix has {bytes} bytes; use at most {limit}");
            return Err(ClientError::invalid(text));
        }
        let backend = match &self.0.engine {
            Some(_) if !self.0.nodes.is_empty() => {
                return Err(ClientError::invalid("there are nodes and an engine; set only one"));
            }
            Some(url) => open_engine(url, &self.0)?,
            None if self.0.prefix.is_some() => {
                return Err(ClientError::invalid("nodes have no prefix; put it into the keys"));
            }
            None if self.0.sentinel_password.is_some() => {
                return Err(ClientError::invalid("nodes have no sentinel_password; set a token"));
            }
            None => Box::new(Nodes::new(self.0.clone())?),
        };
        Ok(Client::with_backend(backend, &self.0))
    }
}

/// Returns the backend for the engine at `url`, which connects when it is first used.
#[allow(unused_variables, reason = "without an engine there are no options to read")]
fn open_engine(url: &str, options: &Options) -> Result<Box<AnyBackend>, ClientError> {
    #[cfg(all(
        any(feature = "redis", feature = "nats"),
        not(all(target_arch = "wasm32", target_os = "unknown"))
    ))]
    if let Some(backend) = super::engine::open(url, options)? {
        return Ok(backend);
    }
    if cfg!(all(target_arch = "wasm32", target_os = "unknown")) {
        return Err(ClientError::Unsupported(
            "pages and workers cannot connect to an engine; set nodes".into(),
        ));
    }
    let is_nats = ["nats", "tls"].iter().any(|scheme| url.trim().starts_with(scheme));
    let feature = if is_nats { "nats" } else { "redis" };
    Err(ClientError::Unsupported(format!(
        "this engine needs the feature `{feature}`; run cargo add tidecache --features {feature}"
    )))
}

impl fmt::Debug for ClientBuilder {
    // The token and the URL of an engine are secrets.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("ClientBuilder").field("nodes", &self.0.nodes).finish_non_exhaustive()
    }
}
