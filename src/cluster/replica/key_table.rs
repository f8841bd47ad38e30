//! The keys whose versions a node knows, with or without a value.
//!
//! The records are in one array, and a hash table of indexes finds them. A hash table of the
//! records themselves would leave up to half of its memory unused. Key and value share one
//! allocation. Entries with a value have a slot of [`Slots`], which decides what to evict. Keys
//! without a value are in a queue, which has room for twice as many keys as there are entries, and
//! an eighth of the weight. When a key leaves the queue it is *forgotten*, and the replica raises
//! its floor.
//!
//! Memory for each key: 48 bytes plus key and value, and 6 to 11 in the hash table. An entry with a
//! value takes 32 bytes more and the memory of the policy, a key without one 16.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;

use hashbrown::HashTable;

use super::{RecordWrite, ReplicaConfig};
use crate::cluster::rules::{Rule, Rules};
use crate::cluster::wire::Version;
use crate::index::{HashKey, NO_SLOT, Sequence, hash};
use crate::local::store::{Capacity, RemovalReason, Slots};
use crate::policy::STAMP_LIMIT;
use crate::time::Instant;

#[derive(Debug, Clone, Copy)]
pub(super) struct KeyState<'a> {
    pub(super) version: Version,
    pub(super) expires_at_ms: u64,
    pub(super) flags: u32,
    pub(super) value: Option<&'a [u8]>,
    /// Whether it was deleted or has expired; false if it was evicted.
    pub(super) is_dead: bool,
}

/// The position of a key, which is looked up once for each request. Valid until a key is removed.
#[derive(Debug, Clone, Copy)]
pub(super) struct KeyPosition {
    hash: u64,
    /// [`NO_SLOT`] if the table does not have the key.
    at: u32,
}

/// The number and weight of the keys of a table.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Usage {
    /// The number of keys with a value.
    pub(crate) held: usize,
    /// The number of keys without one.
    pub(crate) gone: usize,
    /// The weight of both in bytes.
    pub(crate) weight: u64,
}

#[derive(Debug)]
pub(super) struct KeyTable {
    pub(super) known: Vec<KeyRecord>,
    free: u32,
    /// The index of each key's record.
    index: HashTable<u32>,
    pub(super) slots: Slots<Instant>,
    /// The index of the record for each slot.
    owners: Vec<u32>,
    stamp: u32,
    gone: Sequence<u32>,
    gone_weight: u64,
    next_gone: u64,
    gone_max: usize,
    gone_weight_max: u64,
    /// The forgotten keys with their last versions, until the replica has raised their floors.
    pub(super) forgotten: VecDeque<(Box<[u8]>, Version)>,
    /// Whether to refuse the next value, as the policy may at any time.
    pub(super) rejects_next: bool,
    rules: Rules,
    hash_key: HashKey,
}

impl KeyTable {
    pub(super) fn new(config: &ReplicaConfig) -> Self {
        let gone_weight_max = config.weight / 8;
        let weight = config.weight - gone_weight_max;
        let capacity = Capacity { entries: config.entries, weight };
        Self {
            known: Vec::new(),
            free: NO_SLOT,
            index: HashTable::new(),
            slots: Slots::new(config.policy, capacity),
            owners: Vec::new(),
            stamp: 0,
            gone: Sequence::default(),
            gone_weight: 0,
            next_gone: 0,
            gone_max: config.entries as usize * 2,
            gone_weight_max,
            forgotten: VecDeque::new(),
            rejects_next: false,
            rules: config.rules,
            hash_key: config.hash_key,
        }
    }

    /// Returns the usage of all keys. O(1).
    pub(super) fn usage(&self) -> Usage {
        let weight = self.slots.weight() + self.gone_weight;
        Usage { held: self.slots.held() as usize, gone: self.gone.len(), weight }
    }

    /// Returns the usage of the keys for which `is_counted` is true. O(keys).
    pub(super) fn usage_of(&self, is_counted: impl Fn(&[u8], Version) -> bool) -> Usage {
        let mut usage = Usage::default();
        for record in
            self.known.iter().filter(|it| !it.is_free() && is_counted(it.key(), it.version))
        {
            let value = record.value().map(|(_, value)| value.len() as u64);
            *(if value.is_some() { &mut usage.held } else { &mut usage.gone }) += 1;
            usage.weight += record.gone_weight() + value.unwrap_or(0);
        }
        usage
    }

    /// Returns the number of places that a sweep visits: first each slot, since these use the
    /// capacity, and then each record. The number never decreases.
    pub(super) const fn places(&self) -> usize {
        self.owners.len() + self.known.len()
    }

