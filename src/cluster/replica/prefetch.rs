//! Prefetches the records of several keys at once, so that the memory accesses overlap.

use core::hint::black_box;

use crate::index::{NO_SLOT, hash};

use super::Replica;
use super::key_table::KeyTable;

impl Replica {
    /// Prefetches the memory that requests for the first sixteen `keys` will read. O(keys).
    pub fn warm(&self, keys: &[&[u8]]) {
        self.memory.warm(keys);
    }
}

const WARM_MAX: usize = 16;

impl KeyTable {
    /// Does each step for all keys, so that no access of a step waits for another.
    fn warm(&self, keys: &[&[u8]]) {
        let mut places = [NO_SLOT; WARM_MAX];
        for (place, key) in places.iter_mut().zip(keys) {
            // The first record with the hash. A wrong one does no harm here.
            let found = self.index.find(hash(self.hash_key, key), |_| true);
            *place = found.copied().unwrap_or(NO_SLOT);
        }
        let records = || places.iter().filter_map(|&place| self.known.get(place as usize));
        let mut seen = records().fold(0, |seen, record| seen ^ record.place);
        for record in records() {
            seen ^= u32::from(record.touch_bytes()) ^ self.touch_slot(record.place);
        }
        black_box(seen);
    }

    /// Reads the record of `slot`, if there is one.
    fn touch_slot(&self, slot: u32) -> u32 {
        self.slots.slab().records().get(slot as usize).map_or(0, |record| record.mark)
    }
}
