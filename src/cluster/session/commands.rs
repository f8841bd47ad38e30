//! Executes commands. Those on entries, such as `GET` and `SET`, are implemented here.
//!
//! Each write gets a version from the node's clock that is above the known version of the key. So
//! it is applied like any other write, and the clients of a cluster see it as the newest. Values
//! stored by `SET` have the flags 0: a plain string of bytes.
//!
//! Two things differ from Redis. No entry lives longer than the node's largest TTL, which is the
//! default for `SET`, so `TTL` never returns -1. And a cache may evict a value at any time.

use alloc::vec::Vec;
use core::time::Duration;

use super::host::Host;
use super::info;
use super::state::{Database, SessionState};
use crate::cluster::replica::Record;
use crate::cluster::wire::limits::VALUES_BYTES_MAX;
#[cfg(feature = "node")]
use crate::cluster::wire::{Change, CommandError, KeyScan, StoredValue, Update, UpdateAction};
use crate::cluster::wire::{Command, Condition, Encoder, Frame, Reply, Request, Words};

impl SessionState {
    /// Executes an allowed command and writes its reply.
    pub(super) fn run(
        &mut self,
        host: &mut Host,
        wall_ms: u64,
        command: Command<'_>,
        frame: Frame<'_>,
        out: &mut Vec<u8>,
    ) {
        let entries = Entries { host, from: self.id, wall_ms };
        if let Err(refusal) = self.execute(entries, command, frame, out) {
            refusal.encode(&mut self.encoder(out));
        }
    }

    #[deny(clippy::wildcard_enum_match_arm)]
    fn execute(
        &mut self,
        mut entries: Entries<'_>,
        command: Command<'_>,
        frame: Frame<'_>,
        bytes: &mut Vec<u8>,
    ) -> Result<(), Reply> {
        let (host, wall_ms, out) = (&mut *entries.host, entries.wall_ms, &mut self.encoder(bytes));
        match command {
            Command::Get { key } => out.bulk_or_null(host.read(wall_ms, key).map(|it| it.value)),
            Command::Set { key, value, ttl, condition } => {
                if entries.set(key, value, ttl, condition)? { out.ok() } else { out.null() }
            }
            Command::Del { keys } => out.integer(entries.delete_all(keys)?),
            Command::Exists { keys } => {
                out.unsigned(keys.iter().filter(|key| entries.peek(key).is_some()).count() as u64);
            }
            Command::MGet { keys } => entries.mget(keys, out),
            Command::MSet { pairs } => entries.mset(pairs).map(|()| out.ok())?,
            Command::Expire { key, ttl } => out.integer(entries.expire(key, ttl)?.into()),
            Command::Ttl { key } => entries.ttl(key, 1000, out),
            Command::PTtl { key } => entries.ttl(key, 1, out),
            Command::DbSize => out.unsigned(host.counts().0 as u64),
            Command::FlushDb => entries.flush().map(|()| out.ok())?,
            Command::Request(request) => self.request(host, wall_ms, request, out),
            Command::Nodes(known) => self.nodes(host, wall_ms, &known, out),
            Command::Ping { message: None } => out.simple(b"PONG"),
            Command::Ping { message: Some(message) } => out.bulk(message),
            Command::Auth(login) => self.auth(host, wall_ms, login, frame, out),
            Command::Hello { protocol, login, name } => {
                self.hello(host, wall_ms, protocol, login, name, bytes);
            }
            Command::Client(client) => info::client(host, wall_ms, self.id, client, out),
            Command::Info { sections } => {
                host.info(wall_ms, &host.totals(), Host::sections(sections), out);
            }
            Command::Catalog { query } => info::command(query, out),
            Command::Select => {
                self.database = Database::Unused;
                out.ok();
            }
            Command::Quit => {
                out.ok();
                self.is_ended = true;
            }
            #[cfg(feature = "node")]
            Command::Scan(scan) => entries.scan(&scan, out),
            #[cfg(feature = "node")]
            Command::Keys(scan) => entries.keys(&scan, out),
            #[cfg(feature = "node")]
            Command::Update(update) => entries.update(&update, out)?,
            #[cfg(feature = "node")]
            Command::Time => time(wall_ms, out),
            // Only an interceptor answers these two.
            #[cfg(feature = "node")]
            Command::Transaction(_) => CommandError::Unknown.encode(out),
            #[cfg(feature = "node")]
            Command::Engine(_) => out.error(NO_ENGINE),
        }
        Ok(())
    }
}

/// The entries of a host, for one command of one session. An error is the reply to that command.
struct Entries<'a> {
    host: &'a mut Host,
    from: u64,
    wall_ms: u64,
}

