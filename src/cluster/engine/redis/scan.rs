//! `SCAN` on all masters, one after the other. The lowest bits of a cursor are the master's index
//! among the sorted addresses, and the others are the master's own cursor.

use futures::future::try_join_all;
use redis::aio::MultiplexedConnection;
#[cfg(feature = "node")]
use redis::{Value, from_redis_value};
use redis::{cmd, pipe};

#[cfg(feature = "node")]
use super::client::RedisFailure;
use super::client::{RedisClient, RedisResult, Server};
#[cfg(feature = "node")]
use crate::cluster::wire::KeyScan;
#[cfg(feature = "node")]
use crate::cluster::wire::limits::KEY_BYTES_MAX;

/// Returns some keys and the next cursor, 0 at the end.
#[cfg(feature = "node")]
pub(crate) async fn scan(
    client: &RedisClient,
    prefix: &[u8],
    request: KeyScan<'_>,
) -> RedisResult<(u64, Vec<Vec<u8>>)> {
    let mut masters = client.masters().await?;
    masters.sort();
    let at = (request.cursor & ((1 << MASTER_BITS) - 1)) as usize;
    let Some(master) = masters.get(at) else { return Ok((0, Vec::new())) };
    let mut scan = cmd("SCAN");
    scan.arg(request.cursor >> MASTER_BITS)
        .arg("MATCH")
        .arg(pattern_of(prefix, request.pattern.unwrap_or(b"*")))
        .arg("COUNT")
        .arg(request.count);
    let answer: Value = client.query_master(master, &scan).await?;
    let (next, names): (u64, Vec<Vec<u8>>) =
        from_redis_value(answer).map_err(|_| RedisFailure::of("the reply to SCAN is invalid"))?;
    let keys = names.into_iter().filter_map(|name| {
        let key = name.strip_prefix(prefix)?;
        // Skips leases, guards, and keys that are too long for an entry.
        (key.first() != Some(&0xff) && key.len() <= KEY_BYTES_MAX).then(|| key.to_vec())
    });
    let next = match next {
        0 if at + 1 < masters.len() => at as u64 + 1,
        0 => 0,
        next => next << MASTER_BITS | at as u64,
    };
    Ok((next, keys.collect()))
}

/// Removes all guards and then all entries whose keys begin with `keys`, but no leases. `prefixes`
/// are those of guards and of entries: in one search, a load could be stored between the two.
///
/// Masters are searched one after the other, so a key escapes if it moves to one that was searched
/// before. Then it is at rest during a second search, which follows if any slot has moved.
pub(crate) async fn wipe(
    client: &RedisClient,
    prefixes: [&[u8]; 2],
    keys: &[u8],
) -> RedisResult<()> {
    let mut before = Layout::find(client).await?;
    wipe_masters(client, &mut before, prefixes, keys).await?;
    if client.is_cluster() {
        let mut after = Layout::find(client).await?;
        if !after.is_unchanged_since(&before) {
            wipe_masters(client, &mut after, prefixes, keys).await?;
        }
    }
    Ok(())
}

async fn wipe_masters(
    client: &RedisClient,
    layout: &mut Layout,
    prefixes: [&[u8]; 2],
    keys: &[u8],
) -> RedisResult<()> {
    for (prefix, count) in prefixes.into_iter().zip(SCAN_COUNTS) {
        let pattern = pattern_of(&[prefix, keys].concat(), b"*");
        for connection in &mut layout.masters {
            wipe_master(client, connection, (&pattern, count), prefix.len()).await?;
        }
    }
    Ok(())
}

/// Removes the entries that one master finds for a pattern.
async fn wipe_master(
    client: &RedisClient,
    connection: &mut MultiplexedConnection,
    (pattern, count): (&[u8], u32),
    prefix_bytes: usize,
) -> RedisResult<()> {
    let mut cursor = 0_u64;
    loop {
        let mut scan = cmd("SCAN");
        scan.arg(cursor).arg("MATCH").arg(pattern).arg("COUNT").arg(count);
        let (next, names): (u64, Vec<Vec<u8>>) = scan.query_async(connection).await?;
        let mut unlink = pipe();
        for name in names.iter().filter(|name| name.get(prefix_bytes) != Some(&0xff)) {
            // One by one, since the keys of a cluster have different slots.
            unlink.cmd("UNLINK").arg(name).ignore();
        }
        if !unlink.is_empty() {
            match unlink.query_async::<()>(connection).await {
                // The keys of a slot that moves are reached only by following redirections.
                Err(_) if client.is_cluster() => {
                    try_join_all(unlink.cmd_iter().map(|one| client.query(one))).await?;
                }
                answer => answer?,
            }
        }
        cursor = next;
        if cursor == 0 {
            return Ok(());
        }
    }
}

/// Returns a glob pattern for an exact prefix followed by another pattern.
fn pattern_of(prefix: &[u8], rest: &[u8]) -> Vec<u8> {
    let mut pattern = Vec::with_capacity(prefix.len() + rest.len());
    for &byte in prefix {
        if br"*?[]\^-".contains(&byte) {
            pattern.push(b'\\');
        }
        pattern.push(byte);
    }
    pattern.extend_from_slice(rest);
    pattern
}

