//! Weights, lifetimes, limits of zero, and the removal of expired entries.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tidecache::sync::{Cache, CacheBuilder, Loaded};
use tidecache::{ManualClock, RemovalReason};

use super::{SECOND, next};

fn on_clock(builder: CacheBuilder<u64, u64>) -> (Cache<u64, u64>, ManualClock) {
    let clock = ManualClock::new();
    (builder.clock(clock.clone()).build().unwrap(), clock)
}

fn weighed(max_weight: u64) -> CacheBuilder<u64, u64> {
    Cache::builder().max_weight(max_weight).weigher(|_, weight| *weight)
}

#[test]
fn of_entries_that_are_used_equally_often_the_heavy_ones_are_evicted() {
    // The limit is twice the weight of the 1,800 light entries. Each of the 200 heavy entries
    // weighs as much as 100 light ones.
    let (cache, mut seed) = (weighed(3_600).build().unwrap(), 1);
    for round in 0..40_000 {
        if round == 20_000 {
            cache.reset_stats();
        }
        let key = next(&mut seed) % 2_000;
        cache.get_or_insert_with(key, || if key.is_multiple_of(10) { 100 } else { 1 });
    }
    let hit_rate = cache.stats().hit_rate();
    assert!(hit_rate > 0.6, "{hit_rate}; without regard to weight it is 0.17");
}

#[test]
fn an_entry_that_has_become_heavy_is_the_next_victim() {
    const HEAVY: u64 = 1 << 40;
    type Write = fn(&Cache<u64, u64>, u64);
    let writes: [Write; 3] = [
        |cache, key| _ = cache.insert(key, HEAVY),
        |cache, key| _ = cache.update(&key, |weight| *weight = HEAVY),
        |cache, key| _ = (cache.remove(&key), cache.insert(key, HEAVY)),
    ];
    for (at, write) in writes.iter().enumerate() {
        // So few entries that each search for a victim covers them all.
        let cache = weighed(2 * HEAVY).build().unwrap();
        (0..40).for_each(|key| _ = cache.insert(key, 1));
        for key in 0..20 {
            write(&cache, key);
            cache.insert(100, HEAVY);
            cache.remove(&100);
            assert!(!cache.contains(&key), "write {at}, key {key}");
            assert_eq!(cache.weight(), 39 - key, "write {at}: no light entry is evicted");
        }
    }
}

#[test]
fn a_size_or_a_lifetime_of_zero_holds_nothing() {
    let build = |builder: CacheBuilder<u64, u64>| builder.build().unwrap();
    let resized = |resize: fn(&Cache<u64, u64>)| {
        let cache = build(weighed(10));
        cache.insert(1, 0);
        resize(&cache);
        cache
    };
    let caches = [
        Cache::new(0),
        Cache::with_capacity(0),
        build(Cache::builder().max_entries(0)),
        build(weighed(0)),
        build(Cache::builder().default_ttl(Duration::ZERO)),
        build(Cache::builder().time_to_idle(Duration::ZERO)),
        build(Cache::builder().expire_after(|_, _| Duration::ZERO)),
        resized(|cache| cache.resize(0).unwrap()),
        resized(|cache| cache.resize_weight(0).unwrap()),
    ];
    for (at, cache) in caches.iter().enumerate() {
        assert!(!cache.insert(2, 0), "cache {at}");
        assert_eq!([0, 1].map(|value| cache.get_or_insert_with(3, || value)), [0, 1], "cache {at}");
        assert_eq!((cache.entry_count(), cache.weight()), (0, 0), "cache {at}");
    }
    caches[0].resize(1).unwrap();
    assert!(caches[0].insert(1, 1) && caches[0].touch(&1, Duration::ZERO));
    assert_eq!(caches[0].entry_count(), 0);
}

#[test]
fn a_cache_that_is_only_read_frees_expired_entries_and_reports_them() {
    let reported = Arc::new(AtomicUsize::new(0));
    let count = reported.clone();
    let (cache, clock) = on_clock(Cache::builder().on_removal(move |_, _, reason| {
        count.fetch_add(usize::from(reason == RemovalReason::Expired), SeqCst);
    }));
    for key in 0..10_000 {
        cache.insert_with_ttl(key, key, SECOND);
    }
    clock.advance(2 * SECOND);
    assert_eq!(cache.entry_count(), 10_000, "counting frees nothing");
    cache.get(&u64::MAX);
    assert!(cache.entry_count() > 5_000, "one read does a small part of the work");
    for _ in 0..20 {
        cache.get(&u64::MAX);
    }
    assert_eq!((cache.entry_count(), reported.load(SeqCst)), (0, 10_000));
}

#[test]
fn a_listener_that_reads_the_cache_is_not_called_from_within_itself() {
    let (handle, inside) = (Arc::new(OnceLock::<Cache<u64, u64>>::new()), Mutex::new(()));
    let same = Arc::downgrade(&handle);
    let (cache, clock) = on_clock(Cache::builder().on_removal(move |_, _, _| {
        let _inside = inside.try_lock().expect("no other call of the listener runs");
        same.upgrade().unwrap().get().unwrap().get(&u64::MAX);
    }));
    handle.set(cache.clone()).unwrap();
    for key in 0..3_000 {
        cache.insert_with_ttl(key, key, SECOND);
    }
    clock.advance(2 * SECOND);
    cache.get(&u64::MAX);
    assert!(cache.entry_count() < 3_000);
}

#[test]
fn an_entry_expires_when_it_is_idle_or_when_its_lifetime_ends() {
    let (cache, clock) =
        on_clock(Cache::builder().default_ttl(10 * SECOND).time_to_idle(3 * SECOND));
    let [used, peeked, rewritten] = [1, 2, 3];
    for key in [used, peeked, rewritten] {
        cache.insert(key, 0);
    }
    for seconds in [2, 4, 6, 8, 10] {
        clock.advance(2 * SECOND);
        assert_eq!(cache.get(&used).is_some(), seconds < 10);
        assert_eq!(cache.peek(&peeked).is_some(), seconds < 3);
        assert_eq!(cache.get(&rewritten), Some(0));
        cache.insert(rewritten, 0);
    }
    cache.insert_with_ttl(4, 0, Duration::MAX);
    cache.touch(&rewritten, 60 * SECOND);
    clock.advance(3 * SECOND);
    assert_eq!(cache.len(), 0, "the time to idle holds for every lifetime");
}

#[test]
fn expire_after_sets_the_ttl_unless_the_call_passes_one() {
    let builder = Cache::builder().default_ttl(60 * SECOND);
    let (cache, _clock) =
        on_clock(builder.expire_after(|key, value| Duration::from_secs(key + value)));
    cache.insert(1, 4);
    cache.get_or_insert_with(2, || 5);
    cache.insert(3, 1_000);
    cache.insert_with_ttl(4, 0, 90 * SECOND);
    cache.get_or_load_entry(&5, || Loaded::new(0).ttl(80 * SECOND));
    let seconds = |key| cache.time_to_live(&key).unwrap().as_secs_f64().round() as u64;
    assert_eq!([1, 2, 3, 4, 5].map(seconds), [5, 7, 60, 90, 80]);
}
