//! Uses every public item of the single-threaded cache that needs no `std`. These tests run
//! natively and in WebAssembly (`tests/wasm.rs`).

use core::cell::Cell;
use core::error::Error;
use core::fmt::{Debug, Display};
use core::hash::Hash;
use core::time::Duration;

use tidecache::{
    Cache, CacheBuilder, Clock, ConfigError, Entry, Instant, ManualClock, PolicyKind,
    RemovalReason, Stats, Timer, TooHeavy,
};
#[cfg(target_arch = "wasm32")]
use wasm_bindgen_test::wasm_bindgen_test as test;

const SECOND: Duration = Duration::from_secs(1);

/// A key that implements only `Eq` and `Hash`.
#[derive(PartialEq, Eq, Hash)]
struct Key(u8);

/// A value that implements no trait.
struct Value(u8);

#[test]
fn entries_are_stored_read_and_removed() {
    let clock = ManualClock::new();
    let mut cache = CacheBuilder::new().build_with_clock(clock.clone()).expect("valid options");
    assert!(cache.is_empty() && cache.next_deadline().is_none());
    assert!(cache.insert(Key(1), Value(1)));
    assert!(cache.insert_with_ttl(Key(2), Value(2), SECOND));
    assert!(cache.try_insert(Key(3), Value(3)).is_ok());
    assert!(cache.try_insert_with_ttl(Key(4), Value(4), SECOND * 2).is_ok());
    assert_eq!(cache.get(&Key(1)).map(|value| value.0), Some(1));
    if let Some(value) = cache.get_mut(&Key(1)) {
        value.0 += 10;
    }
    assert_eq!(cache.peek(&Key(1)).map(|value| value.0), Some(11));
    assert!(cache.touch(&Key(2), SECOND * 3) && !cache.touch(&Key(9), SECOND));
    assert_eq!(cache.take(&Key(3)).map(|value| value.0), Some(3));
    assert!(cache.take(&Key(3)).is_none() && cache.get(&Key(9)).is_none());
    assert_eq!((cache.len(), cache.iter().count(), cache.keys().count()), (3, 3, 3));
    assert_eq!((&cache).into_iter().map(|(key, value)| key.0 + value.0).sum::<u8>(), 12 + 4 + 8);
    let earliest = cache.next_deadline().expect("two of them expire");
    assert!(earliest <= Instant::ORIGIN + SECOND * 2);
    clock.advance(SECOND * 2);
    assert!(!cache.contains(&Key(4)), "expired at its deadline");
    assert!(cache.contains(&Key(2)) && cache.remove(&Key(2)) && !cache.remove(&Key(2)));
    while cache.advance() {}
    assert!(cache.bytes() > 0);
    let stats = cache.stats();
    assert_eq!(stats, Stats { hits: 3, misses: 2, evictions: 0, expirations: 1 });
    assert!((stats.hit_rate() - 0.6).abs() < 1e-9);
    cache.reset_stats();
    assert_eq!(cache.stats(), Stats::default());
    cache.clear();
    assert!(cache.is_empty());
}

#[test]
fn each_builder_option_takes_effect() {
    let clock = ManualClock::new();
    let mut cache = CacheBuilder::<&str, u64>::default()
        .policy(PolicyKind::Fifo)
        .max_entries(2)
        .max_weight(10)
        .weigher(|_key, value| *value)
        .default_ttl(SECOND)
        .sliding(true)
        .on_removal(|key, value, reason| match reason {
            RemovalReason::Evicted => assert_eq!((key, value), ("a", 1)),
            RemovalReason::Replaced => assert_eq!((key, value), ("b", 2)),
            RemovalReason::Deleted => assert_eq!((key, value), ("b", 3)),
            RemovalReason::Refused => assert_eq!((key, value), ("heavy", 11)),
            RemovalReason::Expired => assert_eq!((key, value), ("c", 4)),
            other => panic!("{key} left as {other:?}"),
        })
        .build_with_clock(clock.clone())
        .expect("valid options");
    assert!(cache.insert("a", 1) && cache.insert("b", 2) && cache.insert("c", 4));
    assert!(!cache.contains("a"), "the oldest entry is evicted");
    assert!(cache.insert("b", 3) && cache.remove("b"));
    assert!(!cache.insert("heavy", 11));
    assert_eq!(cache.weight(), 4);
    let refused = cache.try_insert("heavy", 11).expect_err("it exceeds the limit");
    let TooHeavy { key, value, weight, .. } = refused;
    assert_eq!((key, value, weight), ("heavy", 11, 11));
    clock.advance(SECOND / 2);
    assert_eq!(cache.get("c"), Some(&4));
    clock.advance(SECOND / 2);
    assert_eq!(cache.get("c"), Some(&4), "the read restarted its TTL");
    clock.advance(SECOND);
    assert_eq!(cache.get("c"), None);
}

#[test]
fn each_invalid_option_has_its_own_error() {
    let error = |builder: CacheBuilder<u8, u8>| {
        builder.build_with_clock(ManualClock::new()).expect_err("an invalid option")
    };
    assert_eq!(error(CacheBuilder::new().max_entries(0)), ConfigError::MaxEntries(0));
    assert_eq!(error(CacheBuilder::new().max_weight(0)), ConfigError::MaxWeight);
    assert_eq!(error(CacheBuilder::new().max_weight(1)), ConfigError::NoWeigher);
    assert_eq!(error(CacheBuilder::new().default_ttl(Duration::ZERO)), ConfigError::DefaultTtl);
}

