//! The public API of `tidecache::Cache`: return values, the removal listener, rejected entries, and
//! which calls count as a use.

use std::collections::hash_map::RandomState;
use std::error::Error;
use std::sync::{Arc, Mutex, RwLock};
use std::time::Duration;

use tidecache::{
    Cache, CacheBuilder, ConfigError, Instant, ManualClock, PolicyKind, RemovalReason, Stats,
};

use RemovalReason::{Cleared, Deleted, Evicted, Expired, Refused, Replaced};

type Left = Arc<Mutex<Vec<(String, u64, RemovalReason)>>>;

/// Returns a cache in which each value is its own weight, its clock, and the log of its listener.
fn cache(
    builder: CacheBuilder<String, u64>,
) -> (Cache<String, u64, ManualClock>, ManualClock, Left) {
    let (clock, left) = (ManualClock::new(), Left::default());
    let sink = left.clone();
    let builder = builder.weigher(|_, &weight| weight).on_removal(move |key, value, reason| {
        sink.lock().unwrap().push((key, value, reason));
    });
    (builder.build_with_clock(clock.clone()).unwrap(), clock, left)
}

/// Returns the logged listener calls, and empties the log.
fn told(left: &Left) -> Vec<(String, u64, RemovalReason)> {
    std::mem::take(&mut left.lock().unwrap())
}

#[test]
fn the_listener_gets_every_pair_that_leaves_in_order() {
    let (mut cache, clock, left) = cache(CacheBuilder::new().max_entries(2).max_weight(10));
    cache.insert("a".into(), 1);
    cache.insert("a".into(), 2);
    cache.insert_with_ttl("b".into(), 3, Duration::from_secs(1));
    cache.insert("c".into(), 4);
    clock.advance(Duration::from_secs(1));
    cache.insert("d".into(), 5);
    assert!(cache.remove("c"));
    assert!(!cache.insert("e".into(), 11));
    assert!(!cache.insert("d".into(), 12));
    cache.insert("f".into(), 6);
    cache.clear();
    let expected = [
        ("a", 1, Replaced),
        ("a", 2, Evicted),
        ("b", 3, Expired),
        ("c", 4, Deleted),
        ("e", 11, Refused),
        ("d", 5, Replaced),
        ("d", 12, Refused),
        ("f", 6, Cleared),
    ];
    assert_eq!(told(&left), expected.map(|(key, value, why)| (key.to_owned(), value, why)));
    cache.validate();
}

#[test]
fn iterators_and_entry_views_can_be_cloned_even_if_values_cannot() {
    struct Unique(u8);
    let mut cache = Cache::builder().build().expect("the defaults are right");
    cache.insert("a", Unique(7));
    let (pairs, keys) = (cache.iter(), cache.keys());
    assert_eq!(pairs.clone().chain(pairs).map(|(_, value)| value.0).sum::<u8>(), 14);
    assert_eq!(keys.clone().chain(keys).count(), 2);
    let entry = cache.entry("a").expect("it is held");
    let copy = entry;
    assert_eq!(entry.value().0 + copy.value().0, 14);
}

#[test]
fn take_and_a_failed_try_insert_do_not_call_the_listener() {
    let (mut cache, _, left) = cache(CacheBuilder::new().max_weight(10));
    cache.insert("a".into(), 1);
    assert_eq!(cache.take("a"), Some(1));
    assert_eq!(cache.take("a"), None);
    let refused = cache.try_insert("b".into(), 11).unwrap_err();
    assert_eq!((refused.key.as_str(), refused.value, refused.weight), ("b", 11, 11));
    assert!(refused.to_string().contains("weight 11"));
    assert_eq!(told(&left), []);
    assert_eq!(cache.stats(), Stats { hits: 1, misses: 1, ..Stats::default() });
}

#[test]
fn a_value_that_is_too_heavy_removes_the_old_value_of_its_key() {
    let (mut cache, _, left) = cache(CacheBuilder::new().max_weight(10));
    cache.insert("a".into(), 1);
    assert!(cache.try_insert("a".into(), 11).is_err());
    assert!(!cache.contains("a"));
    assert_eq!(told(&left), [("a".to_owned(), 1, Replaced)]);
    assert_eq!(cache.weight(), 0);
}

