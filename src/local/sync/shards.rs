//! A hash map for the index of tags, in parts that grow and shrink by themselves. One table would
//! stall an insert while it grows, and a B-tree of a million keys takes several times as long.

use alloc::vec::Vec;

use hashbrown::HashTable;

/// A resize moves one part in this many of the entries.
const SHARDS: usize = 128;

/// A table with room for this many entries does not shrink.
const CAPACITY_MIN: usize = 16;

/// A map whose keys are hashes. It allocates nothing until the first insert.
#[derive(Debug)]
pub(super) struct ShardedMap<T>(Vec<HashTable<(u64, T)>>);

impl<T> Default for ShardedMap<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> ShardedMap<T> {
    pub(super) fn get(&self, hash: u64) -> Option<&T> {
        let (_, value) = self.0.get(shard(hash))?.find(hash, |entry| entry.0 == hash)?;
        Some(value)
    }

    pub(super) fn get_mut(&mut self, hash: u64) -> Option<&mut T> {
        let (_, value) = self.0.get_mut(shard(hash))?.find_mut(hash, |entry| entry.0 == hash)?;
        Some(value)
    }

    pub(super) fn get_or_insert_with(&mut self, hash: u64, new: impl FnOnce() -> T) -> &mut T {
        self.0.resize_with(SHARDS, HashTable::new);
        let entry = self.0[shard(hash)].entry(hash, |entry| entry.0 == hash, |entry| entry.0);
        &mut entry.or_insert_with(|| (hash, new())).into_mut().1
    }

    pub(super) fn remove(&mut self, hash: u64) -> Option<T> {
        let table = self.0.get_mut(shard(hash))?;
        let ((_, value), _) = table.find_entry(hash, |entry| entry.0 == hash).ok()?.remove();
        if table.num_buckets() > CAPACITY_MIN.max(8 * table.len()) {
            table.shrink_to(2 * table.len(), |entry| entry.0);
        }
        Some(value)
    }

    #[cfg(all(test, not(feature = "shuttle")))]
    pub(super) fn iter(&self) -> impl Iterator<Item = &(u64, T)> {
        self.0.iter().flatten()
    }
}

/// Chooses a shard by bits that its table does not use, which are the lowest and the highest.
const fn shard(hash: u64) -> usize {
    (hash >> 48) as usize % SHARDS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shard_holds_a_small_part_and_frees_its_memory() {
        let hashes = || (0..20_000_u64).map(|key| key.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let mut map = ShardedMap::default();
        let largest = |map: &ShardedMap<u64>| map.0.iter().map(HashTable::num_buckets).max();
        for hash in hashes() {
            map.get_or_insert_with(hash, || !hash);
        }
        assert!(largest(&map) <= Some(512));
        assert!(hashes().all(|hash| map.remove(hash) == Some(!hash)));
        assert!(largest(&map) <= Some(CAPACITY_MIN));
    }
}
