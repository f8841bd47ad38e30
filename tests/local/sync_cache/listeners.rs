//! Removal listeners that call their own cache, or another one.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};
use std::thread;

use tidecache::sync::Cache;
use tidecache::{ManualClock, RemovalReason, future};

use crate::SECOND;
use crate::search::{amount, longer};

/// A key that no cache has.
const MISSING: u64 = u64::MAX;

/// A cache with the counts of its listener's calls.
struct Watched {
    cache: OnceLock<Cache<u64, u64>>,
    clock: ManualClock,
    depth: AtomicU64,
    depth_max: AtomicU64,
    reasons: Mutex<Vec<RemovalReason>>,
}

impl Watched {
    /// Returns a cache with the keys below `entries`, which live for a second and are then stale
    /// for `stale_seconds`. Its listener calls `listener` with the cache and the removed key.
    fn new(
        entries: u64,
        stale_seconds: u32,
        listener: impl Fn(&Cache<u64, u64>, u64) + Send + Sync + 'static,
    ) -> Arc<Self> {
        let watched = Arc::new(Self {
            cache: OnceLock::new(),
            clock: ManualClock::new(),
            depth: AtomicU64::new(0),
            depth_max: AtomicU64::new(0),
            reasons: Mutex::default(),
        });
        let weak = Arc::downgrade(&watched);
        let builder = future::Cache::builder().on_removal(move |key, _, reason| {
            let watched = weak.upgrade().unwrap();
            watched.reasons.lock().unwrap().push(reason);
            watched.depth_max.fetch_max(watched.depth.fetch_add(1, SeqCst) + 1, SeqCst);
            listener(watched.cache(), key);
            watched.depth.fetch_sub(1, SeqCst);
        });
        let builder = builder.stale_if_error(stale_seconds * SECOND).clock(watched.clock.clone());
        let cache = watched.cache.get_or_init(|| Cache::clone(&builder.build().unwrap()));
        (0..entries).for_each(|key| _ = cache.insert_with_ttl(key, key, SECOND));
        watched
    }

    fn cache(&self) -> &Cache<u64, u64> {
        self.cache.get().unwrap()
    }

    /// Lets the entries expire, and frees them on a stack of 2 MB.
    fn expire(&self) {
        self.clock.advance(60 * SECOND);
        let free = || (self.cache().get(&MISSING), self.cache().sweep());
        thread::scope(|scope| {
            thread::Builder::new().stack_size(2 << 20).spawn_scoped(scope, free).unwrap();
        });
    }

    /// Returns how deep the listener was nested, and how often it was called for `reason`.
    fn calls(&self, reason: RemovalReason) -> (u64, u64) {
        let count = self.reasons.lock().unwrap().iter().filter(|other| **other == reason).count();
        (self.depth_max.load(SeqCst), count as u64)
    }
}

type Listener = fn(&Cache<u64, u64>, u64);

fn assert_is_not_nested(entries: u64, listeners: &[(&str, Listener)]) {
    for (name, listener) in listeners {
        let watched = Watched::new(entries, 0, *listener);
        watched.expire();
        assert_eq!(watched.calls(RemovalReason::Expired), (1, entries), "{name}");
    }
}

#[test]
fn a_listener_that_reads_or_inserts_is_not_nested_by_expired_entries() {
    let listeners: [(&str, Listener); 7] = [
        ("len", |cache, _| _ = cache.len()),
        ("is_empty", |cache, _| _ = cache.is_empty()),
        ("sweep", |cache, _| _ = cache.sweep()),
        ("insert", |cache, key| _ = cache.insert(key + (1 << 32), 0)),
        ("get_or_insert_with", |cache, key| _ = cache.get_or_insert_with(key + (1 << 32), || 0)),
        ("get", |cache, key| assert_eq!(cache.get(&(key + 1)), None)),
        ("touch", |cache, key| assert!(!cache.touch(&(key + 1), SECOND))),
    ];
    assert_is_not_nested(amount(2_000, longer(20_000, 1_000_000)), &listeners);
}

#[test]
fn a_listener_that_calls_retain_or_clear_is_not_nested_by_expired_entries() {
    let listeners: [(&str, Listener); 2] =
        [("retain", |cache, _| cache.retain(|_, _| false)), ("clear", |cache, _| cache.clear())];
    assert_is_not_nested(1_000, &listeners);
    if amount(false, true) {
        assert_is_not_nested(10_000, &listeners);
    }
}

