//! `get_or_load` and its variants on all caches: borrowed keys, and loaders that set a TTL or tags.

use std::cell::Cell;
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Barrier, Mutex};
use std::thread;
use std::time::Duration;

use futures::executor::block_on;
use tidecache::ManualClock;
use tidecache::future::{self, BoxFuture};
use tidecache::sync::{Cache, Loaded};

const SECOND: Duration = Duration::from_secs(1);

/// Returns a cache with a TTL of one minute, and its clock.
fn timed() -> (Cache<u32, u32>, ManualClock) {
    let clock = ManualClock::new();
    let builder = Cache::builder().default_ttl(60 * SECOND).clock(clock.clone());
    (builder.build().unwrap(), clock)
}

#[test]
fn a_loader_may_set_the_ttl_of_its_value() {
    let (cache, clock) = timed();
    let load = |key, ttl| cache.get_or_load_entry(&key, || Loaded::new(key).ttl(ttl));
    assert_eq!([load(1, SECOND), load(3, 90 * SECOND), load(5, Duration::MAX)], [1, 3, 5]);
    assert_eq!(cache.get_or_load(&2, || 2), 2);
    clock.advance(SECOND);
    assert_eq!([cache.get(&1), cache.get(&2)], [None, Some(2)]);
    clock.advance(60 * SECOND);
    assert_eq!([cache.get(&2), cache.get(&3)], [None, Some(3)]);
    clock.advance(60 * SECOND);
    assert_eq!([cache.get(&3), cache.get(&5)], [None, Some(5)]);
}

#[test]
fn a_loaded_value_with_a_ttl_of_zero_is_returned_but_not_stored() {
    let (cache, clock) = timed();
    let load = |value| cache.get_or_load_entry(&1, || Loaded::new(value).ttl(Duration::ZERO));
    assert_eq!([load(1), load(2)], [1, 2]);
    let builder = future::Cache::builder().default_ttl(SECOND).stale_if_error(60 * SECOND);
    let pages = builder.clock(clock.clone()).build().unwrap();
    pages.insert(1, 1);
    clock.advance(SECOND);
    let load = async { Loaded::new(2).ttl(Duration::ZERO) };
    assert_eq!(block_on(pages.get_or_load_entry(&1, load)), 2);
    assert_eq!(pages.peek_stale(&1), None, "the old value has left for it");
}

#[test]
fn a_loader_may_return_an_error_or_add_tags() {
    let (cache, _) = timed();
    let down = || Err::<u32, _>("down");
    assert_eq!(cache.try_get_or_load(&1, down), Err(Arc::new("down")));
    assert_eq!(cache.try_get_or_load_entry(&1, || Ok::<_, ()>(Loaded::new(8).tags(["x"]))), Ok(8));
    assert_eq!(cache.try_get_or_load(&1, down), Ok(8));
    assert_eq!(cache.invalidate_tag("x"), 1);
}

#[test]
fn a_load_is_not_stored_if_its_tag_is_invalidated_while_it_runs() {
    let (cache, _) = timed();
    let load = |key, tag: &str| {
        cache.get_or_load_entry(&key, || {
            cache.invalidate_tag("users");
            Loaded::new(key).tags([tag])
        })
    };
    assert_eq!((load(1, "users"), cache.get(&1)), (1, None));
    assert_eq!((load(2, "pages"), cache.get(&2)), (2, Some(2)));
    assert_eq!(cache.get_or_load_entry(&1, || Loaded::new(5).tags(["users"])), 5);
    assert_eq!((cache.get(&1), cache.invalidate_tag("users")), (Some(5), 1));
}

#[test]
fn a_load_is_stored_if_only_other_tags_are_invalidated_while_it_runs() {
    let cache = future::Cache::<u32, u32>::new(10);
    let same = cache.clone();
    let load = move || {
        (0..5_000).for_each(|cart| _ = same.invalidate_tag(&format!("cart:{cart}")));
        Loaded::new(7).tags((0..50).map(|product| format!("product:{product}")))
    };
    Cache::get_or_load_entry(&cache, &1, &load);
    block_on(cache.get_or_load_entry(&2, async move { load() }));
    assert_eq!([cache.get(&1), cache.get(&2)], [Some(7); 2]);
}

#[test]
fn tagged_loads_are_not_stored_if_they_run_while_10_000_invalidated_tags_are_forgotten() {
    let (cache, _) = timed();
    let is_stored = |key, tags: &[&str], carts: Range<u32>| {
        cache.get_or_load_entry(&key, || {
            carts.for_each(|cart| _ = cache.invalidate_tag(&format!("cart:{cart}")));
            Loaded::new(key).tags(tags.iter().copied())
        });
        cache.contains(&key)
    };
    assert!(is_stored(1, &["users"], 0..10_000));
    assert!(!is_stored(2, &["users"], 10_000..10_001), "the stated limit");
    assert!(is_stored(2, &["users", "cart:0"], 10_001..10_002), "the next load is stored");
    assert!(!is_stored(3, &["cart:0"], 0..10_000), "a forgotten tag counts as invalidated");
    assert!(is_stored(4, &[], 20_000..30_000), "a load without tags is not affected");
    assert!(cache.contains(&1), "nor is an entry");
}

#[test]
fn a_load_that_is_not_stored_leaves_the_tags_of_the_newer_value() {
    let (cache, _) = timed();
    let load = || {
        cache.insert_tagged(1, 7, SECOND, &["new"]);
        Loaded::new(8).tags(["old"])
    };
    assert_eq!((cache.get_or_load_entry(&1, load), cache.get(&1)), (8, Some(7)));
    assert_eq!([cache.invalidate_tag("old"), cache.invalidate_tag("new")], [0, 1]);
}

