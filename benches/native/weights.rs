//! Compares hit ratios and speed with a weigher against `quick_cache` and moka. Prints a line of
//! JSON for each case.
//!
//! A miss inserts the key. A key's weight does not depend on its popularity. Trace files hold one
//! little-endian 32-bit key per request. Without such files, it generates four workloads.

use std::collections::HashSet;
use std::fs;

use crate::load::{fraction, zipf};
use crate::shared::{CAPACITY, Keys, contestant, measure};

const REQUESTS: u64 = 150_000;

/// The ranges of the weights. Within a range, the distribution is log-uniform.
const WEIGHTS: [(&str, f64, f64); 2] = [("1 to 4 kB", 1e3, 4e3), ("100 B to 100 kB", 1e2, 1e5)];

#[derive(Clone)]
struct ValueIsWeight;

impl quick_cache::Weighter<u64, u32> for ValueIsWeight {
    fn weight(&self, _: &u64, weight: &u32) -> u64 {
        u64::from(*weight)
    }
}

type Caches = (
    tidecache::sync::Cache<u64, u32>,
    quick_cache::sync::Cache<u64, u32, ValueIsWeight>,
    moka::sync::Cache<u64, u32>,
);

/// Returns caches with a maximum weight of `room`. `entries` estimates how many entries fit.
fn caches(entries: usize, room: u64) -> Caches {
    let ours = tidecache::sync::Cache::builder().max_weight(room);
    let ours = ours.weigher(|_, weight: &u32| u64::from(*weight)).build();
    let quick = quick_cache::sync::Cache::with_weighter(entries, room, ValueIsWeight);
    let moka = moka::sync::Cache::builder().max_capacity(room);
    (ours.expect("it has a weigher"), quick, moka.weigher(|_, weight| *weight).build())
}

/// Measures and prints the case "get and insert" of `shared.rs` with a weigher, and its hit ratios.
pub(crate) fn run_speeds(rounds: u64) {
    let warm_up: Vec<u64> = Keys::Zipf.draw(0, 1_500_000);
    let counted: Vec<u64> = Keys::Zipf.draw(1, 300_000);
    for (weights, least, most) in WEIGHTS {
        // Use a lookup table, since computing a weight would take about as long as a cache call.
        let table: [u32; 256] =
            std::array::from_fn(|at| (least * (most / least).powf(at as f64 / 255.0)) as u32);
        let mean = u64::from(table.iter().sum::<u32>()) / table.len() as u64;
        let (ours, quick, moka) = caches(CAPACITY, CAPACITY as u64 * mean);
        let mut hit_ratios = Vec::new();
        macro_rules! warmed {
            ($cache:ident) => {{
                let request = move |key: u64| {
                    let is_hit = $cache.get(&key).is_some();
                    if !is_hit {
                        $cache.insert(key, table[key as usize % table.len()]);
                    }
                    is_hit
                };
                let count_hits = |keys: &[u64]| keys.iter().filter(|&&key| request(key)).count();
                count_hits(&warm_up);
                hit_ratios.push(count_hits(&counted) as f64 / counted.len() as f64);
                contestant(async move |&key: &u64| {
                    request(key);
                    1
                })
            }};
        }
        let all = [warmed!(ours), warmed!(quick), warmed!(moka)];
        for threads in [1, 2] {
            let speeds = measure(&all, Keys::Zipf, threads, rounds);
            println!(
                "{{\"weights\":{weights:?},\"threads\":{threads},\"hitRatios\":{hit_ratios:?},\
                 \"rounds\":{speeds:?}}}"
            );
        }
    }
}

/// Measures and prints the hit ratios of all workloads.
pub(crate) fn run(files: &[String]) {
    for file in files {
        let bytes = fs::read(file).expect("the file of requests can be read");
        let key = |&key| u64::from(u32::from_le_bytes(key));
        run_cases(file, &bytes.as_chunks().0.iter().map(key).collect::<Vec<_>>());
    }
    if !files.is_empty() {
        return;
    }
    let popular = |at| zipf(fraction(at), 5e4);
    let generate = |name, key: &dyn Fn(u64) -> u64| {
        run_cases(name, &(0..REQUESTS).map(key).collect::<Vec<_>>());
    };
    generate("Zipf", &popular);
    generate("drift", &|at| popular(at) + at / 15_000 * 300);
    generate("scans", &|at| if at % 10_000 < 3_000 { 1 << 32 | at } else { popular(at) });
    generate("loop", &|at| at % 5_000);
}

fn run_cases(name: &str, keys: &[u64]) {
    let distinct: HashSet<u64> = keys.iter().copied().collect();
    for (weights, least, most) in WEIGHTS {
        let weigh = |key: u64| (least * (most / least).powf(fraction(!key))) as u32;
        let total: u64 = distinct.iter().map(|&key| u64::from(weigh(key))).sum();
        for percent in [2, 20] {
            let room = total * percent / 100;
            let (ours, quick, moka) = caches(distinct.len() * percent as usize / 100, room);
            // Computes the hit ratio by requests, and by requested weight.
            macro_rules! ratios {
                ($cache:ident $(, $after_insert:expr)?) => {{
                    let (mut hits, mut all) = ([0.0; 2], [0.0; 2]);
                    for &key in keys {
                        let weight = weigh(key);
                        all = [all[0] + 1.0, all[1] + f64::from(weight)];
                        if $cache.get(&key).is_some() {
                            hits = [hits[0] + 1.0, hits[1] + f64::from(weight)];
                        } else {
                            $cache.insert(key, weight);
                            $($after_insert;)?
                        }
                    }
                    [hits[0] / all[0], hits[1] / all[1]]
                }};
            }
            // Without `run_pending_tasks`, moka would exceed its capacity for a while.
            let ratios = [ratios!(ours), ratios!(quick), ratios!(moka, moka.run_pending_tasks())];
            println!(
                "{{\"requests\":{name:?},\"weights\":{weights:?},\"percent\":{percent},\
                 \"ratios\":{ratios:?}}}"
            );
        }
    }
}
