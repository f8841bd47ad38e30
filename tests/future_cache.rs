//! The cache that async tasks share: one load a key, whatever becomes of those who wait for it.
#![cfg(all(feature = "std", not(target_arch = "wasm32")))]

#[path = "future_cache/loads.rs"]
mod loads;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use std::time::Duration;

use futures::channel::oneshot;
use futures::executor::block_on;
use futures::future::join_all;
use tidecache::future::{BoxFuture, Cache, CacheBuilder};
use tidecache::{Clock, ConfigError, Instant};

/// A clock that all threads may move.
#[derive(Clone, Default)]
struct Hands(Arc<AtomicU64>);

impl Hands {
    fn advance(&self, seconds: u64) {
        self.0.fetch_add(seconds * 1_000_000_000, SeqCst);
    }
}

impl Clock for Hands {
    fn now(&self) -> Instant {
        Instant::from_nanos(self.0.load(SeqCst))
    }
}

/// Futures that wait to be run in the background.
#[derive(Clone, Default)]
struct Background(Arc<Mutex<Vec<BoxFuture<()>>>>);

impl Background {
    /// Runs them and returns how many there were.
    fn run(&self) -> usize {
        let futures = std::mem::take(&mut *self.0.lock().unwrap());
        block_on(join_all(futures)).len()
    }
}

const MINUTE: Duration = Duration::from_secs(60);

/// A cache whose entries live for a minute, with the options of `with`.
fn timed(
    with: impl FnOnce(CacheBuilder<u32, u32>) -> CacheBuilder<u32, u32>,
) -> (Cache<u32, u32>, Hands, Background) {
    let (clock, background) = (Hands::default(), Background::default());
    let list = background.clone();
    let builder = Cache::builder()
        .default_ttl(MINUTE)
        .clock(clock.clone())
        .spawner(move |load| list.0.lock().unwrap().push(load));
    (with(builder).build().unwrap(), clock, background)
}

/// Polls a future once.
fn poll<T>(future: &mut Pin<Box<impl Future<Output = T>>>) -> Poll<T> {
    future.as_mut().poll(&mut Context::from_waker(Waker::noop()))
}

/// Lets other tasks run, some times.
async fn pause() {
    let mut times = 10;
    std::future::poll_fn(|context| {
        times -= 1;
        context.waker().wake_by_ref();
        if times > 0 { Poll::Pending } else { Poll::Ready(()) }
    })
    .await;
}

/// Loads that are counted.
#[derive(Clone, Default)]
struct Source(Arc<AtomicUsize>);

impl Source {
    async fn load(self, value: u32) -> u32 {
        self.0.fetch_add(1, SeqCst);
        pause().await;
        value
    }

    fn loads(&self) -> usize {
        self.0.load(SeqCst)
    }
}

fn threads() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(4).build().unwrap()
}

#[test]
fn one_task_loads_a_key_for_all() {
    let (cache, source) = (Cache::new(1_000), Source::default());
    threads().block_on(async {
        for key in 0..100 {
            let tasks = (0..100).map(|_| {
                let (cache, source) = (cache.clone(), source.clone());
                tokio::spawn(async move { cache.get_with(key, source.load(key * 3)).await })
            });
            for value in join_all(tasks).await {
                assert_eq!(value.unwrap(), key * 3);
            }
        }
    });
    assert_eq!(source.loads(), 100);
    assert_eq!(cache.get(&7), Some(21));
}

#[test]
fn tasks_that_are_cancelled_do_not_strand_the_others() {
    let (cache, source) = (Cache::new(1_000), Source::default());
    threads().block_on(async {
        for key in 0..300 {
            let tasks: Vec<_> = (0..12)
                .map(|_| {
                    let (cache, source) = (cache.clone(), source.clone());
                    tokio::spawn(async move { cache.get_with(key, source.load(key)).await })
                })
                .collect();
            for task in &tasks[..11] {
                pause().await;
                task.abort();
            }
            let last = tasks.into_iter().next_back().unwrap();
            assert_eq!(last.await.unwrap(), key);
        }
    });
}

#[test]
fn a_load_goes_on_without_the_task_that_began_it() {
    let (cache, source) = (Cache::new(10), Source::default());
    for is_dropped in [true, false] {
        let (sender, receiver) = oneshot::channel();
        let first = async { receiver.await.unwrap() };
        let mut leader = Some(Box::pin(cache.get_with(is_dropped, first)));
        let mut other = Box::pin(cache.get_with(is_dropped, source.clone().load(9)));
        assert!(leader.as_mut().is_some_and(|leader| poll(leader).is_pending()));
        assert!(poll(&mut other).is_pending());
        // A task may also be busy with something else.
        leader.take_if(|_| is_dropped);
        sender.send(5).unwrap();
        assert_eq!((block_on(other), source.loads()), (5, 0));
        assert_eq!(cache.get(&is_dropped), Some(5));
    }
}

/// Counts how often a task is woken.
#[derive(Default)]
struct Wakes(AtomicUsize);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, SeqCst);
    }
}

