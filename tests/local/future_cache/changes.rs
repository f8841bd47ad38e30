//! What an async compute keeps of its entry, and how it meets other writes.

use std::future::ready;
use std::task::Poll;

use futures::FutureExt;
use futures::channel::oneshot;
use tidecache::future::{Cache, CompResult, Entry, Op};

use crate::{MINUTE, poll, timed};

/// Adds 1 to key 1, and calls `meanwhile` after the compute has read the entry.
fn add_one(cache: &Cache<u32, u32>, meanwhile: impl FnOnce()) -> CompResult<u32, u32> {
    let (go, may_go) = oneshot::channel();
    let mut adding = Box::pin(cache.entry(1).and_compute_with(async |old| {
        may_go.await.unwrap();
        Op::Put(old.map_or(0, Entry::into_value) + 1)
    }));
    assert!(poll(&mut adding).is_pending());
    meanwhile();
    go.send(()).unwrap();
    let Poll::Ready(result) = poll(&mut adding) else { panic!("the compute still waits") };
    result
}

#[test]
fn a_compute_reports_that_another_change_of_its_value_came_first() {
    let cache = Cache::new(10);
    let update = || _ = cache.update(&1, |count| *count += 10);
    let compute = || _ = cache.compute(1, |count| Op::Put(count.unwrap_or(0) + 10));
    for change in [&update as &dyn Fn(), &compute] {
        cache.insert(1, 0);
        assert!(matches!(add_one(&cache, change), CompResult::Unchanged(it) if *it.value() == 10));
        assert!(matches!(add_one(&cache, || {}), CompResult::ReplacedWith(_)));
        assert_eq!(cache.get(&1), Some(11));
    }
    let take = || _ = cache.take(&1);
    let remove = || _ = cache.compute(1, |_| Op::Remove);
    for change in [&take as &dyn Fn(), &remove] {
        cache.insert(1, 0);
        assert!(matches!(add_one(&cache, change), CompResult::StillNone(_)));
        assert_eq!(cache.get(&1), None);
    }
}

#[test]
fn a_compute_counts_as_earlier_than_an_insert_or_a_removal() {
    let cache = Cache::new(10);
    cache.insert(1, 0);
    let insert_and_update = || {
        cache.insert(1, 5);
        cache.update(&1, |count| *count += 10);
    };
    assert_eq!(add_one(&cache, insert_and_update).unwrap().into_value(), 1);
    assert_eq!(add_one(&cache, || _ = cache.remove(&1)).unwrap().into_value(), 16);
    assert_eq!(cache.get(&1), None);
}

#[test]
fn a_put_restarts_the_default_ttl_and_keeps_an_own_one() {
    let (cache, clock, _) = timed(|builder| builder);
    let seconds_left = || (cache.time_to_live(&1).unwrap().as_millis() + 500) / 1000;
    cache.insert(1, 0);
    add_one(&cache, || clock.advance(5));
    assert_eq!(seconds_left(), 60);
    cache.insert_with_ttl(1, 0, MINUTE / 2);
    add_one(&cache, || clock.advance(5));
    add_one(&cache, || clock.advance(5));
    assert_eq!(seconds_left(), 20);
    add_one(&cache, || _ = cache.touch(&1, MINUTE / 6));
    assert_eq!(seconds_left(), 10);
    clock.advance(10);
    let put = cache.entry(1).and_compute_with(|_| ready(Op::Put(7))).now_or_never();
    assert!(matches!(put, Some(CompResult::Inserted(_))));
    assert_eq!(seconds_left(), 60);
}

#[test]
fn a_put_keeps_the_tags_and_ttl_of_an_entry_that_is_evicted_meanwhile() {
    let (cache, _, _) = timed(|builder| builder.max_entries(1));
    cache.insert_tagged(1, 0, MINUTE / 2, &["rights"]);
    add_one(&cache, || {
        cache.insert_tagged(2, 0, MINUTE, &["other"]);
        assert_eq!(cache.peek(&1), None);
    });
    assert!(cache.time_to_live(&1).unwrap() <= MINUTE / 2);
    assert_eq!(cache.invalidate_tag("rights"), 1);
}

#[test]
fn a_put_is_stored_however_many_other_tags_are_invalidated() {
    let cache = Cache::new(10);
    cache.insert_tagged(1, 0, MINUTE, &["rights"]);
    add_one(&cache, || (0..10_001).for_each(|tag| _ = cache.invalidate_tag(&tag.to_string())));
    assert_eq!((cache.get(&1), cache.invalidate_tag("rights")), (Some(1), 1));
}

#[test]
fn a_nested_compute_keeps_tags_and_ttl_and_the_outer_one_reports_that_it_came_first() {
    let (cache, _, _) = timed(|builder| builder);
    cache.insert_tagged(1, 0, MINUTE / 2, &["rights"]);
    let outer = cache.entry(1).and_compute_with(async |_| {
        assert!(matches!(add_one(&cache, || {}), CompResult::ReplacedWith(_)));
        Op::Put(10)
    });
    assert!(matches!(outer.now_or_never(), Some(CompResult::Unchanged(it)) if *it.value() == 1));
    assert!(cache.time_to_live(&1).unwrap() <= MINUTE / 2);
    assert_eq!((cache.get(&1), cache.invalidate_tag("rights")), (Some(1), 1));
}
