//! The entry API of `future::Cache`: loads that are cancelled with their caller, and computes.

use std::cell::RefCell;
use std::future::pending;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::executor::block_on;
use futures::future::{join, join_all};
use tidecache::future::{Cache, CompResult, Entry, Op};

use crate::{MINUTE, Task, pause, timed};

async fn slowly<T>(value: T) -> T {
    pause().await;
    value
}

/// Returns the value of key 1, and whether this call has loaded it.
async fn get(cache: &Cache<u32, u32>, load: impl Future<Output = u32>) -> (u32, bool) {
    let entry = cache.entry(1).or_insert_with(load).await;
    (*entry.value(), entry.is_fresh())
}

/// Awaits `gate` inside a compute that increments key 1, and returns the new value.
async fn count(cache: &Cache<u32, u32>, gate: impl Future<Output = ()>) -> u32 {
    let add = async |old: Option<Entry<u32, u32>>| {
        gate.await;
        Op::Put(old.map_or(0, Entry::into_value) + 1)
    };
    cache.entry(1).and_compute_with(add).await.unwrap().into_value()
}

#[test]
fn a_load_may_borrow_and_need_not_be_send() {
    fn send<T: Send>(call: T) -> T {
        call
    }
    let (cache, local, name) = (Cache::<String, usize>::new(10), Rc::new(7), String::from("Ada"));
    let entry =
        block_on(cache.entry_by_ref("a").or_insert_with(async { *slowly(&local).await.as_ref() }));
    assert_eq!((entry.key().as_str(), entry.is_fresh(), *entry.value()), ("a", true, 7));
    let entry = block_on(send(cache.entry_by_ref("b").or_insert_with(async { name.len() })));
    assert_eq!((entry.into_value(), cache.get("b")), (3, Some(3)));
    drop(send(cache.entry_by_ref("b").and_compute_with(async |_| Op::Put(name.len()))));
}

#[test]
fn entry_calls_and_get_with_share_one_load() {
    let cache = Cache::new(10);
    let calls =
        join(join_all([1, 2].map(|n| get(&cache, slowly(n)))), cache.get_with(1, slowly(3)));
    assert_eq!(block_on(calls), (vec![(1, true), (1, false)], 1));
    assert_eq!(block_on(get(&cache, pending())), (1, false));
    assert_eq!((cache.stats().hits, cache.stats().misses), (1, 3));
}

#[test]
fn a_load_ends_with_its_caller_and_the_latest_waiter_runs_its_own() {
    for is_static in [false, true] {
        let (cache, (sender, receiver)) = (Cache::new(10), oneshot::channel());
        let hung = async { receiver.await.unwrap() };
        let leader = Task::begin(async {
            if is_static { cache.get_with(1, hung).await } else { get(&cache, hung).await.0 }
        });
        let [mut early, mut late] = [2, 3].map(|n| Task::begin(get(&cache, async move { n })));
        drop(leader);
        assert_eq!((sender.is_canceled(), early.wakes(), late.wakes()), (!is_static, 0, 1));
        assert_eq!([late.poll(), early.poll()], [(3, true), (3, false)].map(Poll::Ready));
        assert_eq!((sender.is_canceled(), cache.get(&1)), (true, Some(3)));
    }
}

#[test]
fn a_waiter_that_takes_over_a_load_respects_changes_before_and_during_it() {
    let cache = Cache::new(10);
    let take_over = |before: &dyn Fn(), during: &dyn Fn()| {
        cache.clear();
        let leader = Task::begin(get(&cache, pending()));
        let waiter = Task::begin(get(&cache, async {
            during();
            2
        }));
        before();
        drop(leader);
        (block_on(waiter.0).0, cache.get(&1))
    };
    assert_eq!(take_over(&|| _ = cache.insert(1, 9), &|| ()), (9, Some(9)));
    assert_eq!(take_over(&|| _ = cache.remove(&1), &|| ()), (2, Some(2)));
    assert_eq!(take_over(&|| (), &|| _ = cache.remove(&1)), (2, None));
}

