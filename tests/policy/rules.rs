//! The eviction order of each policy, in scripts that are short enough to check by hand.
//!
//! In a script, `+a` inserts the key a, and `a` reads it. The result is the evicted keys, in order.
#![cfg(not(target_arch = "wasm32"))]

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use tidecache::{Cache, CacheBuilder, ManualClock, PolicyKind, RemovalReason};

use PolicyKind::{Adaptive, Fifo, Lfu, Lru, S3Fifo, Sieve, WTinyLfu};

#[test]
fn named_finds_each_policy_by_its_exact_name() {
    for kind in PolicyKind::ALL {
        assert_eq!(PolicyKind::named(kind.name()), Some(kind));
    }
    assert_eq!(PolicyKind::named("w-tinylfu"), Some(PolicyKind::WTinyLfu));
    assert_eq!(PolicyKind::named("W-TinyLFU"), None);
    assert_eq!(PolicyKind::named(""), None);
}

#[test]
fn lru_evicts_the_least_recently_used() {
    assert_eq!(victims(Lru, 3, "+a +b +c +d +e +f"), "a b c");
    assert_eq!(victims(Lru, 3, "+a +b +c a +d +e +f"), "b c a");
    assert_eq!(victims(Lru, 3, "+a +b +c c b a +d +e +f"), "c b a");
}

#[test]
fn lru_counts_a_replacement_as_a_use() {
    assert_eq!(victims(Lru, 3, "+a +b +c +a +d +e"), "b c");
}

#[test]
fn fifo_evicts_in_insertion_order_despite_reads_and_replacements() {
    assert_eq!(victims(Fifo, 3, "+a +b +c +d +e +f"), "a b c");
    assert_eq!(victims(Fifo, 3, "+a +b +c a a +a +d +e +f"), "a b c");
}

#[test]
fn fifo_queues_a_reinserted_key_as_a_new_entry() {
    assert_eq!(victims(Fifo, 2, "+a +b +c +a +d +e"), "a b c a");
}

#[test]
fn lfu_evicts_the_least_often_used() {
    assert_eq!(victims(Lfu, 3, "+a a a +b b +c +d +e"), "c d");
    assert_eq!(victims(Lfu, 3, "+a a a +b b +c c c c +d d +e"), "b d");
}

#[test]
fn lfu_breaks_ties_by_recency() {
    assert_eq!(victims(Lfu, 3, "+a +b +c +d"), "a");
    assert_eq!(victims(Lfu, 3, "+a +b +c c b a +d +e +f"), "c d e");
}

#[test]
fn lfu_keeps_frequency_and_recency_of_a_replaced_entry() {
    assert_eq!(victims(Lfu, 2, "+a +b +a +c"), "a");
    assert_eq!(victims(Lfu, 2, "+a a +b +a b b +c"), "a");
}

#[test]
fn lfu_resets_the_frequency_of_a_reinserted_key() {
    assert_eq!(victims(Lfu, 2, "+a a +b b b +c +a +d"), "a c a");
}

#[test]
fn sieve_spares_what_was_used_since_the_hand_passed() {
    assert_eq!(victims(Sieve, 3, "+a +b +c +d +e +f"), "a b c");
    assert_eq!(victims(Sieve, 3, "+a +b +c a +d +e +f"), "b c d");
    assert_eq!(victims(Sieve, 3, "+a +b +c a b c +d +e +f +g"), "a b c d");
    assert_eq!(victims(Sieve, 3, "+a +b +c a +d a +e +f a +g"), "b c d e");
}

#[test]
fn sieve_counts_a_replacement_as_a_use_without_reordering() {
    assert_eq!(victims(Sieve, 3, "+a +b +c +a +d +e +f"), "b c d");
}

/// Of the first ten entries, one is in the small queue and the others fill the main queue.
#[test]
fn s3_fifo_evicts_keys_used_once_and_keeps_keys_that_return() {
    let ten = "+a +b +c +d +e +f +g +h +i +j";
    // `a` is in the small queue and is used only once, so it is evicted first.
    assert_eq!(victims(S3Fifo, 10, &format!("{ten} a +k +l +m")), "a k l");
    // `a` is used twice and moves to the main queue, which then exceeds its share and evicts `b`.
    assert_eq!(victims(S3Fifo, 10, &format!("{ten} a a +k +l +m")), "b k l");
    // `k` is a ghost when it returns, so it enters the main queue, which then has to evict `b`.
    assert_eq!(victims(S3Fifo, 10, &format!("{ten} +k +l +k +m +n +k")), "a k l b m");
}