#[test]
fn a_task_that_finds_a_load_being_polled_is_woken_afterwards() {
    let (cache, count) = (Cache::new(10), Arc::new(Wakes::default()));
    let (own, waker) = (cache.clone(), Waker::from(count.clone()));
    let other: BoxFuture<u32> = Box::pin(async move { own.get_with(1, async { 0 }).await });
    let other = Arc::new(Mutex::new(other));
    let (late, mut polls) = (other.clone(), 0);
    let load = std::future::poll_fn(move |context| {
        polls += 1;
        if polls > 1 {
            return Poll::Ready(5);
        }
        context.waker().wake_by_ref();
        let poll = || {
            let mut context = Context::from_waker(&waker);
            late.lock().unwrap().as_mut().poll(&mut context).is_pending()
        };
        assert!(thread::scope(|scope| scope.spawn(poll).join().unwrap()));
        Poll::Pending
    });
    let mut leader = Box::pin(cache.get_with(1, load));
    assert!(poll(&mut leader).is_pending());
    drop(leader);
    assert_eq!(count.0.load(SeqCst), 1);
    assert_eq!(block_on(other.lock().unwrap().as_mut()), 5);
}

#[test]
fn a_load_for_which_nobody_waits_is_dropped() {
    let cache = Cache::new(10);
    let (sender, receiver) = oneshot::channel::<u32>();
    let mut leader = Box::pin(cache.get_with(1, async { receiver.await.unwrap() }));
    assert!(poll(&mut leader).is_pending() && !sender.is_canceled());
    drop(leader);
    assert!(sender.is_canceled());
    assert_eq!(block_on(cache.get_with(1, async { 6 })), 6);
}

#[test]
fn all_who_wait_get_the_same_error() {
    let cache = Cache::<u32, u32>::new(10);
    let fail = |error| {
        cache.try_get_with(1, async move {
            pause().await;
            Err(error)
        })
    };
    let errors = block_on(join_all([fail("first"), fail("second"), fail("third")]));
    assert_eq!(errors, [(); 3].map(|()| Err(Arc::new("first"))));
    assert_eq!(block_on(fail("later")), Err(Arc::new("later")), "no error is kept");
    // Who expects another kind of error loads itself.
    let (mut one, mut other) = (Box::pin(fail("down")), Box::pin(cache.get_with(1, async { 7 })));
    assert!(poll(&mut one).is_pending() && poll(&mut other).is_pending());
    assert_eq!((block_on(one), block_on(other)), (Err(Arc::new("down")), 7));
}

#[test]
fn a_load_does_not_undo_a_change_that_came_while_it_ran() {
    let cache = Cache::new(100);
    let change = |key: u32, change: fn(&Cache<u32, u32>, u32)| {
        let mut early = Box::pin(cache.get_with(key, async {
            pause().await;
            1
        }));
        assert!(poll(&mut early).is_pending());
        change(&cache, key);
        let late = block_on(cache.get_with(key, async { 2 }));
        (block_on(early), late, cache.get(&key))
    };
    assert_eq!(change(1, |cache, key| _ = cache.insert(key, 3)), (1, 3, Some(3)));
    assert_eq!(change(2, |cache, key| _ = cache.remove(&key)), (1, 2, Some(2)));
    assert_eq!(change(3, |cache, _| cache.clear()), (1, 2, Some(2)));
    assert_eq!(change(4, |cache, _| cache.retain(|_, _| true)), (1, 2, Some(2)));
    assert_eq!(change(5, |cache, key| _ = cache.remove(&(key + 1))), (1, 1, Some(1)));
}

#[test]
fn a_load_may_insert_its_value_with_a_lifetime_of_its_own() {
    let (cache, clock, _) = timed(|builder| builder);
    let own = cache.clone();
    let load = async move {
        own.insert_with_ttl(1, 7, 2 * MINUTE);
        7
    };
    assert_eq!(block_on(cache.get_with(1, load)), 7);
    clock.advance(60);
    assert_eq!(cache.get(&1), Some(7));
}

#[test]
fn a_panic_frees_the_key() {
    let cache = Cache::new(10);
    let mut leader = Box::pin(cache.get_with(1, async {
        pause().await;
        panic!("on purpose")
    }));
    let mut other = Box::pin(cache.get_with(1, async { 8 }));
    assert!(poll(&mut leader).is_pending() && poll(&mut other).is_pending());
    assert_eq!(block_on(other), 8);
    let panic = catch_unwind(AssertUnwindSafe(|| block_on(leader))).unwrap_err();
    assert_eq!(panic.downcast_ref(), Some(&"on purpose"));
    assert_eq!(cache.get(&1), Some(8));
}

#[test]
fn a_load_may_ask_for_its_own_key() {
    let cache = Cache::new(10);
    let own = cache.clone();
    let load = async move { own.get_with(1, async { 5 }).await + 1 };
    assert_eq!(block_on(cache.get_with(1, load)), 6);
    assert_eq!(cache.get(&1), Some(6));
}

