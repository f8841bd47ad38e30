//! Tests of `future::Cache` in Node, pages and workers, where futures are not `Send`.

use std::cell::Cell;
use std::future::pending;
use std::rc::Rc;
use std::sync::LazyLock;
use std::task::{Context, Waker};
use std::time::Duration;

use gloo_timers::future::TimeoutFuture;
use tidecache::future::Cache;
use wasm_bindgen_futures::spawn_local;
use wasm_bindgen_test::wasm_bindgen_test;

static CACHE: LazyLock<Cache<&str, u32>> = LazyLock::new(|| {
    Cache::builder()
        .default_ttl(Duration::from_millis(20))
        .stale_while_revalidate(Duration::from_secs(60))
        .spawner(spawn_local)
        .build()
        .expect("there is a spawner")
});

#[wasm_bindgen_test]
async fn one_task_loads_a_key_and_a_stale_value_is_served_meanwhile() {
    let loads = Rc::new(Cell::new(0));
    let load = || {
        let loads = loads.clone();
        async move {
            TimeoutFuture::new(1).await;
            loads.set(loads.get() + 1);
            loads.get()
        }
    };
    let other = load();
    spawn_local(async { assert_eq!(CACHE.get_with("key", other).await, 1) });
    assert_eq!(CACHE.get_with("key", load()).await, 1);
    while CACHE.contains("key") {
        TimeoutFuture::new(5).await;
    }
    assert_eq!(CACHE.get_with("key", load()).await, 1, "at once");
    while loads.get() < 2 {
        TimeoutFuture::new(5).await;
    }
    assert_eq!(loads.get(), 2);
}

#[wasm_bindgen_test]
async fn a_waiter_loads_when_the_caller_of_an_entry_is_dropped() {
    let (cache, local) = (Cache::<u32, u32>::new(10), Rc::new(7));
    let mut context = Context::from_waker(Waker::noop());
    let mut leader = Box::pin(cache.entry(1).or_insert_with(pending()));
    let mut waiter = Box::pin(cache.entry(1).or_insert_with(async { *local }));
    assert!(leader.as_mut().poll(&mut context).is_pending());
    assert!(waiter.as_mut().poll(&mut context).is_pending());
    drop(leader);
    assert_eq!((waiter.await.into_value(), cache.get(&1)), (7, Some(7)));
}
