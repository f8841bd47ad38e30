//! Measures one case of one cache, and prints a line of JSON:
//! `native WHO OPERATION ENTRIES MILLISECONDS`.
//!
//! `cargo xtask bench --only native` (benches/js/native/part.mjs) runs it in a new process for each
//! contestant, in alternating rounds. A harness that measures one contestant after the other, such
//! as Criterion, would compare them under different machine load.
//!
//! *hit* reads cached keys. *mix* reads four times as many keys as fit, and inserts after a miss.
//! Both use a Zipf distribution with exponent 0.99. *evict* inserts new keys into a full cache.
//! *sweep* times consecutive `advance` calls over 30 simulated days, in microseconds.
//!
//! `native shared ROUNDS`, `native calls ROUNDS`, `native weigher ROUNDS` and
//! `native weights [FILE...]` measure the thread-safe caches.

mod calls;
mod clock;
mod contestant;
mod load;
mod shared;
mod sweep;
mod weights;

use std::time::{Duration, Instant};

use contestant::Contestant;
use load::Load;

fn main() {
    let words: Vec<String> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    match &words[..] {
        [part, rounds] if part == "shared" => return shared::run(rounds.parse().expect("rounds")),
        [part, rounds] if part == "calls" => return calls::run(rounds.parse().expect("rounds")),
        [part, rounds] if part == "weigher" => {
            return weights::run_speeds(rounds.parse().expect("rounds"));
        }
        [part, files @ ..] if part == "weights" => return weights::run(files),
        _ => {}
    }
    let [who, operation, entries, milliseconds] = &words[..] else {
        // `cargo bench` and `cargo test --benches` pass no further arguments.
        println!("native WHO OPERATION ENTRIES MILLISECONDS; see cargo xtask bench --only native");
        return;
    };
    let entries: u64 = entries.parse().expect("a number of entries");
    let time = Duration::from_millis(milliseconds.parse().expect("milliseconds"));
    if operation == "sweep" {
        sweep::run(entries);
        return;
    }
    contestant::with(who, entries as usize, Measure { operation, entries, time });
}

/// Measures whichever contestant it is given.
struct Measure<'a> {
    operation: &'a str,
    entries: u64,
    time: Duration,
}

impl contestant::Visitor for Measure<'_> {
    fn visit(self, mut cache: impl Contestant) {
        let mut load = Load::new(self.operation, self.entries);
        for number in 0..self.entries {
            cache.set(load::key(number), number);
        }
        for _ in 0..(3 * self.entries).max(400_000) / load::BATCH as u64 {
            run(self.operation, &mut cache, load.next());
        }
        let (mut operations, mut hits) = (0, 0);
        let (mut cpu, mut wall) = (Duration::ZERO, Duration::ZERO);
        while wall < self.time {
            let keys = load.next();
            let (cpu_start, start) = (clock::cpu(), Instant::now());
            hits += run(self.operation, &mut cache, keys);
            wall += start.elapsed();
            cpu += clock::cpu().saturating_sub(cpu_start);
            operations += keys.len() as u64;
        }
        let per = |nanoseconds: f64| nanoseconds / operations as f64;
        println!(
            "{{\"cpuNs\":{:.3},\"wallNs\":{:.3},\"hitRatio\":{:.6}}}",
            per(cpu.as_nanos() as f64),
            per(wall.as_nanos() as f64),
            hits as f64 / operations as f64,
        );
    }
}

/// Does one batch of operations and returns the hits.
fn run(operation: &str, cache: &mut impl Contestant, keys: &[u64]) -> u64 {
    let mut hits = 0;
    match operation {
        "hit" => {
            for &key in keys {
                hits += u64::from(cache.get(key));
            }
        }
        "mix" => {
            for &key in keys {
                if cache.get(key) {
                    hits += 1;
                } else {
                    cache.set(key, key);
                }
            }
        }
        _ => {
            for &key in keys {
                cache.set(key, key);
            }
        }
    }
    hits
}
