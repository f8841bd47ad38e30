//! Who is woken when an entry is to die earlier than all others.

use core::task::Waker;

use crate::time::Instant;

/// A task that sleeps until the next deadline. It is woken when an earlier one comes, and when the
/// cache is dropped.
#[derive(Debug)]
pub(super) struct Alarm {
    /// Deadlines before this one wake the task.
    before: Instant,
    waker: Option<Waker>,
}

impl Alarm {
    /// Returns one that wakes nobody.
    pub(super) const fn new() -> Self {
        Self { before: Instant::ORIGIN, waker: None }
    }

    /// Has `waker` woken by the first deadline before `before`.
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
            self.ring();
        }
    }

    #[cold]
    fn ring(&mut self) {
        self.before = Instant::ORIGIN;
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.ring();
    }
}
