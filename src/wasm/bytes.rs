//! The exports of bytes mode: the keys and values of one cache, for
//! `src/ts/local/bytes/byte-pairs.ts`.
//!
//! TypeScript writes keys and short values to a buffer, the *stage*, before the call that needs
//! them. Its address is on the *board*. Values are read in place, before the next call.

use alloc::boxed::Box;
use alloc::vec::Vec;

use wasm_bindgen::prelude::wasm_bindgen;

use crate::index::NO_SLOT;
use crate::local::bytes::BytePairs;

/// The initial size of the stage in bytes.
const STAGE_BYTES: usize = 1 << 12;
/// The result if memory runs out; no slot has this number.
const NO_MEMORY: u32 = NO_SLOT - 1;
/// The tag of a slot without a value.
const NOTHING: u32 = 32;

/// The results of the last call, which TypeScript reads through a view.
#[derive(Debug, Default)]
#[repr(C)]
struct Board {
    /// The address of the stage.
    stage: u32,
    /// The address of the part of a pair to read or write.
    part: u32,
    /// The length of that part in bytes.
    length: u32,
    /// The length of the key in bytes.
    key_length: u32,
    /// The length of the value in bytes.
    value_length: u32,
    /// The tag of the value: the type from which TypeScript made it.
    tag: u32,
}

/// The keys and values of one cache.
#[wasm_bindgen]
#[derive(Debug)]
pub struct ByteCore {
    pairs: BytePairs,
    stage: Vec<u8>,
    board: Box<Board>,
    /// The hash of the key on the stage.
    hash: u64,
}

#[wasm_bindgen]
impl ByteCore {
    /// Returns an empty cache. The arguments are the secret key for hashes, 128 random bits.
    #[wasm_bindgen(constructor)]
    pub fn new(a: u32, b: u32, c: u32, d: u32) -> Self {
        let word = |high: u32, low: u32| u64::from(high) << 32 | u64::from(low);
        let stage = alloc::vec![0; STAGE_BYTES];
        let board = Board { stage: address(&stage), ..Board::default() };
        let pairs = BytePairs::new([word(a, b), word(c, d)]);
        Self { pairs, stage, board: Box::new(board), hash: 0 }
    }

    /// Returns the address of the board.
    pub fn board(&self) -> u32 {
        core::ptr::from_ref(&*self.board) as usize as u32
    }

    /// Replaces the stage by one of `length` bytes. Returns false, and keeps the old one, if memory
    /// runs out.
    pub fn resize(&mut self, length: usize) -> bool {
        let mut stage = Vec::new();
        let fits = stage.try_reserve_exact(length).is_ok();
        if fits {
            stage.resize(length, 0);
            self.board.stage = address(&stage);
            self.stage = stage;
        }
        fits
    }

    /// Returns the staged key's slot and puts its value on the board; [`NO_SLOT`] if it is missing.
    pub fn find(&mut self, key_length: usize) -> u32 {
        let key = &self.stage[..key_length];
        self.hash = self.pairs.hash(key);
        let Some(slot) = self.pairs.find(self.hash, key) else { return NO_SLOT };
        self.show(slot);
        slot
    }

    /// Puts the value in `slot` on the board. If the slot has none, which can happen when the
    /// caller's clock has used the cache, the tag is [`NOTHING`].
    pub fn show(&mut self, slot: u32) {
        if self.pairs.holds(slot) {
            let (key_length, ..) = self.pairs.shape(slot);
            self.look(slot, key_length);
        } else {
            *self.board = Board { stage: self.board.stage, tag: NOTHING, ..Board::default() };
        }
    }

    /// Puts the pair in `slot`, which must have one, on the board from the byte `at`.
    pub fn look(&mut self, slot: u32, at: usize) {
        let (key_length, value_length, tag) = self.pairs.shape(slot);
        let part = self.pairs.part(slot, at);
        *self.board = Board {
            stage: self.board.stage,
            part: address(part),
            length: part.len() as u32,
            key_length: key_length as u32,
            value_length: value_length as u32,
            tag: u32::from(tag),
        };
    }

    /// Allocates memory for new pairs. The stage has the length of each, key and value together, as
    /// `count` 32-bit numbers. Returns false if memory runs out.
    pub fn reserve(&mut self, count: usize) -> bool {
        let (words, _) = self.stage[..4 * count].as_chunks();
        let mut payloads = Vec::new();
        if payloads.try_reserve_exact(count).is_err() {
            return false;
        }
        payloads.extend(words.iter().map(|&word| u32::from_le_bytes(word) as usize));
        self.pairs.reserve(&payloads).is_ok()
    }

    /// Allocates memory for a pair of `payload` bytes, then returns the slot of the key on the
    /// stage, or [`NO_SLOT`]. Returns [`NO_MEMORY`] if memory runs out.
    pub fn stage(&mut self, key_length: usize, payload: usize) -> u32 {
        if self.pairs.reserve(&[payload]).is_err() {
            return NO_MEMORY;
        }
        let key = &self.stage[..key_length];
        self.hash = self.pairs.hash(key);
        self.pairs.find(self.hash, key).unwrap_or(NO_SLOT)
    }

    /// Stores a pair in `slot`, with the key that was last looked up. The board says where to write
    /// its value. Returns false if memory runs out.
    pub fn open(&mut self, slot: u32, key_length: usize, value_length: usize, tag: u8) -> bool {
        let key = &self.stage[..key_length];
        let opened = self.pairs.open(slot, self.hash, key, value_length, tag).is_ok();
        if opened {
            self.show(slot);
        }
        opened
    }

    /// As [`ByteCore::open`], with the value, which follows the key on the stage.
    pub fn put(&mut self, slot: u32, key_length: usize, value_length: usize, tag: u8) -> bool {
        let (key, rest) = self.stage.split_at(key_length);
        let opened = self.pairs.open(slot, self.hash, key, value_length, tag).is_ok();
        if opened {
            self.pairs.write(slot, &rest[..value_length]);
        }
        opened
    }

    /// Removes the pair in `slot`, if there is one.
    pub fn remove(&mut self, slot: u32) {
        self.pairs.remove(slot);
    }

    /// Removes all pairs and frees their memory.
    pub fn clear(&mut self) {
        self.pairs.clear();
    }

    /// Returns the memory of this cache in bytes.
    pub fn bytes(&self) -> f64 {
        (size_of::<Self>() + size_of::<Board>() + self.stage.len() + self.pairs.bytes()) as f64
    }

    /// Returns the weight of all pairs.
    pub fn weight(&self) -> f64 {
        self.pairs.weight() as f64
    }
}

/// Returns an address in WebAssembly memory.
fn address(bytes: &[u8]) -> u32 {
    bytes.as_ptr() as usize as u32
}
