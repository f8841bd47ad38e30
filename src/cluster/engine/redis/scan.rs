//! `SCAN` on all masters, one after the other. The lowest bits of a cursor are the master's index
//! among the sorted addresses, and the others are the master's own cursor.

use futures::future::try_join_all;
use redis::aio::MultiplexedConnection;
#[cfg(feature = "node")]
use redis::{Value, from_redis_value};
use redis::{cmd, pipe};

#[cfg(feature = "node")]
use super::connection::RedisFailure;
use super::connection::{RedisClient, RedisResult};
use super::layout::Layout;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn glob_characters_of_a_prefix_are_escaped() {
        assert_eq!(pattern_of(b"a*[b]-\\c:", b"*"), br"a\*\[b\]\-\\c:*");
    }
}