#[test]
fn peek_contains_and_iteration_affect_neither_stats_nor_eviction_order() {
    let (mut cache, _, _) = cache(CacheBuilder::new().max_entries(2));
    cache.insert("a".into(), 1);
    cache.insert("b".into(), 2);
    assert!(cache.contains("a") && cache.peek("a").is_some() && cache.peek("x").is_none());
    assert_eq!(cache.entry("a").map(|entry| entry.weight()), Some(1));
    assert_eq!(cache.iter().count() + cache.keys().count() + (&cache).into_iter().count(), 6);
    cache.insert("c".into(), 3);
    assert!(!cache.contains("a"), "it stayed the least recently used");
    assert_eq!(cache.stats(), Stats { evictions: 1, ..Stats::default() });
}

#[test]
fn a_value_may_be_changed_in_place_and_keeps_its_weight() {
    let (mut cache, _, _) = cache(CacheBuilder::new());
    cache.insert("a".into(), 1);
    *cache.get_mut("a").unwrap() += 8;
    assert_eq!((cache.peek("a"), cache.weight()), (Some(&9), 1));
    assert!(cache.get_mut("b").is_none());
}

#[test]
fn stats_survive_clear_and_reset_stats_zeroes_them() {
    let (mut cache, _, _) = cache(CacheBuilder::new().max_entries(1));
    cache.insert("a".into(), 1);
    cache.insert("b".into(), 1);
    cache.get("b");
    cache.clear();
    assert_eq!(cache.stats(), Stats { hits: 1, evictions: 1, ..Stats::default() });
    cache.reset_stats();
    assert_eq!(cache.stats(), Stats::default());
}

#[test]
fn an_entry_has_its_creation_time_deadline_and_remaining_ttl() {
    let (mut cache, clock, _) = cache(CacheBuilder::new());
    let second = Duration::from_secs(1);
    clock.advance(second);
    cache.insert_with_ttl("a".into(), 1, second * 3);
    cache.insert("b".into(), 2);
    clock.advance(second);
    let entry = cache.entry("a").unwrap();
    assert_eq!((entry.key().as_str(), *entry.value()), ("a", 1));
    assert_eq!(entry.created(), Instant::ORIGIN + second);
    assert_eq!(entry.expires(), Some(Instant::ORIGIN + second * 4));
    assert_eq!(entry.time_left(), Some(second * 2));
    assert_eq!(cache.entry("b").unwrap().expires(), None);
}

#[test]
fn a_listener_that_panics_leaves_the_cache_intact() {
    let mut cache = CacheBuilder::new()
        .max_entries(2)
        .on_removal(|_, _: u32, _| panic!("the listener's bug"))
        .build_with_clock(ManualClock::new())
        .unwrap();
    for key in 0..2 {
        cache.insert(key, key);
    }
    let insert = std::panic::AssertUnwindSafe(|| cache.insert(2, 2));
    assert!(std::panic::catch_unwind(insert).is_err());
    assert_eq!((cache.len(), cache.contains(&2)), (2, true));
    cache.validate();
}

#[test]
fn an_invalid_option_is_an_error_that_says_what_to_do() {
    let build = |builder: CacheBuilder<u32, u32>| builder.build().map(|_| ()).unwrap_err();
    let new = CacheBuilder::<u32, u32>::new;
    let cases = [
        (build(new().max_entries(0)), ConfigError::MaxEntries(0), "1 and 536870912"),
        (build(new().max_entries(1 << 30)), ConfigError::MaxEntries(1 << 30), "1073741824"),
        (build(new().max_weight(0)), ConfigError::MaxWeight, "at least 1"),
        (build(new().max_weight(9)), ConfigError::NoWeigher, "requires a weigher"),
        (build(new().default_ttl(Duration::ZERO)), ConfigError::DefaultTtl, "than zero"),
    ];
    for (error, expected, says) in cases {
        assert_eq!(error, expected);
        assert!(error.to_string().contains(says), "{error}");
    }
}

