//! Counts time in requests, and keeps the ranks up to date in small steps.
//!
//! A *step* samples some entries and ghosts for the exposure of their cells, and computes the ranks
//! of one class. At first a step follows each request, later every 1,024th.

use crate::index::{FREE, Moment, Slab};

use super::ghosts::Ghosts;
use super::ranks::{Ranks, Scale, logarithm};
use super::uses::{CLASSES, Tick};

/// The clock, the ghosts and the ranks of a cache.
#[derive(Debug, Clone)]
pub(super) struct Learner {
    pub(super) now: Tick,
    pub(super) ranks: Ranks,
    pub(super) ghosts: Ghosts,
    /// By how much a newcomer's rank has to exceed that of the entry that it displaces.
    pub(super) margin: i32,
    /// The requests until the next tick or step, whichever comes first.
    pub(super) due: u32,
    /// The requests from then until the next tick, and until the next step.
    tick_after: u32,
    step_after: u32,
    /// The requests between the last step and the next.
    interval: u32,
    /// The requests before the last step.
    requests: f32,
    steps: u32,
}

/// Ticks in as many requests as there are entries.
const TICKS_PER_TURN: u32 = 32;
/// The entries and places of ghosts that a step samples.
const SAMPLES: usize = 32;
/// The most requests between steps, at first and in the end: a part of all requests so far.
const EARLY: (f32, f32) = (1.0 / 64.0, 96.0);
const LATE: (f32, f32) = (1.0 / 1024.0, 1024.0);
/// Counts fade by this when their class is computed, but last at least for [`TURNS_REMEMBERED`]
/// times as many requests as there are entries.
const FADE: f32 = 0.05;
const TURNS_REMEMBERED: f32 = 30.0;
/// Beyond this, a count could become too large for 1 to be added to it.
const FADE_MIN: f32 = 0.002;

/// A newcomer has to be worth so many times as much in the end, and so much more at first, while
/// little is known. That is halved after some requests, more in a large cache.
const MARGIN: f32 = 1.6;
const MARGIN_AT_FIRST: f32 = 10.0;
const MARGIN_HALVED_AFTER: (f32, f32) = (10_000.0, 0.3);
/// In a tiny cache, where a wrong eviction costs few requests, it is at most the square of the
/// entries divided by this.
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
            steps: 0,
        }
    }

    /// Forgets all counts, and makes steps as often as at first. The ranks stay until then.
    pub(super) fn forget(&mut self) {
        self.ranks.forget();
        (self.due, self.step_after, self.interval, self.requests) = (1, 0, 0, 0.0);
    }

    /// Makes the tick or the step that is due, in a cache that is full with `entries`.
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

    /// Adds the exposure since the last step. The sample is spread evenly, from another start each
    /// time.
    fn sample<T: Moment>(&mut self, slots: &Slab<T>) {
        self.steps = self.steps.wrapping_add(1);
        let records = slots.records();
        let places = records.len() + self.ghosts.places();
        // Odd, so that it meets each place of a set of ghosts.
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

    /// Computes the ranks of the next class, or at first of all, and plans the next step.
    fn learn(&mut self, entries: f32, span: f32) {
        let round = (self.interval * CLASSES as u32) as f32;
        let fade = 1.0 - less(FADE, more(FADE_MIN, round / (TURNS_REMEMBERED * entries)));
        let (next, is_first) = (self.steps as usize % CLASSES, self.ranks.allocate());
        for class in 0..CLASSES {
            if class == next || is_first {
                self.ranks.learn(class, Scale { entries, span, fade });
            }
        }
        self.requests += self.interval as f32;
        let (requests, per_entry) = MARGIN_HALVED_AFTER;
        let known = self.requests / (requests + per_entry * entries);
        let at_first = less(MARGIN_AT_FIRST, entries * entries / MARGIN_TINY);
        self.margin = logarithm(MARGIN + at_first / (1.0 + known)) - logarithm(1.0);
        let [early, late] = [less(self.requests * EARLY.0, EARLY.1), self.requests * LATE.0];
        self.interval = more(1.0, more(early, less(late, LATE.1))) as u32;
        self.step_after = self.interval;
    }
}

// `f32::min` and `f32::max` are functions of their own in WebAssembly, because of NaN.

pub(super) fn less(one: f32, other: f32) -> f32 {
    if one < other { one } else { other }
}

fn more(one: f32, other: f32) -> f32 {
    if one > other { one } else { other }
}
