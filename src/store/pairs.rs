//! Keys and values beside the slots, and the way from a key to its slot.
//!
//! The pairs stand in one array indexed by slot; the index is a hash table of bare slot numbers
//! that compares keys through that array, so a key is stored once. 10.7 bytes an entry for the
//! index ([`Table`]), and 8 for the moment of creation, whose spare value says that a slot has no
//! pair.

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::num::NonZero;

use crate::index::{Slab, Table};
use crate::time::Instant;

/// What the native cache keeps of one entry beside its slot.
#[derive(Debug, Clone)]
pub(super) struct Pair<K, V> {
    pub(super) key: K,
    pub(super) value: V,
    pub(super) created: Created,
}

/// The moment of creation plus one: never zero, so that no pair takes no more than a pair.
#[derive(Debug, Clone, Copy)]
pub(super) struct Created(NonZero<u64>);

impl Created {
    /// Returns `moment`, which is not the last of all.
    #[inline]
    pub(super) const fn at(moment: Instant) -> Self {
        Self(NonZero::<u64>::MIN.saturating_add(moment.as_nanos()))
    }

    /// Returns the moment.
    #[inline]
    pub(super) const fn moment(self) -> Instant {
        Instant::from_nanos(self.0.get() - 1)
    }
}

/// The least number of places for which memory is asked.
const PLACES_MIN: usize = 4;

/// The pairs of all slots.
#[derive(Debug, Clone)]
pub(super) struct Pairs<K, V, S> {
    index: Table,
    of_slot: Vec<Option<Pair<K, V>>>,
    hasher: S,
}

impl<K: Hash + Eq, V, S: BuildHasher> Pairs<K, V, S> {
    pub(super) const fn new(hasher: S) -> Self {
        Self { index: Table::new(), of_slot: Vec::new(), hasher }
    }

    /// Returns the hash that [`Pairs::find`] and [`Pairs::put`] ask for.
    #[inline]
    pub(super) fn hash<Q: Hash + ?Sized>(&self, key: &Q) -> u32 {
        fold(self.hasher.hash_one(key))
    }

    /// Returns the slot that holds `key`. O(1).
    #[inline]
    pub(super) fn find<Q>(&self, hash: u32, key: &Q) -> Option<u32>
    where
        K: Borrow<Q>,
        Q: Eq + ?Sized,
    {
        self.index.find(hash, |slot| self.get(slot).is_some_and(|pair| pair.key.borrow() == key))
    }

    /// Puts a pair whose key is not held into the empty `slot`, below `limit`; `slots` know the
    /// hash of its key. Amortised O(1).
    pub(super) fn put(&mut self, slots: &Slab<Instant>, slot: u32, pair: Pair<K, V>, limit: u32) {
        let at = slot as usize;
        if at >= self.of_slot.len() {
            self.grow(at + 1, limit as usize);
        }
        debug_assert!(self.of_slot[at].is_none(), "slot {slot} still holds a pair");
        self.of_slot[at] = Some(pair);
        self.index.reserve_for(slots.hash(slot), limit, |slot| slots.hash(slot));
        self.index.insert(slots.hash(slot), slot);
    }

    /// Puts a pair whose key is not held into `slot`, of at most `limit`, and returns the one that
    /// it held, whose key had the hash `old`; `slots` know that of the new key. Amortised O(1).
    #[allow(clippy::inline_always)] // It is the way of most inserts.
    #[inline(always)]
    pub(super) fn exchange(
        &mut self,
        slots: &Slab<Instant>,
        (slot, old): (u32, u32),
        pair: Pair<K, V>,
        limit: u32,
    ) -> Option<Pair<K, V>> {
        let was_there = self.index.remove(old, slot);
        debug_assert!(was_there, "the index led to slot {slot}");
        let hash = slots.hash(slot);
        self.index.reserve_for(hash, limit, |slot| slots.hash(slot));
        self.index.insert(hash, slot);
        self.of_slot[slot as usize].replace(pair)
    }

