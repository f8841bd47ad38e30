//! Threads that share a cache, under many schedules: shuttle decides who goes on at each lock and
//! each atomic word.
//!
//! What the threads saw of a key must have an order in which one after the other could have seen
//! it, with each call between its beginning and its end: the cache is linearisable (Herlihy and
//! Wing, 1990).

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use shuttle::rand::{Rng, thread_rng};
use shuttle::thread;
use tidecache::sync::Cache;

/// What a call did to its key, or what it saw.
#[derive(Debug, Clone, Copy)]
enum Did {
    Put(u32),
    Remove,
    Saw(Option<u32>),
}

/// A call between two ticks of a clock that all threads move.
#[derive(Debug, Clone, Copy)]
struct Call {
    key: u32,
    begun: usize,
    ended: usize,
    did: Did,
}

/// Whether some order of the calls of one key explains them.
fn is_linear(calls: &[Call]) -> bool {
    /// Whether there is one from here on: `done` says which calls were, `value` what they left.
    fn go(
        calls: &[Call],
        done: u32,
        value: Option<u32>,
        seen: &mut HashSet<(u32, Option<u32>)>,
    ) -> bool {
        if done.count_ones() as usize == calls.len() {
            return true;
        }
        if !seen.insert((done, value)) {
            return false;
        }
        let left = || calls.iter().enumerate().filter(|(at, _)| done >> at & 1 == 0);
        let first_end = left().map(|(_, call)| call.ended).min().unwrap_or(usize::MAX);
        left().filter(|(_, call)| call.begun <= first_end).any(|(at, call)| {
            let next = match call.did {
                Did::Put(new) => Some(new),
                Did::Remove => None,
                Did::Saw(found) if found == value => value,
                Did::Saw(_) => return false,
            };
            go(calls, done | 1 << at, next, seen)
        })
    }
    go(calls, 0, None, &mut HashSet::new())
}

/// Three threads put, remove, load and read a few keys.
fn crowd(cache: &Cache<u32, u32>, keys: u32, steps: u32) {
    let clock = Arc::new(AtomicUsize::new(0));
    let threads: Vec<_> = (1..=3)
        .map(|me| {
            let (cache, clock) = (cache.clone(), clock.clone());
            thread::spawn(move || {
                let call = |step: u32| {
                    let (key, version) = (thread_rng().gen_range(0..keys), me * 1_000 + step);
                    let begun = clock.fetch_add(1, SeqCst);
                    let did = match thread_rng().gen_range(0..5) {
                        0 | 1 => {
                            cache.insert(key, version);
                            Did::Put(version)
                        }
                        2 => {
                            cache.remove(&key);
                            Did::Remove
                        }
                        _ => Did::Saw(cache.get(&key)),
                    };
                    Call { key, begun, ended: clock.fetch_add(1, SeqCst), did }
                };
                (0..steps).map(call).collect::<Vec<_>>()
            })
        })
        .collect();
    let calls: Vec<Call> = threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect();
    for key in 0..keys {
        let own: Vec<Call> = calls.iter().copied().filter(|call| call.key == key).collect();
        assert!(is_linear(&own), "{own:#?}");
    }
}

#[test]
fn each_key_is_linearisable() {
    shuttle::check_random(|| crowd(&Cache::new(100), 2, 5), 1_000);
}

#[test]
fn each_key_is_linearisable_while_the_table_grows() {
    let grows = || {
        let cache = Cache::builder().build().unwrap();
        // The table has four sets for 14 entries each: the next ones want more.
        for key in 0..55 {
            cache.insert(1_000 + key, 0);
        }
        crowd(&cache, 4, 5);
        assert!((0..55).all(|key| cache.contains(&(1_000 + key))), "nothing is lost");
    };
    shuttle::check_random(grows, 500);
}

#[test]
fn a_key_is_loaded_once_and_never_over_a_newer_value() {
    let loads = || {
        let cache = Cache::<u32, u32>::new(10);
        let source = Arc::new(AtomicUsize::new(1));
        let runs = Arc::new(AtomicUsize::new(0));
        let readers = [(); 2].map(|()| {
            let (cache, source, runs) = (cache.clone(), source.clone(), runs.clone());
            thread::spawn(move || {
                cache.get_or_insert_with(7, || {
                    runs.fetch_add(1, SeqCst);
                    let read = source.load(SeqCst) as u32;
                    thread::yield_now();
                    read
                })
            })
        });
        let (others, changed) = (cache.clone(), source.clone());
        let is_written = thread_rng().r#gen();
        let writer = thread::spawn(move || {
            changed.store(2, SeqCst);
            if is_written {
                _ = others.insert(7, 2)
            } else {
                _ = others.remove(&7)
            }
            others.get(&7)
        });
        for reader in readers {
            reader.join().unwrap();
        }
        let after = writer.join().unwrap();
        assert!(runs.load(SeqCst) <= 2, "one before the change, one after it");
        assert_ne!(after, Some(1), "what was read before the change is not found after it");
        assert_ne!(cache.get(&7), Some(1), "nor stored later");
    };
    shuttle::check_random(loads, 1_500);
}

#[test]
fn of_all_who_miss_a_key_one_loads_it() {
    let loads = || {
        let (cache, runs) = (Cache::<u32, u32>::new(10), Arc::new(AtomicUsize::new(0)));
        let readers = [(); 3].map(|()| {
            let (cache, runs) = (cache.clone(), runs.clone());
            thread::spawn(move || cache.get_or_insert_with(7, || runs.fetch_add(1, SeqCst) as u32))
        });
        assert_eq!(readers.map(|reader| reader.join().unwrap()), [0; 3]);
    };
    shuttle::check_random(loads, 1_000);
}

#[test]
fn the_checker_finds_a_value_that_comes_back() {
    let call = |at: usize, did| Call { key: 0, begun: 2 * at, ended: 2 * at + 1, did };
    let [one, two] = [call(0, Did::Put(1)), call(1, Did::Put(2))];
    assert!(is_linear(&[one, two, call(2, Did::Saw(Some(2)))]));
    assert!(!is_linear(&[one, two, call(2, Did::Saw(Some(1)))]));
}
