//! Warm restarts: a node is told to stop, saves what it knows, and continues from that.

use tidecache::cluster::{Replica, ReplicaConfig, Rule, SavedKey, SavedValue, SavedVersions};

use super::network::{Event, MS};
use super::world::World;

/// What is on the disk of a node.
#[derive(Clone)]
pub(crate) struct Saved {
    epoch: u64,
    versions: SavedVersions,
    keys: Vec<SavedKey<Vec<u8>>>,
}

impl World {
    /// A node that runs saves, stops, and starts again `pause_ms` later.
    pub(crate) fn restart_warm(&mut self, node: u32, pause_ms: u64) {
        let wall_ms = self.wall_of(node);
        let state = &mut self.nodes[node as usize];
        let Some(replica) = &state.replica else { return };
        let keys = replica.saved_keys(wall_ms).map(|saved| {
            let SavedKey { key, version, expires_at_ms, value } = saved;
            let value = match value {
                SavedValue::Held(flags, value) => SavedValue::Held(flags, value.to_vec()),
                SavedValue::Evicted => SavedValue::Evicted,
                SavedValue::Dead => SavedValue::Dead,
            };
            SavedKey { key: key.to_vec(), version, expires_at_ms, value }
        });
        let (epoch, versions) = (state.epoch, replica.saved_versions());
        state.saved = Some(Saved { epoch, versions, keys: keys.collect() });
        self.stop(node, true);
        self.schedule(pause_ms * MS, Event::Start { node });
    }

    /// Returns the replica that a starting node finds on its disk, and removes it there.
    pub(crate) fn take_saved(&mut self, node: u32, config: &ReplicaConfig) -> Option<Replica> {
        let wall_ms = self.wall_of(node);
        let disk = &mut self.nodes[node as usize].saved;
        let saved =
            if config.rules.holds(Rule::StateReadOnce) { disk.take() } else { disk.clone() };
        let saved = saved.filter(|saved| saved.epoch == config.epoch)?;
        let mut replica = Replica::resume(config.clone(), saved.versions);
        saved.keys.iter().for_each(|key| replica.restore(wall_ms, key));
        Some(replica)
    }
}