#[test]
fn an_error_or_none_is_shared_only_with_waiters_that_can_return_it() {
    let cache = Cache::<u32, u32>::new(10);
    let fail = |error| cache.entry(1).or_try_insert_with(slowly(Err(error)));
    let errors = block_on(join_all([fail("first"), fail("second")]));
    assert!(errors.into_iter().all(|result| result.err() == Some(Arc::new("first"))));
    let find = |value| cache.entry(1).or_optionally_insert_with(slowly(value));
    let (found, loaded) =
        block_on(join(join_all([None, Some(2)].map(find)), get(&cache, slowly(3))));
    assert_eq!((found.iter().flatten().count(), loaded), (0, (3, true)));
}

#[test]
fn after_a_panic_a_waiter_loads_or_computes() {
    let cache = Cache::new(10);
    let panics = async || assert!(slowly(false).await, "on purpose");
    let mut leader = Task::begin(get(&cache, async { (panics().await, 0).1 }));
    let waiter = Task::begin(get(&cache, async { 2 }));
    assert!(catch_unwind(AssertUnwindSafe(|| block_on(&mut leader.0))).is_err());
    assert_eq!(block_on(waiter.0), (2, true));
    let mut first = Task::begin(count(&cache, panics()));
    let second = Task::begin(count(&cache, async {}));
    assert!(catch_unwind(AssertUnwindSafe(|| block_on(&mut first.0))).is_err());
    assert_eq!(block_on(second.0), 3);
}

#[test]
fn a_panic_of_the_weigher_or_the_listener_strands_no_waiter() {
    let weigher = Cache::builder().weigher(|_, &value: &u32| u64::from(10 / (value - 1)));
    let listener = Cache::builder().max_entries(1).on_removal(|key, _, _| assert_eq!(key, 1));
    for (builder, loaded, sum) in [(weigher, 2, 3), (listener, 1, 2)] {
        let cache = builder.build().unwrap();
        cache.insert(2, 2);
        let mut leader = Task::begin(get(&cache, slowly(1)));
        let waiter = Task::begin(get(&cache, async { 2 }));
        assert!(catch_unwind(AssertUnwindSafe(|| block_on(&mut leader.0))).is_err());
        assert_eq!((block_on(waiter.0).0, cache.get(&1)), (loaded, Some(loaded)));
        assert_eq!(block_on(count(&cache, async {})), sum);
    }
}

#[test]
fn a_load_or_compute_may_ask_for_its_own_key() {
    let cache = Cache::new(10);
    let load = async { slowly(1).await + get(&cache, slowly(5)).await.0 };
    assert_eq!((block_on(get(&cache, load)), cache.get(&1)), ((6, true), Some(6)));
    let inner = async { assert_eq!(count(&cache, pause()).await, 7) };
    assert_eq!(block_on(count(&cache, inner)), 7);
}

#[test]
fn a_load_shares_the_load_of_its_key_in_another_cache() {
    let new = || {
        Cache::builder().hasher(std::hash::BuildHasherDefault::<std::hash::DefaultHasher>::new())
    };
    let [near, far] = [(); 2].map(|()| new().build().unwrap());
    let through = near.entry(1).or_insert_with(far.get_with(1, slowly(2)));
    assert_eq!(block_on(join(far.get_with(1, slowly(1)), through)).1.into_value(), 1);
}

#[test]
fn a_stale_value_is_loaded_in_the_foreground_and_served_if_that_fails() {
    let (cache, clock, background) =
        timed(|builder| builder.stale_while_revalidate(10 * MINUTE).stale_if_error(2 * MINUTE));
    let fail = || block_on(cache.entry(1).or_try_insert_with(async { Err("down") }));
    cache.insert(1, 1);
    clock.advance(60);
    assert_eq!(fail().map(|entry| (*entry.value(), entry.is_fresh())), Ok((1, false)));
    assert!(block_on(cache.entry(1).or_optionally_insert_with(async { None })).is_none());
    assert_eq!((block_on(get(&cache, slowly(2))), background.run()), ((2, true), 0));
    clock.advance(180);
    assert!(fail().is_err());
}

