//! The Redis commands on entries, such as `GET` and `SET`.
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
#[cfg(feature = "node")]
use super::scan;
use crate::cluster::replica::Record;
use crate::cluster::wire::limits::VALUES_BYTES_MAX;
use crate::cluster::wire::{Command, CommandError, Condition, Encoder, Reply, Request, Words};

#[deny(clippy::wildcard_enum_match_arm)]
pub(super) fn run(
    host: &mut Host,
    from: u64,
    wall_ms: u64,
    command: &Command<'_>,
    out: &mut Encoder<'_>,
) {
    let mut entries = Entries { host, from, wall_ms };
    match *command {
        Command::Get { key } => match entries.host.read(wall_ms, key) {
            Some(record) => out.bulk(record.value),
            None => out.null(),
        },
        Command::Set { key, value, ttl, condition } => entries.set(key, value, ttl, condition, out),
        Command::Del { keys } => entries.count(keys, Entries::delete, out),
        Command::Exists { keys } => entries.count(keys, |entries, key| Ok(entries.has(key)), out),
        Command::MGet { keys } => entries.mget(keys, out),
        Command::MSet { pairs } => entries.mset(pairs, out),
        Command::Expire { key, ttl } => entries.expire(key, ttl, out),
        Command::Ttl { key } => entries.ttl(key, 1000, out),
        Command::PTtl { key } => entries.ttl(key, 1, out),
        #[cfg(feature = "node")]
        Command::Scan(ref asked) => scan::run(entries.host, wall_ms, asked, out),
        #[cfg(feature = "node")]
        Command::Keys(ref asked) => scan::keys(entries.host, wall_ms, asked, out),
        #[cfg(feature = "node")]
        Command::Update(ref update) => entries.update(update, out),
        #[cfg(feature = "node")]
        Command::Time => {
            out.array(2);
            out.bulk_digits(wall_ms / 1000);
            out.bulk_digits(wall_ms % 1000 * 1000);
        }
        Command::DbSize => out.unsigned(entries.host.counts().0 as u64),
        Command::FlushDb => entries.flush(out),
        // The session or its interceptor answers these.
        Command::Ping { .. }
        | Command::Hello { .. }
        | Command::Auth(_)
        | Command::Info { .. }
        | Command::Catalog { .. }
        | Command::Client(_)
        | Command::Select
        | Command::Quit
        | Command::Request(_)
        | Command::Nodes(_) => CommandError::Unknown.encode(out),
        #[cfg(feature = "node")]
        Command::Transaction(_) | Command::Engine(_) => CommandError::Unknown.encode(out),
    }
}

/// The entries of a host, for one command of one session.
pub(super) struct Entries<'a> {
    pub(super) host: &'a mut Host,
    from: u64,
    pub(super) wall_ms: u64,
}

