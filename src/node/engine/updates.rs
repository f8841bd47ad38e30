//! Commands that change one entry depending on what it contains, on any engine.
//!
//! Engines have no such commands for values with a header. So the entry is read, and replaced if
//! its version is still the same; otherwise the command starts again.

use super::status::EngineStatus;
use crate::engine::clock::wall_ms;
use crate::engine::header::{LONG, PLAIN_BYTES_MAX, decode};
use crate::engine::store::{EngineError, EngineResult, EntryStore, PutOptions, WriteCondition};
use crate::wire::{Change, Encoder, StoredValue, Update, UpdateAction};

pub(super) async fn run(
    status: &EngineStatus,
    store: &impl EntryStore,
    update: &Update<'_>,
    out: &mut Encoder<'_>,
) -> EngineResult<()> {
    if update.action == UpdateAction::GetDel {
        return Err(EngineError::unsupported(NO_GETDEL));
    }
    let key = update.key;
    for _ in 0..ATTEMPTS {
        let found = store.find(key).await?;
        let entry = match &found {
            Some(found) => {
                Some(decode(&found.stored).ok_or_else(|| EngineError::of(&found.stored))?)
            }
            None => None,
        };
        let now_ms = wall_ms();
        let left_ms = found.as_ref().and_then(|found| u64::try_from(found.ttl_left_ms).ok());
        let expires_at_ms = left_ms.map(|left_ms| now_ms + left_ms);
        let stored = entry.as_ref().map(|entry| StoredValue { value: entry.value, expires_at_ms });
        let (change, reply) = update.apply(now_ms, stored);
        let ttl_ms = |end_ms: Option<u64>| end_ms.map(|end_ms| end_ms.saturating_sub(now_ms));
        let is_done = match change {
            Change::None => true,
            Change::Put(value, _) if value.len() > PLAIN_BYTES_MAX => {
                out.error(LONG);
                return Ok(());
            }
            Change::Put(value, end_ms) => {
                let condition = entry.as_ref().map_or(WriteCondition::IfAbsent, |entry| {
                    WriteCondition::IfVersion(entry.version)
                });
                let options = PutOptions { ttl_ms: ttl_ms(end_ms), condition };
                let stored = status.versions.borrow_mut().encode(&value).0;
                store.put(key, &stored, options).await?
            }
            Change::Expire(end_ms) => store.extend(key, ttl_ms(end_ms)).await?,
            Change::Remove => {
                store.remove(key).await?;
                true
            }
        };
        if is_done {
            reply.encode(out);
            return Ok(());
        }
    }
    Err(EngineError::unsupported("TRYAGAIN others write this key all the time"))
}

/// How often a command is tried while others write the same key.
const ATTEMPTS: u32 = 100;

const NO_GETDEL: &str = "UNSUPPORTED a gateway cannot read and remove a value in one step; use GET \
    and DEL";