#[test]
fn a_listener_that_removes_all_entries_is_nested_once() {
    let listeners: [(RemovalReason, Listener); 3] = [
        (RemovalReason::Deleted, |cache, _| cache.retain(|_, _| false)),
        (RemovalReason::Cleared, |cache, _| cache.clear()),
        (RemovalReason::Evicted, |cache, _| cache.resize(0).unwrap()),
    ];
    for (reason, listener) in listeners {
        let watched = Watched::new(300, 0, listener);
        watched.cache().insert(0, 0);
        assert_eq!((watched.calls(reason), watched.cache().entry_count()), ((2, 300), 0));
    }
}

#[test]
fn an_entry_past_its_stale_window_that_a_listener_replaces_is_reported_as_expired() {
    let watched = Watched::new(2, 5, |cache, key| _ = key == 0 && cache.insert(1, 7));
    watched.clock.advance(60 * SECOND);
    watched.cache().remove(&0);
    assert_eq!((watched.calls(RemovalReason::Expired), watched.cache().get(&1)), ((2, 2), Some(7)));
}

#[test]
fn listeners_of_two_caches_that_call_each_other_are_not_nested_by_expired_entries() {
    static PAIR: LazyLock<[Arc<Watched>; 2]> = LazyLock::new(|| {
        let first = Watched::new(1_000, 0, |_, _| assert_eq!(PAIR[1].cache().len(), 0));
        [first, Watched::new(1_000, 0, |_, _| _ = PAIR[0].cache().len())]
    });
    PAIR[1].clock.advance(60 * SECOND);
    PAIR[0].expire();
    for watched in &*PAIR {
        assert_eq!(watched.calls(RemovalReason::Expired), (1, 1_000));
    }
}

#[test]
fn other_threads_free_expired_entries_while_a_listener_runs() {
    let watched = Watched::new(100, 0, |cache, key| {
        if key == 0 {
            assert_eq!(cache.len(), 99);
            assert_eq!(thread::scope(|scope| scope.spawn(|| cache.len()).join().unwrap()), 0);
        }
    });
    watched.clock.advance(60 * SECOND);
    watched.cache().remove(&0);
    assert_eq!(watched.calls(RemovalReason::Expired).1, 100);
}

#[test]
fn a_thread_frees_expired_entries_again_after_nested_listeners_have_panicked() {
    let inner = Watched::new(100, 0, |_, key| assert_ne!(key, 0, "the listener fails"));
    let same = inner.clone();
    let outer = Watched::new(100, 0, move |_, key| _ = key == 0 && same.cache().remove(&0));
    assert!(catch_unwind(AssertUnwindSafe(|| outer.cache().remove(&0))).is_err());
    inner.clock.advance(60 * SECOND);
    outer.clock.advance(60 * SECOND);
    assert_eq!(inner.cache().len(), 0);
    let other = Watched::new(1, 0, move |_, _| assert_eq!(outer.cache().len(), 0));
    assert!(other.cache().remove(&0));
}

#[test]
fn a_value_whose_drop_uses_the_cache_is_not_dropped_inside_another() {
    static CLOCK: LazyLock<ManualClock> = LazyLock::new(ManualClock::new);
    static CACHE: LazyLock<Cache<u64, Arc<Gauged>>> =
        LazyLock::new(|| Cache::builder().clock(CLOCK.clone()).build().unwrap());
    static DEPTH: AtomicU64 = AtomicU64::new(0);
    static DEPTH_MAX: AtomicU64 = AtomicU64::new(0);
    struct Gauged;
    impl Drop for Gauged {
        fn drop(&mut self) {
            DEPTH_MAX.fetch_max(DEPTH.fetch_add(1, SeqCst) + 1, SeqCst);
            CACHE.len();
            DEPTH.fetch_sub(1, SeqCst);
        }
    }
    (0..1_000).for_each(|key| _ = CACHE.insert_with_ttl(key, Arc::new(Gauged), SECOND));
    CLOCK.advance(60 * SECOND);
    assert_eq!((CACHE.len(), DEPTH_MAX.load(SeqCst)), (0, 1));
}
