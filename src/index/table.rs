//! A hash index of slots, sharded into [`Part`]s.
//!
//! A large table has [`PARTS`] parts, chosen by the upper bits of the hash. Each grows on its own,
//! so no insert waits for the whole table to be rehashed.

use alloc::boxed::Box;

use super::part::Part;

/// Finds slots by hash.
#[derive(Debug, Clone, Default)]
pub(crate) struct Table {
    /// The only part of a small table; empty once the table is split.
    single: Part,
    parts: Option<Box<[Part; PARTS]>>,
    len: u32,
}

/// One part for each value of the hash's top byte.
const PARTS: usize = 256;

/// The number of slots at which the table is split into parts.
const SPLIT_AT: u32 = 1 << 14;

impl Table {
    /// Returns an empty table with room for `entries`.
    pub(crate) fn with_capacity(entries: u32) -> Self {
        if entries <= SPLIT_AT {
            Self { single: Part::with_capacity(entries), ..Self::default() }
        } else {
            Self { parts: Some(parts_for(entries)), ..Self::default() }
        }
    }

    /// Returns the number of slots. O(1).
    #[cfg(any(test, debug_assertions))]
    pub(crate) const fn len(&self) -> u32 {
        self.len
    }

    /// Returns how many bytes it takes. O(1): the number of parts is limited.
    pub(crate) fn bytes(&self) -> usize {
        let parts = self.parts.as_ref().map_or(0, |parts| {
            size_of_val(&**parts) + parts.iter().map(Part::bytes).sum::<usize>()
        });
        self.single.bytes() + parts
    }

    /// Returns the slot with this `hash` for which `is_match` returns true. O(1).
    #[inline]
    pub(crate) fn find(&self, hash: u32, is_match: impl Fn(u32) -> bool) -> Option<u32> {
        let (part, hash) = match &self.parts {
            None => (&self.single, hash),
            Some(parts) => (&parts[part(hash)], hash_in_part(hash)),
        };
        part.find(hash, is_match)
    }

    /// Adds `slot` under `hash`. [`Table::reserve_for`], or [`Table::remove`] with the same hash,
    /// must have made room. O(1).
    #[inline]
    pub(crate) fn insert(&mut self, hash: u32, slot: u32) {
        self.len += 1;
        let (part, hash) = self.part_mut(hash);
        part.insert(hash, slot);
    }

    /// Removes `slot` under `hash`. Returns false if it is not there. O(1).
    #[inline]
    pub(crate) fn remove(&mut self, hash: u32, slot: u32) -> bool {
        let (part, hash) = self.part_mut(hash);
        let was_there = part.remove(hash, slot);
        self.len -= u32::from(was_there);
        was_there
    }

    /// Makes room for one more slot with this `hash`, doubling the capacity up to `limit`. Calls
    /// `hash_of` for each slot when it rehashes. Amortised O(1).
    #[inline]
    pub(crate) fn reserve_for(&mut self, hash: u32, limit: u32, hash_of: impl Fn(u32) -> u32) {
        if self.parts.is_none() && self.len >= SPLIT_AT {
            self.split(limit, &hash_of);
        }
        match &mut self.parts {
            None => self.single.reserve(limit, hash_of),
            Some(parts) => {
                let limit = limit / PARTS as u32 + 1;
                parts[part(hash)].reserve(limit, |slot| hash_in_part(hash_of(slot)));
            }
        }
    }

    /// Returns the part for `hash`, and the hash to use within that part.
    #[inline]
    fn part_mut(&mut self, hash: u32) -> (&mut Part, u32) {
        match &mut self.parts {
            None => (&mut self.single, hash),
            Some(parts) => (&mut parts[part(hash)], hash_in_part(hash)),
        }
    }

    /// Splits the table into parts.
    #[cold]
    fn split(&mut self, limit: u32, hash_of: impl Fn(u32) -> u32) {
        let mut parts = parts_for(limit.min(2 * SPLIT_AT));
        core::mem::take(&mut self.single).for_each(|slot| {
            let (hash, each) = (hash_of(slot), limit / PARTS as u32 + 1);
            let part = &mut parts[part(hash)];
            part.reserve(each, |slot| hash_in_part(hash_of(slot)));
            part.insert(hash_in_part(hash), slot);
        });
        self.parts = Some(parts);
    }
}

fn parts_for(entries: u32) -> Box<[Part; PARTS]> {
    Box::new(core::array::from_fn(|_| Part::with_capacity(entries / PARTS as u32 + 1)))
}

/// Returns the part that a hash belongs to.
#[inline]
const fn part(hash: u32) -> usize {
    (hash >> 24) as usize
}

/// Returns the hash within a part: the top byte is shifted out, and the tag byte is kept.
#[inline]
const fn hash_in_part(hash: u32) -> u32 {
    hash << 8 | hash & 0xff
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOTS: u32 = 3 * SPLIT_AT;

    /// Inserts, finds and removes slots in a scrambled order.
    fn every_slot_is_found(hash: impl Fn(u32) -> u32, limit: u32) -> Table {
        let mut table = Table::default();
        for slot in 0..SLOTS {
            table.reserve_for(hash(slot), limit, &hash);
            table.insert(hash(slot), slot);
            if slot % 3 == 0 {
                assert!(table.remove(hash(slot / 2), slot / 2), "slot {}", slot / 2);
                table.reserve_for(hash(slot / 2), limit, &hash);
                table.insert(hash(slot / 2), slot / 2);
            }
        }
        for slot in 0..SLOTS {
            assert_eq!(table.find(hash(slot), |found| found == slot), Some(slot));
        }
        assert_eq!((table.len(), table.parts.is_some()), (SLOTS, true));
        table
    }

    #[test]
    fn a_table_in_parts_leads_to_every_slot_whatever_the_hashes() {
        let mixed = |slot: u32| slot.wrapping_mul(0x9e37_79b9);
        every_slot_is_found(mixed, u32::MAX / 4);
        every_slot_is_found(|slot| mixed(slot) >> 6, SLOTS);
        let table = every_slot_is_found(mixed, SLOTS);
        assert!(table.bytes() < SLOTS as usize * 12, "{} bytes", table.bytes());
    }

    #[test]
    fn a_part_that_is_full_from_the_start_gets_room_too() {
        let limit = SPLIT_AT + 1;
        for in_first in 60..80 {
            let hash = |slot: u32| {
                let part = if slot < in_first { 0 } else { 1 + slot % (PARTS as u32 - 1) };
                part << 24 | slot
            };
            let mut table = Table::default();
            for slot in 0..SPLIT_AT {
                table.reserve_for(hash(slot), limit, hash);
                table.insert(hash(slot), slot);
            }
            table.reserve_for(0, limit, hash);
            table.insert(0, SPLIT_AT);
            assert_eq!(table.find(0, |found| found == SPLIT_AT), Some(SPLIT_AT));
        }
    }

    #[test]
    fn a_table_that_is_made_for_many_does_not_grow() {
        let mut table = Table::with_capacity(SLOTS);
        let bytes = table.bytes();
        let hash = |slot: u32| slot.wrapping_mul(0x9e37_79b9);
        for slot in 0..SLOTS {
            table.reserve_for(hash(slot), SLOTS, hash);
            table.insert(hash(slot), slot);
        }
        assert_eq!(table.bytes(), bytes);
    }
}
