//! Compares `sync::Cache` and `future::Cache` with `quick_cache` and moka. Prints a line of JSON
//! for each case.
//!
//! Each cache has its default hasher and a capacity of 100,000 entries, and is full and warm. In a
//! round, all three get the same new requests, one cache after the other. The order rotates each
//! round. Loaders return immediately. `quick_cache` has no TTL, even when the others have one.

use std::hash::Hash;
use std::sync::Barrier;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use futures::executor::block_on;

use crate::load::{fraction, mix, zipf};

pub(crate) const CAPACITY: usize = 100_000;
const TTL: Duration = Duration::from_secs(300);
/// A measurement ends when one thread has made this many requests, or after `LIMIT`.
const REQUESTS: u64 = 500_000;
const LIMIT: Duration = Duration::from_millis(60);

/// A type of keys.
pub(crate) trait Key: Hash + Eq + Clone + Send + Sync + 'static {
    const NAME: &str;
    fn of(id: u64) -> Self;
}

impl Key for u64 {
    const NAME: &str = "u64";
    fn of(id: u64) -> Self {
        mix(id)
    }
}

impl Key for String {
    const NAME: &str = "String";
    fn of(id: u64) -> Self {
        format!("user:{:016x}", mix(id))
    }
}

/// The distribution of the requested keys.
#[derive(Clone, Copy)]
pub(crate) enum Keys {
    /// Zipf's law over a million keys: about a third are misses.
    Zipf,
    /// This fraction of the requests is for new keys, and the rest for 20,000 hot keys.
    Misses(f64),
    /// Each of the first ids, up to this one, is equally likely.
    Hits(u64),
}

impl Keys {
    /// Returns the requests of one thread. Each `series` has different new keys.
    pub(crate) fn draw<K: Key>(self, series: u64, count: u64) -> Vec<K> {
        let id = |serial| match self {
            Self::Zipf => zipf(fraction(serial), 1e6),
            Self::Misses(part) if fraction(serial) < part => serial,
            Self::Misses(_) => mix(!serial) % 20_000,
            Self::Hits(ids) => mix(serial) % ids,
        };
        (0..count).map(|at| K::of(id((series + 1) << 32 | at))).collect()
    }
}

/// Runs each thread's requests up to a time limit, and returns the calls per second.
pub(crate) type Contestant<K> = Box<dyn Fn(&[Vec<K>], Duration) -> f64>;

/// Wraps `call` as a contestant. Blocking caches never yield, so their `await` is a plain call.
pub(crate) fn contestant<K: Key>(call: impl AsyncFn(&K) -> u64 + Sync + 'static) -> Contestant<K> {
    Box::new(move |requests, limit| {
        let (gate, has_ended) = (Barrier::new(requests.len()), AtomicBool::new(false));
        let work = async |keys: &[K]| {
            gate.wait();
            let (start, mut done) = (Instant::now(), 0);
            for chunk in keys.chunks(2_048) {
                for key in chunk {
                    done += call(key).await;
                }
                if has_ended.load(Relaxed) || start.elapsed() > limit {
                    break;
                }
            }
            has_ended.store(true, Relaxed);
            done as f64 / start.elapsed().as_secs_f64()
        };
        thread::scope(|scope| {
            let work = &work;
            let threads: Vec<_> =
                requests.iter().map(|keys| scope.spawn(move || block_on(work(keys)))).collect();
            threads.into_iter().map(|thread| thread.join().expect("no call panics")).sum()
        })
    })
}

/// Returns caches of tidecache, `quick_cache` and moka; `$kind` is `sync` or `future`.
macro_rules! caches {
    ($kind:ident, $ttl:expr) => {{
        let ours = tidecache::$kind::Cache::<K, u64>::builder().max_entries(CAPACITY);
        let moka = moka::$kind::Cache::<K, u64>::builder().max_capacity(CAPACITY as u64);
        let (ours, moka) =
            if $ttl { (ours.default_ttl(TTL), moka.time_to_live(TTL)) } else { (ours, moka) };
        let quick = quick_cache::sync::Cache::<K, u64>::new(CAPACITY);
        (ours.build().expect("the options are valid"), quick, moka.build())
    }};
}

