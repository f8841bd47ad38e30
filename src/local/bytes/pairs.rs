//! Keys and values by slot, and slots by key.

use hashbrown::HashTable;

use crate::index::{HashKey, hash};

use super::chunks::{Chunks, PIECE_HEADER, Shape};

/// The longest pair, key and value together, in bytes.
const PAYLOAD_MAX: usize = i32::MAX as usize - 16;

/// Memory ran out. The pairs are unchanged; free pages may have been added.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutOfMemory;

/// Keys and values as bytes.
///
/// The *weight* of a pair is the length of its key and value plus [`PIECE_HEADER`].
///
/// Whatever was stored and removed before, a pair takes at most an eighth more than it weighs, plus
/// 16 bytes per 4 KB, rounded up. Partly filled pages take at most 2.2 MB. The index and the
/// records take about 50 bytes a pair, or up to twice that, since their lists double. Empty pages
/// stay with their cache until it is cleared or closed, or a sweep finds it empty.
#[derive(Debug)]
pub struct BytePairs {
    chunks: Chunks,
    index: HashTable<u32>,
    key: HashKey,
    weight: u64,
}

impl BytePairs {
    /// Returns an empty collection. `key` seeds the hash, and must be kept secret from anyone who
    /// can choose the keys.
    pub fn new(key: HashKey) -> Self {
        Self { chunks: Chunks::new(), index: HashTable::new(), key, weight: 0 }
    }

    /// Returns the hash of `key`, for [`BytePairs::find`] and [`BytePairs::open`].
    pub fn hash(&self, key: &[u8]) -> u64 {
        hash(self.key, key)
    }

    /// Returns the slot of `key`, which has this `hash`. O(length of the key).
    pub fn find(&self, hash: u64, key: &[u8]) -> Option<u32> {
        self.index.find(hash, |&slot| self.chunks.has_key(slot, key)).copied()
    }

    /// Allocates memory for new pairs with these payloads (the lengths of key and value together),
    /// in slots that follow those in use.
    ///
    /// # Errors
    ///
    /// [`OutOfMemory`] if memory runs out.
    pub fn reserve(&mut self, payloads: &[usize]) -> Result<(), OutOfMemory> {
        let fits = payloads.iter().all(|&payload| payload <= PAYLOAD_MAX)
            && match payloads {
                [payload] => self.chunks.reserve(self.chunks.extent(), *payload),
                _ => self.chunks.reserve_all(payloads),
            };
        if fits { self.reserve_index(payloads.len()) } else { Err(OutOfMemory) }
    }

    /// Stores a pair in `slot` and writes its key. A pair with the same key that is there is
    /// replaced. Write the value with [`BytePairs::write`], or at the address of
    /// [`BytePairs::part`]. `tag`, below 32, is stored with the pair. Amortised O(1) plus the
    /// copying.
    ///
    /// # Errors
    ///
    /// [`OutOfMemory`] if memory runs out.
    pub fn open(
        &mut self,
        slot: u32,
        hash: u64,
        key: &[u8],
        value_length: usize,
        tag: u8,
    ) -> Result<(), OutOfMemory> {
        debug_assert!(tag < 32, "a tag has five bits");
        let shape = Shape { key_length: key.len(), value_length, tag };
        let payload = key.len().checked_add(value_length).ok_or(OutOfMemory)?;
        if payload > PAYLOAD_MAX || !self.chunks.reserve(slot, payload) {
            return Err(OutOfMemory);
        }
        let held = self.chunks.holds(slot);
        debug_assert!(!held || self.chunks.has_key(slot, key), "slot {slot} has another key");
        let before = if held { self.weight_of(slot) } else { 0 };
        if !held {
            self.reserve_index(1)?;
        }
        if !self.chunks.store_key(slot, hash, key, shape) {
            return Err(OutOfMemory);
        }
        if !held {
            let Self { chunks, index, key, .. } = self;
            index.insert_unique(hash, slot, |&slot| chunks.hash_of(slot, *key));
        }
        self.weight = self.weight - before + (payload + PIECE_HEADER) as u64;
        Ok(())
    }