impl Entries<'_> {
    /// Returns whether the condition was met.
    fn set(
        &mut self,
        key: &[u8],
        value: &[u8],
        ttl: Option<Duration>,
        condition: Condition,
    ) -> Result<bool, Reply> {
        let end_ms = ttl.map_or(Ok(self.latest_ms()), |ttl| self.end_ms(ttl))?;
        let is_met = condition == Condition::Always || condition.allows(self.peek(key).is_some());
        if is_met {
            self.put(key, end_ms, 0, Some(value))?;
        }
        Ok(is_met)
    }

    /// Writes the values in order until one is refused.
    fn mset(&mut self, pairs: Words<'_>) -> Result<(), Reply> {
        let end_ms = self.latest_ms();
        pairs.pairs().try_for_each(|(key, value)| self.put(key, end_ms, 0, Some(value)))
    }

    /// Returns the values, unless they are too long together: a short request could
    /// otherwise cause a very large answer.
    fn mget(&mut self, keys: Words<'_>, out: &mut Encoder<'_>) {
        let length = |key| self.peek(key).map_or(0, |it| it.value.len()) + MGET_HEADER_BYTES;
        if keys.iter().map(length).sum::<usize>() > VALUES_BYTES_MAX {
            return out.error(b"ERR the values are longer than a reply may be, get fewer of them");
        }
        out.array(keys.len());
        for key in keys.iter() {
            out.bulk_or_null(self.host.read(self.wall_ms, key).map(|record| record.value));
        }
    }

    /// Returns the number of entries that were removed.
    fn delete_all(&mut self, keys: Words<'_>) -> Result<i64, Reply> {
        keys.iter().map(|key| self.delete(key).map(i64::from)).sum()
    }

    fn delete(&mut self, key: &[u8]) -> Result<bool, Reply> {
        let exists = self.peek(key).is_some();
        if exists {
            self.put(key, self.latest_ms(), 0, None)?;
        }
        Ok(exists)
    }

    fn expire(&mut self, key: &[u8], ttl: Duration) -> Result<bool, Reply> {
        self.set_end(key, self.end_ms(ttl)?)
    }

    /// Changes the deadline of a record; returns whether it exists. A later deadline is a touch of
    /// the same version. An earlier one needs a write, since replicas only extend deadlines.
    fn set_end(&mut self, key: &[u8], end_ms: u64) -> Result<bool, Reply> {
        if end_ms <= self.wall_ms {
            return self.delete(key);
        }
        let max_ttl_ms = self.host.replica_config().max_ttl_ms;
        let Some(record) = self.peek(key) else { return Ok(false) };
        let Record { version, expires_at_ms, flags, value } = record;
        if (expires_at_ms..=version.ms() + max_ttl_ms).contains(&end_ms) {
            self.handle(Request::Touch { key: key.to_vec(), version, expires_at_ms: end_ms })?;
        } else {
            let value = value.to_vec();
            self.put(key, end_ms, flags, Some(&value))?;
        }
        Ok(true)
    }

    fn flush(&mut self) -> Result<(), Reply> {
        let version = self.host.tick_above_all(self.wall_ms);
        self.handle(Request::Clear { namespace: Vec::new(), version })
    }

    /// Returns the TTL of a record in units of `unit_ms`, rounded.
    fn ttl(&mut self, key: &[u8], unit_ms: u64, out: &mut Encoder<'_>) {
        let Some(Record { expires_at_ms, .. }) = self.peek(key) else { return out.integer(NONE) };
        out.unsigned((expires_at_ms.saturating_sub(self.wall_ms) + unit_ms / 2) / unit_ms);
    }

    /// Returns the live record of `key`. Counts neither as a use nor in the statistics.
    fn peek(&mut self, key: &[u8]) -> Option<Record<'_>> {
        self.host.replica.peek(self.wall_ms, key)
    }

    /// Returns the latest deadline that the node allows.
    const fn latest_ms(&self) -> u64 {
        self.wall_ms + self.host.replica_config().max_ttl_ms
    }

    /// Returns the deadline for a TTL, unless it is longer than the node allows.
    fn end_ms(&self, ttl: Duration) -> Result<u64, Reply> {
        self.allowed(self.wall_ms.saturating_add(ttl.as_millis() as u64))
    }

    fn allowed(&self, end_ms: u64) -> Result<u64, Reply> {
        if end_ms > self.latest_ms() {
            return Err(Reply::Refused { reason: TTL_LONG.to_vec() });
        }
        Ok(end_ms)
    }

    /// Writes with a version above that of the key.
    fn put(
        &mut self,
        key: &[u8],
        end_ms: u64,
        flags: u32,
        value: Option<&[u8]>,
    ) -> Result<(), Reply> {
        applied(self.host.write(self.from, self.wall_ms, key, (end_ms, flags, value)))
    }

    fn handle(&mut self, request: Request) -> Result<(), Reply> {
        applied(self.host.handle(self.from, self.wall_ms, request))
    }
}

