//! The circuit breaker of `load_when_unavailable`: while the cache is silent, `get_with` loads at
//! once. No other call asks it, so writes and deletes are always sent or fail.
//!
//! `src/ts/cluster/client/breaker.ts` has the same rules.

use core::time::Duration;
use std::sync::Mutex;

use super::error::ClientError;
use super::{lock, platform};
use crate::time::Instant;

/// Knows whether the backend of a client has stopped answering.
pub(super) struct Breaker(Mutex<BreakerState>);

struct BreakerState {
    failures: u32,
    answered_at: Instant,
    open_until: Instant,
    probe_at: Instant,
}

impl Breaker {
    pub(super) const fn new() -> Self {
        let [answered_at, open_until, probe_at] = [Instant::ORIGIN; 3];
        Self(Mutex::new(BreakerState { failures: 0, answered_at, open_until, probe_at }))
    }

    /// Whether it is open; then `probe` is called now and again.
    pub(super) fn is_open(&self, probe: impl FnOnce()) -> bool {
        let (mut state, now) = (lock(&self.0), platform::now().instant);
        let is_open = state.failures >= FAILURES_MAX && now <= state.open_until;
        if is_open && now >= state.probe_at {
            state.probe_at = now + PROBE_EVERY;
            drop(state);
            probe();
        }
        is_open
    }

    /// Makes a call and counts its end. A failure counts if it took long and no call has succeeded
    /// meanwhile: in an overload, or with some nodes away, the cache is still of use.
    pub(super) async fn watch<T>(
        &self,
        call: impl Future<Output = Result<T, ClientError>>,
        timeout: Duration,
    ) -> Result<T, ClientError> {
        let start = platform::now().instant;
        let result = call.await;
        let (mut state, now) = (lock(&self.0), platform::now().instant);
        let is_silent = state.answered_at <= start && now >= start + timeout / 2;
        match &result {
            Ok(_) => (state.failures, state.answered_at) = (0, now),
            Err(error) if error.is_unavailable() && is_silent => {
                state.failures = state.failures.saturating_add(1);
                state.open_until = now + timeout + OPEN_MAX;
            }
            Err(_) => {}
        }
        result
    }
}

const FAILURES_MAX: u32 = 3;
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// Without another failure it closes, so that a call after a long pause asks the cache.
const OPEN_MAX: Duration = Duration::from_secs(10);