#[test]
fn the_hasher_is_the_users_choice() -> Result<(), Box<dyn Error>> {
    let mut cache: Cache<String, u32, _, RandomState> =
        CacheBuilder::new().hasher(RandomState::new()).build()?;
    cache.insert("a".into(), 1);
    assert_eq!(cache.get("a"), Some(&1));
    Ok(())
}

#[test]
fn a_cache_with_the_systems_clock_may_go_to_another_thread() -> Result<(), Box<dyn Error>> {
    struct Server {
        sessions: Mutex<Cache<String, u32>>,
    }
    let cache = Cache::builder().policy(PolicyKind::Lfu).max_entries(10).build()?;
    let server = Server { sessions: Mutex::new(cache) };
    std::thread::scope(|scope| {
        scope.spawn(|| server.sessions.lock().unwrap().insert("a".into(), 1));
    });
    assert_eq!(server.sessions.lock().unwrap().get("a"), Some(&1));
    assert!(format!("{:?}", server.sessions).contains("held: 1"));
    Ok(())
}

#[test]
fn readers_may_share_a_cache_behind_a_lock_for_reading() -> Result<(), Box<dyn Error>> {
    let builder = CacheBuilder::new().weigher(|_, _| 1).on_removal(|_, _, _| ());
    let clock = ManualClock::new();
    let cache = Arc::new(RwLock::new(builder.build_with_clock(clock.clone())?));
    cache.write().unwrap().insert_with_ttl(1, 2, Duration::from_secs(1));
    let readers = [0; 2].map(|_| {
        let cache = cache.clone();
        std::thread::spawn(move || cache.read().unwrap().peek(&1).copied())
    });
    assert_eq!(readers.map(|reader| reader.join().unwrap()), [Some(2); 2]);
    clock.advance(Duration::from_secs(1));
    assert!(cache.read().unwrap().is_empty());
    Ok(())
}

#[test]
fn get_or_insert_with_computes_once_and_returns_a_reference() {
    let (mut cache, _, left) = cache(CacheBuilder::new().max_weight(10));
    assert_eq!(cache.get_or_insert_with("a".into(), || 3), &3);
    assert_eq!(cache.get_or_insert_with("a".into(), || unreachable!("it is held")), &3);
    assert_eq!(cache.try_get_or_insert_with("b".into(), || Err("no")), Err("no"));
    assert_eq!((cache.len(), cache.stats()), (1, Stats { hits: 1, misses: 2, ..Stats::default() }));
    assert_eq!(cache.get_or_insert_with("c".into(), || 11), &11, "also if it is refused");
    assert!(told(&left).is_empty() && !cache.contains("c"));
    cache.insert("d".into(), 1);
    assert_eq!(told(&left), [("c".to_owned(), 11, Refused)]);
    cache.validate();
}

#[test]
fn a_value_that_is_updated_is_weighed_again() {
    let (mut cache, _, left) = cache(CacheBuilder::new().max_weight(10));
    for key in ["a", "b", "c"] {
        cache.insert(key.into(), 3);
    }
    assert_eq!(cache.update("a", |weight| std::mem::replace(weight, 6)), Some(3));
    assert_eq!((cache.weight(), told(&left)), (9, vec![("b".to_owned(), 3, Evicted)]));
    assert_eq!(cache.update("a", |weight| *weight = 11), Some(()));
    assert_eq!((cache.weight(), told(&left)), (3, vec![("a".to_owned(), 11, Refused)]));
    assert_eq!(cache.update("a", |_| ()), None);
    cache.validate();
}

#[test]
fn retain_removes_rejected_and_expired_entries() {
    let (mut cache, clock, left) = cache(CacheBuilder::new());
    cache.insert_with_ttl("a".into(), 1, Duration::from_secs(1));
    cache.insert("b".into(), 2);
    cache.insert("c".into(), 3);
    clock.advance(Duration::from_secs(1));
    cache.retain(|_, &value| value > 2);
    assert_eq!(told(&left), [("a".to_owned(), 1, Expired), ("b".to_owned(), 2, Deleted)]);
    assert_eq!(cache.keys().collect::<Vec<_>>(), ["c"]);
    cache.validate();
}