#[test]
fn an_async_loader_may_set_a_ttl_and_tags() {
    let clock = ManualClock::new();
    let builder = future::Cache::<String, u32>::builder().default_ttl(60 * SECOND);
    let background = Arc::new(Mutex::new(Vec::<BoxFuture<()>>::new()));
    let loads = background.clone();
    let cache = builder
        .stale_while_revalidate(60 * SECOND)
        .spawner(move |load| loads.lock().unwrap().push(load))
        .clock(clock.clone())
        .build()
        .unwrap();
    let get = |value| {
        let own = cache.clone();
        block_on(cache.try_get_or_load_entry("key", async move {
            if value == 4 {
                own.invalidate_tag("other");
                own.invalidate_tag("tag");
            }
            Ok::<_, ()>(Loaded::new(value).ttl(value * SECOND).tags(["tag"]))
        }))
    };
    assert_eq!((get(1), get(2)), (Ok(1), Ok(1)));
    clock.advance(SECOND);
    assert_eq!((get(3), cache.get("key")), (Ok(1), None), "stale after its own lifetime");
    block_on(background.lock().unwrap().pop().unwrap());
    assert!(cache.time_to_live("key").is_some_and(|left| left > 2 * SECOND));
    assert_eq!((cache.invalidate_tag("tag"), cache.peek_stale("key")), (1, None));
    assert_eq!((get(4), cache.get("key")), (Ok(4), None), "its tag was invalidated meanwhile");
}

thread_local! {
    static CLONES: Cell<u32> = const { Cell::new(0) };
}

/// A key that counts its clones.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Name(&'static str);

impl Clone for Name {
    fn clone(&self) -> Self {
        CLONES.set(CLONES.get() + 1);
        Self(self.0)
    }
}

#[test]
fn a_hit_does_not_clone_a_borrowed_key() {
    let (own, shared) = (&mut tidecache::Cache::with_capacity(9), Cache::new(9));
    let (tasks, ada) = (future::Cache::new(9), Name("Ada"));
    let mut loads = || {
        assert_eq!(own.get_or_load(&ada, || 36), &36);
        assert_eq!(shared.get_or_load(&ada, || 36), 36);
        assert_eq!(block_on(tasks.get_or_load(&ada, async { 36 })), 36);
    };
    loads();
    let clones = CLONES.replace(0);
    (0..5).for_each(|_| loads());
    assert_eq!((clones > 2, CLONES.get()), (true, 0));
}

#[test]
fn get_or_load_with_a_borrowed_key_returns_a_value_that_is_too_heavy_to_store() {
    let builder = tidecache::Cache::<String, u64>::builder().max_weight(9);
    let mut cache = builder.weigher(|_, weight| *weight).build().unwrap();
    assert_eq!(cache.try_get_or_load("a", || Err("down")), Err("down"));
    assert_eq!(cache.try_get_or_load("a", || Ok::<_, ()>(10)), Ok(&10));
    assert_eq!(cache.get_or_load("a", || 8), &8);
    assert_eq!(cache.weight(), 8);
}

#[test]
fn the_future_of_get_with_is_less_than_four_times_the_size_of_its_load() {
    let cache = future::Cache::<u32, u8>::new(9);
    let load = async {
        let page = [7; 1000];
        std::future::ready(()).await;
        page[0]
    };
    let bytes = size_of_val(&load);
    let waiting = cache.get_with(1, load);
    assert!(size_of_val(&waiting) < 4 * bytes, "{} for {bytes}", size_of_val(&waiting));
    assert_eq!(block_on(waiting), 7);
}

/// A key with hash collisions: all translations of one article have the same hash.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Translation {
    article: u32,
    language: &'static str,
}

impl Hash for Translation {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.article.hash(state);
    }
}

#[test]
fn keys_with_the_same_hash_lose_no_invalidation() {
    let cache = Cache::<Translation, u32>::new(100);
    let [english, german] = ["en", "de"].map(|language| Translation { article: 1, language });
    cache.insert_tagged(english, 1, SECOND, &["all", "en"]);
    cache.insert_tagged(german, 2, SECOND, &["all"]);
    assert_eq!((cache.invalidate_tag("all"), cache.len()), (2, 0));
    cache.get_or_insert_with(english, || {
        cache.get_or_insert_with(german, || {
            cache.remove(&german);
            3
        });
        4
    });
    assert_eq!(cache.get(&german), None, "it was removed during its load");
}

#[test]
fn infallible_callers_share_one_new_load_after_a_fallible_load_fails() {
    let (cache, loads) = (Cache::<u32, u32>::new(100), AtomicU32::new(0));
    let [begun, ready] = [2, 6].map(Barrier::new);
    thread::scope(|scope| {
        scope.spawn(|| {
            cache.try_get_or_insert_with(1, || {
                begun.wait();
                ready.wait();
                // Give the other threads time to start waiting for this load.
                (0..1_000).for_each(|_| thread::yield_now());
                Err("down")
            })
        });
        begun.wait();
        for _ in 0..5 {
            scope.spawn(|| {
                ready.wait();
                cache.get_or_insert_with(1, || loads.fetch_add(1, Relaxed) + 7)
            });
        }
    });
    assert_eq!((loads.load(Relaxed), cache.get(&1)), (1, Some(7)));
}