    /// [Forgets](Self::forget) the key at one of the [places](Self::places) if it is cleared.
    pub(super) fn forget_if(&mut self, place: usize, is_cleared: impl Fn(&[u8], Version) -> bool) {
        let at =
            self.owners.get(place).map_or_else(|| (place - self.owners.len()) as u32, |&at| at);
        let record = &self.known[at as usize];
        if !record.is_free() && is_cleared(record.key(), record.version) {
            self.forget(KeyPosition { hash: 0, at });
        }
    }

    /// Returns the position of `key`. O(1); the key is hashed only here.
    pub(super) fn seek(&self, key: &[u8]) -> KeyPosition {
        let hash = hash(self.hash_key, key);
        let at = self.index.find(hash, |&at| self.known[at as usize].key() == key);
        KeyPosition { hash, at: at.copied().unwrap_or(NO_SLOT) }
    }

    /// Returns the state of the key at `found`.
    pub(super) fn find(&self, found: KeyPosition) -> Option<KeyState<'_>> {
        (found.at != NO_SLOT).then(|| self.at(found.at))
    }

    fn at(&self, at: u32) -> KeyState<'_> {
        let record = &self.known[at as usize];
        let (flags, value) = record.value().unzip();
        let KeyRecord { version, expires_at_ms, .. } = *record;
        let is_dead = record.state() == DEAD;
        KeyState { version, expires_at_ms, flags: flags.unwrap_or(0), value, is_dead }
    }

    /// Iterates over the keys without a value, the oldest first, and then over those with one.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], KeyState<'_>)> {
        let is_held = |at: &u32| self.known[*at as usize].state() == HELD;
        let held = (0..self.known.len() as u32).filter(is_held);
        let all = self.gone.iter().map(|(_, &at)| at).chain(held);
        all.map(|at| (self.known[at as usize].key(), self.at(at)))
    }

    /// Returns the queue number of a key without a value.
    fn gone_number(&self, record: &KeyRecord) -> u64 {
        // The queue spans fewer than 2³² numbers.
        self.next_gone - u64::from((self.next_gone as u32).wrapping_sub(record.place))
    }

    /// Whether the key at `found` has a value, which may have expired.
    pub(super) fn is_held(&self, found: KeyPosition) -> bool {
        found.at != NO_SLOT && self.known[found.at as usize].state() == HELD
    }

    /// Counts a read of the key at `found`: a use if it has a value, otherwise a miss.
    pub(super) fn touch(&mut self, found: KeyPosition) {
        let stamp = self.next_stamp();
        if self.is_held(found) {
            self.slots.touch(self.known[found.at as usize].place, stamp);
        } else {
            self.slots.note_miss(found.hash as u32);
        }
    }

    /// Extends the deadline of the key at `found`, unless it was deleted or has expired. Never
    /// shortens it.
    pub(super) fn extend(&mut self, found: KeyPosition, expires_at_ms: u64) {
        let Some(record) = self.known.get_mut(found.at as usize) else { return };
        if record.state() == DEAD {
            return;
        }
        record.expires_at_ms = record.expires_at_ms.max(expires_at_ms);
        if record.state() == HELD {
            self.slots.set_deadline(record.place, instant(record.expires_at_ms));
        }
    }

    /// Records the version of `write` for `key`, which is at `found`, and stores the value if it
    /// has not expired and the policy accepts it.
    pub(super) fn set(
        &mut self,
        found: KeyPosition,
        wall_ms: u64,
        key: &[u8],
        write: RecordWrite<'_>,
    ) {
        let RecordWrite { version, expires_at_ms, flags, value, .. } = write;
        let value = value.filter(|_| expires_at_ms > wall_ms);
        let is_dead = value.is_none();
        let is_rejected = !is_dead && mem::take(&mut self.rejects_next);
        let value = value.filter(|_| !is_rejected);
        let slot = value.and_then(|value| {
            let weight = (key.len() + value.len()) as u64 + ENTRY_BYTES;
            self.claim(found, wall_ms, expires_at_ms, weight)
        });
        if value.is_some() && slot.is_none() {
            self.slots.stats_mut().evictions += 1;
        }
        let at = match (found.at, slot, value) {
            (NO_SLOT, Some(slot), Some(value)) => {
                self.add(found.hash, KeyRecord::held(key, slot, flags, value))
            }
            (NO_SLOT, ..) => self.add(found.hash, KeyRecord::new(key)),
            (at, Some(slot), Some(value)) => {
                self.known[at as usize].hold(slot, flags, value);
                at
            }
            (at, ..) => {
                if value.is_none() {
                    self.leave(found);
                }
                at
            }
        };
        let record = &mut self.known[at as usize];
        (record.version, record.expires_at_ms) = (version, expires_at_ms);
        match slot {
            None => self.push_gone(at, is_dead),
            Some(slot) if slot as usize == self.owners.len() => self.owners.push(at),
            Some(slot) => self.owners[slot as usize] = at,
        }
        self.bound_gone();
    }

    /// Removes the key at `found` without raising its floor, since its namespace was cleared up to
    /// its version or above. Returns its new position.
    pub(super) fn forget(&mut self, found: KeyPosition) -> KeyPosition {
        if found.at != NO_SLOT {
            self.leave(found);
            self.remove(found.at);
        }
        KeyPosition { at: NO_SLOT, ..found }
    }

    /// Adds a record for a new key and returns its index.
    fn add(&mut self, hashed: u64, record: KeyRecord) -> u32 {
        let at = if self.free == NO_SLOT {
            self.known.push(record);
            self.known.len() as u32 - 1
        } else {
            let at = self.free;
            self.free = mem::replace(&mut self.known[at as usize], record).place;
            at
        };
        let Self { known, hash_key, .. } = self;
        let rehash = |&at: &u32| hash(*hash_key, known[at as usize].key());
        self.index.insert_unique(hashed, at, rehash);
        at
    }

    /// Frees the record of a key that has neither a slot nor a queue number, and returns the key.
    fn remove(&mut self, at: u32) -> Box<[u8]> {
        let key = self.known[at as usize].release(self.free);
        self.free = at;
        let found = self.index.find_entry(hash(self.hash_key, &key), |&other| other == at);
        if let Ok(found) = found {
            found.remove();
        }
        key
    }

    /// Removes the key at `found` from the slots or from the queue.
    fn leave(&mut self, found: KeyPosition) {
        let Some(record) = self.known.get(found.at as usize) else { return };
        if record.state() == HELD {
            self.slots.remove(record.place);
        } else {
            self.gone_weight -= record.gone_weight();
            self.gone.remove(self.gone_number(record));
        }
    }

    /// Returns the slot for a new value of the key at `found`, after evicting others if necessary.
    /// If the policy refuses the value, the key has neither a slot nor a queue number.
    fn claim(
        &mut self,
        found: KeyPosition,
        wall_ms: u64,
        expires: u64,
        weight: u64,
    ) -> Option<u32> {
        let stamp = self.next_stamp();
        let (now, deadline) = (instant(wall_ms), instant(expires));
        let slot = if self.is_held(found) {
            let slot = self.known[found.at as usize].place;
            self.slots.replace(slot, stamp, now, deadline, weight).then_some(slot)
        } else {
            self.leave(found);
            // The policy identifies keys by hash, also evicted ones.
            self.slots.insert_hashed(found.hash as u32, stamp, now, deadline, weight)
        };
        self.drop_removed();
        slot
    }

    /// Removes the values of the keys that were evicted.
    fn drop_removed(&mut self) {
        // Looks up by slot, so it must run before `owners` assigns a freed slot to a new entry.
        for one in 0..self.slots.removals().len() {
            let removal = self.slots.removals()[one];
            let at = self.owners[removal.slot as usize];
            self.drop_value(at, removal.reason == RemovalReason::Expired);
        }
        self.slots.clear_removals();
    }

    /// Removes the value and the slot of the key at `found`, if it has them. `is_dead`: the value
    /// has expired; otherwise it is evicted, and other replicas may still serve it.
    pub(super) fn remove_value(&mut self, found: KeyPosition, is_dead: bool) {
        if self.is_held(found) {
            self.leave(found);
            self.drop_value(found.at, is_dead);
            self.bound_gone();
        }
    }

    /// Removes the value of a key whose slot is free already.
    fn drop_value(&mut self, at: u32, is_dead: bool) {
        let rule = if is_dead { Rule::ExpiryRemembers } else { Rule::Memory };
        if self.rules.holds(rule) && self.rules.holds(Rule::Memory) {
            self.push_gone(at, is_dead);
        } else {
            self.remove(at);
        }
    }

    /// Removes the value of a key and adds the key to the end of the queue.
    fn push_gone(&mut self, at: u32, is_dead: bool) {
        let record = &mut self.known[at as usize];
        record.drop_value();
        record.set_state(if is_dead { DEAD } else { EVICTED }, self.next_gone as u32);
        self.gone.push(self.next_gone, at);
        self.gone_weight += record.gone_weight();
        self.next_gone += 1;
    }

    /// Forgets the oldest keys without a value until the others are within the limits.
    fn bound_gone(&mut self) {
        while self.gone.len() > self.gone_max || self.gone_weight > self.gone_weight_max {
            let Some((_, &at)) = self.gone.first() else { return };
            self.leave(KeyPosition { hash: 0, at });
            let version = self.known[at as usize].version;
            let key = self.remove(at);
            self.forgotten.push_back((key, version));
        }
    }

    fn next_stamp(&mut self) -> u32 {
        if self.stamp >= STAMP_LIMIT {
            self.stamp = self.slots.renumber();
        }
        self.stamp += 1;
        self.stamp - 1
    }

    /// Checks the invariants.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self) {
        self.slots.validate();
        assert!(self.gone.len() <= self.gone_max && self.gone_weight <= self.gone_weight_max);
        assert_eq!(self.index.len(), self.gone.len() + self.slots.held() as usize);
        for &at in &self.index {
            let record = &self.known[at as usize];
            assert_eq!(self.seek(record.key()).at, at);
            assert_eq!(record.value().is_some(), record.state() == HELD);
            if record.state() == HELD {
                assert_eq!(self.owners[record.place as usize], at);
            } else {
                assert_eq!(self.gone.get(self.gone_number(record)), Some(&at));
            }
        }
        let free = self.known.iter().filter(|record| record.is_free()).count();
        assert_eq!(free + self.index.len(), self.known.len());
    }
}

