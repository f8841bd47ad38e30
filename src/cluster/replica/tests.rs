//! Tests of a single replica in virtual time.

use alloc::format;
use core::assert_matches;

use super::*;

const WALL: u64 = 1_000_000;
const START_FLOOR: Version = Version::new(500, u16::MAX, u64::MAX);

fn replica(entries: u32) -> Replica {
    let config = ReplicaConfig { entries, max_ttl_ms: 10_000, ..ReplicaConfig::default() };
    // Started long ago, so that current versions are above every floor.
    Replica::new(config, 0)
}

fn put(replica: &mut Replica, key: &str, ms: u64, value: Option<&str>) -> Reply {
    put_until(replica, key, ms, ms + 5_000, value)
}

fn put_until(replica: &mut Replica, key: &str, ms: u64, end: u64, value: Option<&str>) -> Reply {
    let (key, version, value) = (key.into(), version(ms), value.map(Into::into));
    let reply =
        replica.handle(WALL, Request::Put { key, version, expires_at_ms: end, flags: 0, value });
    replica.validate();
    reply
}

fn version(ms: u64) -> Version {
    Version::new(ms, 0, 1)
}

#[test]
fn a_write_must_be_above_what_is_known() {
    let mut replica = replica(8);
    assert_eq!(put(&mut replica, "a", WALL, Some("new")), Reply::Applied);
    let superseded = Reply::Superseded { version: version(WALL) };
    assert_eq!(put(&mut replica, "a", WALL - 1, Some("old")), superseded);
    assert_eq!(put(&mut replica, "a", WALL, Some("new")), Reply::Applied, "a repetition");
    assert_eq!(replica.held(WALL, b"a").and_then(|held| held.value), Some(b"new".to_vec()));
}

#[test]
fn a_dead_key_stays_known_and_stays_dead() {
    let mut replica = replica(8);
    assert_eq!(put(&mut replica, "a", WALL, Some("value")), Reply::Applied);
    assert_eq!(replica.held(WALL + 5_000, b"a"), None, "dead at its deadline, not after it");
    assert_eq!(replica.know(WALL, b"a"), KnownVersion::Exact(version(WALL)));
    assert_eq!(put(&mut replica, "a", WALL, Some("value")), Reply::Applied);
    assert_eq!(replica.held(WALL, b"a"), None);
}

#[test]
fn a_forgotten_key_leaves_a_floor_that_refuses_lower_versions() {
    let mut replica = replica(1);
    for (at, key) in ["a", "b", "c", "d", "e"].iter().enumerate() {
        assert_eq!(put(&mut replica, key, WALL + at as u64, Some("value")), Reply::Applied);
    }
    let floor = version(WALL + 1);
    assert_eq!(replica.know(WALL, b"a"), KnownVersion::Floor(floor), "only two keys stay known");
    assert_eq!(put(&mut replica, "a", WALL, Some("old")), Reply::Forgot { floor });
    assert_eq!(put(&mut replica, "a", WALL + 9, Some("new")), Reply::Applied);
}

#[test]
fn an_empty_start_refuses_all_that_it_may_have_acknowledged() {
    let mut replica = Replica::new(ReplicaConfig::default(), WALL);
    let Reply::Forgot { floor } = put(&mut replica, "a", WALL + 500, Some("value")) else {
        unreachable!("its own wall clock and the largest drift are below its floor")
    };
    assert_eq!(floor.ms(), WALL + 500);
}

#[test]
fn a_version_ahead_of_the_clock_and_a_ttl_too_long_are_refused() {
    let mut replica = replica(8);
    assert_eq!(put(&mut replica, "a", WALL + 501, Some("v")), Reply::Clock { wall_ms: WALL });
    let reply = put_until(&mut replica, "a", WALL, WALL + 10_001, Some("v"));
    assert_matches!(reply, Reply::Refused { .. });
    assert_eq!(replica.know(WALL, b"a"), KnownVersion::Floor(START_FLOOR));
}

#[test]
fn a_touch_moves_the_end_of_that_version_only_and_never_back() {
    let mut replica = replica(8);
    put(&mut replica, "a", WALL, Some("value"));
    let mut touch = |ms, end| {
        let (key, version) = (b"a".to_vec(), version(ms));
        replica.handle(WALL, Request::Touch { key, version, expires_at_ms: end })
    };
    assert_eq!(touch(WALL, WALL + 9_000), Reply::Applied);
    assert_eq!(touch(WALL, WALL + 1_000), Reply::Applied);
    assert_eq!(touch(WALL - 1, WALL + 9_000), Reply::Superseded { version: version(WALL) });
    assert_eq!(replica.held(WALL + 8_999, b"a").map(|held| held.expires_at_ms), Some(WALL + 9_000));
}

