//! The keys and values, and the index from a key to its slot.
//!
//! The pairs are stored in one array indexed by slot. The index is a hash table of slot numbers
//! that compares keys through that array, so each key is stored once. Per entry, the index
//! ([`Table`]) takes 10.7 bytes and the creation time 8.

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use core::num::NonZero;

use crate::index::{Slab, Table};
use crate::time::Instant;

/// The key, value and creation time of one entry.
#[derive(Debug, Clone)]
pub(super) struct Pair<K, V> {
    pub(super) key: K,
    pub(super) value: V,
    pub(super) created: Created,
}

/// The creation time plus one. It is never zero, so `Option<Pair>` is no larger than `Pair`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Created(NonZero<u64>);

impl Created {
    /// Wraps `moment`, which must not be `Instant::NEVER`.
    #[inline]
    pub(super) const fn at(moment: Instant) -> Self {
        Self(NonZero::<u64>::MIN.saturating_add(moment.as_nanos()))
    }

    /// Returns the creation time.
    #[inline]
    pub(super) const fn moment(self) -> Instant {
        Instant::from_nanos(self.0.get() - 1)
    }
}

/// The smallest capacity that is allocated.
const CAPACITY_MIN: usize = 4;

/// The pairs of all slots.
#[derive(Debug, Clone)]
pub(super) struct Pairs<K, V, S> {
    index: Table,
    of_slot: Vec<Option<Pair<K, V>>>,
    hasher: S,
}

impl<K: Hash + Eq, V, S: BuildHasher> Pairs<K, V, S> {
    pub(super) fn new(hasher: S) -> Self {
        Self { index: Table::default(), of_slot: Vec::new(), hasher }
    }

    /// Returns the hash of `key` for [`Pairs::find`] and [`Pairs::put`].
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

    /// Stores a pair with a new key in the empty `slot`, which is below `limit`. `slots` must
    /// already have the key's hash. Amortised O(1).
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

    /// Stores a pair with a new key in `slot` and returns the previous pair, whose hash was `old`.
    /// `slots` must already have the new hash; `limit` caps the index's growth. Amortised O(1).
    #[allow(clippy::inline_always)] // Most inserts take this path.
    #[inline(always)]
    pub(super) fn exchange(
        &mut self,
        slots: &Slab<Instant>,
        (slot, old): (u32, u32),
        pair: Pair<K, V>,
        limit: u32,
    ) -> Option<Pair<K, V>> {
        let was_there = self.index.remove(old, slot);
        debug_assert!(was_there, "slot {slot} must be in the index");
        let hash = slots.hash(slot);
        self.index.reserve_for(hash, limit, |slot| slots.hash(slot));
        self.index.insert(hash, slot);
        self.of_slot[slot as usize].replace(pair)
    }

    /// Extends the array to `len`, doubling its capacity if needed, up to `limit`.
    #[cold]
    fn grow(&mut self, len: usize, limit: usize) {
        if len > self.of_slot.capacity() {
            let room = (2 * self.of_slot.capacity()).clamp(CAPACITY_MIN, limit.max(CAPACITY_MIN));
            self.of_slot.reserve_exact(room.max(len) - self.of_slot.len());
        }
        self.of_slot.resize_with(len, || None);
    }

    /// Allocates memory for this many pairs.
    pub(super) fn reserve(&mut self, pairs: u32) {
        self.of_slot.reserve_exact(pairs as usize);
        self.index = Table::with_capacity(pairs);
    }

    /// Moves the pairs from the slots in `order` to slots 0, 1, 2…, and frees the spare memory.
    pub(super) fn compact(&mut self, slots: &Slab<Instant>, order: &[u32]) {
        let mut old = core::mem::take(&mut self.of_slot);
        self.of_slot = order.iter().map(|&from| old[from as usize].take()).collect();
        self.index = Table::default();
        for slot in 0..slots.len() {
            self.index.reserve_for(slots.hash(slot), slots.len(), |slot| slots.hash(slot));
            self.index.insert(slots.hash(slot), slot);
        }
    }

    /// Returns the size of the index and the array of pairs in bytes. O(1).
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
        debug_assert!(was_there, "slot {slot} must be in the index");
        self.of_slot[slot as usize].take()
    }

    /// Empties the array and the index, frees their memory and returns the pairs in slot order.
    pub(super) fn clear(&mut self) -> impl Iterator<Item = Pair<K, V>> + use<K, V, S> {
        self.index = Table::default();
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

/// Folds a hash to 32 bits. Every input bit affects the result, which helps weak hashers.
///
/// Multiplicative hashers give evenly spaced hashes, which one multiplication can map to the same
/// bucket, so the halves of the product are mixed. The factor did best of 400 with common hashers.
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

    /// Returns the pair in `slot` mutably. O(1).
    pub(super) fn get_mut(&mut self, slot: u32) -> Option<&mut Pair<K, V>> {
        self.of_slot.get_mut(slot as usize)?.as_mut()
    }

    /// Returns all slots in order, with their pairs.
    pub(super) fn of_slots(&self) -> core::slice::Iter<'_, Option<Pair<K, V>>> {
        self.of_slot.iter()
    }
}
