//! Schedules the removal of expired entries.
//!
//! An insert removes those of its own set. In addition, one *step* becomes due each millisecond, in
//! which a read or write sweeps the next few sets. After an idle period each call makes up one
//! missed step, until all sets are done, and an insert into a full cache makes up as many as it
//! needs to find room. A *pass* visits all sets, for `Cache::sweep` and a lowered limit.

use core::ops::Range;

use crate::time::Instant;

use super::primitives::atomic::Ordering::{Relaxed, SeqCst};
use super::primitives::atomic::{AtomicBool, AtomicU64, AtomicUsize};

/// The progress of the sweep.
#[derive(Debug)]
pub(super) struct Sweeper {
    /// A lower bound on all deadlines.
    earliest: AtomicU64,
    /// The earliest deadline that was noted since the current pass began.
    noted: AtomicU64,
    /// Whether a pass is running.
    has_pass: AtomicBool,
    /// When the next step is due; never while one runs.
    next: AtomicU64,
    /// The number of the first set of the next step.
    cursor: AtomicUsize,
}

/// Sets that one step looks at.
const SETS: usize = 64;

/// Nanoseconds between two steps.
const PAUSE: u64 = 1_000_000;

impl Sweeper {
    pub(super) const fn new() -> Self {
        Self {
            earliest: AtomicU64::new(u64::MAX),
            noted: AtomicU64::new(u64::MAX),
            has_pass: AtomicBool::new(false),
            next: AtomicU64::new(0),
            cursor: AtomicUsize::new(0),
        }
    }

    /// Notes the deadline of an entry, whose set is locked.
    #[inline]
    pub(super) fn note(&self, deadline: Instant) {
        let nanos = deadline.as_nanos();
        // `Pass::end` uses the opposite order, so at least one of the two sees the other's write.
        for first in [&self.noted, &self.earliest] {
            if nanos < first.load(SeqCst) {
                first.fetch_min(nanos, SeqCst);
            }
        }
    }

    /// Returns a lower bound on all deadlines.
    pub(super) fn earliest(&self) -> Instant {
        Instant::from_nanos(self.earliest.load(Relaxed))
    }

    /// Begins a pass; `None` if one is running already.
    pub(super) fn begin_pass(&self) -> Option<Pass<'_>> {
        if self.has_pass.swap(true, SeqCst) {
            return None;
        }
        self.noted.store(u64::MAX, SeqCst);
        Some(Pass(self))
    }

    /// Whether entries may have expired at `now`, and a step is due.
    #[inline]
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.earliest.load(Relaxed).max(self.next.load(Relaxed)) <= now.as_nanos()
    }

    /// Begins a step in a table with this many `sets`, unless another thread has begun it.
    pub(super) fn begin_step(&self, now: Instant, sets: usize) -> Option<Step<'_>> {
        let claim = |due| (due <= now.as_nanos()).then_some(u64::MAX);
        let due = self.next.try_update(Relaxed, Relaxed, claim).ok()?;
        let missed_most = ((sets - 1) / SETS) as u64 * PAUSE;
        let next = due.max(now.as_nanos().saturating_sub(missed_most)).saturating_add(PAUSE);
        let first = self.cursor.fetch_add(SETS, Relaxed) % sets;
        Some(Step { sweeper: self, next, sets: first..first + SETS.min(sets) })
    }
}

/// A step. No other begins until it is dropped.
pub(super) struct Step<'a> {
    sweeper: &'a Sweeper,
    next: u64,
    /// The numbers of the sets to look at.
    pub(super) sets: Range<usize>,
}

impl Drop for Step<'_> {
    fn drop(&mut self) {
        self.sweeper.next.store(self.next, Relaxed);
    }
}

/// A running pass. The old bound stays until it ends, so concurrent callers also sweep.
pub(super) struct Pass<'a>(&'a Sweeper);

impl Pass<'_> {
    /// Ends the pass; `earliest` is the earliest deadline that it found.
    pub(super) fn end(self, earliest: Instant) {
        self.0.earliest.store(earliest.as_nanos(), SeqCst);
        self.0.earliest.fetch_min(self.0.noted.load(SeqCst), SeqCst);
    }
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        self.0.has_pass.store(false, SeqCst);
    }
}
