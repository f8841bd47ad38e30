//! Times the hits and the misses of each call apart, for the shared caches of tidecache,
//! `quick_cache` and moka. Prints a line of JSON for each case.
//!
//! Keys and values are `u64`s without a TTL. A hit draws evenly from a cache that is 70 % full, and
//! a miss has a new key, in a full cache. The caches take turns, as in `shared.rs`.

use futures::executor::block_on;

use crate::shared::{Contestant, Key, Keys, contestant, measure};

/// Returns the three contestants for this many entries, after inserting the first `keys` ids.
type Make = fn(entries: u64, keys: u64) -> [Contestant<u64>; 3];

/// Measures and prints all cases.
pub(crate) fn run(rounds: u64) {
    let calls: [(_, Make); 4] =
        [("get", get), ("insert", insert), ("blocking load", load), ("async load", async_load)];
    for entries in [1_000, 1_000_000] {
        let cached = entries * 7 / 10;
        let kinds = [("hit", cached, Keys::Hits(cached)), ("miss", entries, Keys::Misses(1.0))];
        for (call, make) in calls {
            for (kind, inserted, keys) in kinds {
                let all = make(entries, inserted);
                for threads in [1, 2] {
                    let speeds = measure(&all, keys, threads, rounds);
                    println!(
                        "{{\"call\":{call:?},\"kind\":{kind:?},\"entries\":{entries},\
                         \"threads\":{threads},\"rounds\":{speeds:?}}}"
                    );
                }
            }
        }
    }
}

type Ours = tidecache::future::Cache<u64, u64>;
type Quick = quick_cache::sync::Cache<u64, u64>;

fn filled(entries: u64, keys: u64) -> (Ours, Quick) {
    let (ours, quick) = (Ours::new(entries as usize), Quick::new(entries as usize));
    for key in (0..keys).map(u64::of) {
        ours.insert(key, 1);
        quick.insert(key, 1);
    }
    (ours, quick)
}

fn filled_moka(entries: u64, keys: u64) -> moka::sync::Cache<u64, u64> {
    let moka = moka::sync::Cache::new(entries);
    (0..keys).for_each(|id| moka.insert(u64::of(id), 1));
    moka
}

fn get(entries: u64, keys: u64) -> [Contestant<u64>; 3] {
    let ((ours, quick), moka) = (filled(entries, keys), filled_moka(entries, keys));
    [
        contestant(async move |key: &u64| ours.get(key).unwrap_or(1)),
        contestant(async move |key: &u64| quick.get(key).unwrap_or(1)),
        contestant(async move |key: &u64| moka.get(key).unwrap_or(1)),
    ]
}

fn insert(entries: u64, keys: u64) -> [Contestant<u64>; 3] {
    macro_rules! on {
        ($cache:ident) => {
            contestant(async move |key: &u64| {
                $cache.insert(*key, 1);
                1
            })
        };
    }
    let ((ours, quick), moka) = (filled(entries, keys), filled_moka(entries, keys));
    [on!(ours), on!(quick), on!(moka)]
}

fn load(entries: u64, keys: u64) -> [Contestant<u64>; 3] {
    let ((ours, quick), moka) = (filled(entries, keys), filled_moka(entries, keys));
    let ours = tidecache::sync::Cache::clone(&ours);
    [
        contestant(async move |key: &u64| ours.get_or_load(key, || 1)),
        contestant(async move |key: &u64| {
            let Ok(value) = quick.get_or_insert_with(key, || Ok::<_, !>(1));
            value
        }),
        contestant(async move |key: &u64| moka.get_with_by_ref(key, || 1)),
    ]
}

fn async_load(entries: u64, keys: u64) -> [Contestant<u64>; 3] {
    let ((ours, quick), moka) = (filled(entries, keys), moka::future::Cache::new(entries));
    (0..keys).for_each(|id| block_on(moka.insert(u64::of(id), 1)));
    [
        contestant(async move |key: &u64| ours.get_or_load(key, async { 1 }).await),
        contestant(async move |key: &u64| {
            let Ok(value) = quick.get_or_insert_async(key, async { Ok::<_, !>(1) }).await;
            value
        }),
        contestant(async move |key: &u64| moka.get_with_by_ref(key, async { 1 }).await),
    ]
}