#[test]
fn a_stale_value_is_served_while_another_is_loaded() {
    let (cache, clock, background) = timed(|builder| builder.stale_while_revalidate(10 * MINUTE));
    let source = Source::default();
    let get = |value| block_on(cache.get_with(1, source.clone().load(value)));
    assert_eq!((get(1), background.run()), (1, 0));
    clock.advance(60);
    assert_eq!((cache.get(&1), cache.contains(&1), cache.len()), (None, false, 0));
    assert_eq!(cache.peek_stale(&1), Some(1));
    assert_eq!((get(2), get(3), source.loads()), (1, 1, 1), "at once, and nothing is loaded yet");
    assert_eq!((background.run(), source.loads()), (1, 2));
    assert_eq!((get(4), cache.len(), background.run()), (2, 1, 0));
    clock.advance(60 * 11);
    assert_eq!((get(5), background.run()), (5, 0), "the window is over");
    let stats = cache.stats();
    assert_eq!((stats.hits, stats.misses), (3, 3));
}

#[test]
fn a_stale_value_is_served_if_its_load_fails() {
    let (cache, clock, _) = timed(|builder| builder.stale_if_error(10 * MINUTE));
    cache.insert(1, 1);
    let fail = || block_on(cache.try_get_with(1, async { Err("down") }));
    clock.advance(60 * 10);
    assert_eq!((fail(), cache.get(&1)), (Ok(1), None));
    assert_eq!(block_on(cache.get_with(1, async { 2 })), 2);
    clock.advance(60 * 11);
    assert_eq!(fail(), Err(Arc::new("down")));
    assert_eq!((cache.len(), cache.stats().expirations), (0, 1), "its memory is free");
    cache.insert(1, 3);
    clock.advance(60);
    cache.remove(&1);
    assert_eq!(fail(), Err(Arc::new("down")), "what was removed is not served");
}

#[test]
fn a_stale_value_is_served_if_its_load_takes_long() {
    let (sender, receiver) = oneshot::channel();
    let (cache, clock, background) = timed(|builder| {
        builder.stale_if_error(10 * MINUTE).soft_timeout(MINUTE, |patience| async move {
            assert_eq!(patience, MINUTE);
            pause().await;
        })
    });
    cache.insert(1, 1);
    assert_eq!(block_on(cache.get_with(2, async { 2 })), 2);
    clock.advance(60);
    assert_eq!(block_on(cache.get_with(2, async { 3 })), 3, "in time");
    assert_eq!(block_on(cache.get_with(1, async { receiver.await.unwrap() })), 1);
    sender.send(4).unwrap();
    assert_eq!((background.run(), cache.get(&1)), (1, Some(4)));
}

#[test]
fn an_entry_in_use_is_loaded_ahead_of_its_end() {
    let (cache, clock, background) = timed(|builder| builder.refresh_ahead(0.5));
    let get = |value| block_on(cache.get_with(1, async move { value }));
    assert_eq!(get(1), 1);
    clock.advance(29);
    assert_eq!((get(2), background.run()), (1, 0));
    clock.advance(1);
    assert_eq!((get(3), get(4), background.run()), (1, 1, 1));
    clock.advance(29);
    assert_eq!((get(5), background.run()), (3, 0));
    clock.advance(31);
    assert_eq!((get(6), background.run()), (6, 0), "nobody used it");
    cache.insert_with_ttl(1, 7, Duration::MAX);
    assert_eq!((get(8), background.run()), (7, 0));
}

#[test]
fn a_load_in_the_background_that_fails_leaves_the_old_value() {
    let (cache, clock, background) = timed(|builder| builder.stale_while_revalidate(10 * MINUTE));
    cache.insert(1, 1);
    clock.advance(60);
    for _ in 0..2 {
        assert_eq!(block_on(cache.try_get_with(1, async { Err("down") })), Ok(1));
        assert_eq!(background.run(), 1);
    }
}

#[test]
fn loads_in_the_background_need_a_spawner() {
    let builder = Cache::<u32, u32>::builder().stale_while_revalidate(MINUTE);
    assert_eq!(builder.build().err(), Some(ConfigError::NoSpawner));
    assert!(Cache::<u32, u32>::builder().stale_if_error(MINUTE).build().is_ok());
}

#[test]
fn a_load_is_polled_once_a_wake_however_many_wait() {
    let cache = Cache::new(10);
    let (sender, mut receiver) = oneshot::channel();
    let polls = Arc::new(AtomicUsize::new(0));
    let counter = polls.clone();
    let load = std::future::poll_fn(move |context| {
        counter.fetch_add(1, SeqCst);
        pin!(&mut receiver).poll(context).map(Result::unwrap)
    });
    let mut first = Box::pin(cache.get_with(1, load));
    let mut others: Vec<_> = (0..9).map(|_| Box::pin(cache.get_with(1, async { 0 }))).collect();
    assert!(poll(&mut first).is_pending());
    assert!(others.iter_mut().all(|other| poll(other).is_pending()));
    assert_eq!(polls.load(SeqCst), 1);
    sender.send(4).unwrap();
    assert_eq!(block_on(join_all(others)), [4; 9]);
    assert_eq!((block_on(first), polls.load(SeqCst)), (4, 2));
}
