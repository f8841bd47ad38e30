//! Floors: the highest versions of forgotten keys and of cleared namespaces.
//!
//! Many keys share a floor, which is therefore higher than most of them need, and a write of a new
//! key may be refused because of another key. That costs a second round, but never returns an old
//! value.

use alloc::vec;
use alloc::vec::Vec;

use crate::index::NameMap;
use crate::index::{HashKey, hash};
use crate::wire::Version;

/// The floors of one node: 16 bytes each, one for four entries.
#[derive(Debug)]
pub(super) struct Floors {
    hash_key: HashKey,
    cells: Vec<Version>,
    /// The lowest floor of all keys.
    all: Version,
    /// The floors of cleared namespaces, at most [`NAMESPACES_MAX`].
    namespaces: NameMap<Version>,
}

impl Floors {
    /// Returns the floors for a node with this many entries, all at zero.
    pub(super) fn new(entries: u32, hash_key: HashKey) -> Self {
        Self::at(entries, hash_key, Version::ZERO)
    }

    /// Returns floors that are all at `floor`. Unlike a clear, that removes no known key.
    pub(super) fn at(entries: u32, hash_key: HashKey, floor: Version) -> Self {
        let cells = vec![floor; entries as usize / 4 + 1];
        Self { hash_key, cells, all: Version::ZERO, namespaces: NameMap::default() }
    }

    /// Returns the floor of `key`. O(log namespaces).
    pub(super) fn of(&self, key: &[u8]) -> Version {
        self.cells[self.cell(key)].max(self.cleared_of(key))
    }

    /// Returns the version up to which the namespace of `key` was cleared. O(log namespaces).
    pub(super) fn cleared_of(&self, key: &[u8]) -> Version {
        if self.namespaces.is_empty() {
            return self.all;
        }
        let own = self.namespaces.get(namespace_of(key)).copied();
        own.unwrap_or(Version::ZERO).max(self.all)
    }

    /// Returns the highest floor of any key. O(entries).
    pub(super) fn highest(&self) -> Version {
        let namespaces = self.namespaces.iter().map(|(_, floor)| floor);
        self.cells.iter().chain(namespaces).copied().fold(self.all, Version::max)
    }

    /// Raises the floor that `key` shares with others.
    pub(super) fn raise_cell(&mut self, key: &[u8], floor: Version) {
        let cell = self.cell(key);
        self.cells[cell] = self.cells[cell].max(floor);
    }

    pub(super) fn raise_all(&mut self, floor: Version) {
        self.all = self.all.max(floor);
        let all = self.all;
        self.namespaces.retain(|own| *own > all);
    }

    /// Raises the floor of `namespace`. Raises that of all keys if `namespace` is empty or there
    /// are too many.
    pub(super) fn raise(&mut self, namespace: &[u8], floor: Version) {
        if let Some(own) = self.namespaces.get_mut(namespace) {
            *own = floor.max(*own);
        } else if namespace.is_empty() || self.namespaces.len() >= NAMESPACES_MAX {
            self.raise_all(floor);
        } else if floor > self.all {
            self.namespaces.insert(namespace, floor);
        }
    }

    fn cell(&self, key: &[u8]) -> usize {
        (hash(self.hash_key, key) % self.cells.len() as u64) as usize
    }
}

/// Returns the part of `key` before the first `:`; empty if there is none.
pub(in crate::cluster) fn namespace_of(key: &[u8]) -> &[u8] {
    let end = key.iter().position(|&byte| byte == b':').unwrap_or(0);
    &key[..end]
}

/// The maximum number of namespaces with a floor.
pub(super) const NAMESPACES_MAX: usize = 1024;
