//! The operations that only the gateway needs, for commands such as `INCR`, `TTL` and `SCAN`.

use super::header::{FORMAT, Header, LONG, PLAIN_BYTES_MAX, decode, newer_version};
use super::{EngineError, EngineResult, EntryStore, WriteCondition};
use crate::cluster::wire::{
    Change, Condition, KeyScan, StoreCondition, StoredValue, Update, UpdateReply,
};

impl EntryStore {
    /// Carries out a command atomically. A new value gets this header.
    pub(crate) async fn update(
        &self,
        update: &Update<'_>,
        header: Header,
    ) -> EngineResult<UpdateReply> {
        with!(self, store => store.update(update, header).await)
    }

    /// Returns the remaining lifetime in milliseconds, as `PTTL` does: -1 for an entry without an
    /// end, -2 for a missing one.
    pub(crate) async fn left(&self, key: &[u8]) -> EngineResult<i64> {
        with!(self, store => store.left(key).await)
    }

    /// Whether the entry exists.
    pub(crate) async fn has(&self, key: &[u8]) -> EngineResult<bool> {
        Ok(self.left(key).await? != -2)
    }

    /// Returns some keys and the next cursor, 0 at the end. A full scan returns every key that
    /// exists throughout the scan.
    pub(crate) async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)> {
        with!(self, store => store.scan(request).await)
    }
}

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

impl EngineError {
    /// Returns the error for a value without a header of this format.
    pub(crate) fn of(stored: &[u8]) -> Self {
        newer_version(stored).map_or_else(Self::foreign, |version| {
            Self::unsupported(format!(
                "FOREIGN the value of this key has a header of version {version}, and this gateway \
                 reads {FORMAT}: update tidecache-node, or give the cache its own prefix"
            ))
        })
    }
}

impl From<StoreCondition> for WriteCondition<'_> {
    fn from(condition: StoreCondition) -> Self {
        match condition {
            StoreCondition::Always => Self::Always,
            StoreCondition::IfAbsent => Self::IfAbsent,
            StoreCondition::IfVersion(version) => Self::IfVersion(version),
        }
    }
}

impl From<Condition> for WriteCondition<'_> {
    fn from(condition: Condition) -> Self {
        match condition {
            Condition::Always => Self::Always,
            Condition::IfAbsent => Self::IfAbsent,
            Condition::IfPresent => Self::IfPresent,
        }
    }
}
