//! Updates the ranks (eviction priorities) incrementally, on a clock that counts requests.
//!
//! A *step* samples entries and ghosts to estimate each cell's exposure, and recomputes the ranks
//! of one class (`uses.rs` and `ranks.rs` define these terms). The interval between steps grows
//! from 1 to 1,024 requests. Only evictions read ranks, so [`Learner::start_ranking`] enables them.
//!
//! Measuring what keys are worth costs less than a shadow cache for each fixed rule. The constants
//! were tuned on the published traces (docs/caching/eviction.md).

use crate::index::{FREE, Moment, Slab};

use super::ghosts::Ghosts;
use super::ranks::{Ranks, Scale, logarithm};
use super::uses::{CLASS, CLASSES, MISSED, Tick};

/// The clock, the ghosts and the ranks of a cache.
#[derive(Debug, Clone)]
pub(super) struct Learner {
    pub(super) now: Tick,
    pub(super) ranks: Ranks,
    pub(super) ghosts: Ghosts,
    /// The amount by which a new entry's rank must exceed the rank of the entry that it evicts.
    pub(super) margin: i32,
    /// The number of requests until the next tick or step, whichever comes first.
    pub(super) due: u32,
    /// The number of requests after `due` reaches 0 until the next tick, and until the next step.
    tick_after: u32,
    step_after: u32,
    /// The number of requests between the last step and the next.
    interval: u32,
    /// The number of requests before the last step.
    requests: f32,
    /// The number of evicted keys that were missed and not inserted again.
    lost: u32,
    steps: u32,
    /// The scale of the last step.
    scale: Scale,
    is_ranking: bool,
}

/// The number of ticks per *turn*. A turn is as many requests as the cache has entries.
const TICKS_PER_TURN: u32 = 32;
/// About how many slots and ghosts a step samples.
const SAMPLES: usize = 32;
/// Each is (fraction of all requests so far, maximum). The step interval is the larger result.
const EARLY: (f32, f32) = (1.0 / 64.0, 96.0);
const LATE: (f32, f32) = (1.0 / 1024.0, 1024.0);
/// The fraction by which counts decay each time their class is computed. It is lowered so that they
/// last at least [`TURNS_REMEMBERED`] turns.
const DECAY: f32 = 0.05;
const TURNS_REMEMBERED: f32 = 30.0;
/// With slower decay, an `f32` count could grow so large that adding 1 has no effect.
const DECAY_MIN: f32 = 0.002;

/// A new entry's worth (expected hit rate) must exceed the eviction candidate's by this factor. An
/// extra margin applies at first; it halves after (constant + factor × entries) requests.
const MARGIN: f32 = 1.6;
const MARGIN_AT_FIRST: f32 = 6.0;
const MARGIN_HALVED_AFTER: (f32, f32) = (10_000.0, 0.3);
/// It also halves once this fraction of the entries is lost: such keys get no second chance.
const MARGIN_HALVED_BY_LOST: f32 = 0.005;
/// The extra margin is at most entries² divided by this: in a tiny cache, a wrong eviction costs
/// few requests.
const MARGIN_TINY: f32 = 64.0;

impl Learner {
    /// Returns a learner that has seen no request. Allocates nothing.
    pub(super) fn new() -> Self {
        Self {
            now: Tick::FIRST,
            ranks: Ranks::default(),
            ghosts: Ghosts::default(),
            margin: 0,
            due: 1,
            tick_after: 0,
            step_after: 0,
            interval: 0,
            requests: 0.0,
            lost: 0,
            steps: 0,
            scale: Scale::default(),
            is_ranking: false,
        }
    }

    /// Clears all counts and resets the step interval. The ranks stay until they are recomputed.
    pub(super) fn forget(&mut self) {
        self.ranks.forget();
        (self.due, self.step_after, self.interval, self.requests) = (1, 0, 0, 0.0);
    }

    /// Counts a miss of the key with `hash`, which has a ghost, as a use of that ghost.
    #[inline(never)]
    pub(super) fn count_miss(&mut self, hash: u32) {
        let (mut mark, _) = self.ghosts.take(hash, self.now);
        self.lost = self.lost.saturating_add(u32::from(mark & MISSED == 0));
        if self.now.age(mark) != 0 {
            mark = self.now.mark(self.ranks.count_return((mark, true), self.now));
        }
        self.ghosts.put(hash, mark | MISSED, self.now);
    }

