//! `SCAN`: returns all keys in steps.
//!
//! The cursor is an index in the table of a host, with the number of the host in the lowest bits.
//! The hosts of a node are scanned one after the other.

use super::host::Host;
use super::shard::{HOST_BITS, ShardPlacement, host_of};
use crate::cluster::wire::{Encoder, KeyScan};

/// Returns some keys, and the next cursor; 0 at the end.
pub(super) fn run(host: &Host, wall_ms: u64, scan: &KeyScan<'_>, out: &mut Encoder<'_>) {
    let ShardPlacement { at, hosts, .. } = host.shard.place;
    let mut keys = Vec::new();
    let mut next = 0;
    // An unknown cursor, or one from a node with more threads, ends the scan.
    if scan.has_strings && host_of(scan.cursor) == at {
        let end = usize::try_from(scan.cursor >> HOST_BITS).unwrap_or(usize::MAX);
        let (found, place) = host.scan(wall_ms, end, scan.count.min(KEYS_MAX));
        keys = found;
        keys.retain(|key| scan.matches(key));
        next = match place {
            0 if at + 1 < hosts => at as u64 + 1,
            0 => 0,
            place => (place as u64) << HOST_BITS | at as u64,
        };
    }
    out.array(2);
    out.bulk(next.to_string().as_bytes());
    out.array(keys.len());
    for key in keys {
        out.bulk(key);
    }
}

/// Returns all keys of this host that match. O(all keys).
pub(super) fn keys(host: &Host, wall_ms: u64, scan: &KeyScan<'_>, out: &mut Encoder<'_>) {
    let (mut keys, mut end, mut bytes) = (Vec::new(), 0, 0);
    loop {
        let (found, next) = host.scan(wall_ms, end, scan.count);
        for key in found.into_iter().filter(|key| scan.matches(key)) {
            bytes += key.len() + KEY_HEADER_BYTES;
            keys.push(key);
        }
        if bytes > KEYS_BYTES_MAX {
            return out.error(b"ERR the keys are longer than 16 MiB together; use SCAN");
        }
        end = next;
        if end == 0 {
            break;
        }
    }
    out.array(keys.len());
    for key in keys {
        out.bulk(key);
    }
}

/// The longest answer to `KEYS`, and what it has beside each key.
const KEYS_BYTES_MAX: usize = 16 << 20;
const KEY_HEADER_BYTES: usize = 8;

/// The maximum number of keys in an answer, which fits even with the longest keys.
const KEYS_MAX: usize = 1000;
