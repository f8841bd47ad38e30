//! Commands to Redis or Valkey: `routes.rs` finds the master of a key, and `link.rs` sends to it.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::FutureExt;
use redis::aio::MultiplexedConnection;
use redis::{Arg, AsyncConnectionConfig, Cmd, ProtocolVersion, Value, cmd};

pub(crate) use super::failure::{RedisFailure, RedisResult, Server};
use super::link::Connector;
use super::routes::{LOOKUP_INTERVAL, Routes};
use super::script::{READ, READ_ONLY, Script};
use crate::cluster::engine::address::{Address, RedisTopology};

/// A client of Redis or Valkey, which connects when it is first used.
pub(crate) struct RedisClient(Arc<Routes>);

impl RedisClient {
    pub(crate) fn new(address: Address, topology: RedisTopology) -> Self {
        let connector = Connector { address, takes_flags: true.into(), roots: OnceLock::new() };
        Self(Arc::new(Routes::new(Arc::new(connector), topology)))
    }

    /// Whether keys lie in slots, which can move between masters.
    pub(crate) fn is_cluster(&self) -> bool {
        self.0.topology == RedisTopology::Cluster
    }

    /// Sends a command to the master of its first key, and follows redirections.
    pub(crate) async fn query(&self, request: &Cmd) -> RedisResult<Value> {
        let (mut link, mut is_asking) = (self.0.of_key(key_of(request)).await?, false);
        for _ in 0..=REDIRECTIONS_MAX {
            match link.send(request, is_asking).await {
                Err(RedisFailure { redirection: Some((host, port)), code, .. })
                    if self.is_cluster() =>
                {
                    is_asking = code.is_some_and(|code| code == "ASK");
                    if !is_asking {
                        self.0.look_up(LOOKUP_INTERVAL).now_or_never();
                    }
                    let host = if host.is_empty() { link.server.0.clone() } else { host };
                    link = self.0.link(&(host, port));
                }
                Err(failure) if failure.is_lost => {
                    self.0.look_again().await;
                    return Err(failure);
                }
                answer => return answer,
            }
        }
        Err(RedisFailure::of("the servers of the cluster disagree on the master of the key"))
    }

    /// Like [`query`](Self::query), but repeats the command if the connection was lost. The crate
    /// `redis` notices that only at the next use, so the first call after a restart would fail.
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
            request.arg(text).arg(script.keys).arg(key);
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
        match self.read_once(key).await {
            Err(failure) if failure.is_lost => Box::pin(self.read_once(key)).await,
            answer => answer,
        }
    }

    async fn read_once(&self, key: &[u8]) -> RedisResult<Value> {
        let takes_flags = &self.0.connector.takes_flags;
        // Opening finds out what the server takes.
        self.0.of_key(key).await?.connection().await?;
        if takes_flags.load(Relaxed) {
            match self.run(&READ_ONLY, key, &[]).await {
                // A cluster may have masters of Redis 6 beside newer ones.
                Err(RedisFailure { code: Some(code), .. }) if code == "ERR" => {}
                answer => return answer,
            }
        }
        let answer = self.run(&READ, key, &[]).await?;
        takes_flags.store(false, Relaxed);
        Ok(answer)
    }

    /// Sends a command to one of the [`masters`](Self::masters).
    pub(crate) async fn query_master(&self, master: &Server, request: &Cmd) -> RedisResult<Value> {
        self.0.link(master).send(request, false).await
    }

    /// Whether every master answers. Replaces silent connections and follows failovers.
    pub(crate) async fn check(&self, prefix: &[u8]) -> bool {
        self.0.check(cmd("EXISTS").arg(prefix)).await
    }

    /// Opens a further connection to one server.
    pub(crate) async fn open_one(&self, server: &Server) -> RedisResult<MultiplexedConnection> {
        self.0.connector.open_one(server).await
    }

    /// Opens one on which the server can push.
    pub(crate) async fn open_for_pushes(
        &self,
        server: &Server,
        config: AsyncConnectionConfig,
    ) -> RedisResult<MultiplexedConnection> {
        let connector = &self.0.connector;
        connector.open(server, connector.login().set_protocol(ProtocolVersion::RESP3), config).await
    }

    /// Returns the servers that accept writes, at least one.
    pub(crate) async fn masters(&self) -> RedisResult<Vec<Server>> {
        self.0.look_up(Duration::ZERO).await?;
        Ok(self.0.masters())
    }
}

/// Returns the first key of a command.
fn key_of(request: &Cmd) -> &[u8] {
    let mut words = request.args_iter();
    let is_script = matches!(words.next(), Some(Arg::Simple(b"EVAL" | b"EVALSHA")));
    match words.nth(if is_script { 2 } else { 0 }) {
        Some(Arg::Simple(key)) => key,
        _ => b"",
    }
}

/// How often a command follows a slot that moves.
const REDIRECTIONS_MAX: u32 = 5;
