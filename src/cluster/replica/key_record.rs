//! A key in the table: 48 bytes, plus one allocation for key and value.

use alloc::boxed::Box;
use core::mem;

use crate::index::NO_SLOT;
use crate::wire::Version;

#[derive(Debug)]
pub(super) struct KeyRecord {
    pub(super) version: Version,
    pub(super) expires_at_ms: u64,
    /// The key; if there is a value, also its flags and the value.
    bytes: Box<[u8]>,
    /// In the state [`HELD`], the slot of the entry. For a key without a value, the lower half of
    /// its queue number. For a free record, the index of the next free one.
    pub(super) place: u32,
    /// The length of the key, with the state in the lowest two bits.
    shape: u32,
}

/// The value is here.
pub(super) const HELD: u32 = 0;
/// The value was evicted.
pub(super) const EVICTED: u32 = 1;
/// The value was deleted or has expired.
pub(super) const DEAD: u32 = 2;
/// The record is not in use.
const FREE: u32 = 3;
/// The weight of an entry in addition to its key and value.
pub(super) const ENTRY_BYTES: u64 = 64;

impl KeyRecord {
    /// Returns a record of `key` without a version.
    pub(super) fn new(key: &[u8]) -> Self {
        let shape = (key.len() as u32) << 2 | FREE;
        let (version, bytes) = (Version::ZERO, key.into());
        Self { version, expires_at_ms: 0, bytes, place: NO_SLOT, shape }
    }

    /// Returns a record of `key` with a value in `slot`.
    pub(super) fn held(key: &[u8], slot: u32, flags: u32, value: &[u8]) -> Self {
        let shape = (key.len() as u32) << 2 | HELD;
        let bytes = [key, &flags.to_le_bytes(), value].concat().into_boxed_slice();
        Self { version: Version::ZERO, expires_at_ms: 0, bytes, place: slot, shape }
    }

    /// Reads the first and last byte of key and value, to prefetch them.
    #[cfg(feature = "node")]
    pub(super) fn touch_bytes(&self) -> u8 {
        self.bytes.first().copied().unwrap_or(0) ^ self.bytes.last().copied().unwrap_or(0)
    }

    fn key_length(&self) -> usize {
        (self.shape >> 2) as usize
    }

    pub(super) fn key(&self) -> &[u8] {
        &self.bytes[..self.key_length()]
    }

    pub(super) fn state(&self) -> u32 {
        self.shape & 3
    }

    pub(super) fn is_free(&self) -> bool {
        self.state() == FREE
    }

    pub(super) fn set_state(&mut self, state: u32, place: u32) {
        (self.shape, self.place) = (self.shape & !3 | state, place);
    }

    pub(super) fn value(&self) -> Option<(u32, &[u8])> {
        let (flags, value) = self.bytes[self.key_length()..].split_first_chunk()?;
        Some((u32::from_le_bytes(*flags), value))
    }

    pub(super) fn hold(&mut self, slot: u32, flags: u32, value: &[u8]) {
        self.set_state(HELD, slot);
        let (start, flags) = (self.key_length(), flags.to_le_bytes());
        let end = start + flags.len();
        if self.bytes.len() == end + value.len() {
            self.bytes[start..end].copy_from_slice(&flags);
            self.bytes[end..].copy_from_slice(value);
        } else {
            self.bytes = [self.key(), &flags, value].concat().into_boxed_slice();
        }
    }

    pub(super) fn drop_value(&mut self) {
        if self.bytes.len() > self.key_length() {
            self.bytes = self.key().into();
        }
    }

    pub(super) fn gone_weight(&self) -> u64 {
        self.key_length() as u64 + ENTRY_BYTES
    }

    /// Returns the key and frees the record; `free` is the next free one.
    pub(super) fn release(&mut self, free: u32) -> Box<[u8]> {
        self.drop_value();
        (self.shape, self.place) = (FREE, free);
        mem::take(&mut self.bytes)
    }
}
