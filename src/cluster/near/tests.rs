//! Tests of the near cache alone, in virtual time.

use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::{format, vec};

use super::*;

const LIFE: Duration = Duration::from_secs(60);
const DEADLINE_MS: u64 = 1_000_000;

fn near(entries: u32) -> NearCache<u64> {
    NearCache::new(3, entries, LIFE, [1, 2], |key| {
        let end = key.iter().position(|&byte| byte == b':').unwrap_or(0);
        &key[..end]
    })
}

fn at(seconds: u64) -> Instant {
    Instant::ORIGIN + Duration::from_secs(seconds)
}

fn fill(near: &mut NearCache<u64>, stamp: ReadStamp, key: &str, version: u64) -> bool {
    near.fill(at(0), stamp, copy(key, version))
}

fn copy(key: &str, version: u64) -> NearCopy<'_, u64> {
    NearCopy { key: key.as_bytes(), version, expires_at_ms: DEADLINE_MS, node: 0 }
}

fn push(near: &mut NearCache<u64>, node: u32, seq: u64, key: &[u8], version: u64) {
    near.count_push(node, seq);
    near.write(at(0), key, version);
}

/// Adds the result of a read that takes no time.
fn keep(near: &mut NearCache<u64>, seconds: u64, key: &str, version: u64) -> bool {
    let is_kept = near.fill(at(seconds), near.stamp(), copy(key, version));
    near.validate();
    is_kept
}

fn has(near: &NearCache<u64>, seconds: u64, key: &str) -> bool {
    near.version(at(seconds), 0, key.as_bytes()).is_some()
}

fn dropped(near: &mut NearCache<u64>) -> Vec<String> {
    let dropped = core::iter::from_fn(|| near.pop_dropped());
    dropped.map(|key| String::from_utf8_lossy(&key).into_owned()).collect()
}

#[test]
fn a_copy_is_used_until_its_life_or_its_record_ends() {
    let mut near = near(8);
    assert!(keep(&mut near, 0, "a", 1));
    assert_eq!(near.version(at(59), DEADLINE_MS - 1, b"a"), Some(1));
    assert_eq!(near.version(at(59), DEADLINE_MS, b"a"), None);
    assert_eq!(near.version(at(60), 0, b"a"), None);
    assert!(keep(&mut near, 60, "b", 1));
    assert_eq!(dropped(&mut near), ["a"], "old copies are dropped");
    assert!(keep(&mut near, 200, "b", 1));
    assert_eq!(dropped(&mut near), [""; 0], "a copy that was read again stays");
}

#[test]
fn a_push_drops_older_copies_only() {
    let mut near = near(8);
    assert!(keep(&mut near, 0, "a", 5) && keep(&mut near, 0, "b", 5));
    push(&mut near, 1, 1, b"a", 5);
    push(&mut near, 1, 2, b"b", 6);
    push(&mut near, 1, 3, b"c", 6);
    assert!(has(&near, 0, "a") && !has(&near, 0, "b"));
    assert_eq!(dropped(&mut near), ["b"]);
}

#[test]
fn an_answer_older_than_a_write_since_the_read_is_not_kept() {
    let mut near = near(8);
    let stamp = near.stamp();
    push(&mut near, 0, 1, b"a", 2);
    near.write(at(0), b"b", 2);
    assert!(!fill(&mut near, stamp, "a", 1) && !fill(&mut near, stamp, "b", 1));
    assert!(fill(&mut near, stamp, "a", 2), "the read has found the write itself");
    assert!(fill(&mut near, stamp, "c", 1), "another key");
}

/// A replica that missed the write answers with the older version.
#[test]
fn a_read_after_the_push_that_finds_something_older_is_not_kept() {
    let mut near = near(8);
    push(&mut near, 0, 1, b"a", 2);
    assert!(!keep(&mut near, 1, "a", 1));
    assert!(keep(&mut near, 1, "a", 3));
    assert!(!keep(&mut near, 2, "a", 2), "the copy is newer");
    assert_eq!(near.version(at(2), 0, b"a"), Some(3));
    assert!(keep(&mut near, 61, "b", 1));
    assert_eq!(near.counts(), (1, 0), "nothing is remembered for longer than a life");
}

