//! Floors: upper bounds on the versions of forgotten keys and of cleared namespaces.
//!
//! Many keys share a floor, which is therefore higher than most of them need, and a write of a new
//! key may be refused because of another key. That costs a second round, but never returns an old
//! value.
//!
//! The floor of a clear also hides the records up to it, until the sweep has removed them. After
//! that it only refuses writes, and may be merged into a floor of all unknown keys. So the number
//! of floors is bounded, and the clear of one namespace never removes a record of another.

use alloc::vec;
use alloc::vec::Vec;

use super::ReplicaConfig;
use crate::cluster::wire::Version;
use crate::index::{HashKey, NameMap, hash};

/// The floors of one node: 16 bytes each, one for four entries.
#[derive(Debug)]
pub(super) struct Floors {
    hash_key: HashKey,
    cells: Vec<Version>,
    /// The lowest floor of keys that the node does not know. It hides no record.
    unknown: Version,
    /// The version up to which all keys were cleared.
    all: Version,
    /// The namespaces that were cleared above that, at most [`NAMESPACES_MAX`].
    namespaces: NameMap<Cleared>,
}

/// The highest clear of a namespace.
#[derive(Debug, Clone, Copy)]
struct Cleared {
    version: Version,
    /// The pass of the sweep after which its records are removed.
    pass: u64,
}

impl Floors {
    /// Returns floors that are all at `unknown`. Unlike a clear, that removes no known key.
    pub(super) fn new(config: &ReplicaConfig, unknown: Version) -> Self {
        let (hash_key, cells) =
            (config.hash_key, vec![Version::ZERO; config.entries as usize / 4 + 1]);
        Self { hash_key, cells, unknown, all: Version::ZERO, namespaces: NameMap::default() }
    }

    /// Returns the floor of `key`. O(log namespaces).
    pub(super) fn of(&self, key: &[u8]) -> Version {
        self.cells[self.cell(key)].max(self.unknown).max(self.cleared_of(key))
    }

    /// Returns the version up to which the namespace of `key` was cleared. O(log namespaces).
    pub(super) fn cleared_of(&self, key: &[u8]) -> Version {
        if self.namespaces.is_empty() {
            return self.all;
        }
        self.namespaces.get(namespace_of(key)).map_or(self.all, |own| own.version)
    }

    /// Returns the highest floor of any key. O(entries).
    pub(super) fn highest(&self) -> Version {
        let namespaces = self.namespaces.iter().map(|(_, own)| own.version);
        self.cells.iter().copied().chain(namespaces).fold(self.all.max(self.unknown), Version::max)
    }

    /// Raises the floor that `key` shares with others.
    pub(super) fn raise_cell(&mut self, key: &[u8], floor: Version) {
        let cell = self.cell(key);
        self.cells[cell] = self.cells[cell].max(floor);
    }

    pub(super) fn raise_all(&mut self, floor: Version) {
        self.all = self.all.max(floor);
        let all = self.all;
        self.namespaces.retain(|own| own.version > all);
    }

    /// Raises the floor of `namespace`, or of all keys if it is empty. Its records are removed
    /// after this `pass` of the sweep. O(namespaces).
    pub(super) fn raise(&mut self, namespace: &[u8], version: Version, pass: u64) {
        if namespace.is_empty() {
            self.raise_all(version);
        } else if version > self.namespaces.get(namespace).map_or(self.all, |own| own.version) {
            self.namespaces.insert(namespace, Cleared { version, pass });
        }
    }

    /// While there are too many namespaces, merges the lowest floor into that of unknown keys. Only
    /// namespaces that were swept within `passes` are merged. O(namespaces).
    pub(super) fn bound(&mut self, passes: u64) {
        while self.namespaces.len() > NAMESPACES_MAX {
            let swept = self.namespaces.iter().filter(|(_, own)| own.pass <= passes);
            let Some((name, own)) = swept.min_by_key(|(_, own)| own.version) else { return };
            self.unknown = self.unknown.max(own.version);
            let name = name.to_vec();
            self.namespaces.remove(&name);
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
