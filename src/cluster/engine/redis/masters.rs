//! The servers that accept writes, and their versions.

use std::sync::Arc;

use futures::future::join_all;
use redis::cmd;
use tokio::time::{Instant, timeout};

use super::connection::{RedisClient, RedisResult, Server};
use crate::cluster::engine::shared::Shared;
use crate::cluster::engine::store::{EngineError, EngineResult, PING_TIMEOUT, version_numbers};

/// Finds the masters and caches them for a second.
pub(crate) struct Masters {
    client: Arc<RedisClient>,
    cached: Shared<Option<CachedMasters>>,
}

/// The last result.
#[derive(Clone)]
struct CachedMasters {
    at: Instant,
    servers: Servers,
}

/// Names and versions; no version if a server does not respond.
type Servers = Arc<[(String, Option<String>)]>;

impl Masters {
    pub(crate) const fn new(client: Arc<RedisClient>) -> Self {
        Self { client, cached: Shared::new(None) }
    }

    /// Returns all masters. They are queried at most once a second, however many clients connect.
    pub(crate) async fn all(&self) -> RedisResult<Servers> {
        let cached = self.cached.get();
        if let Some(cached) = cached.filter(|cached| cached.at.elapsed() < PING_TIMEOUT / 2) {
            return Ok(cached.servers);
        }
        let masters = self.client.masters().await?;
        let versions =
            join_all(masters.iter().map(|server| timeout(PING_TIMEOUT, self.version(server))));
        let (mut servers, mut failed) = (Vec::new(), None);
        for (server, answer) in masters.iter().zip(versions.await) {
            let answer = answer.unwrap_or_else(|late| Err(late.into()));
            let version = answer.map_err(|failure| failed = Some(failure)).ok();
            servers.push((format!("{}:{}", server.0, server.1), version));
        }
        if let (true, Some(failure)) = (servers.iter().all(|(_, it)| it.is_none()), failed) {
            return Err(failure);
        }
        let servers: Servers = servers.into();
        *self.cached.lock() =
            Some(CachedMasters { at: Instant::now(), servers: Arc::clone(&servers) });
        Ok(servers)
    }

    async fn version(&self, server: &Server) -> RedisResult<String> {
        let mut connection = self.client.open_one(server).await?;
        let answer: String = cmd("INFO").arg("server").query_async(&mut connection).await?;
        let version = answer.lines().find_map(|line| line.strip_prefix("redis_version:"));
        Ok(version.unwrap_or("unknown").trim().to_owned())
    }
}

/// Returns the first known version; fails if any server is too old.
pub(crate) fn version_of(servers: &[(String, Option<String>)]) -> EngineResult<String> {
    let mut known = servers.iter().filter_map(|(name, version)| Some((name, version.as_ref()?)));
    // Older ones cannot report changes.
    if let Some((name, version)) = known.clone().find(|it| version_numbers(it.1) < [6, 0, 0]) {
        let why = format!("UNSUPPORTED {name} has version {version}; 6.0 or newer is needed");
        return Err(EngineError::unsupported(why));
    }
    Ok(known.next().map(|(_, version)| version.clone()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_before_6_are_too_old() {
        let check = |version: &str| version_of(&[("a:1".into(), Some(version.into()))]);
        for version in ["6.0.0", "7.2.4", "10.0"] {
            assert!(check(version).is_ok_and(|found| found == version));
        }
        for version in ["5.0.14", "unknown", ""] {
            assert!(check(version).is_err(), "{version}");
        }
    }
}
