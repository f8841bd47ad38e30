//! `stats`, `load_stats`, and when the closure of `try_get_or_load_with` runs.

use std::cell::Cell;
use std::future::{pending, ready};

use futures::FutureExt;
use futures::executor::block_on;
use tidecache::future::CacheBuilder;

use crate::{MINUTE, poll, timed};

#[test]
fn a_closure_runs_only_for_a_miss_or_a_refresh() {
    let (cache, clock, background) = timed(|builder| builder.stale_while_revalidate(MINUTE));
    let calls = Cell::new(0);
    let get = |result: Result<u32, ()>| {
        let loader = || {
            calls.update(|calls| calls + 1);
            ready(result)
        };
        (block_on(cache.try_get_or_load_with(&1, loader)).unwrap(), calls.get())
    };
    assert_eq!([get(Ok(1)), get(Ok(2))], [(1, 1), (1, 1)]);
    clock.advance(61);
    assert_eq!([get(Err(())), get(Ok(3))], [(1, 2), (1, 2)]);
    assert_eq!(background.run(), 1);
    assert_eq!((cache.load_stats().loads, cache.load_stats().load_errors), (2, 1));
    assert_eq!((get(Ok(4)), background.run(), get(Ok(5))), ((1, 3), 1, (4, 3)));
}

#[test]
fn load_stats_counts_each_loader_once_and_only_errors_as_failures() {
    let (cache, _, _) = timed(|builder| builder);
    let counts = || (cache.load_stats().loads, cache.load_stats().load_errors);
    let mut shared = [(); 3].map(|()| Box::pin(cache.get_with(1, pending())));
    assert!(shared.iter_mut().all(|call| poll(call).is_pending()));
    assert_eq!(counts(), (1, 0));
    cache.entry(2).or_optionally_insert_with(ready(None)).now_or_never();
    cache.compute(3, |_| tidecache::future::Op::Nop);
    assert_eq!(counts(), (2, 0));
    cache.entry(2).or_try_insert_with(ready(Err(()))).now_or_never();
    cache.try_get_with(2, ready(Err(()))).now_or_never();
    assert!(cache.try_get_or_insert_with(2, || Err(())).is_err());
    assert_eq!(counts(), (5, 3));
    cache.reset_stats();
    assert_eq!(counts(), (0, 0));
}

#[test]
fn load_stats_adds_up_the_loads_of_all_threads() {
    let cache = tidecache::sync::Cache::new(100);
    for key in 0..40 {
        std::thread::scope(|scope| _ = scope.spawn(|| cache.get_or_load(&key, || key)));
    }
    assert_eq!(cache.load_stats().loads, 40);
    cache.reset_stats();
    assert_eq!(cache.load_stats().loads, 0);
}

#[test]
fn each_async_call_counts_one_hit_or_one_miss() {
    type Options = fn(CacheBuilder<u32, u32>) -> CacheBuilder<u32, u32>;
    let variants: [(Options, _); 4] = [
        (|builder| builder, (2, 4)),
        (|builder| builder.time_to_idle(MINUTE), (2, 4)),
        (|builder| builder.refresh_ahead(0.5), (2, 4)),
        (|builder| builder.stale_while_revalidate(MINUTE), (3, 3)),
    ];
    for (options, hits_and_misses) in variants {
        let (cache, clock, _) = timed(options);
        // The keys are missing, fresh and expired.
        for seconds in [0, 40, 61] {
            clock.advance(seconds);
            block_on(cache.get_with(1, ready(1)));
            block_on(cache.entry(2).or_insert_with(ready(2)));
        }
        assert_eq!((cache.stats().hits, cache.stats().misses), hits_and_misses);
    }
}
