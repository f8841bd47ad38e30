//! Entries in Redis or Valkey: strings below a prefix, as `tidecache/redis` stores them.

pub(crate) mod client;
mod link;
pub(crate) mod scan;
pub(crate) mod script;
pub(crate) mod tracking;
#[cfg(feature = "node")]
mod update;

use std::sync::Arc;

use futures::future::{join, join_all};
use redis::{Value, cmd};
use tokio::time::{Instant, timeout};

use super::address::{Address, RedisTopology};
use super::changes::{ChangeFeed, OnChange};
#[cfg(feature = "node")]
use super::header::Header;
use super::{
    EngineError, EngineInfo, EngineLimits, EngineResult, EntryStore, GUARD_MS, PING_TIMEOUT,
    PutOptions, Shared, StoredEntry, WriteCondition, version_numbers,
};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;
#[cfg(feature = "node")]
use crate::cluster::wire::{KeyScan, Update, UpdateReply};

use client::{RedisClient, RedisFailure, RedisResult, Server};
use script::{FILL, GUARD, KEEP, RELEASE, RENEW, REPLACE};
use tracking::RedisTracking;

/// The entries below a prefix.
pub(crate) struct Redis {
    /// The prefix of all keys.
    prefix: Vec<u8>,
    /// The prefix of all guards.
    guards: Vec<u8>,
    client: Arc<RedisClient>,
    masters: Masters,
}

impl Redis {
    pub(crate) fn new(address: Address, topology: RedisTopology, prefix: &str) -> Self {
        let prefix = prefix.as_bytes().to_vec();
        let client = Arc::new(RedisClient::new(address, topology));
        let masters = Masters::new(Arc::clone(&client));
        Self { guards: guard_prefix(&prefix), prefix, client, masters }
    }

    /// Returns the name of a key in Redis.
    fn name_of(&self, key: &[u8]) -> Vec<u8> {
        [&self.prefix, key].concat()
    }

    /// Returns the name of the lease to load a key. Keys are UTF-8, which has no 0xFF.
    fn lease_of(&self, key: &[u8]) -> Vec<u8> {
        [&self.prefix, &b"\xfflease:"[..], key].concat()
    }

    /// Returns the name of the guard of a key.
    fn guard_of(&self, key: &[u8]) -> Vec<u8> {
        [&self.guards, key].concat()
    }

    /// Sends a write that leaves a key this lifetime. If a load might outlast it, the removal of
    /// the guard goes first; otherwise the load will find the entry.
    async fn write(
        &self,
        key: &[u8],
        ttl_ms: Option<u64>,
        write: impl Future<Output = RedisResult<Value>>,
    ) -> RedisResult<Value> {
        if ttl_ms.is_none_or(|ttl_ms| ttl_ms >= SHORT_TTL_MS) {
            return write.await;
        }
        let mut unguard = cmd("UNLINK");
        unguard.arg(self.guard_of(key));
        let (unguarded, answer) = join(self.client.query(&unguard), write).await;
        unguarded.and(answer)
    }

    /// Runs a command with only a key; it may be repeated.
    async fn query_key(&self, command: &str, key: &[u8]) -> RedisResult<i64> {
        Ok(number(&self.client.query_with_retry(cmd(command).arg(self.name_of(key))).await?))
    }
}

impl EntryStore for Redis {
    async fn find(&self, key: &[u8]) -> EngineResult<Option<StoredEntry>> {
        let answer = self.client.read(&self.name_of(key)).await;
        let answer = match answer {
            // The key holds another type, such as a list, which has no header.
            Err(RedisFailure { text, .. }) if text.contains("WRONGTYPE") => {
                return Ok(Some(StoredEntry { stored: Vec::new(), ttl_left_ms: -1 }));
            }
            answer => answer?,
        };
        let Value::Array(parts) = answer else { return Ok(None) };
        match <[Value; 2]>::try_from(parts) {
            // An entry without remaining lifetime has expired.
            Ok([_, Value::Int(0)]) => Ok(None),
            Ok([Value::BulkString(stored), Value::Int(ttl_left_ms)]) => {
                Ok(Some(StoredEntry { stored, ttl_left_ms: ttl_left_ms.max(-1) }))
            }
            _ => Ok(None),
        }
    }