/// Prefetches the records of several keys at once, so that the memory accesses overlap.
#[cfg(feature = "node")]
impl KeyTable {
    /// Runs each step for all keys before the next step, so that the memory accesses overlap.
    pub(super) fn warm(&self, keys: &[&[u8]]) {
        let mut places = [NO_SLOT; 16];
        for (place, key) in places.iter_mut().zip(keys) {
            // The first record with the hash. A wrong one does no harm here.
            let found = self.index.find(hash(self.hash_key, key), |_| true);
            *place = found.copied().unwrap_or(NO_SLOT);
        }
        let records = || places.iter().filter_map(|&place| self.known.get(place as usize));
        let mut seen = records().fold(0, |seen, record| seen ^ record.place);
        for record in records() {
            let ends = record.bytes.first().unwrap_or(&0) ^ record.bytes.last().unwrap_or(&0);
            let slot = self.slots.slab().records().get(record.place as usize);
            seen ^= u32::from(ends) ^ slot.map_or(0, |slot| slot.mark);
        }
        core::hint::black_box(seen);
    }
}

/// Converts the wall clock to the time of the slots.
fn instant(ms: u64) -> Instant {
    Instant::from_nanos(ms.saturating_mul(1_000_000))
}

/// A key in the table: 48 bytes, plus one allocation for key and value.
#[derive(Debug)]
pub(super) struct KeyRecord {
    pub(super) version: Version,
    pub(super) expires_at_ms: u64,
    /// The key; if there is a value, also its flags and the value.
    bytes: Box<[u8]>,
    /// In the state [`HELD`], the slot of the entry. For a key without a value, the lower half of
    /// its queue number. For a free record, the index of the next free one.
    place: u32,
    /// The length of the key, with the state in the lowest two bits.
    shape: u32,
}

