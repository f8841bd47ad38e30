//! The counters of loads.

use core::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

/// How many loaders a cache has run, as returned by [`load_stats`](super::Cache::load_stats).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoadStats {
    /// The loaders that were started, also in the background. Callers that share one count once.
    pub loads: u64,
    /// The loaders that have returned an error, even if a stale value was served instead.
    pub load_errors: u64,
}

/// How many counters of loads a cache has. With one, each miss would wait for another core's cache.
const STRIPES: usize = 16;

/// The counts of a cache. Threads take turns in choosing their counter of `loads`.
#[derive(Default)]
pub(crate) struct LoadCounts {
    loads: [Counter; STRIPES],
    errors: Counter,
}

/// A counter in its own cache line.
#[derive(Default)]
#[repr(align(64))]
struct Counter(AtomicU64);

impl LoadCounts {
    #[inline]
    pub(crate) fn note_load(&self) {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        std::thread_local!(static NUMBER: usize = THREADS.fetch_add(1, Relaxed));
        let stripe = NUMBER.try_with(|number| number % STRIPES).unwrap_or(0);
        self.loads[stripe].0.fetch_add(1, Relaxed);
    }

    #[cold]
    pub(crate) fn note_error(&self) {
        self.errors.0.fetch_add(1, Relaxed);
    }

    pub(super) fn read(&self) -> LoadStats {
        let loads = self.loads.iter().map(|counter| counter.0.load(Relaxed)).sum();
        LoadStats { loads, load_errors: self.errors.0.load(Relaxed) }
    }

    pub(super) fn reset(&self) {
        for counter in self.loads.iter().chain([&self.errors]) {
            counter.0.store(0, Relaxed);
        }
    }
}
