//! Stores the key and value of a slot in one or more chunks.
//!
//! A chunk starts with a header of two words: the slot, and the lengths of key and value. If the
//! pair is split over several chunks, the second word is the index of the piece. Key and value
//! follow without a gap.

use alloc::vec::Vec;

use crate::index::{HashKey, hash};

use super::classes::{PIECE_MAX, class_of};
use super::pages::{ChunkCounts, Pages, Place};

/// The length of a chunk's header in bytes.
pub const PIECE_HEADER: usize = 8;
/// The longest pair that fits one chunk, in bytes.
const PAYLOAD_MAX: usize = PIECE_MAX - PIECE_HEADER;
/// The number of bits for each length in a header.
const LENGTH_BITS: u32 = 13;
/// Marks a slot without a pair.
const NO_PAIR: u32 = u32::MAX;
/// Set in a slot's place if its pair is split; the other bits are then an index into `splits`.
const SPLIT: u32 = 1 << 31;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Shape {
    pub(super) key_length: usize,
    pub(super) value_length: usize,
    pub(super) tag: u8,
}

impl Shape {
    /// Returns the length of key and value together.
    pub(super) fn payload(self) -> usize {
        self.key_length + self.value_length
    }

    fn word(self) -> u32 {
        (self.key_length as u32)
            | (self.value_length as u32) << LENGTH_BITS
            | u32::from(self.tag) << (2 * LENGTH_BITS)
    }

    fn of_word(word: u32) -> Self {
        let mask = (1 << LENGTH_BITS) - 1;
        Self {
            key_length: (word & mask) as usize,
            value_length: (word >> LENGTH_BITS & mask) as usize,
            tag: (word >> (2 * LENGTH_BITS)) as u8,
        }
    }
}

#[derive(Debug)]
pub(super) struct Chunks {
    pub(super) pages: Pages,
    /// The place of each slot's pair: that of its chunk, [`NO_PAIR`], or an index with [`SPLIT`].
    places: Vec<u32>,
    splits: SplitPairs,
}

impl Chunks {
    pub(super) fn new() -> Self {
        Self { pages: Pages::new(), places: Vec::new(), splits: SplitPairs::default() }
    }

    /// Allocates what a pair of `payload` bytes in `slot` needs; returns false if memory runs out.
    pub(super) fn reserve(&mut self, slot: u32, payload: usize) -> bool {
        let slots = (slot as usize + 1).saturating_sub(self.places.len());
        if self.places.try_reserve(slots).is_err() {
            return false;
        }
        if payload <= PAYLOAD_MAX {
            return self.pages.reserve_one(class_of(PIECE_HEADER + payload));
        }
        self.reserve_all(&[payload])
    }

    /// Allocates what new pairs with these payloads need; returns false if memory runs out.
    pub(super) fn reserve_all(&mut self, payloads: &[usize]) -> bool {
        let mut wanted: ChunkCounts = [0; _];
        let mut splits = 0;
        for &payload in payloads {
            let full = if payload <= PAYLOAD_MAX { 0 } else { (payload - 1) / PAYLOAD_MAX };
            splits += usize::from(full > 0);
            wanted[class_of(PIECE_MAX)] += full as u32;
            wanted[class_of(PIECE_HEADER + payload - full * PAYLOAD_MAX)] += 1;
        }
        self.places.try_reserve(payloads.len()).is_ok()
            && self.splits.reserve(splits)
            && self.pages.reserve(&wanted)
    }

    pub(super) fn holds(&self, slot: u32) -> bool {
        self.places.get(slot as usize).is_some_and(|&place| place != NO_PAIR)
    }