#[test]
fn s3_fifo_reinserts_used_entries_of_the_main_queue() {
    // `b` and `c` have been used and are reinserted, so `d` is the main queue's first victim.
    let ten = "+a +b +c +d +e +f +g +h +i +j";
    let script = format!("{ten} b b c +k +a +l +k +m +l +n +m");
    assert_eq!(victims(S3Fifo, 10, &script), "a k d l e m f n");
}

/// With three entries, one is in the window and two are in the main region.
#[test]
fn w_tinylfu_admits_a_key_that_is_more_frequent_than_the_victim() {
    // Each key is requested once, and on a tie the entries in the main region stay.
    assert_eq!(victims(WTinyLfu, 3, "+a +b +c +d +e +f"), "c d e");
    // `c` (two requests) displaces `a` (one). Then `d` ties with `b` (one each), and is evicted.
    assert_eq!(victims(WTinyLfu, 3, "+a +b +c c +d +e"), "a d");
    // A key's frequency outlives its entry: after its third insert, `d` displaces `b`.
    assert_eq!(victims(WTinyLfu, 3, "+a +b a b +c +d +e +d +e +d +f"), "c d e d e b");
}

#[test]
fn w_tinylfu_protects_an_entry_that_is_hit_on_probation() {
    // `b` is evicted first although `a` is older, because `a` is protected.
    assert_eq!(victims(WTinyLfu, 4, "+a +b +c +d a d d +e"), "b");
}

#[test]
fn w_tinylfu_tests_heavy_newcomers_before_they_enter() {
    let (mut cache, evicted) = cache(CacheBuilder::new().policy(WTinyLfu).max_weight(80));
    for key in 0..80 {
        assert!(cache.insert(key.to_string(), 1));
    }
    let refused = cache.try_insert("heavy".to_owned(), 11).expect_err("80 were asked for once");
    assert_eq!((refused.key.as_str(), refused.value, refused.weight), ("heavy", 11, 11));
    assert_eq!((cache.len(), evicted.lock().unwrap().len()), (80, 0));
    // A weight of 10 is still light enough to enter the window untested, displacing other entries.
    assert!(cache.insert("lighter".to_owned(), 10));
    assert!(cache.contains("lighter"));
    // The heavy key is admitted once it is more frequent than the eleven entries that it displaces
    // taken together.
    let admitted = (0..20).position(|_| cache.insert("heavy".to_owned(), 11));
    assert_eq!(admitted.map(|times| (5..15).contains(&times)), Some(true), "{admitted:?}");
    cache.validate();
}

/// The policy before it has learned anything. Of three entries, the last is the newcomer, and `a`
/// and `b` are residents.
#[test]
fn adaptive_initially_prefers_keys_that_are_used_again() {
    // Each key is requested once, so the residents stay.
    assert_eq!(victims(Adaptive, 3, "+a +b +c +d +e"), "c d");
    // `c` is reused, so it replaces a resident. `d` is not reused, and is evicted.
    assert_eq!(victims(Adaptive, 3, "+a +b +c c c +d +e"), "a d");
    // `a` is reused too, so `b` is evicted instead.
    assert_eq!(victims(Adaptive, 3, "+a +b +c a c c +d +e"), "b d");
    // `c` is remembered after its eviction, and stays once it has returned.
    assert_eq!(victims(Adaptive, 3, "+a +b +c +d +c c +e"), "c d a");
}

/// Whichever entries are evicted, a hit returns the last value written, and the limits hold.
#[test]
fn every_policy_returns_the_stored_values_and_keeps_the_limits() {
    for kind in [Lru, Lfu, Fifo, Sieve, S3Fifo, WTinyLfu, Adaptive] {
        let (mut cache, _) = cache(CacheBuilder::new().policy(kind).max_entries(40).max_weight(90));
        let (mut put, mut word) = (HashMap::new(), 1_u64);
        for _ in 0..20_000 {
            word = word.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let (key, weight) = ((word >> 40) % 80, (word >> 50) % 16);
            match (word >> 60, key.to_string()) {
                (0, key) => assert!(!cache.remove(&key) || put.remove(&key).is_some()),
                (1..8, key) => {
                    let found = cache.get(&key).copied();
                    assert!(found.is_none() || found == put.get(&key).copied(), "{kind:?}");
                }
                (_, key) => {
                    let (held, found) = (cache.insert(key.clone(), weight), cache.peek(&key));
                    assert_eq!(held.then_some(&weight), found, "{kind:?} keeps what it lets in");
                    put.insert(key, weight);
                }
            }
            assert!(cache.len() <= 40 && cache.weight() <= 90, "{kind:?}");
            cache.validate();
        }
    }
}

