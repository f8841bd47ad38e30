//! The traits `Clock` and `Timer`, and a manual clock for tests.

use alloc::boxed::Box;
use alloc::rc::Rc;
#[cfg(target_has_atomic = "ptr")]
use alloc::sync::Arc;
use core::time::Duration;

use super::Instant;
use super::number::SharedNumber;

/// A source of the current time.
///
/// Readings should not go back or jump. A cache corrects them if they do, so an expired entry stays
/// expired: after a step back of more than a second its time continues from where it was, at the
/// clock's rate, and a jump forward counts as a century at most.
///
/// ```
/// use std::sync::Arc;
/// use tidecache::{Cache, SystemClock};
///
/// // What shares a clock can compare moments.
/// let clock = Arc::new(SystemClock::new());
/// let mut names = Cache::builder().build_with_clock(clock.clone())?;
/// let mut ages = Cache::builder().build_with_clock(clock)?;
/// names.insert(7, "Ada");
/// ages.insert(7, 36);
/// # Ok::<(), tidecache::ConfigError>(())
/// ```
pub trait Clock {
    /// Returns the current time.
    fn now(&self) -> Instant;

    /// Returns a cheap, coarse reading: never later than [`Clock::now`], and at most [`Clock::lag`]
    /// earlier.
    ///
    /// A cache compares a deadline with this first, and reads the exact time only if the deadline
    /// is within `lag` after it.
    #[inline]
    fn recent(&self) -> Instant {
        self.now()
    }

    /// Returns how far [`Clock::recent`] may be behind [`Clock::now`]. It does not change.
    #[inline]
    fn lag(&self) -> Duration {
        Duration::ZERO
    }
}

/// A clock that is advanced manually. Clones share the time: pass one to a cache and keep one to
/// advance it. On targets with 64-bit atomics, clones can be used from other threads.
///
/// ```
/// use std::time::Duration;
/// use tidecache::{Clock, Instant, ManualClock};
///
/// let clock = ManualClock::new();
/// let same = clock.clone();
/// clock.advance(Duration::from_nanos(7));
/// assert_eq!(same.now(), Instant::from_nanos(7));
/// ```
#[derive(Debug, Clone, Default)]
pub struct ManualClock(Shared<ManualState>);

#[derive(Debug, Default)]
struct ManualState {
    nanos: SharedNumber,
    /// The tasks that wait for the clock to advance.
    #[cfg(feature = "std")]
    waiting: std::sync::Mutex<alloc::vec::Vec<core::task::Waker>>,
}

#[cfg(target_has_atomic = "64")]
type Shared<T> = Arc<T>;
#[cfg(not(target_has_atomic = "64"))]
type Shared<T> = Rc<T>;

impl ManualClock {
    /// Returns a clock at [`Instant::ORIGIN`].
    pub fn new() -> Self {
        Self::default()
    }

    /// Advances the clock by `span`.
    pub fn advance(&self, span: Duration) {
        let mut now = self.now();
        while !self.0.nanos.compare_and_set(now.as_nanos(), (now + span).as_nanos()) {
            now = self.now();
        }
        #[cfg(feature = "std")]
        self.wake();
    }

    /// Sets the time, which may be earlier than the current one.
    pub fn set(&self, now: Instant) {
        self.0.nanos.set(now.as_nanos());
        #[cfg(feature = "std")]
        self.wake();
    }

    /// Returns a future that is ready when the clock has advanced by `span`: virtual time for
    /// [`sweep`](crate::sweep) and other tasks.
    #[cfg(feature = "std")]
    pub fn after(&self, span: Duration) -> impl Future<Output = ()> + use<> {
        let (clock, end) = (self.clone(), self.now() + span);
        core::future::poll_fn(move |context| {
            let mut waiting = clock.waiting();
            if clock.now() >= end {
                return core::task::Poll::Ready(());
            }
            if !waiting.iter().any(|waker| waker.will_wake(context.waker())) {
                waiting.push(context.waker().clone());
            }
            core::task::Poll::Pending
        })
    }

    #[cfg(feature = "std")]
    fn waiting(&self) -> std::sync::MutexGuard<'_, alloc::vec::Vec<core::task::Waker>> {
        self.0.waiting.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    #[cfg(feature = "std")]
    fn wake(&self) {
        for waker in core::mem::take(&mut *self.waiting()) {
            waker.wake();
        }
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Instant {
        Instant::from_nanos(self.0.nanos.get())
    }
}

/// Implements `Clock` for pointers to a clock.
macro_rules! impl_clock_for_pointers {
    ($($(#[$when:meta])* $pointer:ty),+) => {$(
        $(#[$when])*
        impl<C: Clock + ?Sized> Clock for $pointer {
            #[inline]
            fn now(&self) -> Instant {
                (**self).now()
            }

            #[inline]
            fn recent(&self) -> Instant {
                (**self).recent()
            }

            #[inline]
            fn lag(&self) -> Duration {
                (**self).lag()
            }
        }
    )+};
}

impl_clock_for_pointers!(&C, Box<C>, Rc<C>, #[cfg(target_has_atomic = "ptr")] Arc<C>);

/// Receives the next time at which a cache should be advanced.
///
/// A cache sets at most one deadline. It is never later than the earliest expiry, and is absent if
/// no entry can expire, so that an idle host can sleep.
pub trait Timer {
    /// Replaces the armed deadline; `None` disarms.
    fn arm(&mut self, deadline: Option<Instant>);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A clock whose coarse reading lags behind.
    struct Coarse;

    impl Clock for Coarse {
        fn now(&self) -> Instant {
            Instant::from_nanos(9)
        }

        fn recent(&self) -> Instant {
            Instant::from_nanos(5)
        }

        fn lag(&self) -> Duration {
            Duration::from_nanos(4)
        }
    }

    #[test]
    fn a_pointer_to_a_clock_has_all_of_its_readings() {
        let readings = |clock: &dyn Clock| {
            [clock.now(), clock.recent(), clock.recent() + clock.lag()].map(Instant::as_nanos)
        };
        let pointers: [&dyn Clock; 4] =
            [&&Coarse, &Box::new(Coarse), &Rc::new(Coarse), &Arc::new(Coarse)];
        assert_eq!(pointers.map(readings), [[9, 5, 9]; 4]);
    }
}
