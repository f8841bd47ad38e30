//! Calls that begin after a tag of a running load was invalidated.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use futures::executor::block_on;
use futures::future::{join, join_all};
use tidecache::future::{Cache, Loaded};

use crate::{pause, poll};

/// A cache in front of a source that counts its loads. Each load returns its sequence number.
#[derive(Clone)]
struct App {
    cache: Cache<u32, u32>,
    loads: Arc<AtomicU32>,
}

impl App {
    fn new() -> Self {
        Self { cache: Cache::new(10), loads: Arc::default() }
    }

    /// Returns a value with the tag "rows". With `invalidates`, it first invalidates that tag.
    async fn load(self, invalidates: bool) -> Loaded<u32> {
        let number = self.loads.fetch_add(1, SeqCst) + 1;
        if invalidates {
            self.cache.invalidate_tag("rows");
        }
        pause().await;
        Loaded::new(number).tags(["rows"])
    }

    async fn get(&self) -> u32 {
        self.cache.get_or_load_entry(&1, self.clone().load(false)).await
    }
}

#[test]
fn calls_after_an_invalidation_share_one_more_load_and_earlier_calls_need_none() {
    let app = App::new();
    let mut early = Box::pin(join(app.get(), app.get()));
    assert!(poll(&mut early).is_pending());
    app.cache.invalidate_tag("rows");
    let late = join_all((0..8).map(|_| app.get()));
    assert_eq!(block_on(join(early, late)), ((1, 1), vec![2; 8]));
    assert_eq!((app.cache.get(&1), app.loads.load(SeqCst)), (Some(2), 2));
}

#[test]
fn an_unrelated_tag_causes_no_load_even_if_the_key_is_removed_later() {
    let app = App::new();
    let (mut first, mut second) = (Box::pin(app.get()), Box::pin(app.get()));
    assert!(poll(&mut first).is_pending());
    app.cache.invalidate_tag("other");
    assert!(poll(&mut second).is_pending());
    app.cache.remove(&1);
    assert_eq!(block_on(join(first, second)), (1, 1));
}

#[test]
fn a_loader_that_invalidates_its_own_tag_runs_twice_for_a_burst_of_calls() {
    let app = App::new();
    let get = || app.cache.get_or_load_entry(&1, app.clone().load(true));
    assert_eq!(block_on(join_all((0..6).map(|_| get()))), [1, 2, 2, 2, 2, 2]);

    let entry = async || app.cache.entry(1).or_insert_with(async { 0 }).await.into_value();
    let calls = join(join(get(), get()), join(entry(), entry()));
    assert_eq!(block_on(calls), ((3, 4), (4, 4)));
}

#[test]
fn a_loader_that_begins_after_an_invalidation_does_not_store_the_old_value_of_another_key() {
    let app = App::new();
    let mut early = Box::pin(app.get());
    assert!(poll(&mut early).is_pending());
    app.cache.invalidate_tag("rows");
    let inner = app.clone();
    let page = app.cache.get_with(2, async move { inner.get().await });
    assert_eq!(block_on(join(early, page)), (1, 2));
    assert_eq!(app.cache.get(&2), Some(2));
}

#[test]
fn a_loader_may_invalidate_its_tag_and_then_request_its_own_key() {
    let app = App::new();
    let inner = app.clone();
    let load = async move {
        inner.cache.invalidate_tag("rows");
        Loaded::new(inner.get().await + 10).tags(["rows"])
    };
    assert_eq!(block_on(join(app.cache.get_or_load_entry(&1, load), app.get())), (11, 2));
}

#[test]
fn a_later_call_that_continues_a_dropped_load_does_not_return_its_value() {
    let app = App::new();
    let (mut early, mut late) = (Box::pin(app.get()), Box::pin(app.get()));
    assert!(poll(&mut early).is_pending());
    app.cache.invalidate_tag("rows");
    assert!(poll(&mut late).is_pending());
    drop(early);
    assert_eq!((block_on(late), app.cache.get(&1)), (2, Some(2)));
}

#[test]
fn a_load_that_replaces_a_dropped_one_after_an_invalidation_is_stored_and_shared() {
    let app = App::new();
    let mut early = Box::pin(app.cache.entry(1).or_insert_with(pending()));
    assert!(poll(&mut early).is_pending());
    app.cache.invalidate_tag("rows");
    let mut late = Box::pin(join(app.get(), app.get()));
    assert!(poll(&mut late).is_pending());
    drop(early);
    assert_eq!((block_on(late), app.cache.get(&1)), ((1, 1), Some(1)));
}

#[test]
fn a_load_that_replaces_an_inherited_one_that_panics_is_stored_and_shared() {
    let app = App::new();
    let mut early = Box::pin(app.cache.get_with(1, async {
        pause().await;
        panic!("the load fails");
    }));
    assert!(poll(&mut early).is_pending());
    app.cache.invalidate_tag("rows");
    let mut late = Box::pin(join(app.get(), app.get()));
    assert!(poll(&mut late).is_pending());
    drop(early);
    assert_eq!((block_on(late), app.cache.get(&1)), ((1, 1), Some(1)));
}
