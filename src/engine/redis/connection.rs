//! Connections to Redis or Valkey: one to a single server, or the library's connections to a
//! cluster. Lost connections are reopened by the next call.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::cluster::{ClusterClient, ClusterConfig};
use redis::cluster_async::ClusterConnection;
use redis::cluster_routing::{
    MultipleNodeRoutingInfo, ResponsePolicy, RoutingInfo, SingleNodeRoutingInfo,
};
use redis::{
    AsyncConnectionConfig, Client, Cmd, ConnectionAddr, ConnectionInfo, IntoConnectionInfo,
    ProtocolVersion, RedisConnectionInfo, RedisError, TlsCertificates, Value, cmd,
};
use tokio::time::timeout;

use super::script::{READ, READ_ONLY, Script, load_all, load_read_only};
use crate::engine::address::{Address, RedisTopology};
use crate::engine::reconnect::Reconnecting;
use crate::engine::store::PING_TIMEOUT;
use crate::engine::tls;

/// Why a command has failed.
#[derive(Clone)]
pub(crate) struct RedisFailure {
    /// The first word of a server's error.
    pub(crate) code: Option<String>,
    pub(crate) text: String,
    /// Whether the connection is lost.
    pub(crate) is_lost: bool,
}

/// The result of a command.
pub(crate) type RedisResult<T> = Result<T, RedisFailure>;

impl RedisFailure {
    pub(crate) fn of(text: impl Into<String>) -> Self {
        Self { code: None, text: text.into(), is_lost: false }
    }
}

impl From<RedisError> for RedisFailure {
    fn from(error: RedisError) -> Self {
        let is_lost = error.is_io_error()
            || error.is_connection_dropped()
            || error.is_timeout()
            // The server is not the master, or not ready.
            || matches!(error.code(), Some("READONLY" | "LOADING" | "MASTERDOWN"));
        Self { code: error.code().map(Into::into), text: error.to_string(), is_lost }
    }
}

/// Host and port of a server.
pub(crate) type Server = (String, u16);

/// A connection to Redis or Valkey.
pub(crate) struct RedisClient {
    address: Address,
    topology: RedisTopology,
    /// The timeout of a command; `None` if each caller has its own.
    limit: Option<Duration>,
    connection: Reconnecting<OpenConnection, RedisFailure>,
    /// Whether the servers take scripts with flags, as far as is known.
    takes_flags: AtomicBool,
    /// The trusted certificates in PEM, unless they are just those of the system.
    roots: OnceLock<Option<Vec<u8>>>,
}

/// An open connection, and whether it was lost.
type OpenConnection = (RedisConnection, Arc<AtomicBool>);

#[derive(Clone)]
enum RedisConnection {
    One(MultiplexedConnection),
    Cluster(ClusterConnection),
}

impl RedisClient {
    pub(crate) fn new(address: Address, topology: RedisTopology, limit: Option<Duration>) -> Self {
        let (takes_flags, roots) = (AtomicBool::new(true), OnceLock::new());
        Self { address, topology, limit, connection: Reconnecting::new(), takes_flags, roots }
    }

    /// Whether keys lie in slots, which can move between masters.
    pub(crate) const fn is_cluster(&self) -> bool {
        matches!(self.topology, RedisTopology::Cluster)
    }

    /// Sends a command to the server of its key.
    pub(crate) async fn query(&self, request: &Cmd) -> RedisResult<Value> {
        let (connection, is_lost) = self.connection().await?;
        let answer: Result<Value, RedisError> = match connection {
            RedisConnection::One(mut connection) => request.query_async(&mut connection).await,
            RedisConnection::Cluster(mut connection) => request.query_async(&mut connection).await,
        };
        answer.map_err(|error| {
            let failure = RedisFailure::from(error);
            // The library reopens connections to a cluster.
            if failure.is_lost && !self.is_cluster() {
                is_lost.store(true, Relaxed);
            }
            failure
        })
    }

    /// Like [`query`](Self::query), but repeats the command if the connection was lost.
    pub(crate) async fn query_with_retry(&self, request: &Cmd) -> RedisResult<Value> {
        match self.query(request).await {
            Err(failure) if failure.is_lost => self.query(request).await,
            answer => answer,
        }
    }