/// Silberschatz, Galvin and Gagne, "Operating System Concepts", chapter on page replacement: with
/// three frames this string faults 15 times under FIFO and 12 times under LRU.
#[test]
fn fifo_and_lru_match_the_textbook_example_of_page_faults() {
    let (faults, victims) = faults(Fifo, TEXTBOOK);
    assert_eq!((faults, victims.as_str()), (15, "7 0 1 2 3 0 4 2 3 0 1 2"));
    let (faults, victims) = self::faults(Lru, TEXTBOOK);
    assert_eq!((faults, victims.as_str()), (12, "7 1 2 3 0 4 0 3 2"));
}

const TEXTBOOK: [u32; 20] = [7, 0, 1, 2, 0, 3, 0, 4, 2, 3, 0, 3, 2, 1, 2, 0, 1, 7, 0, 1];

#[test]
fn room_for_a_heavier_value_is_never_made_by_evicting_its_own_entry() {
    for kind in [Lru, Lfu, Fifo, Sieve] {
        let (mut cache, evicted) = cache(CacheBuilder::new().policy(kind).max_weight(10));
        for key in ["a", "b", "c"] {
            cache.insert(key.to_owned(), 3);
        }
        // In every policy but LRU, `a` is the next victim. Its own weight must not be counted
        // twice.
        assert!(cache.insert("a".to_owned(), 8), "{kind:?}");
        assert_eq!(*evicted.lock().unwrap(), ["b", "c"], "{kind:?}");
        assert_eq!((cache.peek("a"), cache.weight()), (Some(&8), 8), "{kind:?}");
    }
}

#[test]
fn one_heavy_entry_may_cost_many_light_ones() {
    let (mut cache, evicted) = cache(CacheBuilder::new().max_weight(10));
    for key in ["a", "b", "c", "d"] {
        cache.insert(key.to_owned(), 2);
    }
    cache.get("a");
    cache.insert("e".to_owned(), 7);
    assert_eq!(*evicted.lock().unwrap(), ["b", "c", "d"]);
    assert_eq!(cache.weight(), 9);
}

/// The first eviction compacts the table and queues the slot of `79`, which is then removed. The
/// light entries use up the compacted part, so the table's free list is rebuilt.
#[test]
fn lru_and_fifo_evict_in_order_after_the_cache_has_shrunk_and_grown_again() {
    for kind in [Lru, Fifo] {
        let (mut cache, evicted) = cache(CacheBuilder::new().policy(kind).max_weight(100));
        for key in 0..80 {
            cache.insert(key.to_string(), 1);
        }
        for key in 2..79 {
            cache.remove(&key.to_string());
        }
        cache.insert("heavy".to_owned(), 98);
        for key in ["heavy", "1", "79"] {
            assert!(cache.remove(key));
        }
        for key in 'a'..='k' {
            cache.insert(key.to_string(), 1);
        }
        assert!(cache.insert("heavy".to_owned(), 92));
        assert_eq!(*evicted.lock().unwrap(), ["0", "a", "b", "c"], "{kind:?}");
        cache.validate();
    }
}

/// Runs a script on a cache with a capacity of `entries`, and returns the evicted keys.
fn victims(kind: PolicyKind, entries: usize, script: &str) -> String {
    let (mut cache, evicted) = cache(CacheBuilder::new().policy(kind).max_entries(entries));
    for step in script.split(' ') {
        match step.strip_prefix('+') {
            Some(key) => assert!(cache.insert(key.to_owned(), 0)),
            None => assert!(cache.get(step).is_some(), "{step} is held in {script}"),
        }
        cache.validate();
    }
    let evicted = evicted.lock().unwrap();
    evicted.join(" ")
}

/// Replays page requests on a cache of three frames. Returns the page faults (misses) and the
/// evicted pages.
fn faults(kind: PolicyKind, pages: impl IntoIterator<Item = u32>) -> (u64, String) {
    let (mut cache, evicted) = cache(CacheBuilder::new().policy(kind).max_entries(3));
    for page in pages {
        let page = page.to_string();
        if cache.get(&page).is_none() {
            cache.insert(page, 0);
        }
    }
    let evicted = evicted.lock().unwrap();
    (cache.stats().misses, evicted.join(" "))
}

/// The evicted keys, in order.
type Evicted = Arc<Mutex<Vec<String>>>;

/// Returns a cache in which each value is its own weight, and the log of its evicted keys.
fn cache(builder: CacheBuilder<String, u64>) -> (Cache<String, u64, ManualClock>, Evicted) {
    let evicted = Evicted::default();
    let sink = evicted.clone();
    let builder = builder.weigher(|_, &weight| weight).on_removal(move |key, _, reason| {
        if reason == RemovalReason::Evicted {
            sink.lock().unwrap().push(key);
        }
    });
    (builder.build_with_clock(ManualClock::new()).unwrap(), evicted)
}
