//! What a replica saves when its node stops, and how it continues from that.
//!
//! A replica that continues is like one that was unreachable for a while: of no key does it know
//! less than before. That holds only if it has answered nothing since it was saved. So the node
//! saves after its last answer, and removes what it has saved before its first one.
//!
//! All floors are saved as one, the highest. So nothing depends on the hash keys, the capacity or
//! the number of threads, and what was written while the node was away is still above the floor.

use crate::cluster::rules::Rule;
use crate::wire::Version;

use super::floors::Floors;
use super::{RecordWrite, Replica, ReplicaConfig};

/// What a replica knows apart from single keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SavedVersions {
    /// No key but the saved ones had a version above this.
    pub floor: Version,
    /// The highest version that was ever applied.
    pub newest: Version,
}

/// A key whose version a replica knows exactly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SavedKey<B> {
    /// The key.
    pub key: B,
    /// Its last version.
    pub version: Version,
    /// The deadline, in milliseconds since 1970.
    pub expires_at_ms: u64,
    /// The value, or why there is none.
    pub value: SavedValue<B>,
}

/// The value of a [`SavedKey`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SavedValue<B> {
    /// The flags and the value.
    Held(u32, B),
    /// The value was evicted; other replicas may have it.
    Evicted,
    /// The value was deleted or has expired.
    Dead,
}

impl Replica {
    /// Returns what [`resume`](Self::resume) needs. O(capacity).
    pub fn saved_versions(&self) -> SavedVersions {
        let has_floor = self.config.rules.holds(Rule::StateHasFloor);
        let floor = if has_floor { self.floors.highest() } else { Version::ZERO };
        SavedVersions { floor, newest: self.newest }
    }

    /// Returns what [`restore`](Self::restore) needs: the keys without a value, the oldest first,
    /// and then the entries. O(keys).
    pub fn saved_keys(&self, wall_ms: u64) -> impl Iterator<Item = SavedKey<&[u8]>> {
        let keys = self.memory.iter().filter(|(key, it)| it.version > self.floors.cleared_of(key));
        keys.map(move |(key, known)| {
            let value = match known.value {
                Some(value) if known.expires_at_ms > wall_ms => {
                    SavedValue::Held(known.flags, value)
                }
                None if !known.is_dead => SavedValue::Evicted,
                _ => SavedValue::Dead,
            };
            SavedKey { key, version: known.version, expires_at_ms: known.expires_at_ms, value }
        })
    }

    /// Returns a replica that continues a saved one of the same epoch. It must not answer before
    /// every saved key was passed to [`restore`](Self::restore).
    pub fn resume(config: ReplicaConfig, saved: SavedVersions) -> Self {
        let floors = Floors::at(config.entries, config.hash_key, saved.floor);
        Self { newest: saved.newest, ..Self::with_floors(config, floors, saved.floor.ms()) }
    }

    /// Adds a saved key, within the limits that hold now: it may evict others, and lives no longer
    /// than the longest TTL. O(1).
    pub fn restore(&mut self, wall_ms: u64, saved: &SavedKey<impl AsRef<[u8]>>) {
        let (key, version) = (saved.key.as_ref(), saved.version);
        let expires_at_ms = saved.expires_at_ms.min(version.ms() + self.config.max_ttl_ms);
        let (flags, value) = match &saved.value {
            SavedValue::Held(flags, value) => (*flags, Some(value.as_ref())),
            SavedValue::Evicted if expires_at_ms > wall_ms => {
                self.memory.reject_next();
                (0, Some(&[][..]))
            }
            SavedValue::Evicted | SavedValue::Dead => (0, None),
        };
        let write = RecordWrite { version, expires_at_ms, flags, value, is_exempt: false };
        self.memory.set(self.memory.seek(key), wall_ms, key, write);
        self.drain(wall_ms);
    }
}

impl SavedVersions {
    /// Returns versions that are right for the keys of both replicas.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self { floor: self.floor.max(other.floor), newest: self.newest.max(other.newest) }
    }
}
