//! The monotonic clock, and a timer on `setTimeout`.

use core::cell::Cell;
use core::task::{Context, Poll, Waker};
use std::rc::Rc;
use std::sync::LazyLock;

use gloo_timers::callback::Timeout;

use crate::local::native::SystemClock;
use crate::time::{Clock, Instant, Timer};

/// `setTimeout` fires at once if it is given more.
const DELAY_MS_MAX: u64 = i32::MAX as u64;

/// Wakes a task at a deadline.
///
/// A busy client moves its deadline with every reply. The timeout is replaced only if the deadline
/// becomes earlier; one that fires too early is set again.
#[derive(Default)]
pub(in crate::cluster::client) struct Alarm {
    deadline: Option<Instant>,
    /// The timeout, and the deadline that it was set for. To drop it clears it.
    timeout: Option<(Timeout, Instant)>,
    shared: Rc<Shared>,
}

/// What the callback of the timeout reaches.
#[derive(Default)]
struct Shared {
    has_fired: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

impl Alarm {
    /// Is ready once when the deadline has passed.
    pub(in crate::cluster::client) fn poll_due(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.shared.waker.set(Some(context.waker().clone()));
        // The clock decides, since a hidden page gets its timeouts up to a minute late.
        if self.deadline.take_if(|deadline| *deadline <= instant()).is_some() {
            return Poll::Ready(());
        }
        self.arm(self.deadline);
        Poll::Pending
    }
}

impl Timer for Alarm {
    fn arm(&mut self, deadline: Option<Instant>) {
        self.deadline = deadline;
        if self.shared.has_fired.take() || deadline.is_none() {
            self.timeout = None;
        }
        let Some(deadline) = deadline else { return };
        if self.timeout.as_ref().is_some_and(|(_, set_for)| *set_for <= deadline) {
            return;
        }
        let nanos = deadline.as_nanos().saturating_sub(instant().as_nanos());
        let delay_ms = nanos.div_ceil(1_000_000).min(DELAY_MS_MAX);
        let shared = Rc::clone(&self.shared);
        let timeout = Timeout::new(delay_ms as u32, move || {
            shared.has_fired.set(true);
            if let Some(waker) = shared.waker.take() {
                waker.wake();
            }
        });
        self.timeout = Some((timeout, deadline));
    }
}

/// Reads the monotonic clock.
pub(super) fn instant() -> Instant {
    static CLOCK: LazyLock<SystemClock> = LazyLock::new(SystemClock::new);
    CLOCK.now()
}