#[test]
fn a_forgotten_write_discards_the_answers_to_earlier_reads() {
    let mut near = near(2);
    let early = near.stamp();
    for at_key in 0..=WRITES_MIN {
        near.write(at(0), format!("other:{at_key}").as_bytes(), 2);
    }
    assert!(!fill(&mut near, early, "a", 1));
    assert!(keep(&mut near, 0, "a", 1));
}

#[test]
fn a_gap_flushes_the_copies_of_its_node_and_no_others() {
    let mut near = near(8);
    push(&mut near, 0, 1, b"x", 1);
    assert!(keep(&mut near, 0, "a", 1));
    let stamp = near.stamp();
    assert!(near.fill(at(0), stamp, NearCopy { node: 1, ..copy("b", 1) }));
    push(&mut near, 0, 3, b"x", 2);
    assert!(!has(&near, 0, "a") && has(&near, 0, "b"));
    assert!(!fill(&mut near, stamp, "c", 1), "its push may be the one that is missing");
    push(&mut near, 0, 4, b"x", 3);
    assert!(keep(&mut near, 0, "a", 1));
    push(&mut near, 0, 4, b"x", 3);
    push(&mut near, 0, 2, b"x", 1);
    push(&mut near, 0, 5, b"x", 4);
    assert!(has(&near, 0, "a"), "one that comes twice or late is no gap");
}

#[test]
fn a_push_that_skips_the_first_number_is_a_gap() {
    let mut near = near(8);
    assert!(keep(&mut near, 0, "a", 1));
    push(&mut near, 0, 2, b"x", 1);
    assert!(!has(&near, 0, "a"));
}

#[test]
fn a_new_link_flushes_its_node_and_counts_from_the_start() {
    let mut near = near(8);
    push(&mut near, 0, 1, b"x", 1);
    let stamp = near.stamp();
    assert!(fill(&mut near, stamp, "a", 1));
    near.reset_node(0);
    assert!(!has(&near, 0, "a") && !fill(&mut near, stamp, "a", 1));
    assert!(keep(&mut near, 0, "a", 1));
    push(&mut near, 0, 1, b"x", 2);
    assert!(has(&near, 0, "a"));
}

#[test]
fn a_clear_drops_its_namespace_and_discards_older_answers() {
    let mut near = near(8);
    let stamp = near.stamp();
    assert!(keep(&mut near, 0, "user:1", 1) && keep(&mut near, 0, "page:1", 1));
    assert!(keep(&mut near, 0, "user:9", 9));
    near.clear(at(0), b"user", 5);
    assert_eq!(dropped(&mut near), ["user:1"]);
    assert!(!fill(&mut near, stamp, "user:2", 5) && fill(&mut near, stamp, "user:2", 6));
    near.clear(at(0), b"", 7);
    assert_eq!(dropped(&mut near), ["page:1", "user:2"]);
    assert!(!fill(&mut near, stamp, "page:2", 7) && keep(&mut near, 0, "page:2", 8));
    for at_namespace in 0..CLEARS_MAX {
        near.clear(at(0), format!("other-{at_namespace}").as_bytes(), 9);
    }
    assert!(!fill(&mut near, stamp, "page:3", 9), "the first clears are forgotten");
}

#[test]
fn the_oldest_copy_makes_room() {
    let mut near = near(2);
    assert!(keep(&mut near, 0, "a", 1) && keep(&mut near, 0, "b", 1) && keep(&mut near, 1, "a", 1));
    assert!(keep(&mut near, 2, "c", 1));
    assert_eq!(dropped(&mut near), ["b"], "`a` was read again");
    assert_eq!(near.counts().0, 2);
}

#[test]
fn without_room_nothing_is_kept_or_remembered() {
    let mut near = near(0);
    push(&mut near, 0, 1, b"a", 1);
    near.clear(at(0), b"", 1);
    assert!(!keep(&mut near, 0, "a", 2));
    assert_eq!(near.counts(), (0, 0));
}

#[test]
fn a_flush_drops_all_copies_and_discards_pending_answers() {
    let mut near = near(8);
    let stamp = near.stamp();
    assert!(keep(&mut near, 0, "a", 1));
    near.flush();
    assert_eq!((dropped(&mut near), near.counts().0), (vec!["a".to_owned()], 0));
    assert!(!fill(&mut near, stamp, "a", 1));
    assert!(keep(&mut near, 0, "a", 1));
    let of_no_node = NearCopy { node: 3, ..copy("a", 1) };
    assert!(!near.fill(at(0), near.stamp(), of_no_node));
}
