//! The operations of [`Nats`] that only the gateway needs.

use futures::future::join_all;

use super::edits::Draft;
use super::{AT_ONCE, KeyListing, Nats, check_limits};
use crate::cluster::engine::EngineResult;
use crate::cluster::engine::gateway::decide;
use crate::cluster::engine::header::Header;
use crate::cluster::wire::{Change, KeyScan, Update, UpdateAction, UpdateReply};
use crate::index::hash;

impl Nats {
    /// Carries out a command as an edit of its key.
    pub(crate) async fn update(
        &self,
        update: &Update<'_>,
        header: Header,
    ) -> EngineResult<UpdateReply> {
        // Another task applies the edit, so it owns its value.
        let (value, action) = with_value(update.action, &[]);
        let value = value.to_vec();
        let apply = move |draft: &mut Draft| {
            let update = Update { key: &[], action: with_value(action, &value).1 };
            let former = draft.entry.as_ref().map(|(stored, end_ms)| (&stored[..], *end_ms));
            let (change, reply) = decide(&update, draft.now_ms, former)?;
            let entry = match change {
                Change::None => return Ok(reply),
                Change::Put(value, end_ms) => Some(([&header, &value[..]].concat().into(), end_ms)),
                Change::Expire(end_ms) => draft.entry.clone().map(|(stored, _)| (stored, end_ms)),
                Change::Remove => None,
            };
            if let Some((stored, end_ms)) = &entry {
                // Only a new TTL is checked, since a remaining TTL may be below the minimum.
                let new_end_ms = end_ms.filter(|_| Some(*end_ms) != former.map(|former| former.1));
                check_limits(stored.len(), new_end_ms.map(|end_ms| end_ms - draft.now_ms))?;
            }
            draft.set(entry);
            Ok(reply)
        };
        self.edit(update.key, apply).await
    }

    pub(crate) async fn left(&self, key: &[u8]) -> EngineResult<i64> {
        Ok(self.find(key).await?.map_or(-2, |found| found.ttl_left_ms))
    }

    /// A bucket can only list all keys at once. They are returned in the order of their hashes,
    /// which is the same in every listing, and the cursor is the hash of the last key. So every key
    /// that exists all the time is returned, whichever listing the scan continues with.
    pub(crate) async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)> {
        // A new scan needs a new listing.
        let listed = match self.listed.get().filter(|_| request.cursor > 0) {
            Some(listed) => listed,
            None => self.list().await?,
        };
        let (next, some) = page(&listed, request.cursor, request.count);
        // Other scans under way list the keys again.
        self.listed.set((next > 0).then(|| listed.clone()));
        let matching: Vec<_> = some.iter().filter(|(_, key)| request.matches(key)).collect();
        let mut keys = Vec::new();
        for some in matching.chunks(AT_ONCE) {
            let entries = join_all(some.iter().map(|(_, key)| self.find(key))).await;
            for ((_, key), entry) in some.iter().zip(entries) {
                keys.extend(entry?.map(|_| key.clone()));
            }
        }
        Ok((next, keys))
    }

    async fn list(&self) -> EngineResult<KeyListing> {
        let keys = self.bucket().await?.keys_with_prefix(b"").await?;
        let mut listed: Vec<_> = keys.into_iter().map(|key| (cursor_of(&key), key)).collect();
        listed.sort_unstable();
        Ok(listed.into())
    }
}

/// Returns the value of an action, and a copy of the action with the value `new`.
fn with_value<'a, 'b>(action: UpdateAction<'a>, new: &'b [u8]) -> (&'a [u8], UpdateAction<'b>) {
    use UpdateAction::{Add, Append, Expire, GetDel, GetEx, Length, Persist, Set, Type};
    match action {
        Set { value, ttl, condition, reply } => (value, Set { value: new, ttl, condition, reply }),
        Append(value) => (value, Append(new)),
        Expire { ttl, condition } => (&[], Expire { ttl, condition }),
        GetEx(ttl) => (&[], GetEx(ttl)),
        Add(count) => (&[], Add(count)),
        GetDel => (&[], GetDel),
        Persist => (&[], Persist),
        Length => (&[], Length),
        Type => (&[], Type),
    }
}

/// Returns `count` keys after a hash, or more if the last hash is shared, and the next cursor.
fn page(listed: &[(u64, Vec<u8>)], after: u64, count: usize) -> (u64, &[(u64, Vec<u8>)]) {
    let rest = &listed[listed.partition_point(|(cursor, _)| *cursor <= after)..];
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
        assert_eq!((next, some.len()), (4, 3), "keys with one hash stay in one page");
        let second = listed(&[2, 5, 8, 9, 12]);
        let (next, some) = page(&second, next, 2);
        assert_eq!((next, some), (8, &second[1..3]));
        assert_eq!(page(&second, next, 2), (0, &second[3..]));
        assert_eq!(page(&second, next, 5), (0, &second[3..]));
    }
}
