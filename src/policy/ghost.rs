//! Ghosts: the hashes of evicted keys.
//!
//! A ring buffer holds the hashes in the order of eviction, and an open-addressing table finds a
//! hash in the ring. A ghost is removed when its key comes back, or when the table is full and it
//! is the oldest. Removed hashes stay in the ring, which holds 1.5 times the maximum number of
//! ghosts and is compacted when it is full.
//!
//! Keys with the same 32-bit hash share a ghost: with a million ghosts, one in 4,000 new keys is
//! mistaken for a returning key and treated as one.
//!
//! A cell of the table holds an index into the ring (a *place*) and the low bits of the hash, so a
//! probe rejects nearly all other hashes without reading the ring.
//!
//! Cost: amortised O(1); with n ghosts, the ring is compacted at most once in n / 2 calls. 12 bytes
//! per ghost: 6 in the ring and 6 in the table, which is two thirds full; up to an eighth more if
//! the limit has grown.

use alloc::vec;
use alloc::vec::Vec;

/// A bounded set of hashes that drops the oldest one first.
#[derive(Debug, Clone, Default)]
pub(super) struct Ghosts {
    ring: Vec<u32>,
    /// The index of the oldest place in use.
    oldest: u32,
    /// The number of places in use, including those of removed hashes.
    span: u32,
    /// A hash table with linear probing: each cell has a place in the ring in its low bits and the
    /// low bits of the hash above, or is [`EMPTY`].
    table: Vec<u32>,
    /// How many low bits of a cell are the place.
    place_bits: u32,
    len: u32,
    /// The maximum number of ghosts before the next `rebuild`.
    capacity: u32,
}

const EMPTY: u32 = u32::MAX;

impl Ghosts {
    #[cfg(any(test, feature = "std"))]
    pub(super) const fn len(&self) -> u32 {
        self.len
    }

    pub(super) fn bytes(&self) -> usize {
        (self.ring.capacity() + self.table.capacity()) * size_of::<u32>()
    }

    /// Adds `hash`, and removes the oldest ghosts until there are at most `most`. Amortised O(1).
    pub(super) fn put(&mut self, hash: u32, most: u32) {
        if most == 0 {
            return;
        }
        self.take(hash);
        while self.len >= most {
            self.drop_oldest();
        }
        if most > self.capacity {
            // An eighth more than needed, so that a slowly growing limit seldom causes a copy.
            self.rebuild(if self.capacity == 0 { most } else { most + most / 8 });
        } else if self.span as usize == self.ring.len() {
            self.rebuild(self.capacity);
        }
        let place = self.place(self.span);
        self.ring[place as usize] = hash;
        self.span += 1;
        self.link(hash, place);
    }

    /// Removes `hash` and returns whether it was a ghost. O(1).
    pub(super) fn take(&mut self, hash: u32) -> bool {
        let cell = self.find(hash);
        if let Some(cell) = cell {
            self.vacate(cell);
        }
        cell.is_some()
    }

    /// Removes the oldest place, with its ghost if that is still there.
    fn drop_oldest(&mut self) {
        if let Some(cell) = self.cell_of(self.oldest) {
            self.vacate(cell);
        }
        self.oldest = self.place(1);
        self.span -= 1;
    }

    /// Makes a ring and a table for `capacity` ghosts, without the places of removed hashes.
    fn rebuild(&mut self, capacity: u32) {
        let mut old = core::mem::take(self);
        self.capacity = capacity;
        let places = self.capacity as usize * 3 / 2 + 1;
        (self.ring, self.table) = (vec![0; places], vec![EMPTY; places]);
        // No place has all of these bits set, so no cell in use equals EMPTY.
        self.place_bits = (places as u32).bit_width();
        for _ in 0..old.span {
            let hash = old.ring[old.oldest as usize];
            if old.cell_of(old.oldest).is_some() {
                self.ring[self.span as usize] = hash;
                self.link(hash, self.span);
                self.span += 1;
            }
            old.oldest = old.place(1);
        }
    }

    /// Returns the ring index that is `after` places past the oldest.
    fn place(&self, after: u32) -> u32 {
        let place = self.oldest as usize + after as usize;
        (if place < self.ring.len() { place } else { place - self.ring.len() }) as u32
    }

    /// Returns the cell of the ghost in `place`; `None` if it was removed or has a newer place.
    fn cell_of(&self, place: u32) -> Option<usize> {
        self.find(self.ring[place as usize])
            .filter(|&cell| self.place_in(self.table[cell]) == place)
    }

