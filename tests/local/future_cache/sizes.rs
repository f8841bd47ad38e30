//! The size of each call's future: how many copies of its loader it contains. The copies multiply
//! when cached functions call each other.

use std::future::pending;
use std::hint::black_box;
use std::sync::{Arc, Mutex};
use std::task::{Context, Wake, Waker};
use std::thread;

use futures::FutureExt;
use futures::executor::block_on;
use tidecache::future::{Cache, Loaded, Op};

use crate::pause;

/// Returns `output`, and holds this many bytes until then.
async fn holding<const BYTES: usize, T>(output: T) -> T {
    let buffer = [7_u8; BYTES];
    pause().await;
    black_box(&buffer);
    output
}

/// Returns the size of each call's future, for loads of this many bytes.
fn sizes<const BYTES: usize>(cache: &Cache<u32, u32>) -> [(&'static str, usize); 11] {
    let value = || holding::<BYTES, _>(7);
    let result = || holding::<BYTES, _>(Ok::<_, !>(7));
    let loaded = || holding::<BYTES, _>(Loaded::new(7));
    let loaded_result = || holding::<BYTES, _>(Ok::<_, !>(Loaded::new(7)));
    let option = || holding::<BYTES, _>(Some(7));
    let op = || holding::<BYTES, _>(Op::Put(7));
    let (entry, captured) = (|| cache.entry(1), op());
    [
        ("get_with", size_of_val(&cache.get_with(1, value()))),
        ("try_get_with", size_of_val(&cache.try_get_with(1, result()))),
        ("get_or_load", size_of_val(&cache.get_or_load(&1, value()))),
        ("try_get_or_load", size_of_val(&cache.try_get_or_load(&1, result()))),
        ("get_or_load_entry", size_of_val(&cache.get_or_load_entry(&1, loaded()))),
        ("try_get_or_load_entry", size_of_val(&cache.try_get_or_load_entry(&1, loaded_result()))),
        ("or_insert_with", size_of_val(&entry().or_insert_with(value()))),
        ("or_try_insert_with", size_of_val(&entry().or_try_insert_with(result()))),
        ("or_optionally_insert_with", size_of_val(&entry().or_optionally_insert_with(option()))),
        ("and_compute_with", size_of_val(&entry().and_compute_with(|_| op()))),
        ("and_compute_with, captured", size_of_val(&entry().and_compute_with(|_| captured))),
    ]
}

#[test]
fn a_loading_call_holds_at_most_two_copies_of_its_load() {
    let cache = Cache::new(10);
    let (small, large) = (sizes::<4096>(&cache), sizes::<8192>(&cache));
    for ((call, small), (_, large)) in small.into_iter().zip(large) {
        assert!(large - small <= 2 * 4096, "{call} grows from {small} to {large} bytes");
    }
}

#[test]
#[expect(clippy::large_futures, reason = "their size is the subject")]
fn three_nested_entry_loads_around_8_kb_fit_the_stack_of_a_thread() {
    let nested = || {
        let cache = Cache::new(10);
        let site = async || cache.entry(1).or_insert_with(holding::<8192, _>(7)).await.into_value();
        let settings = async || cache.entry(2).or_insert_with(site()).await.into_value();
        block_on(Box::pin(cache.entry(3).or_insert_with(settings()))).into_value()
    };
    let worker = thread::Builder::new().stack_size(2 << 20).spawn(nested).unwrap();
    assert_eq!(worker.join().unwrap(), 7);
}

/// An event log. As a waker, it logs each wake-up.
#[derive(Default)]
struct Events(Mutex<Vec<&'static str>>);

impl Wake for Events {
    fn wake(self: Arc<Self>) {
        self.0.lock().unwrap().push("the waiter is woken");
    }
}

/// Something that a load holds, such as a lock.
struct Resource(Arc<Events>);

impl Drop for Resource {
    fn drop(&mut self) {
        self.0.0.lock().unwrap().push("the load is dropped");
    }
}

#[test]
fn a_cancelled_entry_load_is_dropped_before_a_waiter_takes_over() {
    let (cache, events) = (Cache::<u32, u32>::new(10), Arc::new(Events::default()));
    let mut leader = Box::pin(cache.entry(1).or_insert_with(async {
        let _resource = Resource(Arc::clone(&events));
        pending().await
    }));
    assert!(leader.as_mut().now_or_never().is_none());
    let mut waiter = Box::pin(cache.entry(1).or_insert_with(async { 7 }));
    let waker = Waker::from(Arc::clone(&events));
    assert!(waiter.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    drop(leader);
    assert_eq!(*events.0.lock().unwrap(), ["the load is dropped", "the waiter is woken"]);
    assert_eq!(block_on(waiter).into_value(), 7);
}

#[test]
fn entry_calls_with_references_as_keys_and_values_can_move_to_another_thread() {
    let cache = Cache::<&str, &str>::new(10);
    let calls = async move {
        let names = ["Ada", "Grace"];
        cache.entry("a").or_insert_with(async { names[0] }).await;
        cache.entry("b").or_try_insert_with(async { Ok::<_, &str>(names[1]) }).await.unwrap();
        cache.entry("c").or_optionally_insert_with(async { names.last().copied() }).await;
        cache.entry("d").and_compute_with(|_| async { Op::Put(names[0]) }).await;
        cache.entry_count()
    };
    assert_eq!(thread::spawn(move || block_on(calls)).join().unwrap(), 4);
}