#[test]
fn a_clear_forgets_its_namespace_and_says_what_it_may_have_missed() {
    let mut replica = replica(8);
    put(&mut replica, "user:1", WALL - 5, Some("value"));
    put(&mut replica, "page:1", WALL, Some("value"));
    assert_eq!(clear(&mut replica, "user", WALL - 1), Reply::Superseded { version: version(WALL) });
    assert_eq!(replica.know(WALL, b"user:1"), KnownVersion::Floor(version(WALL - 1)));
    assert!(replica.held(WALL, b"page:1").is_some());
    assert_eq!(clear(&mut replica, "", WALL + 1), Reply::Applied);
    assert_eq!(replica.held(WALL, b"page:1"), None);
}

#[test]
fn one_holder_has_a_lease_until_it_ends_or_is_given_back() {
    let mut replica = replica(8);
    let mut ask = |wall_ms, holder, ttl_ms| {
        replica.handle(wall_ms, Request::Lease { key: b"a".to_vec(), holder, ttl_ms })
    };
    assert_eq!(ask(WALL, 1, 1_000), Reply::Granted);
    assert_eq!(ask(WALL + 1, 2, 1_000), Reply::Denied { until_ms: WALL + 1_000 });
    assert_eq!(ask(WALL + 2, 1, 0), Reply::Granted);
    assert_eq!(ask(WALL + 3, 2, 1_000), Reply::Granted);
    assert_eq!(ask(WALL + 1_003, 1, 1_000), Reply::Granted);
}

/// When a key and all its older records have expired, no floor is needed. A floor would needlessly
/// refuse writes of other keys.
#[test]
fn a_dead_key_that_is_forgotten_after_its_grace_raises_no_floor() {
    // The longest TTL, twice the maximum drift, and the longest timeout.
    let grace_ms = 10_000 + 2 * 500 + 5_000;
    for (late_ms, floor) in [(0, version(WALL)), (1, START_FLOOR)] {
        let mut replica = replica(1);
        assert_eq!(put(&mut replica, "a", WALL, None), Reply::Applied);
        let now = WALL + grace_ms + late_ms;
        // With one entry, two keys without a value are remembered.
        for key in ["b", "c"] {
            let (key, version) = (key.into(), version(now));
            let request = Request::Put { key, version, expires_at_ms: now, flags: 0, value: None };
            assert_eq!(replica.handle(now, request), Reply::Applied);
        }
        assert_eq!(replica.know(now, b"a"), KnownVersion::Floor(floor), "{late_ms} ms late");
    }
}

fn clear(replica: &mut Replica, namespace: &str, ms: u64) -> Reply {
    replica.handle(WALL, Request::Clear { namespace: namespace.into(), version: version(ms) })
}

/// Writes `count` keys with this prefix, without checking the invariants each time.
fn fill(replica: &mut Replica, prefix: &str, count: usize, ms: u64) {
    for key in (0..count).map(|at| format!("{prefix}{at}")) {
        let record = (WALL + 5_000, 0, Some(&b"value"[..]));
        assert_eq!(replica.write(WALL, key.as_bytes(), record, |_| version(ms)).1, Reply::Applied);
    }
}

#[test]
fn clears_of_more_namespaces_than_have_a_floor_keep_other_entries_and_let_no_old_one_back() {
    let mut replica = replica(8_000);
    fill(&mut replica, "other:", 4_000, WALL - 3_000);
    for at in 0..1_500 {
        fill(&mut replica, &format!("n{at}:"), 1, WALL - 3_000);
    }
    for at in 0..1_500 {
        clear(&mut replica, &format!("n{at}"), WALL - 2_000 + at);
    }
    assert_eq!(replica.counts(), (4_000, 0));
    let merged = version(WALL - 2_000 + 1_499 - floors::NAMESPACES_MAX as u64);
    assert_eq!(replica.know(WALL, b"new:1"), KnownVersion::Floor(merged), "the lowest are merged");
    assert!(replica.saved_versions().floor > merged);
    for at in 0..1_500 {
        let know = replica.know(WALL, format!("n{at}:0").as_bytes());
        assert_eq!(know, KnownVersion::Floor(merged.max(version(WALL - 2_000 + at))));
    }
    assert_eq!(
        put(&mut replica, "n0:0", WALL - 3_000, Some("old")),
        Reply::Forgot { floor: merged }
    );
}

