//! The timers of all operations.
//!
//! A heap from which only the first timer is removed. When the timer of an operation changes or the
//! operation ends, its old timer stays as a stale one. [`Timers::forget`] removes stale timers when
//! they are first, and all of them when they are the majority.

use alloc::collections::BinaryHeap;
use core::cmp::Reverse;

use crate::time::Instant;

/// Timers of operations; some may be stale.
#[derive(Debug, Default)]
pub(super) struct Timers {
    heap: BinaryHeap<Reverse<(Instant, u64)>>,
}

impl Timers {
    pub(super) fn push(&mut self, at: Instant, operation: u64) {
        self.heap.push(Reverse((at, operation)));
    }

    /// Returns the next timer; with equal times, that of the oldest operation. O(1).
    pub(super) fn first(&self) -> Option<(Instant, u64)> {
        self.heap.peek().map(|first| first.0)
    }

    pub(super) fn pop(&mut self) {
        self.heap.pop();
    }

    /// Removes stale timers, so that the first one is valid and there are few more timers than
    /// `operations`. Amortised O(log n).
    pub(super) fn forget(&mut self, operations: usize, is_stale: impl Fn(Instant, u64) -> bool) {
        if self.heap.len() > 2 * operations + STALE_MIN {
            self.heap.retain(|Reverse((at, operation))| !is_stale(*at, *operation));
        }
        while let Some((at, operation)) = self.first()
            && is_stale(at, operation)
        {
            self.pop();
        }
    }

    #[cfg(any(test, debug_assertions))]
    pub(super) fn holds(&self, at: Instant, operation: u64) -> bool {
        self.heap.iter().any(|timer| timer.0 == (at, operation))
    }
}

/// This many stale timers are always allowed.
const STALE_MIN: usize = 64;
