//! Threads race loads against removals in a cache with a weight limit.

use std::thread;

use tidecache::sync::Cache;

use crate::hangs::without_hanging;

const MAX_WEIGHT: u64 = 625;

fn weighted() -> Cache<u64, u64> {
    Cache::builder().max_weight(MAX_WEIGHT).weigher(|_: &u64, value: &u64| *value).build().unwrap()
}

#[test]
fn weight_is_the_sum_of_the_entries_after_loads_and_removals_have_raced() {
    without_hanging("an insert that waits for leaked capacity", || {
        let cache = weighted();
        let work = |thread: u64| {
            for step in 0..8_000 {
                let (key, weight) = ((step * 7919 + thread) % 211, 1 + step % 60);
                match step % 5 {
                    0 => _ = cache.remove(&key),
                    1 => _ = cache.insert(key, weight),
                    _ => _ = cache.get_or_insert_with(key, || weight),
                }
            }
        };
        thread::scope(|scope| (0..6).for_each(|thread| _ = scope.spawn(move || work(thread))));
        assert_eq!(cache.weight(), cache.iter().map(|(_, weight)| weight).sum::<u64>());
        assert!(cache.insert(0, MAX_WEIGHT), "the whole capacity is usable");
    });
}
