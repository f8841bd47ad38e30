//! Eviction by weight, whose search reads the sets' scores while other threads change the sets.

use shuttle::rand::{Rng, thread_rng};
use shuttle::thread;
use tidecache::sync::Cache;

use super::{three, weighed};

/// So heavy that it is evicted before an entry of weight 1, however often either was used.
const HEAVY: u32 = 1 << 28;

/// Returns a full cache that has evicted by weight. The keys below `light` weigh 1, and six keys
/// from 100 on are heavy.
fn full(light: u32) -> Cache<u32, u32> {
    let cache = weighed(u64::from(light + 6 * HEAVY));
    (0..light).for_each(|key| _ = cache.insert(key, 1));
    (100..107).for_each(|key| _ = cache.insert(key, HEAVY));
    assert_eq!(cache.stats().evictions, 1);
    cache
}

#[test]
fn a_light_entry_is_not_evicted_in_place_of_a_heavy_one_that_has_just_left() {
    let evictions = || {
        // With so few entries, each search covers the whole table.
        let cache = full(30);
        // Hits make the other heavy entries worse victims than the two that leave.
        (102..107).for_each(|key| _ = cache.get(&key));
        let same = cache.clone();
        three(move |number| {
            (0..thread_rng().gen_range(0..20)).for_each(|_| thread::yield_now());
            match number {
                0 => _ = same.insert(200, 3 * HEAVY),
                1 => _ = same.remove(&100),
                _ => _ = same.insert(101, 0),
            }
        });
        assert!((0..30).all(|key| cache.contains(&key)));
    };
    shuttle::check_random(evictions, 200);
}

#[test]
fn evictions_by_weight_end_within_the_limit_while_the_table_grows() {
    let evictions = || {
        // The table has four sets for 14 entries each: one more entry makes it grow.
        let cache = full(50);
        let same = cache.clone();
        three(move |number| {
            match number {
                0 => assert!(same.insert(200, 3 * HEAVY)),
                1 => _ = same.update(&0, |weight| *weight = 2 * HEAVY),
                _ => (300..306).for_each(|key| _ = same.insert(key, 0)),
            }
            assert!(Some(same.weight()) <= same.max_weight());
        });
        let weights: Vec<u64> = cache.iter().map(|(_, weight)| weight.into()).collect();
        assert_eq!(cache.weight(), weights.iter().sum::<u64>());
        assert_eq!(cache.entry_count(), weights.len());
    };
    shuttle::check_random(evictions, 200);
}
