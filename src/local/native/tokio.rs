//! The time of a tokio runtime.

use tokio::time::Instant as TokioInstant;

use crate::time::{Clock, Instant};

/// A clock that follows tokio's time, so that tests can pause and advance it for a cache and its
/// [`sweep`](super::sweep). It counts from its creation.
///
/// A thread outside the runtime reads the real time instead, so a test that starts its own threads
/// needs a [`ManualClock`](crate::ManualClock).
///
/// ```
/// use std::sync::{Arc, Mutex};
/// use std::time::Duration;
/// use tidecache::{Cache, TokioClock, sweep};
///
/// let runtime = tokio::runtime::Builder::new_current_thread()
///     .enable_time()
///     .start_paused(true)
///     .build()?;
/// runtime.block_on(async {
///     let cache = Cache::builder().build_with_clock(TokioClock::new())?;
///     let cache = Arc::new(Mutex::new(cache));
///     tokio::spawn(sweep(Arc::downgrade(&cache), tokio::time::sleep));
///     cache.lock().unwrap().insert_with_ttl("session", "Ada", Duration::from_secs(3600));
///     // Takes no time: the runtime has nothing else to do.
///     tokio::time::sleep(Duration::from_secs(3601)).await;
///     assert_eq!(cache.lock().unwrap().stats().expirations, 1);
///     Ok::<(), tidecache::ConfigError>(())
/// })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone, Copy)]
pub struct TokioClock {
    origin: TokioInstant,
}

impl TokioClock {
    /// Returns a clock that starts now.
    pub fn new() -> Self {
        Self { origin: TokioInstant::now() }
    }
}

impl Default for TokioClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for TokioClock {
    fn now(&self) -> Instant {
        Instant::ORIGIN + self.origin.elapsed()
    }
}
