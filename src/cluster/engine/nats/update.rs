//! Commands such as `INCR`, as edits of a key.

use super::edits::Draft;
use super::{BucketEntries, check_limits};
use crate::cluster::engine::EngineResult;
use crate::cluster::engine::header::Header;
use crate::cluster::engine::update::decide;
use crate::cluster::wire::{Change, Update, UpdateAction, UpdateReply};

pub(super) async fn run(
    entries: &BucketEntries,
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
            // What is left of a lifetime may be shorter than a new one.
            let new_end_ms = end_ms.filter(|_| Some(*end_ms) != former.map(|former| former.1));
            check_limits(stored.len(), new_end_ms.map(|end_ms| end_ms - draft.now_ms))?;
        }
        draft.set(entry);
        Ok(reply)
    };
    entries.edit(update.key, apply).await
}

/// Returns the value of an action, and the action with another.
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
