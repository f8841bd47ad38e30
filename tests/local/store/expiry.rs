//! Expiry in virtual time: when entries expire, when they are freed, and when the host has to call
//! `advance`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::search::amount;
use tidecache::internals::store::SWEEP_SLOTS;
use tidecache::{Cache, CacheBuilder, Clock, Instant, ManualClock, PolicyKind, Timer};

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_hours(24);

/// A cache, its manual clock, and the number of entries that its removal listener has received.
struct Bench {
    cache: Cache<u32, u32, ManualClock>,
    clock: ManualClock,
    freed: Arc<AtomicU64>,
}

impl Bench {
    fn new(builder: CacheBuilder<u32, u32>) -> Self {
        let (clock, freed) = (ManualClock::new(), Arc::new(AtomicU64::new(0)));
        let count = freed.clone();
        let builder = builder.on_removal(move |_, _, _| {
            count.fetch_add(1, Ordering::Relaxed);
        });
        let cache = builder.build_with_clock(clock.clone()).expect("the wishes are sound");
        Self { cache, clock, freed }
    }

    fn freed(&self) -> u64 {
        self.freed.load(Ordering::Relaxed)
    }
}

#[test]
fn an_entry_expires_exactly_at_its_deadline() {
    let Bench { mut cache, clock, .. } = Bench::new(CacheBuilder::new().default_ttl(SECOND));
    cache.insert(1, 1);
    clock.set(Instant::from_nanos(999_999_999));
    assert_eq!(cache.get(&1), Some(&1));
    clock.set(Instant::from_nanos(1_000_000_000));
    assert_eq!(cache.get(&1), None);
}

#[test]
fn expired_entry_is_a_miss_before_collection() {
    let mut bench = Bench::new(CacheBuilder::new().default_ttl(SECOND));
    bench.cache.insert(1, 1);
    bench.clock.advance(SECOND);
    let cache = &mut bench.cache;
    assert!(!cache.contains(&1) && cache.peek(&1).is_none() && cache.entry(&1).is_none());
    assert!(cache.is_empty() && cache.iter().next().is_none());
    assert!(!cache.touch(&1, DAY), "the dead cannot be touched back to life");
    assert!(!cache.remove(&1) && cache.take(&1).is_none());
    assert_eq!((bench.freed(), bench.cache.stats().expirations), (1, 1));
}

#[test]
fn a_clock_that_steps_back_revives_nothing() {
    let Bench { mut cache, clock, .. } = Bench::new(CacheBuilder::new().default_ttl(SECOND));
    cache.insert(1, 1);
    clock.advance(SECOND);
    assert!(!cache.contains(&1));
    clock.set(Instant::ORIGIN);
    assert!(!cache.contains(&1));
    cache.insert(2, 2);
    let entry = cache.entry(&2).expect("it was just inserted");
    assert_eq!(entry.created(), Instant::ORIGIN + SECOND);
    assert_eq!(entry.expires(), Some(Instant::ORIGIN + SECOND + SECOND));
}

/// After the clock has briefly shown a wrong time, new entries still live for exactly their TTL.
#[test]
fn ttls_are_right_after_the_clock_jumps_ahead_and_back() {
    for leap in [DAY, Duration::MAX] {
        let Bench { mut cache, clock, .. } =
            Bench::new(CacheBuilder::new().default_ttl(SECOND * 60));
        clock.set(Instant::ORIGIN + leap);
        cache.advance();
        clock.set(Instant::ORIGIN);
        cache.insert(1, 1);
        assert_eq!(cache.next_deadline(), Some(Instant::ORIGIN + SECOND * 60));
        clock.advance(SECOND * 59);
        assert!(cache.contains(&1));
        clock.advance(SECOND);
        assert!(!cache.contains(&1) && cache.is_empty());
    }
}

/// A clock whose cheap reading (`recent`) is up to a second behind. It counts its exact readings.
struct Coarse {
    below: ManualClock,
    exact: Arc<AtomicU64>,
}

impl Clock for Coarse {
    fn now(&self) -> Instant {
        self.exact.fetch_add(1, Ordering::Relaxed);
        self.below.now()
    }

    fn recent(&self) -> Instant {
        let nanos = self.below.now().as_nanos();
        Instant::from_nanos(nanos - nanos % 1_000_000_000)
    }

    fn lag(&self) -> Duration {
        SECOND
    }
}