#[test]
fn with_capacity_allocates_its_memory_in_advance() {
    let mut cache = Cache::with_capacity(20_000);
    let bytes = cache.bytes();
    for key in 0..30_000_u32 {
        cache.insert(key, key);
    }
    assert_eq!(cache.len(), 20_000);
    assert!(cache.bytes() - bytes < bytes / 4, "only the policy has grown");
    assert!(Cache::<u32, u32>::with_capacity(0).insert(1, 1), "there is room for one");
}

/// The caller needs no access to the cache's clock.
#[test]
fn the_time_to_the_next_deadline_is_known_without_a_clock() {
    let (mut cache, clock, _) = cache(CacheBuilder::new());
    assert_eq!(cache.time_to_deadline(), None);
    cache.insert_with_ttl("a".into(), 1, Duration::from_secs(3));
    clock.advance(Duration::from_secs(1));
    assert_eq!(cache.time_to_deadline(), Some(Duration::from_secs(2)));
}

#[test]
fn memory_returns_after_a_burst() {
    const SECOND: Duration = Duration::from_secs(1);
    const DAY: Duration = Duration::from_hours(24);
    for kind in PolicyKind::ALL {
        let clock = ManualClock::new();
        let builder = CacheBuilder::new().policy(kind).sliding(true);
        let mut cache = builder.build_with_clock(clock.clone()).unwrap();
        for key in 0..40_000_u32 {
            let ttl = if key % 40 == 0 { DAY + SECOND * key } else { SECOND };
            cache.insert_with_ttl(key, key, ttl);
        }
        let full = cache.bytes();
        clock.advance(SECOND);
        while cache.advance() {}
        cache.advance();
        assert!(cache.bytes() < full / 8, "{kind:?}: {} of {full} bytes", cache.bytes());
        cache.validate();
        assert_eq!((cache.len(), cache.get(&80)), (1_000, Some(&80)));
        assert_eq!(cache.entry(&80).and_then(|entry| entry.time_left()), Some(DAY + SECOND * 80));
        assert_eq!(cache.next_deadline(), Some(Instant::ORIGIN + DAY));
    }
}

#[test]
fn lru_order_is_kept_when_the_cache_shrinks_after_a_burst() {
    let builder = CacheBuilder::new().max_entries(20_000);
    let mut cache = builder.build_with_clock(ManualClock::new()).unwrap();
    for key in 0..20_000_u32 {
        cache.insert(key, key);
    }
    for key in 100..200 {
        cache.get(&key);
    }
    cache.retain(|&key, _| key < 1_000);
    assert!(cache.bytes() < 100_000, "it was made smaller");
    for key in 20_000..39_900 {
        cache.insert(key, key);
    }
    let mut left: Vec<u32> = cache.keys().copied().filter(|&key| key < 1_000).collect();
    left.sort_unstable();
    assert_eq!(left, (100..200).collect::<Vec<u32>>());
    cache.validate();
}

#[test]
fn a_clone_behaves_like_the_original_but_calls_no_listener() {
    for kind in PolicyKind::ALL {
        let builder = CacheBuilder::new().policy(kind).max_entries(50).max_weight(400);
        let (mut original, clock, left) = cache(builder.default_ttl(Duration::from_secs(300)));
        let step = |cache: &mut Cache<String, u64, _>, number: u64| {
            let key = ((number * number + number / 3) % 97).to_string();
            cache.get(&key).is_none() && cache.insert(key, number % 20)
        };
        (0..400).for_each(|number| _ = step(&mut original, number));
        clock.advance(Duration::from_secs(100));
        let mut copy = original.clone();
        left.lock().unwrap().clear();
        let steps = 400..800;
        let copied: Vec<bool> = steps.clone().map(|number| step(&mut copy, number)).collect();
        assert_eq!(told(&left), []);
        let outcomes: Vec<bool> = steps.map(|number| step(&mut original, number)).collect();
        assert_eq!((copied, copy.stats()), (outcomes, original.stats()), "{kind:?}");
        assert!(!told(&left).is_empty() && copy.iter().eq(original.iter()));
        copy.validate();
    }
}
