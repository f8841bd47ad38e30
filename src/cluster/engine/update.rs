//! What commands such as `INCR` do to a stored value.

use super::header::{LONG, PLAIN_BYTES_MAX, decode};
use super::{EngineError, EngineResult};
use crate::cluster::wire::{Change, StoredValue, Update, UpdateReply};

/// Like [`Update::apply`], for a value with a header and its deadline.
pub(crate) fn decide(
    update: &Update<'_>,
    now_ms: u64,
    former: Option<(&[u8], Option<u64>)>,
) -> EngineResult<(Change, UpdateReply)> {
    let former = former.map(|(stored, expires_at_ms)| {
        let value = decode(stored).ok_or_else(|| EngineError::of(stored))?.value;
        EngineResult::Ok(StoredValue { value, expires_at_ms })
    });
    match update.apply(now_ms, former.transpose()?) {
        (Change::Put(value, _), _) if value.len() > PLAIN_BYTES_MAX => {
            Err(EngineError::unsupported(LONG))
        }
        decision => Ok(decision),
    }
}