#[test]
fn the_exact_clock_is_read_only_near_a_deadline() {
    let (below, exact) = (ManualClock::new(), Arc::new(AtomicU64::new(0)));
    let clock = Coarse { below: below.clone(), exact: exact.clone() };
    let mut cache =
        CacheBuilder::new().default_ttl(SECOND * 60).build_with_clock(clock).expect("it is sound");
    cache.insert(1, 1);
    for at in 0..590_u64 {
        below.set(Instant::ORIGIN + Duration::from_millis(at * 100));
        assert!(cache.get(&1).is_some() && cache.contains(&1) && cache.len() == 1);
    }
    assert_eq!(exact.load(Ordering::Relaxed), 0);
    below.set(Instant::from_nanos(59_999_999_999));
    assert!(cache.get(&1).is_some(), "it lives until its deadline");
    below.set(Instant::from_nanos(60_000_000_000));
    assert!(cache.get(&1).is_none(), "and not longer");
    cache.insert_with_ttl(2, 2, SECOND);
    below.advance(Duration::from_nanos(999_999_999));
    assert!(cache.contains(&2), "a short life begins exactly");
    below.advance(Duration::from_nanos(1));
    assert!(!cache.contains(&2));
}

#[test]
fn touch_starts_a_new_time_to_live_and_is_not_a_use() {
    let Bench { mut cache, clock, .. } =
        Bench::new(CacheBuilder::new().default_ttl(SECOND).max_entries(2));
    cache.insert(1, 1);
    cache.insert(2, 2);
    clock.advance(SECOND / 2);
    assert!(cache.touch(&1, DAY));
    assert_eq!(cache.entry(&1).and_then(|entry| entry.time_left()), Some(DAY));
    cache.insert(3, 3);
    assert!(!cache.contains(&1), "1 was still the least recently used");
    assert_eq!(cache.stats().hits, 0);
}

#[test]
fn each_use_of_a_sliding_entry_restarts_its_own_ttl() {
    let builder = CacheBuilder::new().default_ttl(SECOND).sliding(true);
    let Bench { mut cache, clock, .. } = Bench::new(builder);
    cache.insert(1, 1);
    cache.insert_with_ttl(2, 2, SECOND * 2);
    for _ in 0..10 {
        clock.advance(SECOND / 2);
        assert!(cache.get(&1).is_some() && cache.get(&2).is_some());
    }
    clock.advance(SECOND);
    assert!(cache.get(&1).is_none() && cache.get(&2).is_some());
    clock.advance(SECOND * 2);
    assert!(cache.is_empty());
}

#[test]
fn an_entry_without_a_deadline_survives_the_largest_instant() {
    let Bench { mut cache, clock, .. } = Bench::new(CacheBuilder::new());
    cache.insert(1, 1);
    cache.insert_with_ttl(2, 2, Duration::MAX);
    cache.insert_with_ttl(3, 3, DAY * 30);
    clock.set(Instant::NEVER);
    assert!(!cache.advance());
    assert_eq!(cache.len(), 2);
    cache.insert(4, 4);
    assert!(cache.contains(&4));
    cache.validate();
}

#[test]
fn an_entry_with_a_ttl_of_zero_expires_immediately() {
    let Bench { mut cache, clock, .. } = Bench::new(CacheBuilder::new());
    assert!(cache.insert_with_ttl(1, 1, Duration::ZERO));
    assert!(cache.get(&1).is_none() && cache.is_empty());
    cache.insert(2, 2);
    cache.insert_with_ttl(2, 3, Duration::ZERO);
    clock.advance(SECOND);
    cache.insert(3, 3);
    assert_eq!(cache.keys().collect::<Vec<_>>(), [&3]);
    cache.validate();
}

#[test]
fn an_insert_with_a_ttl_of_zero_evicts_nothing() {
    for kind in PolicyKind::ALL {
        let mut bench = Bench::new(CacheBuilder::new().policy(kind).max_entries(2));
        let cache = &mut bench.cache;
        cache.insert(1, 1);
        cache.insert(2, 2);
        assert!(cache.insert_with_ttl(3, 3, Duration::ZERO));
        assert!(cache.contains(&1) && cache.contains(&2));
        assert_eq!((cache.stats().expirations, cache.stats().evictions), (1, 0));
        assert_eq!(bench.freed(), 1);
    }
}

#[test]
fn expired_entries_are_removed_before_live_entries_are_evicted() {
    let Bench { mut cache, clock, .. } = Bench::new(CacheBuilder::new().max_entries(3));
    cache.insert(1, 1);
    cache.insert_with_ttl(2, 2, SECOND);
    cache.insert(3, 3);
    clock.advance(SECOND);
    cache.insert(4, 4);
    assert!(cache.contains(&1), "2 was dead, though 1 was used longer ago");
    assert_eq!((cache.stats().expirations, cache.stats().evictions), (1, 0));
}

