//! Borrowed records, which the standard commands read and write.

use crate::wire::{Reply, Version};

use super::{KeyState, RecordWrite, Replica};

/// A record of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Record<'a> {
    /// The version of the record.
    pub version: Version,
    /// The deadline, in milliseconds since 1970.
    pub expires_at_ms: u64,
    /// The encoding of the value; 0 for a plain string of bytes.
    pub flags: u32,
    /// The value.
    pub value: &'a [u8],
}

impl Replica {
    /// Returns the live record of `key`. Counts as a use. O(1), allocates nothing.
    pub fn read(&mut self, wall_ms: u64, key: &[u8]) -> Option<Record<'_>> {
        let found = self.settle(wall_ms, key);
        self.memory.touch(found);
        record(self.memory.find(found)?)
    }

    /// Writes `record`: deadline, flags and value, or `None` to delete. `tick` gets the known
    /// version of `key` and returns the new one. Returns that and the reply. Does the same as
    /// [`handle`](Self::handle) with a `Put`, with a single lookup.
    pub fn write(
        &mut self,
        wall_ms: u64,
        key: &[u8],
        (expires_at_ms, flags, value): (u64, u32, Option<&[u8]>),
        tick: impl FnOnce(Version) -> Version,
    ) -> (Version, Reply) {
        self.sweep_for(value);
        let found = self.settle(wall_ms, key);
        let version = tick(self.know_at(found, key).version());
        let write = RecordWrite { version, expires_at_ms, flags, value, is_exempt: false };
        let refusal = self.refuse(wall_ms, &write);
        (version, refusal.unwrap_or_else(|| self.apply_at(wall_ms, found, key, write)))
    }

    /// Returns the live record of `key`. Does not count as a use. O(1), allocates nothing.
    pub fn peek(&mut self, wall_ms: u64, key: &[u8]) -> Option<Record<'_>> {
        record(self.known(wall_ms, key)?)
    }
}

fn record(known: KeyState<'_>) -> Option<Record<'_>> {
    let value = known.value?;
    let (version, expires_at_ms, flags) = (known.version, known.expires_at_ms, known.flags);
    Some(Record { version, expires_at_ms, flags, value })
}
