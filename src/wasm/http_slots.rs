//! The exports of the response cache's eviction policies, for `src/ts/http/storage/slot-index.ts`.
//! The weight of a slot is the size of its response in bytes.

use wasm_bindgen::prelude::wasm_bindgen;

use crate::http::ByteIndex;
use crate::index::NO_SLOT;
use crate::local::store::{Capacity, FOR_SIZE};
use crate::policy::PolicyKind;

use super::Millis;

// The actions of `ByteSlots::act`.

/// Counts a use of the entry in the slot.
const TOUCH: u32 = 0;
/// Removes the entry in the slot.
const REMOVE: u32 = 1;
/// Sets the maximum size in bytes.
const RESIZE: u32 = 2;
/// Returns the size of all entries in bytes.
const BYTES: u32 = 3;
/// Returns the slot that the last `put` or `RESIZE` evicted as number `slot`, or [`NO_SLOT`].
const VICTIM: u32 = 4;

/// The slots of one response cache.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ByteSlots {
    index: ByteIndex<Millis, FOR_SIZE>,
}

#[wasm_bindgen]
impl ByteSlots {
    /// Returns empty slots with the policy of this number in [`PolicyKind::ALL`].
    #[wasm_bindgen(constructor)]
    pub fn new(policy: u32, max_bytes: f64, max_entries: u32) -> Self {
        let kind = PolicyKind::ALL[policy as usize];
        let entries = max_entries.min(Capacity::UNLIMITED.entries);
        let capacity = Capacity { entries, weight: max_bytes as u64 };
        Self { index: ByteIndex::new(kind, capacity, Millis(0.0)) }
    }

    /// Adds an entry, or changes the weight of the one in `held`. Returns its slot, or [`NO_SLOT`]
    /// if the entry was not admitted. `VICTIM` returns the evicted slots.
    pub fn put(&mut self, held: u32, hash: u32, bytes: f64) -> u32 {
        self.index.put(held, hash, bytes as u64).unwrap_or(NO_SLOT)
    }

    /// Runs `action`, one of the constants above.
    pub fn act(&mut self, action: u32, slot: u32, bytes: f64) -> f64 {
        match action {
            TOUCH => self.index.touch(slot),
            REMOVE => self.index.remove(slot),
            RESIZE => self.index.resize(bytes as u64),
            BYTES => return self.index.bytes() as f64,
            VICTIM => {
                let victim = self.index.victims().get(slot as usize);
                return f64::from(victim.map_or(NO_SLOT, |removal| removal.slot));
            }
            _ => unreachable!("unknown action"),
        }
        0.0
    }
}