#[test]
fn inserts_free_expired_entries_without_a_call_of_advance() {
    let mut bench = Bench::new(CacheBuilder::new());
    for key in 0..10_000 {
        bench.cache.insert_with_ttl(key, key, SECOND);
    }
    bench.clock.advance(SECOND);
    for (key, freed) in (10_000..).zip([4_096, 8_192, 10_000]) {
        bench.cache.insert(key, key);
        let expired = bench.cache.stats().expirations;
        assert_eq!(expired, freed, "one step of the sweep for each tick of the clock");
        bench.cache.insert(key, key);
        bench.clock.advance(Duration::from_millis(1));
    }
}

/// The host only sleeps until `next_deadline`. Each entry is freed exactly at its deadline, and
/// every wake-up frees an entry.
#[test]
fn a_cache_driven_only_at_its_next_deadline_frees_everything_in_time() {
    let mut bench = Bench::new(CacheBuilder::new());
    let mut deadlines: Vec<Instant> = (0..5_000)
        .map(|key| {
            let ttl = Duration::from_nanos(1 + scramble(key) % DAY.as_nanos() as u64);
            bench.cache.insert_with_ttl(key, key, ttl);
            Instant::ORIGIN + ttl
        })
        .collect();
    deadlines.sort_unstable();
    deadlines.truncate(500);
    for (freed, deadline) in (1..).zip(deadlines) {
        assert_eq!(bench.cache.next_deadline(), Some(deadline));
        bench.clock.set(deadline);
        while bench.cache.advance() {}
        assert_eq!(bench.freed(), freed);
    }
}

#[test]
fn one_advance_looks_at_a_bounded_number_of_slots() {
    let mut bench = Bench::new(CacheBuilder::new());
    for key in 0..100_000 {
        bench.cache.insert_with_ttl(key, key, SECOND);
    }
    bench.clock.advance(SECOND);
    let mut steps = 1;
    while bench.cache.advance() {
        assert_eq!(bench.freed(), steps * u64::from(SWEEP_SLOTS));
        steps += 1;
    }
    assert_eq!((steps, bench.freed()), (25, 100_000));
    assert_eq!(bench.cache.next_deadline(), None);
}

/// A clock that advances a little with every reading, as a real one does.
struct Running(ManualClock);

impl Clock for Running {
    fn now(&self) -> Instant {
        self.0.advance(Duration::from_micros(100));
        self.0.now()
    }
}

#[test]
fn a_hit_reads_the_clock_only_if_the_entry_has_a_ttl() {
    let clock = ManualClock::new();
    let mut cache = CacheBuilder::new().build_with_clock(Running(clock.clone())).expect("sound");
    cache.insert("lasting", 1);
    cache.insert_with_ttl("expiring", 2, SECOND);
    let before = clock.now();
    assert_eq!(cache.get("lasting"), Some(&1));
    assert_eq!((cache.peek("lasting"), clock.now()), (Some(&1), before));
    clock.advance(SECOND);
    assert_eq!(cache.get("expiring"), None);
}

#[test]
fn a_sweep_ends_although_entries_keep_expiring() {
    let clock = ManualClock::new();
    let mut cache = CacheBuilder::new().build_with_clock(Running(clock.clone())).expect("sound");
    for key in 0..100_000_u32 {
        cache.insert_with_ttl(key, key, SECOND * 60 + Duration::from_micros(100) * key);
    }
    clock.set(Instant::ORIGIN + SECOND * 75);
    let dead = cache.iter().next().map(|(&key, _)| u64::from(key)).expect("some live");
    let mut steps = 1;
    while cache.advance() {
        steps += 1;
        assert!(steps < 100, "it goes on for ever");
    }
    assert!(cache.stats().expirations >= dead);
}

#[test]
fn very_many_entries_are_freed_without_being_read_again() {
    let entries: u32 = amount(50_000, 1_000_000);
    let mut bench = Bench::new(CacheBuilder::new());
    for key in 0..entries {
        let ttl = SECOND + Duration::from_nanos(scramble(key) % (DAY * 30).as_nanos() as u64);
        bench.cache.insert_with_ttl(key, key, ttl);
    }
    let mut wakes = 0;
    while let Some(next) = bench.cache.next_deadline() {
        // Simulate a slow host that wakes up six hours late.
        bench.clock.set(next + DAY / 4);
        while bench.cache.advance() {}
        wakes += 1;
        assert_eq!(bench.freed() + bench.cache.len() as u64, u64::from(entries));
    }
    assert_eq!(bench.freed(), u64::from(entries));
    assert!(wakes <= 120 && bench.clock.now() <= Instant::ORIGIN + DAY * 31, "{wakes} wakes");
}