/// The value is here.
pub(super) const HELD: u32 = 0;
/// The value was evicted.
const EVICTED: u32 = 1;
/// The value was deleted or has expired.
const DEAD: u32 = 2;
/// The record is not in use.
const FREE: u32 = 3;
/// The weight of an entry in addition to its key and value.
pub(super) const ENTRY_BYTES: u64 = 64;

impl KeyRecord {
    /// Returns a record of `key` without a version.
    fn new(key: &[u8]) -> Self {
        let shape = (key.len() as u32) << 2 | FREE;
        let (version, bytes) = (Version::ZERO, key.into());
        Self { version, expires_at_ms: 0, bytes, place: NO_SLOT, shape }
    }

    /// Returns a record of `key` with a value in `slot`.
    fn held(key: &[u8], slot: u32, flags: u32, value: &[u8]) -> Self {
        let shape = (key.len() as u32) << 2 | HELD;
        let bytes = [key, &flags.to_le_bytes(), value].concat().into_boxed_slice();
        Self { version: Version::ZERO, expires_at_ms: 0, bytes, place: slot, shape }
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

    fn is_free(&self) -> bool {
        self.state() == FREE
    }

    fn set_state(&mut self, state: u32, place: u32) {
        (self.shape, self.place) = (self.shape & !3 | state, place);
    }

    fn value(&self) -> Option<(u32, &[u8])> {
        let (flags, value) = self.bytes[self.key_length()..].split_first_chunk()?;
        Some((u32::from_le_bytes(*flags), value))
    }

    fn hold(&mut self, slot: u32, flags: u32, value: &[u8]) {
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

    fn drop_value(&mut self) {
        if self.bytes.len() > self.key_length() {
            self.bytes = self.key().into();
        }
    }

    fn gone_weight(&self) -> u64 {
        self.key_length() as u64 + ENTRY_BYTES
    }

    /// Returns the key and frees the record; `free` is the next free one.
    fn release(&mut self, free: u32) -> Box<[u8]> {
        self.drop_value();
        (self.shape, self.place) = (FREE, free);
        mem::take(&mut self.bytes)
    }
}