fn get_and_insert<K: Key>(has_ttl: bool) -> [Contestant<K>; 3] {
    macro_rules! on {
        ($cache:ident) => {
            contestant(async move |key: &K| {
                $cache.get(key).unwrap_or_else(|| {
                    $cache.insert(key.clone(), 1);
                    1
                })
            })
        };
    }
    let (ours, quick, moka) = caches!(sync, has_ttl);
    [on!(ours), on!(quick), on!(moka)]
}

fn blocking_load<K: Key>(has_ttl: bool) -> [Contestant<K>; 3] {
    let (ours, quick, moka) = caches!(sync, has_ttl);
    [
        contestant(async move |key: &K| ours.get_or_load(key, || 1)),
        contestant(async move |key: &K| {
            let Ok(value) = quick.get_or_insert_with(key, || Ok::<_, !>(1));
            value
        }),
        contestant(async move |key: &K| moka.get_with_by_ref(key, || 1)),
    ]
}

fn async_load<K: Key>(has_ttl: bool) -> [Contestant<K>; 3] {
    let (ours, quick, moka) = caches!(future, has_ttl);
    [
        contestant(async move |key: &K| ours.get_or_load(key, async { 1 }).await),
        contestant(async move |key: &K| {
            let Ok(value) = quick.get_or_insert_async(key, async { Ok::<_, !>(1) }).await;
            value
        }),
        contestant(async move |key: &K| moka.get_with_by_ref(key, async { 1 }).await),
    ]
}

/// Measures and prints all cases.
pub(crate) fn run(rounds: u64) {
    for has_ttl in [false, true] {
        run_cases::<u64>(has_ttl, rounds);
        run_cases::<String>(has_ttl, rounds);
    }
}

fn run_cases<K: Key>(has_ttl: bool, rounds: u64) {
    type Make<K> = fn(bool) -> [Contestant<K>; 3];
    let cases: [(_, Make<K>, _, _); 4] = [
        ("get and insert", get_and_insert, "Zipf", Keys::Zipf),
        ("blocking load", blocking_load, "10 % misses", Keys::Misses(0.1)),
        ("blocking load", blocking_load, "50 % misses", Keys::Misses(0.5)),
        ("async load", async_load, "Zipf", Keys::Zipf),
    ];
    for (call, make, requests, keys) in cases {
        let all = make(has_ttl);
        for warm_up in [Keys::Misses(1.0).draw(0, CAPACITY as u64), keys.draw(1, 300_000)] {
            for contestant in &all {
                contestant(std::slice::from_ref(&warm_up), Duration::MAX);
            }
        }
        for threads in [1, 2] {
            let (speeds, key) = (measure(&all, keys, threads, rounds), K::NAME);
            println!(
                "{{\"call\":{call:?},\"requests\":{requests:?},\"key\":{key:?},\
                 \"threads\":{threads},\"hasTtl\":{has_ttl},\"rounds\":{speeds:?}}}"
            );
        }
    }
}

/// Returns each contestant's calls per second in each round. Series 0 and 1 are left for warm-up.
pub(crate) fn measure<K: Key>(
    all: &[Contestant<K>; 3],
    keys: Keys,
    threads: u64,
    rounds: u64,
) -> Vec<[f64; 3]> {
    let round = |round: u64| {
        let series = |thread| keys.draw(2 + (round * 2 + threads) * 2 + thread, REQUESTS);
        let requests: Vec<Vec<K>> = (0..threads).map(series).collect();
        let mut speeds = [0.0; 3];
        for who in (round..round + 3).map(|turn| turn as usize % 3) {
            speeds[who] = all[who](&requests, LIMIT).round();
        }
        speeds
    };
    (0..rounds).map(round).collect()
}