    /// Stores a pair of this shape in `slot` and writes its key, but not its value. The chunks must
    /// have been reserved. A split pair also allocates the list of its pieces; if that fails,
    /// returns false and changes nothing.
    pub(super) fn store_key(&mut self, slot: u32, hash: u64, key: &[u8], shape: Shape) -> bool {
        let payload = shape.payload();
        let mut pieces = Vec::new();
        let count = payload.div_ceil(PAYLOAD_MAX);
        if count > 1 && pieces.try_reserve_exact(count).is_err() {
            return false;
        }
        if self.holds(slot) {
            if self.overwrite(slot, key, shape) {
                return true;
            }
            self.release(slot);
        } else if slot as usize >= self.places.len() {
            self.places.resize(slot as usize + 1, NO_PAIR);
        }
        if count <= 1 {
            let place = self.claim(slot, shape.word(), payload);
            self.places[slot as usize] = place.0;
        } else {
            for number in 0..count {
                let length = (payload - number * PAYLOAD_MAX).min(PAYLOAD_MAX);
                pieces.push(self.claim(slot, number as u32, length).0);
            }
            self.places[slot as usize] = SPLIT | self.splits.add(SplitPair { shape, hash, pieces });
        }
        self.write(slot, 0, key);
        true
    }

    /// Replaces the pair in `slot` in the same chunk, if the new one has the same size class.
    fn overwrite(&mut self, slot: u32, key: &[u8], shape: Shape) -> bool {
        let place = self.places[slot as usize];
        let length = PIECE_HEADER + shape.payload();
        if place & SPLIT != 0 || length > PIECE_MAX {
            return false;
        }
        let fits = self.pages.class(Place(place)) == class_of(length);
        if fits {
            let chunk = self.pages.chunk_mut(Place(place));
            chunk[4..PIECE_HEADER].copy_from_slice(&shape.word().to_le_bytes());
            chunk[PIECE_HEADER..PIECE_HEADER + key.len()].copy_from_slice(key);
        }
        fits
    }

    fn claim(&mut self, slot: u32, word: u32, payload: usize) -> Place {
        let place = self.pages.claim(class_of(PIECE_HEADER + payload));
        let chunk = self.pages.chunk_mut(place);
        chunk[..4].copy_from_slice(&slot.to_le_bytes());
        chunk[4..PIECE_HEADER].copy_from_slice(&word.to_le_bytes());
        place
    }

    pub(super) fn release(&mut self, slot: u32) {
        let place = self.places[slot as usize];
        if place & SPLIT == 0 {
            self.release_place(Place(place));
        } else {
            // Frees the pieces one by one: freeing one may move the next.
            while let Some(piece) = self.splits.all[split_index(place)].pieces.pop() {
                self.release_place(Place(piece));
            }
            self.splits.remove(split_index(place));
        }
        self.places[slot as usize] = NO_PAIR;
    }

    fn release_place(&mut self, place: Place) {
        if !self.pages.release(place) {
            return;
        }
        let (slot, word) = header(self.pages.chunk(place));
        let held = &mut self.places[slot as usize];
        if *held & SPLIT == 0 {
            *held = place.0;
        } else {
            self.splits.all[split_index(*held)].pieces[word as usize] = place.0;
        }
    }

    /// Returns the shape of the pair in `slot`, which must have one.
    pub(super) fn shape(&self, slot: u32) -> Shape {
        let place = self.places[slot as usize];
        if place & SPLIT == 0 {
            return Shape::of_word(header(self.pages.chunk(Place(place))).1);
        }
        self.splits.all[split_index(place)].shape
    }

    /// Returns the bytes of the pair in `slot` from `at` to the end of their chunk.
    pub(super) fn part(&self, slot: u32, at: usize) -> &[u8] {
        let (place, from, to) = self.locate(slot, at);
        &self.pages.chunk(place)[from..to]
    }