    fn find(&self, hash: u32) -> Option<usize> {
        if self.len == 0 {
            return None;
        }
        let mut cell = self.home(hash);
        loop {
            match self.table[cell] {
                EMPTY => return None,
                held if self.may_match(held, hash) && self.hash_in(held) == hash => {
                    return Some(cell);
                }
                _ => cell = self.next(cell),
            }
        }
    }

    /// Adds a cell for `hash`, which has none, with its `place` in the ring.
    fn link(&mut self, hash: u32, place: u32) {
        let mut cell = self.home(hash);
        while self.table[cell] != EMPTY {
            cell = self.next(cell);
        }
        self.table[cell] = hash << self.place_bits | place;
        self.len += 1;
    }

    /// Empties `cell` and moves later cells up, so that probes still find them.
    fn vacate(&mut self, cell: usize) {
        let (mut hole, mut at) = (cell, self.next(cell));
        while self.table[at] != EMPTY {
            let probed_from = self.home(self.hash_in(self.table[at]));
            if self.distance(probed_from, at) >= self.distance(hole, at) {
                self.table[hole] = self.table[at];
                hole = at;
            }
            at = self.next(at);
        }
        self.table[hole] = EMPTY;
        self.len -= 1;
    }

    fn place_in(&self, cell: u32) -> u32 {
        cell & ((1 << self.place_bits) - 1)
    }

    fn hash_in(&self, cell: u32) -> u32 {
        self.ring[self.place_in(cell) as usize]
    }

    /// Whether the hash bits in a cell are those of `hash`.
    fn may_match(&self, cell: u32, hash: u32) -> bool {
        (cell ^ hash << self.place_bits) >> self.place_bits == 0
    }

    /// Returns the first cell of a probe for `hash`.
    fn home(&self, hash: u32) -> usize {
        let spread = hash.wrapping_mul(0x9e37_79b1);
        ((u64::from(spread) * self.table.len() as u64) >> 32) as usize
    }

    fn next(&self, cell: usize) -> usize {
        if cell + 1 == self.table.len() { 0 } else { cell + 1 }
    }

    /// Returns the number of probe steps from one cell to the other.
    fn distance(&self, from: usize, to: usize) -> usize {
        if to >= from { to - from } else { to + self.table.len() - from }
    }

    /// Checks that the table finds each ghost, and that `len` counts them.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self) {
        let cells: Vec<u32> = self.table.iter().copied().filter(|&cell| cell != EMPTY).collect();
        assert_eq!(cells.len(), self.len as usize, "len counts the cells");
        assert!(self.len <= self.capacity && self.len <= self.span, "the ghosts are bounded");
        for place in cells.into_iter().map(|cell| self.place_in(cell)) {
            assert!(self.cell_of(place).is_some(), "place {place} is found by its hash");
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::VecDeque;

    use crate::index::random;

    use super::*;

    /// Few hashes and a small limit, so that collisions are frequent.
    #[test]
    fn ghosts_are_the_latest_hashes_that_were_not_taken() {
        let mut draw = random(7);
        let (mut ghosts, mut twin) = (Ghosts::default(), VecDeque::new());
        for step in 0..40_000 {
            let (hash, most) = (draw(40).wrapping_mul(0x0100_0001), 3 + step / 2_000 % 13);
            let held = twin.iter().position(|&ghost| ghost == hash);
            if draw(5) == 0 {
                assert_eq!(ghosts.take(hash), held.and_then(|at| twin.remove(at)).is_some());
            } else {
                held.and_then(|at| twin.remove(at));
                twin.push_back(hash);
                ghosts.put(hash, most);
                while twin.len() > ghosts.len() as usize {
                    twin.pop_front();
                }
            }
            ghosts.validate();
            assert_eq!(ghosts.len() as usize, twin.len());
            assert!(twin.iter().all(|&ghost| ghosts.find(ghost).is_some()));
        }
    }

    #[test]
    fn the_set_stays_full_if_no_ghost_is_taken() {
        let mut ghosts = Ghosts::default();
        for hash in 0..10_000 {
            ghosts.put(hash, 900);
            assert_eq!(ghosts.len(), 900.min(hash + 1));
            assert_eq!(ghosts.find(hash.wrapping_sub(899)).is_some(), hash >= 899);
            assert!(hash < 900 || ghosts.find(hash - 900).is_none());
        }
        assert!(ghosts.bytes() <= 900 * 12 + 8);
    }
}
