//! Commands that change one entry depending on what it contains, such as `INCR`.
//!
//! Every entry of a node has a deadline. One that was stored without a TTL has the latest that the
//! node allows, and counts as an entry without a TTL, as `EXPIRE` with `NX` asks for.

use super::commands::{Entries, TTL_LONG};
use crate::wire::{Change, Encoder, StoredValue, Update, UpdateAction};

impl Entries<'_> {
    pub(super) fn update(&mut self, update: &Update<'_>, out: &mut Encoder<'_>) {
        let config = self.host.replica_config();
        let (max_ttl_ms, max_drift_ms) = (config.max_ttl_ms, config.max_drift_ms);
        let (key, wall_ms) = (update.key, self.wall_ms);
        let record = if update.reads() {
            self.host.read(wall_ms, key)
        } else {
            self.host.peek(wall_ms, key)
        };
        let former_flags = record.as_ref().map_or(0, |record| record.flags);
        let stored = record.map(|record| {
            // The clock of a version may be ahead of that of the deadline.
            let latest_ms = record.version.ms() + max_ttl_ms - max_drift_ms.min(max_ttl_ms);
            let has_ttl = record.expires_at_ms < latest_ms;
            let expires_at_ms = has_ttl.then_some(record.expires_at_ms);
            StoredValue { value: record.value, expires_at_ms }
        });
        let (change, reply) = update.apply(wall_ms, stored);
        let latest_ms = wall_ms + max_ttl_ms;
        let (Change::Put(_, end_ms) | Change::Expire(end_ms)) = change else {
            let removed = if change == Change::Remove { self.delete(key) } else { Ok(false) };
            return match removed {
                Ok(_) => reply.encode(out),
                Err(refusal) => refusal.encode(out),
            };
        };
        let end_ms = end_ms.unwrap_or(latest_ms);
        if end_ms > latest_ms {
            return out.error(TTL_LONG);
        }
        let result = if let Change::Put(value, _) = &change {
            // A changed number or text keeps the codec of its value.
            let is_new = matches!(update.action, UpdateAction::Set { .. });
            self.put(key, end_ms, if is_new { 0 } else { former_flags }, Some(value)).map(drop)
        } else {
            self.set_end(key, end_ms).map(drop)
        };
        match result {
            Ok(()) => reply.encode(out),
            Err(refusal) => refusal.encode(out),
        }
    }
}