/// The commands that only the native server has.
#[cfg(feature = "node")]
impl Entries<'_> {
    /// Runs a read-modify-write command on one entry, such as `INCR`.
    ///
    /// Every entry of a node has a deadline. An entry stored without a TTL gets the latest allowed
    /// deadline, and commands such as `EXPIRE` with `NX` treat it as having no TTL.
    fn update(&mut self, update: &Update<'_>, out: &mut Encoder<'_>) -> Result<(), Reply> {
        let config = self.host.replica_config();
        // The clock of a version may be ahead of that of the deadline.
        let unlimited_ms = config.max_ttl_ms.saturating_sub(config.max_drift_ms);
        let (key, wall_ms, latest_ms) = (update.key, self.wall_ms, self.latest_ms());
        let record = if update.reads() { self.host.read(wall_ms, key) } else { self.peek(key) };
        // A changed number or text keeps the codec of its value.
        let is_new = matches!(update.action, UpdateAction::Set { .. });
        let flags = record.filter(|_| !is_new).map_or(0, |record| record.flags);
        let stored = record.map(|Record { version, expires_at_ms, value, .. }| {
            let has_ttl = expires_at_ms < version.ms() + unlimited_ms;
            StoredValue { value, expires_at_ms: has_ttl.then_some(expires_at_ms) }
        });
        let (change, reply) = update.apply(wall_ms, stored);
        match change {
            Change::None => {}
            Change::Remove => _ = self.delete(key)?,
            Change::Put(value, end_ms) => {
                self.put(key, self.allowed(end_ms.unwrap_or(latest_ms))?, flags, Some(&value))?;
            }
            Change::Expire(end_ms) => {
                self.set_end(key, self.allowed(end_ms.unwrap_or(latest_ms))?)?;
            }
        }
        reply.encode(out);
        Ok(())
    }

    /// Returns some keys, and the next cursor; 0 at the end. The hosts of a node are scanned one
    /// after the other.
    fn scan(&self, scan: &KeyScan<'_>, out: &mut Encoder<'_>) {
        /// The maximum number of keys in an answer, which fits even with the longest keys.
        const KEYS_MAX: usize = 1000;
        let place = self.host.shard.place;
        let (mut keys, mut next) = (Vec::new(), 0);
        if let Some(end) = place.index_of(scan.cursor).filter(|_| scan.has_strings) {
            let (found, end) = self.host.replica.scan(self.wall_ms, end, scan.count.min(KEYS_MAX));
            (keys, next) = (found, place.cursor_at(end));
            keys.retain(|key| scan.matches(key));
        }
        out.array(2);
        out.bulk_digits(next);
        out.command(&keys);
    }

    /// Returns all keys of this host that match. O(all keys).
    fn keys(&self, scan: &KeyScan<'_>, out: &mut Encoder<'_>) {
        /// The overhead of each key in the answer.
        const KEY_HEADER_BYTES: usize = 8;
        let (mut keys, mut end, mut bytes) = (Vec::new(), 0, 0);
        loop {
            let (found, next) = self.host.replica.scan(self.wall_ms, end, scan.count);
            for key in found.into_iter().filter(|key| scan.matches(key)) {
                bytes += key.len() + KEY_HEADER_BYTES;
                keys.push(key);
            }
            if bytes > VALUES_BYTES_MAX {
                return out.error(b"ERR the keys are longer than 16 MiB together; use SCAN");
            }
            if next == 0 {
                return out.command(&keys);
            }
            end = next;
        }
    }
}

#[cfg(feature = "node")]
fn time(wall_ms: u64, out: &mut Encoder<'_>) {
    out.array(2);
    out.bulk_digits(wall_ms / 1000);
    out.bulk_digits(wall_ms % 1000 * 1000);
}

/// Returns the error to answer unless a write was applied.
fn applied(reply: Reply) -> Result<(), Reply> {
    match reply {
        Reply::Applied | Reply::Removed => Ok(()),
        Reply::Refused { .. } => Err(reply),
        // The clock was set back, or has not advanced since the start. The known version is ahead
        // of it, and a higher one would be too.
        _ => Err(Reply::Refused { reason: AHEAD.to_vec() }),
    }
}

/// The answer of `TTL` and `PTTL` for a key without an entry.
const NONE: i64 = -2;

/// The maximum overhead of each value in the answer to `MGET`.
const MGET_HEADER_BYTES: usize = 16;

const TTL_LONG: &[u8] =
    b"TTL the node keeps nothing that long; start it with a longer --max-ttl (CacheNode: maxTtl)";

const AHEAD: &[u8] = b"TRYAGAIN the node's clock is behind what it has seen";

#[cfg(feature = "node")]
const NO_ENGINE: &[u8] =
    b"UNSUPPORTED this node has no engine behind it; it is a node of a cluster";