    /// Runs a script by its hash, or by its text if the server does not know it.
    pub(crate) async fn run(
        &self,
        script: &Script,
        key: &[u8],
        words: &[&[u8]],
    ) -> RedisResult<Value> {
        let call = |command: &str, text: &str| -> Cmd {
            let mut request = cmd(command);
            request.arg(text).arg(1).arg(key);
            for word in words {
                request.arg(*word);
            }
            request
        };
        match self.query(&call("EVALSHA", script.hash())).await {
            Err(RedisFailure { code: Some(code), .. }) if code == "NOSCRIPT" => {
                self.query(&call("EVAL", script.text)).await
            }
            answer => answer,
        }
    }

    /// Returns the reply of [`READ`], also while writes are paused if the server can.
    pub(crate) async fn read(&self, key: &[u8]) -> RedisResult<Value> {
        // Opening finds out what the server takes.
        self.connection().await?;
        if self.takes_flags.load(Relaxed) {
            match self.run(&READ_ONLY, key, &[]).await {
                // A cluster may have masters of Redis 6 beside newer ones.
                Err(RedisFailure { code: Some(code), .. }) if code == "ERR" => {}
                answer => return answer,
            }
        }
        let answer = self.run(&READ, key, &[]).await?;
        self.takes_flags.store(false, Relaxed);
        Ok(answer)
    }

    /// Sends a command to one of the [`masters`](Self::masters).
    pub(crate) async fn query_master(
        &self,
        (host, port): &Server,
        request: &Cmd,
    ) -> RedisResult<Value> {
        match self.connection().await? {
            (RedisConnection::Cluster(mut connection), _) => {
                let (host, port) = (host.clone(), *port);
                let to = SingleNodeRoutingInfo::ByAddress { host, port };
                Ok(connection.route_command(request.clone(), RoutingInfo::SingleNode(to)).await?)
            }
            // There is only one master.
            _ => self.query_with_retry(request).await,
        }
    }

    /// Drops the connection; the next call opens a new one.
    pub(crate) fn close(&self) {
        self.connection.reset();
    }

    async fn connection(&self) -> RedisResult<OpenConnection> {
        // The future is large and would be part of every call.
        let open = async { Box::pin(self.open()).await };
        self.connection.get(|(_, is_lost)| !is_lost.load(Relaxed), open).await
    }

    async fn open(&self) -> RedisResult<OpenConnection> {
        if self.is_cluster() {
            let mut connection = self.open_cluster().await?;
            let all = (MultipleNodeRoutingInfo::AllMasters, Some(ResponsePolicy::AllSucceeded));
            let loading = connection.route_command(load_read_only(), RoutingInfo::MultiNode(all));
            // A master that hangs does not keep the keys of the others out of reach.
            if let Ok(answer) = timeout(LOAD_TIMEOUT, loading).await {
                self.note_flags(answer);
            }
            return Ok((RedisConnection::Cluster(connection), Arc::default()));
        }
        let mut connection = self.open_one(&self.masters().await?[0]).await?;
        // If this is not allowed, scripts are sent when they are first needed.
        let _ = load_all().query_async::<()>(&mut connection).await;
        self.note_flags(load_read_only().query_async(&mut connection).await);
        Ok((RedisConnection::One(connection), Arc::default()))
    }

    /// Notes what the servers have answered to [`load_read_only`]. This is known before the first
    /// read, because a read that is repeated could be overtaken by a write.
    fn note_flags(&self, answer: Result<Value, RedisError>) {
        let answer = answer.and_then(Value::extract_error);
        self.takes_flags.store(!answer.is_err_and(|error| error.code() == Some("ERR")), Relaxed);
    }

    async fn open_cluster(&self) -> RedisResult<ClusterConnection> {
        let seeds: Result<Vec<_>, _> = (self.address.hosts.iter())
            .map(|server| self.info(server, ProtocolVersion::RESP2))
            .collect();
        let mut builder = ClusterClient::builder(seeds?).retries(RETRIES);
        if let Some(certificates) = self.certificates() {
            builder = builder.certs(certificates);
        }
        let client = builder.build()?;
        let mut config = ClusterConfig::new().set_connection_timeout(PING_TIMEOUT);
        if let Some(limit) = self.limit {
            config = config.set_response_timeout(limit);
        }
        Ok(client.get_async_connection_with_config(config).await?)
    }

    /// Opens a connection to one server.
    pub(crate) async fn open_one(&self, server: &Server) -> RedisResult<MultiplexedConnection> {
        self.open_with(server, ProtocolVersion::RESP2, timeouts(self.limit)).await
    }

    /// Opens a connection to one server with a given configuration.
    pub(crate) async fn open_with(
        &self,
        server: &Server,
        protocol: ProtocolVersion,
        config: AsyncConnectionConfig,
    ) -> RedisResult<MultiplexedConnection> {
        let client = self.client_of(self.info(server, protocol)?)?;
        Ok(client.get_multiplexed_async_connection_with_config(&config).await?)
    }

