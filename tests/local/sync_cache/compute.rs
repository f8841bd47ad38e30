//! Tests of `compute`, and of in-flight loads, which use the same mechanism.

use std::hash::{Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread;

use tidecache::sync::{Cache, Op};

/// Runs `call` on another thread, and waits for its result.
fn elsewhere<T: Send>(call: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| scope.spawn(call).join().unwrap())
}

#[test]
fn a_compute_stores_removes_or_keeps_and_a_panic_changes_nothing() {
    let cache = Cache::new(10);
    assert_eq!(cache.compute(1, |_| Op::Nop), None);
    assert_eq!(cache.compute(1, |old| Op::Put(old.unwrap_or(6) + 1)), Some(7));
    let panics = AssertUnwindSafe(|| cache.compute(1, |_| panic!("on purpose")));
    assert!(catch_unwind(panics).is_err());
    assert_eq!(elsewhere(|| cache.compute(1, |_| Op::Nop)), Some(7));
    assert_eq!((cache.compute(1, |_| Op::Remove), cache.entry_count()), (None, 0));
}

#[test]
fn a_compute_runs_again_only_if_another_thread_changes_its_entry() {
    let seen_beside = |other: &(dyn Fn(&Cache<u32, u32>) + Sync)| {
        let (cache, mut seen) = (Cache::new(10), Vec::new());
        cache.insert(1, 10);
        let new = cache.compute(1, |old| {
            if seen.is_empty() {
                elsewhere(|| other(&cache));
            }
            seen.push(old);
            Op::Put(old.unwrap_or(0) + 1)
        });
        assert_eq!(cache.get(&1), new);
        seen
    };
    assert_eq!(seen_beside(&|cache| _ = cache.insert(1, 20)), [Some(10), Some(20)]);
    assert_eq!(seen_beside(&|cache| _ = cache.take(&1)), [Some(10), None]);
    assert_eq!(seen_beside(&|cache| cache.clear()), [Some(10), None]);
    assert_eq!(seen_beside(&|cache| cache.retain(|_, _| true)), [Some(10)]);
    assert_eq!(seen_beside(&|cache| _ = cache.insert(2, 20)), [Some(10)]);
}

#[test]
fn a_compute_may_write_to_its_own_key() {
    let cache = Cache::new(10);
    let outer = |_| Op::Put(cache.compute(1, |_| Op::Put(5)).unwrap() + 1);
    assert_eq!((cache.compute(1, outer), cache.get(&1)), (Some(6), Some(6)));
}

#[test]
fn keys_with_equal_hashes_neither_wait_for_nor_invalidate_each_others_loads() {
    #[derive(PartialEq, Eq)]
    struct Colliding(u32);
    impl Hash for Colliding {
        fn hash<H: Hasher>(&self, _: &mut H) {}
    }
    let cache = Cache::new(10);
    cache.get_or_insert_with(Colliding(1), || {
        cache.insert(Colliding(2), 2);
        elsewhere(|| cache.get_or_insert_with(Colliding(3), || 3)) - 2
    });
    assert_eq!([1, 2, 3].map(|key| cache.get(&Colliding(key))), [1, 2, 3].map(Some));
}

#[test]
fn loads_follow_their_keys_while_the_table_grows() {
    fn load_from(cache: &Cache<u32, u32>, key: u32) {
        if key == 40 {
            (100..2_000).for_each(|other| _ = cache.insert(other, 0));
            (0..40).step_by(2).for_each(|even| _ = cache.remove(&even));
            return;
        }
        cache.get_or_insert_with(key, || {
            load_from(cache, key + 1);
            key
        });
    }
    let cache = Cache::builder().build().unwrap();
    load_from(&cache, 0);
    assert!((0..40).all(|key| cache.contains(&key) == (key % 2 == 1)));
}
