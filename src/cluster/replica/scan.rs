//! Iterates over the keys of a replica in steps.

use alloc::vec::Vec;

use super::Replica;
use super::key_table::HELD;

impl Replica {
    /// Returns about `count` live keys below the index `end`, and the index for the next call; 0
    /// stands for the highest index and, in the result, for the end. Does not count as a use.
    ///
    /// A key keeps its index, so a complete scan returns each key once that exists all the time.
    /// New keys mostly get higher indexes, so the scan ends however many are added. O(count), plus
    /// free records.
    pub fn scan(&self, wall_ms: u64, end: usize, count: usize) -> (Vec<&[u8]>, usize) {
        let known = &self.memory.known;
        let end = if end == 0 { known.len() } else { end.min(known.len()) };
        let start = end.saturating_sub(PLACES_MIN.max(PLACES_A_KEY * count));
        let mut keys = Vec::new();
        for at in (start..end).rev() {
            let record = &known[at];
            let is_living = record.state() == HELD && record.expires_at_ms > wall_ms;
            if is_living && record.version > self.floors.cleared_of(record.key()) {
                keys.push(record.key());
            }
            if keys.len() == count {
                return (keys, at);
            }
        }
        (keys, start)
    }
}

/// The number of records to examine for each key, and the minimum in total.
const PLACES_A_KEY: usize = 16;
const PLACES_MIN: usize = 4096;
