//! Keeps the tests of leases from being flaky. A lease, and the note that releases waiting clients,
//! last two seconds on a server's clock, so they can expire while a process is paused. A test
//! accepts the effects of that only if it has measured a long enough duration or pause.

use std::cell::Cell;
use std::fmt::Debug;
use std::pin::pin;
use std::time::{Duration, Instant};

use futures::future::select;
use tidecache::cluster::Client;

use crate::support::let_time_pass;

/// Slightly less than a lease's two seconds, to allow for the rounding of clocks.
const LEASE_MIN: Duration = Duration::from_millis(1900);
/// Pauses up to a quarter of a lease cannot keep a client from renewing it, or from reading a note.
const HARMLESS_PAUSE: Duration = Duration::from_millis(500);

/// Measures whether the lease of a short load may have expired. Start it before the call that takes
/// the lease.
pub(crate) struct LeaseTimer(Instant);

impl LeaseTimer {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn may_have_ended(&self) -> bool {
        self.0.elapsed() >= LEASE_MIN
    }

    /// Asserts that `actual` is `while_held`, or `after_end` if the lease may have ended.
    #[track_caller]
    pub(crate) fn assert_eq<T: PartialEq + Debug>(
        &self,
        actual: &T,
        while_held: &T,
        after_end: &T,
    ) {
        if actual != after_end || !self.may_have_ended() {
            assert_eq!(actual, while_held);
        }
    }
}

/// Measures pauses, for a test that runs longer than a lease, or would do so if the client had the
/// bug that the test looks for.
pub(crate) struct Pauses {
    last_answer: Cell<Instant>,
    longest: Cell<Duration>,
}

impl Pauses {
    /// Runs `work`, and measures the pauses of this process and of the servers of `cache`.
    pub(crate) async fn during<T>(cache: &Client, work: impl AsyncFnOnce(&Self) -> T) -> T {
        let pauses = Self { last_answer: Cell::new(Instant::now()), longest: Cell::default() };
        let (work, watch) = (pin!(work(&pauses)), pin!(pauses.watch(cache)));
        select(work, watch).await.factor_first().0
    }

    pub(crate) fn may_have_ended_lease(&self) -> bool {
        self.longest() > HARMLESS_PAUSE
    }

    fn longest(&self) -> Duration {
        self.longest.get().max(self.last_answer.get().elapsed())
    }

    async fn watch<T>(&self, cache: &Client) -> T {
        loop {
            cache.get::<u8>("pause").await.unwrap();
            self.longest.set(self.longest());
            self.last_answer.set(Instant::now());
            let_time_pass(25).await;
        }
    }
}
