//! The near cache of a coordinator: what it learns from pushes and reads.

use crate::cluster::clock::Now;
use crate::cluster::config::Config;
use crate::cluster::event::{Hit, Output};
use crate::cluster::replica::namespace_of;
use crate::cluster::rules::Rule;
use crate::near::{NearCache, NearCopy, ReadStamp};
use crate::wire::{Push, Version};

use super::Exchange;

impl Exchange {
    pub(in crate::cluster) fn take_push(&mut self, node: u32, push: &Push) {
        let now = self.now.instant;
        match push {
            Push::Invalidate { key, version, seq } => {
                self.near.pushed_write(now, node, *seq, key, *version);
            }
            Push::Clear { namespace, version, seq } => {
                self.near.pushed_clear(now, node, *seq, namespace, *version);
            }
        }
    }

    /// Whether the near cache may keep what a read has found.
    pub(in crate::cluster) fn keep(&mut self, ticket: ReadStamp, key: &[u8], hit: &Hit) -> bool {
        let Hit { version, expires_at_ms, node, .. } = *hit;
        self.near.fill(self.now.instant, ticket, NearCopy { key, version, expires_at_ms, node })
    }

    /// Returns the version of the near copy of `key`, if it is valid at `now`. The deadline can
    /// only be checked with a precise clock, since no node is asked.
    pub(in crate::cluster) fn near_version(&self, now: Now, key: &[u8]) -> Option<Version> {
        let version = self.near.version(now.instant, self.clock.wall_ms(now), key)?;
        self.clock.is_precise(self.limits.drift_ms).then_some(version)
    }

    /// Tells the application which near copies to drop.
    pub(in crate::cluster) fn output_drops(&mut self) {
        while let Some(key) = self.near.pop_dropped() {
            self.outputs.push_back(Output::Drop { key: key.to_vec() });
        }
    }
}

pub(super) fn near_cache(config: &Config) -> NearCache<Version> {
    let (nodes, rules) = (config.nodes.len(), config.rules);
    let hash_key = [config.seed, config.writer];
    let mut near = NearCache::new(nodes, config.near, config.near_life, hash_key, namespace_of);
    near.leave_out(!rules.holds(Rule::NearVoid), !rules.holds(Rule::NearGap));
    near
}