    /// Makes `len` places: room for twice as many as there were, but for no more than `limit`.
    #[cold]
    fn grow(&mut self, len: usize, limit: usize) {
        if len > self.of_slot.capacity() {
            let room = (2 * self.of_slot.capacity()).clamp(PLACES_MIN, limit.max(PLACES_MIN));
            self.of_slot.reserve_exact(room.max(len) - self.of_slot.len());
        }
        self.of_slot.resize_with(len, || None);
    }

    /// Takes memory for so many pairs at once.
    pub(super) fn reserve(&mut self, pairs: u32) {
        self.of_slot.reserve_exact(pairs as usize);
        self.index.reserve_all(pairs);
    }

    /// Moves the pairs in the slots of `order` to the slots 0, 1, 2… that `slots` has given them,
    /// and gives back the memory for more.
    pub(super) fn compact(&mut self, slots: &Slab<Instant>, order: &[u32]) {
        let mut old = core::mem::take(&mut self.of_slot);
        self.of_slot = order.iter().map(|&from| old[from as usize].take()).collect();
        self.index = Table::new();
        for slot in 0..slots.len() {
            self.index.reserve_for(slots.hash(slot), slots.len(), |slot| slots.hash(slot));
            self.index.insert(slots.hash(slot), slot);
        }
    }

    /// Returns how many bytes the index and the places of the pairs take. O(1).
    pub(super) fn bytes(&self) -> usize {
        self.index.bytes() + self.of_slot.capacity() * size_of::<Option<Pair<K, V>>>()
    }

    /// Puts a pair into `slot`, which holds an equal key, and returns the one it held. O(1).
    pub(super) fn swap(&mut self, slot: u32, pair: Pair<K, V>) -> Option<Pair<K, V>> {
        self.of_slot[slot as usize].replace(pair)
    }

    /// Takes the pair out of `slot`, whose key has this `hash`. O(1).
    pub(super) fn take(&mut self, slot: u32, hash: u32) -> Option<Pair<K, V>> {
        let was_there = self.index.remove(hash, slot);
        debug_assert!(was_there, "the index led to slot {slot}");
        self.of_slot[slot as usize].take()
    }

    /// Forgets every slot, gives the memory back and returns the pairs in slot order.
    pub(super) fn clear(&mut self) -> impl Iterator<Item = Pair<K, V>> + use<K, V, S> {
        self.index = Table::new();
        core::mem::take(&mut self.of_slot).into_iter().flatten()
    }

    /// Checks that the slots in use, the pairs and the index agree.
    ///
    /// # Panics
    ///
    /// Panics if they do not.
    #[cfg(any(test, debug_assertions))]
    pub(super) fn validate(&self, slots: &Slab<Instant>) {
        assert_eq!(self.index.len(), slots.len(), "the index holds every slot in use");
        for (slot, pair) in (0_u32..).zip(&self.of_slot) {
            assert_eq!(pair.is_some(), slots.holds(slot), "slot {slot} and its pair disagree");
            if let Some(Pair { key, .. }) = pair {
                let found = self.find(self.hash(key), key);
                assert_eq!(found, Some(slot), "the index leads to the key of slot {slot}");
            }
        }
    }
}

/// Returns what is kept of a hash: all of its bits count, also those of hashers that change few.
///
/// Hashers that multiply have keys at even distances, of which a product alone can put many into
/// one place, so one half of it is mixed into the other. The factor is the best of 400 for the
/// usual hashers.
#[inline]
const fn fold(hash: u64) -> u32 {
    let product = hash.wrapping_mul(0xa651_5d77_94cf_0a95);
    (product ^ product >> 32) as u32
}

impl<K, V, S> Pairs<K, V, S> {
    /// Returns the pair in `slot`. O(1).
    #[inline]
    pub(super) fn get(&self, slot: u32) -> Option<&Pair<K, V>> {
        self.of_slot.get(slot as usize)?.as_ref()
    }

    /// Returns the pair in `slot`, to be changed. O(1).
    pub(super) fn get_mut(&mut self, slot: u32) -> Option<&mut Pair<K, V>> {
        self.of_slot.get_mut(slot as usize)?.as_mut()
    }

    /// Returns all slots in order, with their pairs.
    pub(super) fn of_slots(&self) -> core::slice::Iter<'_, Option<Pair<K, V>>> {
        self.of_slot.iter()
    }
}