/// A timer that records every deadline that it is armed with.
#[derive(Debug, Default)]
struct Alarm(Vec<Option<Instant>>);

impl Timer for Alarm {
    fn arm(&mut self, deadline: Option<Instant>) {
        self.0.push(deadline);
    }
}

#[test]
fn the_timer_is_armed_with_exactly_one_deadline() {
    let (mut cache, mut alarm) = (Bench::new(CacheBuilder::new()).cache, Alarm::default());
    let month = Instant::ORIGIN + DAY * 30;
    cache.arm(&mut alarm);
    cache.insert(1, 1);
    cache.arm(&mut alarm);
    cache.insert_with_ttl(2, 2, DAY * 30);
    cache.arm(&mut alarm);
    cache.insert_with_ttl(3, 3, SECOND);
    cache.arm(&mut alarm);
    cache.remove(&3);
    cache.clear();
    cache.arm(&mut alarm);
    let second = Instant::ORIGIN + SECOND;
    assert_eq!(alarm.0, [None, None, Some(month), Some(second), None]);
}

/// If the entry with the earliest deadline is removed early, its wake-up frees nothing. That one
/// wasted wake-up corrects the next deadline.
#[test]
fn an_advance_that_frees_nothing_corrects_the_next_deadline() {
    let Bench { mut cache, clock, .. } = Bench::new(CacheBuilder::new());
    cache.insert_with_ttl(1, 1, SECOND);
    cache.insert_with_ttl(2, 2, DAY);
    cache.remove(&1);
    assert_eq!(cache.next_deadline(), Some(Instant::ORIGIN + SECOND));
    clock.advance(SECOND);
    assert!(!cache.advance());
    assert_eq!(cache.next_deadline(), Some(Instant::ORIGIN + DAY));
}

/// Returns a deterministic pseudo-random number for a key.
fn scramble(key: u32) -> u64 {
    (u64::from(key) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 11
}

#[test]
fn a_full_cache_removes_entries_that_expired_since_the_last_step_of_the_sweep() {
    for kind in PolicyKind::ALL {
        let builder = CacheBuilder::new().policy(kind).max_entries(10);
        let Bench { mut cache, clock, .. } = Bench::new(builder);
        cache.insert_with_ttl(0, 0, Duration::from_nanos(1));
        clock.advance(Duration::from_nanos(1));
        for key in 1..10 {
            cache.insert(key, key);
        }
        cache.insert_with_ttl(10, 10, Duration::from_nanos(1));
        assert_eq!((cache.len(), cache.stats().expirations), (10, 1), "a step was made");
        clock.advance(Duration::from_nanos(1));
        cache.insert(11, 11);
        let stats = cache.stats();
        assert_eq!((stats.evictions, stats.expirations), (0, 2), "{kind:?}");
    }
}

/// The expired entries are the newest ones, and far beyond the first step of the sweep.
#[test]
fn a_burst_of_inserts_after_a_mass_expiry_evicts_nothing() {
    const LIMIT: u32 = 5 * SWEEP_SLOTS;
    for kind in PolicyKind::ALL {
        let by_count = CacheBuilder::new().max_entries(LIMIT as usize);
        let by_weight = CacheBuilder::new().max_weight(u64::from(LIMIT)).weigher(|_, _| 1);
        for builder in [by_count, by_weight] {
            let Bench { mut cache, clock, .. } = Bench::new(builder.policy(kind));
            for key in 0..LIMIT {
                cache.insert_with_ttl(key, key, if key < LIMIT / 2 { DAY } else { SECOND });
            }
            clock.advance(SECOND);
            for key in LIMIT..LIMIT + LIMIT / 2 {
                cache.insert(key, key);
            }
            assert_eq!((cache.stats().evictions, cache.len()), (0, LIMIT as usize), "{kind:?}");
        }
    }
}

#[test]
fn an_entry_that_gains_weight_takes_the_room_of_expired_entries() {
    const LIMIT: u32 = 5 * SWEEP_SLOTS;
    let builder = CacheBuilder::new().max_weight(LIMIT.into()).weigher(|_, &it| u64::from(it));
    let Bench { mut cache, clock, .. } = Bench::new(builder);
    for key in 0..LIMIT {
        cache.insert_with_ttl(key, 1, if key < LIMIT / 2 { DAY } else { SECOND });
    }
    clock.advance(SECOND);
    assert!(cache.insert(0, LIMIT / 2 + 1));
    assert_eq!((cache.stats().evictions, cache.weight()), (0, LIMIT.into()));
}