    async fn read(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        match self.client.query_with_retry(cmd("GET").arg(self.name_of(key))).await {
            Ok(Value::BulkString(stored)) => Ok(Some(stored)),
            Ok(_) => Ok(None),
            Err(failure) if failure.text.contains("WRONGTYPE") => Ok(Some(Vec::new())),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn put(&self, key: &[u8], stored: &[u8], options: PutOptions<'_>) -> EngineResult<bool> {
        let (name, PutOptions { ttl_ms, condition }) = (self.name_of(key), options);
        let ttl = || ttl_ms.map(|ttl_ms| clamped_ttl(ttl_ms).to_string()).unwrap_or_default();
        let word = match condition {
            WriteCondition::Always => None,
            WriteCondition::IfAbsent => Some("NX"),
            WriteCondition::IfPresent => Some("XX"),
            WriteCondition::IfVersion(version) => {
                let ttl = ttl();
                let words = [&version[..], stored, ttl.as_bytes()];
                let replace = self.client.run(&REPLACE, &name, &words);
                return match number(&self.write(key, ttl_ms, replace).await?) {
                    -1 => Err(EngineError::foreign()),
                    answer => Ok(answer == 1),
                };
            }
            WriteCondition::IfGuarded(ticket) => {
                let (guard, ttl) = (self.guard_of(key), ttl());
                match self.client.run(&FILL, &guard, &[&name, ticket, stored, ttl.as_bytes()]).await
                {
                    // One step cannot use both names: their slot moves, or they have two.
                    Err(RedisFailure { code: Some(code), .. })
                        if ["TRYAGAIN", "CROSSSLOT"].contains(&&*code) => {}
                    answer => return Ok(number(&answer?) == 1),
                }
                if !self.unguard(key, ticket).await? {
                    return Ok(false);
                }
                Some("NX")
            }
        };
        let mut request = cmd("SET");
        request.arg(name).arg(stored);
        if let Some(ttl_ms) = ttl_ms {
            request.arg("PX").arg(clamped_ttl(ttl_ms));
        }
        if let Some(word) = word {
            request.arg(word);
        }
        Ok(self.write(key, ttl_ms, self.client.query(&request)).await? != Value::Nil)
    }

    #[cfg(feature = "node")]
    async fn update(&self, update: &Update<'_>, header: Header) -> EngineResult<UpdateReply> {
        update::run(self, update, header).await
    }

    async fn remove(&self, key: &[u8]) -> EngineResult<bool> {
        let mut request = cmd("UNLINK");
        request.arg(self.name_of(key));
        let remove = || self.write(key, Some(0), self.client.query(&request));
        match remove().await {
            Err(failure) if failure.is_lost => Ok(number(&remove().await?) > 0),
            answer => Ok(number(&answer?) > 0),
        }
    }

    async fn has(&self, key: &[u8]) -> EngineResult<bool> {
        Ok(self.query_key("EXISTS", key).await? > 0)
    }

    async fn left(&self, key: &[u8]) -> EngineResult<i64> {
        Ok(self.query_key("PTTL", key).await?)
    }

    async fn extend(&self, key: &[u8], ttl_ms: Option<u64>) -> EngineResult<bool> {
        let name = self.name_of(key);
        let answer = match ttl_ms {
            Some(ttl_ms) => {
                let mut request = cmd("PEXPIRE");
                request.arg(name).arg(clamped_ttl(ttl_ms));
                self.write(key, Some(ttl_ms), self.client.query(&request)).await?
            }
            None => self.client.run(&KEEP, &name, &[]).await?,
        };
        Ok(number(&answer) == 1)
    }

    async fn claim(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        let mut request = cmd("SET");
        request.arg(self.lease_of(key)).arg(token).arg("PX").arg(clamped_ttl(ttl_ms)).arg("NX");
        Ok(self.client.query(&request).await? != Value::Nil)
    }

    async fn renew(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        let (name, ttl) = (self.lease_of(key), clamped_ttl(ttl_ms).to_string());
        Ok(number(&self.client.run(&RENEW, &name, &[token, ttl.as_bytes()]).await?) == 1)
    }

    async fn release(&self, key: &[u8], token: &[u8]) -> EngineResult<bool> {
        Ok(number(&self.client.run(&RELEASE, &self.lease_of(key), &[token]).await?) == 1)
    }

    async fn guard(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        let (mut ticket, ttl) = ([0; 16], GUARD_MS.to_string());
        getrandom::fill(&mut ticket).map_err(EngineError::failure)?;
        match self.client.run(&GUARD, &self.guard_of(key), &[&ticket, ttl.as_bytes()]).await? {
            Value::BulkString(ticket) => Ok(Some(ticket)),
            _ => Ok(None),
        }
    }

    async fn unguard(&self, key: &[u8], ticket: &[u8]) -> EngineResult<bool> {
        Ok(number(&self.client.run(&RELEASE, &self.guard_of(key), &[ticket]).await?) == 1)
    }

    async fn wipe(&self, prefix: &[u8]) -> EngineResult<()> {
        Ok(scan::wipe(&self.client, [&self.guards, &self.prefix], prefix).await?)
    }

    #[cfg(feature = "node")]
    async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)> {
        Ok(scan::scan(&self.client, &self.prefix, request).await?)
    }

    async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        RedisTracking { client: &self.client, prefix: &self.prefix, changes }.track().await;
    }

    async fn info(&self) -> EngineResult<EngineInfo> {
        let servers = self.masters.all().await?;
        let version = version_of(&servers)?;
        let servers = servers.iter().map(|(name, version)| (name.clone(), version.is_some()));
        Ok(EngineInfo { name: "redis", version, servers: servers.collect() })
    }

    async fn is_reachable(&self) -> bool {
        self.client.check(&self.prefix).await
    }

    fn limits(&self) -> EngineLimits {
        EngineLimits { ttl_ms_min: 1, stored_bytes_max: VALUE_BYTES_MAX }
    }
}

impl From<RedisFailure> for EngineError {
    fn from(failure: RedisFailure) -> Self {
        Self { is_lost: failure.is_lost, ..Self::failure(failure.text) }
    }
}

/// Returns what stands before a key in the name of its guard: a head and the prefix. The head ends
/// with its own CRC-16, which makes its sum 0, so a guard is in the slot of its entry.
fn guard_prefix(prefix: &[u8]) -> Vec<u8> {
    let mut head = [prefix, b"\xffload:"].concat();
    loop {
        let sum = client::crc16(&head);
        // Braces would choose another slot.
        if !sum.to_be_bytes().iter().any(|byte| b"{}".contains(byte)) {
            return [&head, &sum.to_be_bytes()[..], prefix].concat();
        }
        head.push(b':');
    }
}

fn number(answer: &Value) -> i64 {
    match answer {
        Value::Int(number) => *number,
        _ => 0,
    }
}

/// Limits a lifetime to what the servers can add to their clocks.
fn clamped_ttl(ttl_ms: u64) -> u64 {
    ttl_ms.min((1 << 53) - 1)
}

/// A write with a shorter lifetime removes the guard of its key.
const SHORT_TTL_MS: u64 = 10_000;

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
