//! Hit ratios with a weigher, beside `quick_cache` and moka: a line of JSON for each case.
//!
//! A miss inserts. A key's weight does not depend on how popular it is. Without files of requests,
//! each a key of 32 bits in little-endian order, it generates four workloads.

use std::collections::HashSet;
use std::fs;

use crate::load::{fraction, zipf};

const REQUESTS: u64 = 150_000;

/// The least and the greatest weight; the logarithms between them are equally likely.
const WEIGHTS: [(&str, f64, f64); 2] = [("1 to 4 kB", 1e3, 4e3), ("100 B to 100 kB", 1e2, 1e5)];

#[derive(Clone)]
struct ValueIsWeight;

impl quick_cache::Weighter<u64, u32> for ValueIsWeight {
    fn weight(&self, _: &u64, weight: &u32) -> u64 {
        u64::from(*weight)
    }
}

/// Measures and prints all cases.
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
            let ours = tidecache::sync::Cache::builder().max_weight(room);
            let ours = ours.weigher(|_, weight: &u32| u64::from(*weight)).build();
            let ours = ours.expect("it has a weigher");
            let entries = distinct.len() * percent as usize / 100;
            let quick = quick_cache::sync::Cache::with_weighter(entries, room, ValueIsWeight);
            let moka = moka::sync::Cache::builder().max_capacity(room);
            let moka = moka.weigher(|_, weight| *weight).build();
            // The part of the requests that hit, and their part of the requested weight.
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
            // Otherwise moka holds more than it may for a while.
            let ratios = [ratios!(ours), ratios!(quick), ratios!(moka, moka.run_pending_tasks())];
            println!(
                "{{\"requests\":{name:?},\"weights\":{weights:?},\"percent\":{percent},\
                 \"ratios\":{ratios:?}}}"
            );
        }
    }
}