    /// Counts an insert as a use of the key's ghost, unless its miss was. Returns the key's class.
    #[inline(always)]
    pub(super) fn count_insert(&mut self, hash: u32) -> u32 {
        let (mark, is_found) = self.ghosts.take(hash, self.now);
        if mark & MISSED == 0 {
            return self.ranks.count_return((mark, is_found), self.now);
        }
        self.lost = self.lost.saturating_sub(1);
        mark & CLASS
    }

    /// Computes all ranks, unless the steps already update them. A step must have run before.
    #[inline(never)]
    pub(super) fn start_ranking(&mut self) {
        if !core::mem::replace(&mut self.is_ranking, true) {
            (0..CLASSES).for_each(|class| self.ranks.learn(class, self.scale));
        }
    }

    /// Runs the tick or step that is due. `entries` is the size of the full cache.
    pub(super) fn advance<T: Moment>(&mut self, slots: &Slab<T>, entries: u32) {
        let span = ((entries + TICKS_PER_TURN / 2) / TICKS_PER_TURN).max(1);
        if self.tick_after == 0 {
            (self.now, self.tick_after) = (self.now.next(), span);
        }
        if self.step_after == 0 {
            self.sample(slots);
            self.learn(entries as f32, span as f32);
        }
        // The cache may have become much smaller since the tick began.
        self.tick_after = self.tick_after.min(span);
        self.due = self.tick_after.min(self.step_after);
        self.tick_after -= self.due;
        self.step_after -= self.due;
    }

    /// Adds the exposure since the last step. The sample is evenly spaced, with a varying offset.
    fn sample<T: Moment>(&mut self, slots: &Slab<T>) {
        self.steps = self.steps.wrapping_add(1);
        let records = slots.records();
        let places = records.len() + self.ghosts.places();
        // The stride is odd, so that the sample covers all four ways of the ghost table.
        let stride = (places / SAMPLES) | 1;
        let start = (u64::from(self.steps.wrapping_mul(0x9e37_79b9)) * stride as u64) >> 32;
        let (mut at, exposure) = (start as usize, self.interval as f32 * stride as f32);
        while at < places {
            let mark = match records.get(at) {
                Some(record) => Some(record.mark).filter(|&mark| mark != FREE),
                None => self.ghosts.mark_at(at - records.len(), self.now),
            };
            if let Some(mark) = mark {
                self.ranks.expose(self.now.cell(mark), exposure);
            }
            at += stride;
        }
    }

    /// Computes the ranks of the next class, decays its counts, and schedules the next step.
    fn learn(&mut self, entries: f32, span: f32) {
        let round = (self.interval * CLASSES as u32) as f32;
        let decay = 1.0 - min(DECAY, max(DECAY_MIN, round / (TURNS_REMEMBERED * entries)));
        let class = self.steps as usize % CLASSES;
        self.scale = Scale { entries, span };
        self.ranks.allocate();
        if self.is_ranking {
            self.ranks.learn(class, self.scale);
        }
        self.ranks.decay(class, decay);
        self.requests += self.interval as f32;
        let (requests, per_entry) = MARGIN_HALVED_AFTER;
        let known = self.requests / (requests + per_entry * entries)
            + self.lost as f32 / (MARGIN_HALVED_BY_LOST * entries);
        let at_first = min(MARGIN_AT_FIRST, entries * entries / MARGIN_TINY);
        self.margin = logarithm(MARGIN + at_first / (1.0 + known)) - logarithm(1.0);
        let [early, late] = [min(self.requests * EARLY.0, EARLY.1), self.requests * LATE.0];
        self.interval = max(1.0, max(early, min(late, LATE.1))) as u32;
        self.step_after = self.interval;
    }
}

// In WebAssembly, `f32::min` and `f32::max` compile to function calls because they handle NaN.

pub(super) fn min(one: f32, other: f32) -> f32 {
    if one < other { one } else { other }
}

fn max(one: f32, other: f32) -> f32 {
    if one > other { one } else { other }
}

#[cfg(test)]
mod tests {
    use super::super::uses::count;
    use super::*;

    #[test]
    fn each_miss_is_one_use_and_a_later_insert_adds_none() {
        for (misses, uses) in [(0, 1), (1, 1), (3, 3)] {
            let mut learner = Learner::new();
            learner.ranks.allocate();
            learner.ghosts.fit(40);
            learner.ghosts.put(7, learner.now.mark(0), learner.now);
            for _ in 0..misses {
                learner.now = learner.now.next();
                learner.count_miss(7);
                assert_eq!(learner.lost, 1);
            }
            learner.now = learner.now.next();
            assert_eq!((count(learner.count_insert(7)), learner.lost), (uses, 0));
        }
    }
}