#[test]
fn an_entry_reports_its_times() {
    let clock = ManualClock::new();
    clock.set(Instant::from_nanos(5));
    let mut cache = CacheBuilder::new().build_with_clock(clock.clone()).expect("valid options");
    cache.insert_with_ttl("a", 1, SECOND);
    cache.insert("b", 2);
    clock.advance(SECOND / 4);
    let entry: Entry<'_, &str, i32> = cache.entry("a").expect("it is cached");
    assert_eq!((*entry.key(), *entry.value(), entry.weight()), ("a", 1, 0));
    assert_eq!(entry.created().as_nanos(), 5);
    assert_eq!(entry.expires(), Some(Instant::from_nanos(5) + SECOND));
    assert_eq!(entry.time_left(), Some(SECOND * 3 / 4));
    assert_eq!(cache.entry("b").and_then(|entry| entry.expires()), None);
    assert!(cache.entry("c").is_none());
    let (early, late) = (Instant::ORIGIN, Instant::ORIGIN + SECOND);
    assert_eq!(
        (late.saturating_since(early), early.saturating_since(late)),
        (SECOND, Duration::ZERO)
    );
    assert_eq!(late + Duration::MAX, Instant::NEVER);
}

#[test]
fn a_custom_clock_and_timer_work() {
    struct Ticks(Cell<u64>);
    impl Clock for Ticks {
        fn now(&self) -> Instant {
            Instant::from_nanos(self.0.get())
        }
    }
    struct Alarm(Option<Instant>);
    impl Timer for Alarm {
        fn arm(&mut self, deadline: Option<Instant>) {
            self.0 = deadline;
        }
    }
    let ticks = Ticks(Cell::new(0));
    let mut cache: Cache<u8, u8, &Ticks> =
        CacheBuilder::new().build_with_clock(&ticks).expect("valid options");
    let mut alarm = Alarm(Some(Instant::NEVER));
    cache.arm(&mut alarm);
    assert_eq!(alarm.0, None);
    cache.insert_with_ttl(1, 1, Duration::from_nanos(7));
    cache.arm(&mut alarm);
    assert!(alarm.0.is_some_and(|at| at <= Instant::from_nanos(7)));
    ticks.0.set(7);
    assert!(!cache.contains(&1));
}

#[test]
fn policies_are_found_by_name() {
    let names = ["lru", "lfu", "fifo", "sieve", "s3-fifo", "w-tinylfu", "adaptive"];
    let kinds = [
        PolicyKind::Lru,
        PolicyKind::Lfu,
        PolicyKind::Fifo,
        PolicyKind::Sieve,
        PolicyKind::S3Fifo,
        PolicyKind::WTinyLfu,
        PolicyKind::Adaptive,
    ];
    for (name, kind) in names.into_iter().zip(kinds) {
        assert_eq!((PolicyKind::named(name), kind.name()), (Some(kind), name));
        assert!(PolicyKind::ALL.contains(&kind));
        let builder = CacheBuilder::new().policy(kind).max_entries(100);
        let mut cache = builder.build_with_clock(ManualClock::new()).expect("valid options");
        (0..1000).for_each(|key| assert!(cache.insert(key, key), "{name}"));
        assert_eq!((cache.len(), cache.stats().evictions), (100, 900), "{name}");
    }
    assert_eq!((PolicyKind::named("best"), PolicyKind::default()), (None, PolicyKind::Lru));
    assert!(PolicyKind::S3Fifo.knows_hashes() && !PolicyKind::Lru.knows_hashes());
    let mut cache =
        CacheBuilder::new().max_entries(2).build_with_clock(ManualClock::new()).expect("an LRU");
    assert!(cache.insert("a", 1) && cache.insert("b", 2) && cache.get("a").is_some());
    assert!(cache.insert("c", 3) && cache.contains("a") && !cache.contains("b"));
}

#[test]
fn types_can_be_copied_compared_and_printed() {
    use RemovalReason::{Cleared, Deleted, Evicted, Expired, Invalidated, Refused, Replaced};
    fn value<T: Debug + Copy + Eq + Send + Sync>() {}
    fn ordered<T: Ord + Hash>() {}
    fn usual<T: Default>() {}
    fn error<T: Error + Display + Send + Sync + 'static>() {}
    fn look<T: Debug + Clone + Iterator>(_: T) {}

    let reasons = [Evicted, Expired, Deleted, Replaced, Cleared, Invalidated, Refused];
    assert_eq!(reasons.map(|reason| reason as u32), [0, 1, 2, 3, 4, 5, 6]);
    value::<ConfigError>();
    value::<Instant>();
    value::<PolicyKind>();
    value::<RemovalReason>();
    value::<Stats>();
    ordered::<Instant>();
    ordered::<RemovalReason>();
    usual::<CacheBuilder<u8, u8>>();
    usual::<ManualClock>();
    usual::<Stats>();
    error::<ConfigError>();
    error::<TooHeavy<u8, u8>>();
    let cache = CacheBuilder::<u8, u8>::new().build_with_clock(ManualClock::new());
    let cache = cache.expect("valid options");
    look(cache.iter());
    look(cache.keys());
    assert_ne!(format!("{cache:?}"), "");
}
