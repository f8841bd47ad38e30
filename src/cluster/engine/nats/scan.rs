//! `SCAN` over a bucket, which can only list all keys at once.
//!
//! The order is that of the keys' hashes, which is the same in every listing, and the cursor is the
//! hash of the last key. A scan that begins lists the keys anew. So every key that exists all the
//! time is returned, whichever listing the scan continues with.

use std::sync::Arc;

use futures::future::join_all;

use super::{AT_ONCE, BucketEntries, KeyListing};
use crate::cluster::engine::EngineResult;
use crate::cluster::wire::KeyScan;
use crate::index::hash;

/// Returns some keys and the next cursor, 0 at the end.
pub(crate) async fn scan(
    entries: &BucketEntries,
    request: KeyScan<'_>,
) -> EngineResult<(u64, Vec<Vec<u8>>)> {
    let cached = entries.listed.get().filter(|_| request.cursor > 0);
    let listed = match cached {
        Some(listed) => listed,
        None => list(entries).await?,
    };
    let (next, some) = page(&listed, request.cursor, request.count);
    // Other scans under way list the keys again.
    *entries.listed.lock() = (next > 0).then(|| Arc::clone(&listed));
    let matching: Vec<_> = some.iter().filter(|(_, key)| request.matches(key)).collect();
    let mut keys = Vec::new();
    for some in matching.chunks(AT_ONCE) {
        let messages = join_all(some.iter().map(|(_, key)| entries.message(key))).await;
        for ((_, key), message) in some.iter().zip(messages) {
            keys.extend(message?.map(|_| key.clone()));
        }
    }
    Ok((next, keys))
}

async fn list(entries: &BucketEntries) -> EngineResult<KeyListing> {
    let names = entries.bucket().await?.names_with_prefix(&entries.prefix).await?;
    let keys = names.into_iter().map(|mut name| {
        let key = name.split_off(entries.prefix.len());
        (cursor_of(&key), key)
    });
    let mut listed: Vec<_> = keys.collect();
    listed.sort_unstable();
    Ok(listed.into())
}

/// Returns `count` keys behind a hash, or more if the last hash is shared, and the next cursor.
fn page(listed: &[(u64, Vec<u8>)], behind: u64, count: usize) -> (u64, &[(u64, Vec<u8>)]) {
    let rest = &listed[listed.partition_point(|(cursor, _)| *cursor <= behind)..];
    let Some(&(last_cursor, _)) = rest.get(..count).and_then(<[_]>::last) else {
        return (0, rest);
    };
    let (some, more) = rest.split_at(rest.partition_point(|(cursor, _)| *cursor <= last_cursor));
    (if more.is_empty() { 0 } else { last_cursor }, some)
}

/// Returns the hash of a key as a cursor: above 0, and at most 53 bits for JavaScript.
fn cursor_of(key: &[u8]) -> u64 {
    (hash([0; 2], key) >> 11).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_returns_each_key_while_others_are_added_and_removed() {
        let listed = |keys: &[u64]| -> Vec<_> {
            keys.iter().map(|cursor| (*cursor, cursor.to_string().into_bytes())).collect()
        };
        let first = listed(&[1, 4, 4, 5, 9, 12]);
        let (next, some) = page(&first, 0, 2);
        assert_eq!((next, some.len()), (4, 3), "those of one cursor are not parted");
        let second = listed(&[2, 5, 8, 9, 12]);
        let (next, some) = page(&second, next, 2);
        assert_eq!((next, some), (8, &second[1..3]));
        assert_eq!(page(&second, next, 2), (0, &second[3..]));
        assert_eq!(page(&second, next, 5), (0, &second[3..]));
    }
}