impl Entries<'_> {
    fn set(
        &mut self,
        key: &[u8],
        value: &[u8],
        ttl: Option<Duration>,
        condition: Condition,
        out: &mut Encoder<'_>,
    ) {
        let Some(end_ms) = self.end_ms(ttl) else { return out.error(TTL_LONG) };
        let is_wanted = match condition {
            Condition::Always => true,
            Condition::IfAbsent => !self.has(key),
            Condition::IfPresent => self.has(key),
        };
        if !is_wanted {
            return out.null();
        }
        match self.put(key, end_ms, 0, Some(value)) {
            Ok(_) => out.ok(),
            Err(reply) => reply.encode(out),
        }
    }

    /// Writes the values in order until one is refused.
    fn mset(&mut self, pairs: Words<'_>, out: &mut Encoder<'_>) {
        let end_ms = self.wall_ms + self.host.replica_config().max_ttl_ms;
        let (keys, values) = (pairs.iter().step_by(2), pairs.iter().skip(1).step_by(2));
        for (key, value) in keys.zip(values) {
            if let Err(reply) = self.put(key, end_ms, 0, Some(value)) {
                return reply.encode(out);
            }
        }
        out.ok();
    }

    /// Returns the values, unless they are too long together: a short request could
    /// otherwise cause a very large answer.
    fn mget(&mut self, keys: Words<'_>, out: &mut Encoder<'_>) {
        let mut length = 0;
        for key in keys.iter() {
            let value = self.host.peek(self.wall_ms, key).map_or(0, |record| record.value.len());
            length += value + MGET_HEADER_BYTES;
        }
        if length > VALUES_BYTES_MAX {
            return out.error(b"ERR the values are longer than a reply may be, get fewer of them");
        }
        out.array(keys.len());
        for key in keys.iter() {
            match self.host.read(self.wall_ms, key) {
                Some(record) => out.bulk(record.value),
                None => out.null(),
            }
        }
    }

    /// Returns the number of keys for which `is_counted` is true.
    fn count(
        &mut self,
        keys: Words<'_>,
        is_counted: impl Fn(&mut Self, &[u8]) -> Result<bool, Reply>,
        out: &mut Encoder<'_>,
    ) {
        let mut counted = 0;
        for key in keys.iter() {
            match is_counted(self, key) {
                Ok(is_one) => counted += i64::from(is_one),
                Err(reply) => return reply.encode(out),
            }
        }
        out.integer(counted);
    }

    pub(super) fn delete(&mut self, key: &[u8]) -> Result<bool, Reply> {
        if !self.has(key) {
            return Ok(false);
        }
        let end_ms = self.wall_ms + self.host.replica_config().max_ttl_ms;
        self.put(key, end_ms, 0, None).map(|reply| reply == Reply::Removed)
    }

    /// Changes the deadline of a record. A later deadline is a touch of the same version. An
    /// earlier one needs a write, since replicas only extend deadlines.
    fn expire(&mut self, key: &[u8], ttl: Duration, out: &mut Encoder<'_>) {
        let Some(end_ms) = self.end_ms(Some(ttl)) else { return out.error(TTL_LONG) };
        match self.set_end(key, end_ms) {
            Ok(is_there) => out.integer(is_there.into()),
            Err(reply) => reply.encode(out),
        }
    }

    /// Changes the deadline of a record; returns whether it exists.
    pub(super) fn set_end(&mut self, key: &[u8], end_ms: u64) -> Result<bool, Reply> {
        let max_ttl_ms = self.host.replica_config().max_ttl_ms;
        let Some(record) = self.host.peek(self.wall_ms, key) else { return Ok(false) };
        let Record { version, expires_at_ms, flags, value } = record;
        let result = if end_ms <= self.wall_ms {
            self.delete(key).map(drop)
        } else if (expires_at_ms..=version.ms() + max_ttl_ms).contains(&end_ms) {
            let request = Request::Touch { key: key.to_vec(), version, expires_at_ms: end_ms };
            self.handle(request).map(drop)
        } else {
            let value = value.to_vec();
            self.put(key, end_ms, flags, Some(&value)).map(drop)
        };
        result.map(|()| true)
    }

    fn flush(&mut self, out: &mut Encoder<'_>) {
        let version = self.host.tick_above_all(self.wall_ms);
        match self.handle(Request::Clear { namespace: Vec::new(), version }) {
            Ok(_) => out.ok(),
            Err(reply) => reply.encode(out),
        }
    }

    /// Returns the TTL of a record in units of `unit_ms`, rounded.
    fn ttl(&mut self, key: &[u8], unit_ms: u64, out: &mut Encoder<'_>) {
        let Some(record) = self.host.peek(self.wall_ms, key) else { return out.integer(NONE) };
        let ttl_ms = record.expires_at_ms.saturating_sub(self.wall_ms);
        out.unsigned((ttl_ms + unit_ms / 2) / unit_ms);
    }

    fn has(&mut self, key: &[u8]) -> bool {
        self.host.peek(self.wall_ms, key).is_some()
    }

    /// Returns the deadline for a TTL; `None` if it is longer than the node allows.
    fn end_ms(&self, ttl: Option<Duration>) -> Option<u64> {
        let max_ttl_ms = self.host.replica_config().max_ttl_ms;
        let ttl_ms = ttl.map_or(u128::from(max_ttl_ms), |ttl| ttl.as_millis());
        (ttl_ms <= u128::from(max_ttl_ms)).then(|| self.wall_ms + ttl_ms as u64)
    }

    /// Writes with a version above that of the key.
    pub(super) fn put(
        &mut self,
        key: &[u8],
        expires_at_ms: u64,
        flags: u32,
        value: Option<&[u8]>,
    ) -> Result<Reply, Reply> {
        outcome(self.host.write(self.from, self.wall_ms, key, (expires_at_ms, flags, value)))
    }

    /// Returns the reply if the request was applied, and otherwise the error.
    fn handle(&mut self, request: Request) -> Result<Reply, Reply> {
        outcome(self.host.handle(self.from, self.wall_ms, request))
    }
}

fn outcome(reply: Reply) -> Result<Reply, Reply> {
    match reply {
        Reply::Applied | Reply::Removed => Ok(reply),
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

pub(super) const TTL_LONG: &[u8] =
    b"TTL the node keeps nothing that long; start it with a longer --max-ttl (CacheNode: maxTtl)";

const AHEAD: &[u8] = b"TRYAGAIN the node's clock is behind what it has seen";

/// The number of following commands that were prefetched.
///
/// A large node spends most of the time of a command waiting for memory: the index, the key, the
/// value, the record of the policy. When the entries of several commands are prefetched together,
/// these accesses overlap [1]. So the keys of a pipeline are looked up before its first command
/// runs.
///
/// [1] S. Chen, A. Ailamaki, P. B. Gibbons, T. C. Mowry, "Improving hash join performance through
/// prefetching", ICDE 2004: group prefetching.
#[derive(Debug, Default)]
pub(super) struct Prefetcher(usize);

/// The maximum number of commands to prefetch. More entries would not fit the cache of a core.
#[cfg(feature = "node")]
const GROUP: usize = 16;

impl Prefetcher {
    /// Does nothing: nodes in JavaScript are small, and so should their code be.
    #[cfg(not(feature = "node"))]
    pub(super) fn ahead(&mut self, _: &Host, _: &[u8]) {
        self.0 = 0;
    }

    /// Prefetches the next commands in `input` when the last group is done.
    #[cfg(feature = "node")]
    pub(super) fn ahead(&mut self, host: &Host, input: &[u8]) {
        if self.0 > 0 {
            self.0 -= 1;
        } else if input.first() == Some(&b'*') {
            let mut keys = [&[][..]; GROUP];
            let count = crate::cluster::wire::keys_ahead(input, &mut keys);
            let own = host.own_first(&mut keys[..count]);
            // There is no overlap with a single key.
            if own > 1 {
                host.warm(&keys[..own]);
            }
            self.0 = count.saturating_sub(1);
        }
    }
}