#[test]
fn and_compute_with_returns_the_matching_comp_result_for_each_op() {
    let cache = Cache::<u32, u32>::new(10);
    let compute = |op| {
        let (name, entry) = match block_on(cache.entry(1).and_compute_with(async |_| op)) {
            CompResult::StillNone(_) => return None,
            CompResult::Unchanged(entry) => ("unchanged", entry),
            CompResult::Inserted(entry) => ("inserted", entry),
            CompResult::ReplacedWith(entry) => ("replaced", entry),
            CompResult::Removed(entry) => ("removed", entry),
        };
        let flags = [entry.is_fresh(), entry.is_old_value_replaced()];
        Some((name, entry.into_value(), flags, cache.get(&1)))
    };
    assert_eq!([compute(Op::Nop), compute(Op::Remove)], [None; 2]);
    assert_eq!(compute(Op::Put(1)), Some(("inserted", 1, [true, false], Some(1))));
    assert_eq!(compute(Op::Put(2)), Some(("replaced", 2, [true, true], Some(2))));
    assert_eq!(compute(Op::Nop), Some(("unchanged", 2, [false, false], Some(2))));
    assert_eq!(compute(Op::Remove), Some(("removed", 2, [false, false], None)));
}

#[test]
fn computes_of_a_key_run_in_the_order_of_their_calls() {
    let (cache, order) = (Cache::new(10), RefCell::new(Vec::new()));
    let call = |name| {
        let order = &order;
        Task::begin(count(&cache, slowly(name).map(|name| order.borrow_mut().push(name))))
    };
    let [first, dropped, second, third] = ["first", "dropped", "second", "third"].map(call);
    assert_eq!(block_on(first.0), 1);
    assert_eq!([dropped.wakes(), second.wakes(), third.wakes()], [1, 0, 0]);
    let late = call("late");
    drop(dropped);
    assert_eq!(block_on(join_all([late.0, third.0, second.0])), [4, 3, 2]);
    assert_eq!(*order.borrow(), ["first", "second", "third", "late"]);
}

#[test]
fn a_change_during_a_compute_wins_over_its_result() {
    let cache = Cache::new(10);
    let during = |change: &dyn Fn()| {
        cache.insert(1, 1);
        assert_eq!(block_on(count(&cache, async { change() })), 2);
        cache.get(&1)
    };
    assert_eq!(during(&|| _ = cache.insert(1, 9)), Some(9));
    assert_eq!(during(&|| _ = cache.remove(&1)), None);
    assert_eq!(during(&|| cache.clear()), None);
    assert_eq!(during(&|| cache.retain(|_, _| false)), None);
    assert_eq!(during(&|| cache.retain(|_, _| true)), Some(2));
}

#[test]
fn clear_discards_the_result_of_a_running_compute_of_a_missing_key() {
    let cache = Cache::new(10);
    assert_eq!((block_on(count(&cache, async { cache.clear() })), cache.get(&1)), (1, None));
}

#[test]
fn invalidate_tag_discards_a_running_compute_only_if_its_entry_has_the_tag() {
    let cache = Cache::new(10);
    let invalidate = async || _ = cache.invalidate_tag("old");
    cache.insert_tagged(1, 1, std::time::Duration::MAX, &["old"]);
    assert_eq!((block_on(count(&cache, invalidate())), cache.get(&1)), (2, None));
    cache.insert_tagged(1, 1, std::time::Duration::MAX, &["old"]);
    cache.insert(1, 5);
    assert_eq!((block_on(count(&cache, invalidate())), cache.get(&1)), (6, Some(6)));
}

#[test]
fn a_compute_is_stored_if_it_has_seen_a_concurrent_insert() {
    type Action = Box<dyn FnOnce() + Send>;
    /// A clock that runs a closure on its next reading. A compute reads the clock just before it
    /// reads its entry.
    #[derive(Clone, Default)]
    struct Trap(Arc<std::sync::Mutex<Option<Action>>>);
    impl tidecache::Clock for Trap {
        fn now(&self) -> tidecache::Instant {
            let action = self.0.lock().unwrap().take();
            if let Some(action) = action {
                action();
            }
            tidecache::Instant::ORIGIN
        }
    }
    let trap = Trap::default();
    let cache = Cache::builder().default_ttl(MINUTE).clock(trap.clone()).build().unwrap();
    let same = cache.clone();
    *trap.0.lock().unwrap() = Some(Box::new(move || _ = same.insert(1, 9)));
    assert_eq!((block_on(count(&cache, async {})), cache.get(&1)), (10, Some(10)));
}

#[test]
fn a_load_does_not_undo_a_compute() {
    let cache = Cache::new(10);
    let load = Task::begin(get(&cache, slowly(9)));
    assert_eq!(block_on(count(&cache, async {})), 1);
    assert_eq!((block_on(load.0), cache.get(&1)), ((9, true), Some(1)));
}