    /// Writes the value of an opened pair. It must have the length passed to [`BytePairs::open`].
    pub fn write(&mut self, slot: u32, value: &[u8]) {
        let Shape { key_length, value_length, .. } = self.chunks.shape(slot);
        debug_assert_eq!(value.len(), value_length);
        self.chunks.write(slot, key_length, value);
    }

    /// Removes the pair in `slot` and returns whether there was one. O(1) plus the hash of the key.
    pub fn remove(&mut self, slot: u32) -> bool {
        if !self.chunks.holds(slot) {
            return false;
        }
        let hash = self.chunks.hash_of(slot, self.key);
        if let Ok(entry) = self.index.find_entry(hash, |&held| held == slot) {
            entry.remove();
        }
        self.weight -= self.weight_of(slot);
        self.chunks.release(slot);
        true
    }

    /// Removes all pairs and frees their memory.
    pub fn clear(&mut self) {
        *self = Self::new(self.key);
    }

    /// Whether `slot` has a pair.
    pub fn holds(&self, slot: u32) -> bool {
        self.chunks.holds(slot)
    }

    /// Returns the lengths of key and value, and the tag, of the pair in `slot`, which must have
    /// one.
    pub fn shape(&self, slot: u32) -> (usize, usize, u8) {
        let Shape { key_length, value_length, tag } = self.chunks.shape(slot);
        (key_length, value_length, tag)
    }

    /// Returns the bytes of the pair in `slot` from `at` to the end of their chunk: all of them if
    /// the pair with its header has at most [`PIECE_MAX`](super::PIECE_MAX) bytes.
    pub fn part(&self, slot: u32, at: usize) -> &[u8] {
        self.chunks.part(slot, at)
    }

    /// Returns the weight of all pairs. O(1).
    pub fn weight(&self) -> u64 {
        self.weight
    }

    /// Returns the allocated memory in bytes.
    pub fn bytes(&self) -> usize {
        self.chunks.bytes() + self.index.allocation_size()
    }

    /// Returns the numbers of used and free pages.
    pub fn pages(&self) -> (usize, usize) {
        self.chunks.pages.counts()
    }

    fn weight_of(&self, slot: u32) -> u64 {
        (self.chunks.shape(slot).payload() + PIECE_HEADER) as u64
    }

    /// Allocates memory for `count` more keys in the index.
    fn reserve_index(&mut self, count: usize) -> Result<(), OutOfMemory> {
        let Self { chunks, index, key, .. } = self;
        index.try_reserve(count, |&slot| chunks.hash_of(slot, *key)).map_err(|_| OutOfMemory)
    }

    /// Checks the invariants, including the bound on the memory overhead of [`BytePairs`].
    ///
    /// # Panics
    ///
    /// Panics if one is violated.
    #[cfg(any(test, debug_assertions))]
    pub fn validate(&self) {
        use super::classes::{CLASSES, PAGE};
        let chunks = self.chunks.validate();
        let slots = (0..self.chunks.extent()).filter(|&slot| self.holds(slot));
        let (mut count, mut weight, mut rest) = (0, 0, 0);
        for slot in slots {
            count += 1;
            weight += self.weight_of(slot);
            let payload = self.chunks.shape(slot).payload();
            rest += payload / 8 + 16 * payload.div_ceil(super::PIECE_MAX - PIECE_HEADER).max(1);
            let hash = self.chunks.hash_of(slot, self.key);
            let found = self.index.find(hash, |&held| held == slot);
            assert!(found.is_some(), "slot {slot} is in the index");
        }
        assert_eq!((count, weight), (self.index.len(), self.weight), "the totals are exact");
        assert!(chunks <= weight as usize + rest, "chunks waste an eighth and 16 bytes");
        let (used, _) = self.pages();
        assert!(used * PAGE * 63 / 64 <= chunks + CLASSES * PAGE, "one partial page per class");
    }
}