/// A cluster has at most 1,000 masters.
const MASTER_BITS: u32 = 10;
/// How many keys a step of a scan examines: for guards, which are few, and for entries.
const SCAN_COUNTS: [u32; 2] = [10_000, 1000];

/// The masters at one time.
pub(crate) struct Layout {
    /// A connection to each.
    pub(crate) masters: Vec<MultiplexedConnection>,
    /// Which master has which slots; `None` if a slot is moving, or if that is not known.
    owners: Option<Vec<String>>,
}

impl Layout {
    /// Connects to all masters, including new ones that are receiving their first slot, which
    /// `CLUSTER SLOTS` does not name.
    pub(crate) async fn find(client: &RedisClient) -> RedisResult<Self> {
        let (mut masters, mut views) = (Vec::new(), Vec::new());
        for server in client.masters().await? {
            let mut connection = client.open_one(&server).await?;
            if client.is_cluster() {
                views.push(view_of(&mut connection).await?);
            }
            masters.push(connection);
        }
        let members: Vec<_> = views.iter().flat_map(|it| it.lines()).filter_map(parse).collect();
        let others = other_masters(&members);
        for server in &others {
            masters.push(client.open_one(server).await?);
        }
        Ok(Self { masters, owners: owners_of(&members).filter(|_| others.is_empty()) })
    }

    /// Whether no key has moved since an earlier layout.
    pub(crate) fn is_unchanged_since(&self, before: &Self) -> bool {
        self.owners.is_some() && self.owners == before.owners
    }
}

/// A line of `CLUSTER NODES`.
struct Member<'a> {
    id: &'a str,
    server: Server,
    is_myself: bool,
    /// `5`, `0-99`; of the server that was asked also `[5->-TARGET]` and `[5-<-SOURCE]`.
    slots: Vec<&'a str>,
}

/// Returns the reply to `CLUSTER NODES`; empty if the server refuses to say.
async fn view_of(connection: &mut MultiplexedConnection) -> RedisResult<String> {
    match cmd("CLUSTER").arg("NODES").query_async(connection).await {
        Err(error) if matches!(error.code(), Some("NOPERM" | "ERR")) => Ok(String::new()),
        answer => Ok(answer?),
    }
}

fn parse(line: &str) -> Option<Member<'_>> {
    let mut words = line.split_whitespace();
    let (id, address, flags) = (words.next()?, words.next()?, words.next()?);
    let (host, port) = address.split('@').next()?.rsplit_once(':')?;
    let server = (host.to_owned(), port.parse().ok()?);
    Some(Member { id, server, is_myself: flags.contains("myself"), slots: words.skip(5).collect() })
}

/// Returns the masters that were not asked, but have or receive a slot.
fn other_masters(members: &[Member<'_>]) -> Vec<Server> {
    let asked = || members.iter().filter(|member| member.is_myself);
    let targets: Vec<_> = asked()
        .flat_map(|member| &member.slots)
        .filter_map(|slot| slot.split_once("->-")?.1.strip_suffix(']'))
        .collect();
    let mut others: Vec<_> = (members.iter())
        .filter(|member| !member.slots.is_empty() || targets.contains(&member.id))
        .filter(|member| asked().all(|known| known.id != member.id))
        .map(|member| member.server.clone())
        .collect();
    others.sort();
    others.dedup();
    others
}

/// Returns the slots that each master claims, unless one of them is moving.
fn owners_of(members: &[Member<'_>]) -> Option<Vec<String>> {
    let mut owners: Vec<_> = (members.iter().filter(|member| member.is_myself))
        .map(|member| format!("{} {}", member.id, member.slots.join(" ")))
        .collect();
    owners.sort();
    (!owners.is_empty() && !owners.iter().any(|slots| slots.contains('['))).then_some(owners)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn glob_characters_of_a_prefix_are_escaped() {
        assert_eq!(pattern_of(b"a*[b]-\\c:", b"*"), br"a\*\[b\]\-\\c:*");
    }

    fn members(view: &str) -> Vec<Member<'_>> {
        view.lines().filter_map(parse).collect()
    }

    #[test]
    fn a_master_without_slots_counts_only_while_it_receives_one() {
        let view = |slots: &str| {
            format!(
                "a 10.0.0.1:1@2 myself,master - 0 0 1 connected {slots}\n\
                 b ::1:3@4,b.example master - 0 0 2 connected\n\
                 c 10.0.0.3:5@6 slave a 0 0 1 connected\n"
            )
        };
        let (resting, moving) = (view("0-16383"), view("0-16383 [7->-b]"));
        assert_eq!(other_masters(&members(&resting)), []);
        assert_eq!(owners_of(&members(&resting)), Some(vec!["a 0-16383".into()]));
        assert_eq!(other_masters(&members(&moving)), [("::1".into(), 3)]);
        assert_eq!(owners_of(&members(&moving)), None);
        assert_eq!(owners_of(&members("")), None);
    }
}
