//! The values of the near cache. The coordinator decides which are valid, and when they go.

use hashbrown::HashMap;

use super::super::platform;
use super::super::value::Encoded;
use crate::cluster::{Coordinator, Hit};
use crate::wire::Version;

/// Copies of values by their keys.
#[derive(Default)]
pub(super) struct NearCopies {
    by_key: HashMap<Vec<u8>, (Version, Encoded)>,
    pub(super) hits: u64,
}

impl NearCopies {
    /// Returns the copy of a key, if it is valid now.
    pub(super) fn get(&mut self, coordinator: &Coordinator, key: &[u8]) -> Option<Encoded> {
        let (version, copy) = self.by_key.get(key)?;
        let is_valid = coordinator.near_version(platform::now(), key) == Some(*version);
        self.hits += u64::from(is_valid);
        is_valid.then(|| copy.clone())
    }

    pub(super) fn keep(&mut self, key: Vec<u8>, hit: &Hit) {
        let copy = Encoded { bytes: hit.value.clone(), flags: hit.flags };
        self.by_key.insert(key, (hit.version, copy));
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        self.by_key.remove(key);
    }

    /// Removes all copies, and frees their memory.
    pub(super) fn clear(&mut self) {
        self.by_key = HashMap::new();
    }
}
