//! A task that frees the expired entries of a single-threaded cache.

use std::cell::RefCell;
use std::future::{Future, poll_fn};
use std::hash::{BuildHasher, Hash};
use std::pin::Pin;
use std::rc;
use std::sync::{self, Mutex, PoisonError, RwLock};
use std::task::{Poll, Waker};
use std::time::Duration;

use crate::local::store::{Cache, NextSweep};
use crate::time::{Clock, Instant};

/// Frees the entries of a [`tidecache::Cache`](crate::Cache) soon after they expire, until the
/// cache is dropped. Only caches that are idle for long periods need it, because inserts also free
/// expired entries.
///
/// `cache` is a `Weak` to an `Arc<Mutex<Cache>>`, an `Arc<RwLock<Cache>>` or an
/// `Rc<RefCell<Cache>>`, with the locks of `std`. It does not accept a `sync::Cache` or a
/// `future::Cache`: call their [`sweep`](crate::sync::Cache::sweep) method from a timer instead.
///
/// `after` is the runtime's sleep function. The task wakes at most four times a second, and also
/// when an entry gets a deadline earlier than all others. It has no timer while nothing can expire.
///
/// | runtime | starts the task | `after` |
/// |---|---|---|
/// | tokio | `tokio::spawn` | `tokio::time::sleep` |
/// | browsers | `wasm_bindgen_futures::spawn_local` | `gloo_timers::future::sleep` |
/// | smol, async-std | `smol::spawn` | `async_io::Timer::after`, with its output discarded |
/// | a test | manual polling | [`ManualClock::after`](crate::ManualClock::after) |
///
/// ```
/// use std::sync::{Arc, Mutex};
/// use std::time::Duration;
/// use tidecache::{Cache, sweep};
/// # mod tokio {
/// #     pub fn spawn(_: impl Future<Output = ()> + Send + 'static) {}
/// #     pub mod time { pub async fn sleep(_: std::time::Duration) {} }
/// # }
///
/// let cache = Cache::builder().default_ttl(Duration::from_secs(60)).build()?;
/// let cache = Arc::new(Mutex::new(cache));
/// tokio::spawn(sweep(Arc::downgrade(&cache), tokio::time::sleep));
/// cache.lock().unwrap().insert("session", "Ada");
/// # Ok::<(), tidecache::ConfigError>(())
/// ```
pub async fn sweep<F: Future<Output = ()>>(cache: impl Sweep, after: impl Fn(Duration) -> F) {
    // The running sleep, and the deadline that it is for.
    let mut timer: Option<(Pin<Box<F>>, Instant)> = None;
    poll_fn(|context| {
        timer.take_if(|(pause, _)| pause.as_mut().poll(context).is_ready());
        match cache.sweep_step(PAUSE, context.waker()) {
            None => return Poll::Ready(()),
            Some(NextSweep::Now) => context.waker().wake_by_ref(),
            Some(NextSweep::Never) => timer = None,
            Some(NextSweep::At(deadline, wait)) => {
                if timer.as_ref().is_none_or(|(_, armed)| *armed > deadline) {
                    let wait = wait.clamp(PAUSE, PAUSE_MAX);
                    let (pause, _) = timer.insert((Box::pin(after(wait)), deadline));
                    if pause.as_mut().poll(context).is_ready() {
                        context.waker().wake_by_ref();
                    }
                }
            }
        }
        Poll::Pending
    })
    .await;
}

/// The minimum time between two sweeps.
const PAUSE: Duration = Duration::from_millis(250);

/// The longest sleep, a day: browser timers overflow after 24 days.
const PAUSE_MAX: Duration = Duration::from_hours(24);

/// How [`sweep`] accesses a cache it does not own: a `Weak` to a `Mutex`, `RwLock` or `RefCell`.
pub trait Sweep {
    /// Runs one step of the sweep and returns when the next is due; `None` if the cache is gone.
    ///
    /// Unless the next step is due within `pause`, an earlier deadline wakes `waker`.
    fn sweep_step(&self, pause: Duration, waker: &Waker) -> Option<NextSweep>;
}

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Sweep for sync::Weak<Mutex<Cache<K, V, C, S>>> {
    fn sweep_step(&self, pause: Duration, waker: &Waker) -> Option<NextSweep> {
        let cache = self.upgrade()?;
        let mut cache = cache.lock().unwrap_or_else(PoisonError::into_inner);
        Some(cache.sweep_step(pause, waker))
    }
}

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Sweep for sync::Weak<RwLock<Cache<K, V, C, S>>> {
    fn sweep_step(&self, pause: Duration, waker: &Waker) -> Option<NextSweep> {
        let cache = self.upgrade()?;
        let mut cache = cache.write().unwrap_or_else(PoisonError::into_inner);
        Some(cache.sweep_step(pause, waker))
    }
}

impl<K: Hash + Eq, V, C: Clock, S: BuildHasher> Sweep for rc::Weak<RefCell<Cache<K, V, C, S>>> {
    fn sweep_step(&self, pause: Duration, waker: &Waker) -> Option<NextSweep> {
        let cache = self.upgrade()?;
        Some(cache.borrow_mut().sweep_step(pause, waker))
    }
}
