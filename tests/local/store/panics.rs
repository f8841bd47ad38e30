//! Panic safety: the cache stays consistent if user code panics in the middle of an operation.

use std::cell::Cell;
use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use crate::search::amount;
use tidecache::{CacheBuilder, ManualClock, PolicyKind};

thread_local! {
    /// A countdown of hashes and drops: the one that takes it from 1 to 0 panics. At 0, none
    /// panics.
    static FUSE: Cell<u32> = const { Cell::new(0) };
}

fn burn() {
    let left = FUSE.get();
    FUSE.set(left.saturating_sub(1));
    assert!(left != 1, "the user's bug");
}

#[derive(Debug, PartialEq, Eq)]
struct Key(u32);

impl Hash for Key {
    fn hash<H: Hasher>(&self, state: &mut H) {
        burn();
        self.0.hash(state);
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Value(u32);

impl Drop for Value {
    fn drop(&mut self) {
        burn();
    }
}

/// Runs `act`, and makes its `fuse`-th hash or drop panic. Returns whether `act` panicked.
fn panics(fuse: u32, act: impl FnOnce()) -> bool {
    FUSE.set(fuse);
    let did = catch_unwind(AssertUnwindSafe(act)).is_err();
    FUSE.set(0);
    did
}

/// Wherever the panic occurs, every entry that the cache lists can be found, and the cache keeps
/// working.
#[test]
fn the_cache_stays_valid_after_a_panic_in_hash_or_drop() {
    for kind in PolicyKind::ALL {
        for fuse in 1..12 {
            let clock = ManualClock::new();
            let builder = CacheBuilder::new().policy(kind).max_entries(40);
            let mut cache = builder.build_with_clock(clock.clone()).unwrap();
            let mut count = 0;
            for number in 0..amount(250_u32, 2_000) {
                let (key, ttl) =
                    (Key(number * 7 % 90), Duration::from_millis(1 + u64::from(number % 60)));
                count += u32::from(panics(fuse, || match number % 8 {
                    0 => drop(cache.take(&key)),
                    1 => drop(cache.remove(&key)),
                    2 => drop(cache.get(&key).is_some()),
                    _ => drop(cache.insert_with_ttl(key, Value(number), ttl)),
                }));
                cache.validate();
                assert_eq!(
                    cache.iter().filter(|(key, _)| cache.contains(key)).count(),
                    cache.len()
                );
                if number % 50 == 0 {
                    clock.advance(Duration::from_millis(30));
                }
            }
            assert!(count > 0 || fuse > 3, "{kind:?}: nothing panicked");
        }
    }
}

/// The insert first removes its own key's expired entry, and then reuses the slot of another
/// expired entry.
#[test]
fn the_cache_stays_valid_after_a_panic_while_it_frees_expired_entries() {
    for fuse in 1..6 {
        let clock = ManualClock::new();
        let mut cache = CacheBuilder::new().build_with_clock(clock.clone()).unwrap();
        for key in 1..3 {
            cache.insert_with_ttl(Key(key), Value(key), Duration::from_millis(1));
        }
        clock.advance(Duration::from_millis(2));
        let did = panics(fuse, || assert!(cache.insert(Key(1), Value(3))));
        assert!(did || fuse > 3);
        cache.validate();
    }
}