    /// Copies `bytes` into the pair in `slot`, from the offset `at` on.
    pub(super) fn write(&mut self, slot: u32, mut at: usize, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let (place, from, to) = self.locate(slot, at);
            let (part, rest) = bytes.split_at(bytes.len().min(to - from));
            self.pages.chunk_mut(place)[from..][..part.len()].copy_from_slice(part);
            (at, bytes) = (at + part.len(), rest);
        }
    }

    fn locate(&self, slot: u32, at: usize) -> (Place, usize, usize) {
        let place = self.places[slot as usize];
        let payload = self.shape(slot).payload();
        if place & SPLIT == 0 {
            return (Place(place), PIECE_HEADER + at, PIECE_HEADER + payload);
        }
        let pieces = &self.splits.all[split_index(place)].pieces;
        let number = (at / PAYLOAD_MAX).min(pieces.len() - 1);
        let before = number * PAYLOAD_MAX;
        let end = (payload - before).min(PAYLOAD_MAX);
        (Place(pieces[number]), PIECE_HEADER + at - before, PIECE_HEADER + end)
    }

    /// Returns the hash of the key stored in `slot`; `key` is the hash function's secret.
    pub(super) fn hash_of(&self, slot: u32, key: HashKey) -> u64 {
        let place = self.places[slot as usize];
        if place & SPLIT != 0 {
            return self.splits.all[split_index(place)].hash;
        }
        let chunk = self.pages.chunk(Place(place));
        let length = Shape::of_word(header(chunk).1).key_length;
        hash(key, &chunk[PIECE_HEADER..PIECE_HEADER + length])
    }

    pub(super) fn has_key(&self, slot: u32, key: &[u8]) -> bool {
        if self.shape(slot).key_length != key.len() {
            return false;
        }
        let mut at = 0;
        while at < key.len() {
            let part = self.part(slot, at);
            let length = part.len().min(key.len() - at);
            if part[..length] != key[at..at + length] {
                return false;
            }
            at += length;
        }
        true
    }

    pub(super) fn bytes(&self) -> usize {
        self.pages.bytes() + self.places.capacity() * size_of::<u32>() + self.splits.bytes()
    }

    /// Returns the number of slots, including those without a pair.
    pub(super) fn extent(&self) -> u32 {
        self.places.len() as u32
    }

    /// Checks the invariants; returns the bytes of all chunks in use.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self) -> usize {
        self.pages.validate();
        let (mut chunks, mut sum) = (0, 0);
        self.pages.for_each(|place, chunk| {
            let (slot, word) = header(chunk);
            let held = self.places[slot as usize];
            let known = if held & SPLIT == 0 {
                held
            } else {
                self.splits.all[split_index(held)].pieces[word as usize]
            };
            assert_eq!(known, place.0, "slot {slot} and its chunk know each other");
            chunks += 1;
            sum += chunk.len();
        });
        let pieces = |place: &u32| match *place {
            NO_PAIR => 0,
            place if place & SPLIT == 0 => 1,
            place => self.splits.all[split_index(place)].pieces.len(),
        };
        assert_eq!(self.places.iter().map(pieces).sum::<usize>(), chunks, "no chunk is left over");
        sum
    }
}

/// A pair that is split over several chunks.
#[derive(Debug, Default)]
struct SplitPair {
    shape: Shape,
    /// The hash of its key, which may itself be split.
    hash: u64,
    /// The places of the chunks, in order.
    pieces: Vec<u32>,
}

#[derive(Debug, Default)]
struct SplitPairs {
    all: Vec<SplitPair>,
    free: Vec<u32>,
    /// The total capacity of the lists of pieces.
    pieces: usize,
}

impl SplitPairs {
    /// Allocates memory for `count` more pairs; returns false if memory runs out.
    fn reserve(&mut self, count: usize) -> bool {
        let more = count.saturating_sub(self.free.len());
        let bound = self.all.len() + more;
        self.all.try_reserve(more).is_ok()
            && self.free.try_reserve(bound - self.free.len().min(bound)).is_ok()
    }

    /// Adds a pair, for which memory was reserved, and returns its index.
    fn add(&mut self, split: SplitPair) -> u32 {
        self.pieces += split.pieces.capacity();
        if let Some(number) = self.free.pop() {
            self.all[number as usize] = split;
            return number;
        }
        self.all.push(split);
        self.all.len() as u32 - 1
    }

    fn remove(&mut self, number: usize) {
        self.free.push(number as u32);
        self.pieces -= core::mem::take(&mut self.all[number]).pieces.capacity();
    }

    fn bytes(&self) -> usize {
        self.all.capacity() * size_of::<SplitPair>()
            + (self.free.capacity() + self.pieces) * size_of::<u32>()
    }
}

/// Returns the index into [`SplitPairs::all`] in the place of a split pair.
const fn split_index(place: u32) -> usize {
    (place & !SPLIT) as usize
}

/// Returns the two words of a chunk's header.
fn header(chunk: &[u8]) -> (u32, u32) {
    let word =
        |at: usize| u32::from_le_bytes([chunk[at], chunk[at + 1], chunk[at + 2], chunk[at + 3]]);
    (word(0), word(4))
}