    /// Returns the servers that accept writes, at least one.
    pub(crate) async fn masters(&self) -> RedisResult<Vec<Server>> {
        match &self.topology {
            RedisTopology::One => Ok(self.address.hosts.clone()),
            RedisTopology::Sentinel(name) => Ok(vec![self.master_by_sentinel(name).await?]),
            RedisTopology::Cluster => {
                let answer = self.query_with_retry(cmd("CLUSTER").arg("SLOTS")).await?;
                let masters = masters_of(&answer, &self.address.hosts[0].0);
                let none = || RedisFailure::of("the cluster has no master");
                if masters.is_empty() { Err(none()) } else { Ok(masters) }
            }
        }
    }

    async fn master_by_sentinel(&self, name: &str) -> RedisResult<Server> {
        let mut last = RedisFailure::of("there is no sentinel");
        for sentinel in &self.address.hosts {
            match self.query_sentinel(sentinel, name).await {
                Ok(Some(master)) => return Ok(master),
                Ok(None) => {
                    last = RedisFailure::of(format!("no sentinel knows the master `{name}`"));
                }
                Err(failure) => last = failure,
            }
        }
        Err(last)
    }

    async fn query_sentinel(&self, sentinel: &Server, name: &str) -> RedisResult<Option<Server>> {
        // Sentinels have logins of their own, so none is sent.
        let client = self.client_of(self.address_of(sentinel).into_connection_info()?)?;
        let config = timeouts(Some(PING_TIMEOUT));
        let mut connection = client.get_multiplexed_async_connection_with_config(&config).await?;
        let request = cmd("SENTINEL").arg("GET-MASTER-ADDR-BY-NAME").arg(name).to_owned();
        Ok(request.query_async(&mut connection).await?)
    }

    fn client_of(&self, info: ConnectionInfo) -> Result<Client, RedisError> {
        match self.certificates() {
            Some(certificates) => Client::build_with_tls(info, certificates),
            None => Client::open(info),
        }
    }

    fn certificates(&self) -> Option<TlsCertificates> {
        let Address { is_tls, roots, .. } = &self.address;
        let pem = self.roots.get_or_init(|| is_tls.then(|| tls::prepare(roots)).flatten());
        pem.clone().map(|pem| TlsCertificates { client_tls: None, root_cert: Some(pem) })
    }

    fn info(&self, server: &Server, protocol: ProtocolVersion) -> RedisResult<ConnectionInfo> {
        let mut settings = RedisConnectionInfo::default().set_protocol(protocol);
        if let Some(user) = &self.address.user {
            settings = settings.set_username(user);
        }
        if let Some(password) = &self.address.password {
            settings = settings.set_password(password);
        }
        Ok(self.address_of(server).into_connection_info()?.set_redis_settings(settings))
    }

    fn address_of(&self, server: &Server) -> ConnectionAddr {
        let (host, port) = server.clone();
        if self.address.is_tls {
            ConnectionAddr::TcpTls { host, port, insecure: false, tls_params: None }
        } else {
            ConnectionAddr::Tcp(host, port)
        }
    }
}

/// Returns the configuration of a connection whose commands take at most `limit`.
pub(crate) fn timeouts(limit: Option<Duration>) -> AsyncConnectionConfig {
    AsyncConnectionConfig::new()
        .set_connection_timeout(Some(PING_TIMEOUT))
        .set_response_timeout(limit)
}

/// Parses a reply to `CLUSTER SLOTS`. A master without a host is at `own_host`.
fn masters_of(answer: &Value, own_host: &str) -> Vec<Server> {
    let mut masters = Vec::new();
    let Value::Array(ranges) = answer else { return masters };
    for range in ranges {
        let Value::Array(parts) = range else { continue };
        let Some(Value::Array(server)) = parts.get(2) else { continue };
        let Some(Value::Int(port)) = server.get(1) else { continue };
        let host = match server.first() {
            Some(Value::BulkString(host)) if !host.is_empty() => String::from_utf8_lossy(host),
            _ => own_host.into(),
        };
        let master = (host.into_owned(), *port as u16);
        if !masters.contains(&master) {
            masters.push(master);
        }
    }
    masters
}

/// How long the masters of a new connection are given to load a script.
const LOAD_TIMEOUT: Duration = Duration::from_millis(250);
/// How often the library follows a slot that has moved.
const RETRIES: u32 = 3;
