//! When the memory of dead entries is freed.
//!
//! An insert frees the dead of its own set. Once a millisecond at most, one insert also looks at
//! the next few sets, so that a cache in use holds the dead no longer than a pass takes.

use crate::time::Instant;

use super::primitives::atomic::Ordering::{Relaxed, SeqCst};
use super::primitives::atomic::{AtomicBool, AtomicU64, AtomicUsize};

/// How far sweeping is.
#[derive(Debug)]
pub(super) struct Sweeper {
    /// Never later than the first deadline of an entry.
    earliest: AtomicU64,
    /// The first deadline that was noted since a pass over all entries began.
    noted: AtomicU64,
    /// Whether such a pass is under way.
    has_pass: AtomicBool,
    /// When the next step may come.
    next: AtomicU64,
    /// The number of the set that it begins with.
    cursor: AtomicUsize,
}

/// Sets that one step looks at.
pub(super) const SETS: usize = 64;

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
        // In this order, and the end of a pass in the other one: one of the two sees the other.
        for first in [&self.noted, &self.earliest] {
            if nanos < first.load(SeqCst) {
                first.fetch_min(nanos, SeqCst);
            }
        }
    }

    /// Returns a moment not later than the first deadline of an entry.
    pub(super) fn earliest(&self) -> Instant {
        Instant::from_nanos(self.earliest.load(Relaxed))
    }

    /// Begins a pass over all entries that will know their first deadline; `None` if there is one
    /// already.
    pub(super) fn begin_pass(&self) -> Option<Pass<'_>> {
        if self.has_pass.swap(true, SeqCst) {
            return None;
        }
        self.noted.store(u64::MAX, SeqCst);
        Some(Pass(self))
    }

    /// Returns the first set of a step if one is due at `now` and nobody else makes it.
    #[inline]
    pub(super) fn step(&self, now: Instant) -> Option<usize> {
        let now = now.as_nanos();
        if self.earliest.load(Relaxed) > now {
            return None;
        }
        let next = self.next.load(Relaxed);
        let is_mine =
            next <= now && self.next.compare_exchange(next, now + PAUSE, Relaxed, Relaxed).is_ok();
        is_mine.then(|| self.cursor.fetch_add(SETS, Relaxed))
    }
}

/// A pass over all entries. Until it ends the old earliest deadline stands, so others look, too.
pub(super) struct Pass<'a>(&'a Sweeper);

impl Pass<'_> {
    /// Ends the pass, which has found `earliest` as the first deadline.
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
