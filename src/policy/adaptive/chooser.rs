//! Chooses the setting whose shadow cache has had the most hits lately.

use super::setting::{Mode, SETTINGS};

#[derive(Debug, Clone)]
pub(super) struct Chooser {
    scores: [f32; SETTINGS.len()],
    /// The index of the setting that the cache uses.
    current: usize,
    /// How many sampled requests remain until the settings are compared again.
    left: u32,
}

/// Settings are compared after this fraction of a shadow's entries, in sampled requests.
const INTERVAL: u32 = 4;
/// The minimum number of sampled requests between comparisons.
const INTERVAL_MIN: u32 = 32;
/// Scores are multiplied by this after each comparison.
const DECAY: f32 = 0.99;
/// Another setting must lead by this fraction of a shadow's entries.
const MARGIN: f32 = 0.01;
/// The required lead grows by this factor times the growth of the window: the entries that the main
/// region loses cost misses if the cache changes back.
const WINDOW_GROWTH_COST: f32 = 0.8;

impl Chooser {
    /// Returns a chooser without scores for a cache with the setting `current`.
    pub(super) const fn new(current: usize) -> Self {
        Self { scores: [0.0; SETTINGS.len()], current, left: 0 }
    }

    pub(super) const fn current(&self) -> usize {
        self.current
    }

    /// Adds the hits of one request, one bit for each setting, in shadows of `entries`. Returns the
    /// setting to change to, if its lead is worth the change. O(1).
    pub(super) fn count(&mut self, hits: u32, entries: u32) -> Option<usize> {
        for (which, score) in self.scores.iter_mut().enumerate() {
            *score += (hits >> which & 1) as f32;
        }
        if self.left > 1 {
            self.left -= 1;
            return None;
        }
        self.left = (entries / INTERVAL).max(INTERVAL_MIN);
        let mut best = self.current;
        for (which, &score) in self.scores.iter().enumerate() {
            if score > self.scores[best] {
                best = which;
            }
        }
        let grown = window(best) - window(self.current);
        let margin = entries as f32 * (MARGIN + WINDOW_GROWTH_COST * grown.max(0.0));
        let lead = self.scores[best] - self.scores[self.current];
        for score in &mut self.scores {
            *score *= DECAY;
        }
        if lead <= margin {
            return None;
        }
        self.current = best;
        Some(best)
    }
}

/// Returns the window's fraction of the capacity.
fn window(which: usize) -> f32 {
    let setting = SETTINGS[which];
    if setting.mode == Mode::Lru { 1.0 } else { setting.window_percent as f32 / 100.0 }
}