#[test]
fn a_clear_is_counted_at_once_and_new_entries_get_its_room() {
    for policy in PolicyKind::ALL {
        let config = ReplicaConfig { entries: 2_000, policy, ..ReplicaConfig::default() };
        let mut replica = Replica::new(config, 0);
        fill(&mut replica, "old:", 6_000, WALL - 2);
        clear(&mut replica, "", WALL - 1);
        assert!(replica.is_sweeping(), "a clear does not wait for the whole table");
        assert_eq!((replica.counts(), replica.usage().weight), ((0, 0), 0));
        fill(&mut replica, "new:", 2_000, WALL);
        assert!(!replica.is_sweeping());
        assert_eq!(replica.counts(), (2_000, 0), "{policy:?}");
        replica.validate();
    }
}

#[test]
fn a_clear_during_a_sweep_removes_the_records_that_it_has_passed() {
    let mut replica = replica(3_000);
    for prefix in ["a:", "b:", "c:"] {
        fill(&mut replica, prefix, 1_000, WALL - 1);
    }
    clear(&mut replica, "c", WALL);
    replica.sweep(3_000);
    clear(&mut replica, "a", WALL);
    let counted = replica.usage();
    while replica.is_sweeping() {
        replica.sweep(100);
    }
    assert_eq!((replica.counts(), replica.usage().weight), ((1_000, 0), counted.weight));
}

#[test]
fn a_replica_that_continues_answers_as_before_and_takes_what_it_has_missed() {
    let mut before = replica(4);
    for (at, key) in ["old:a", "held", "evicted", "deleted"].into_iter().enumerate() {
        put(&mut before, key, WALL - 10 + at as u64, (key != "deleted").then_some(key));
    }
    before.evict(b"evicted");
    clear(&mut before, "old", WALL - 5);
    let mut after = Replica::resume(before.config.clone(), before.saved_versions());
    before.saved_keys(WALL).for_each(|key| after.restore(WALL, &key));
    after.validate();
    for key in ["old:a", "held", "evicted", "deleted"] {
        let get = || Request::Get { key: key.into(), digest: false };
        assert_eq!(after.handle(WALL, get()), before.handle(WALL, get()), "{key}");
    }
    assert_eq!(after.newest(), before.newest());
    assert_eq!(put(&mut after, "missed", WALL - 4, Some("v")), Reply::Applied);
}

#[test]
fn saved_keys_leave_out_what_a_clear_has_removed_and_not_yet_swept() {
    let mut before = replica(8_000);
    fill(&mut before, "old:", 6_000, WALL - 2);
    fill(&mut before, "kept:", 1_000, WALL - 2);
    clear(&mut before, "old", WALL - 1);
    assert!(before.table.iter().count() > 4_000, "most of the cleared records are still there");
    let mut after = Replica::resume(before.config.clone(), before.saved_versions());
    before.saved_keys(WALL).for_each(|key| after.restore(WALL, &key));
    assert_eq!(before.saved_keys(WALL).count(), 1_000);
    assert_eq!(after.counts(), (1_000, 0));
    assert_eq!(after.held(WALL, b"old:5999"), None);
}

#[test]
fn adaptive_keeps_entries_that_are_written_once_and_read_later() {
    let policy = PolicyKind::Adaptive;
    let mut replica =
        Replica::new(ReplicaConfig { entries: 400, policy, ..ReplicaConfig::default() }, 0);
    let mut hits = 0;
    for newest in 200..10_200 {
        let (key, version, value) =
            (format!("{newest}").into(), version(WALL + newest), Some("v".into()));
        let expires_at_ms = WALL + 20_000;
        replica
            .handle(WALL + newest, Request::Put { key, version, expires_at_ms, flags: 0, value });
        for back in [50 + newest * 7 % 50, 100 + newest * 13 % 100] {
            let key = format!("{}", newest - back);
            hits += u32::from(replica.read(WALL + newest, key.as_bytes()).is_some());
        }
    }
    assert!(hits > 19_000, "{hits} of 20,000");
}
