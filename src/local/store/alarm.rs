//! Wakes the sweeping task when a new deadline is earlier than the one it waits for.

use core::task::Waker;

use crate::time::Instant;

/// The waker of a task that sleeps until the next deadline. An earlier deadline wakes the task, and
/// so does dropping the cache.
#[derive(Debug)]
pub(super) struct Alarm {
    /// Deadlines before this one wake the task.
    before: Instant,
    waker: Option<Waker>,
}

impl Alarm {
    /// Returns an alarm that is not set.
    pub(super) const fn new() -> Self {
        Self { before: Instant::ORIGIN, waker: None }
    }

    /// Wakes `waker` as soon as an entry gets a deadline earlier than `before`.
    #[cfg(feature = "std")]
    pub(super) fn set(&mut self, before: Instant, waker: &Waker) {
        self.before = before;
        match &mut self.waker {
            Some(old) => old.clone_from(waker),
            None => self.waker = Some(waker.clone()),
        }
    }

    /// Notes that an entry got `deadline`.
    #[inline]
    pub(super) fn note(&mut self, deadline: Instant) {
        if deadline < self.before {
            self.wake();
        }
    }

    #[cold]
    fn wake(&mut self) {
        self.before = Instant::ORIGIN;
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.wake();
    }
}
