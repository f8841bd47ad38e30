//! Tests that call `Slots` directly, for behaviour that neither cache wrapper exposes.

use crate::time::Instant;

use super::*;

fn at(nanos: u64) -> Instant {
    Instant::from_nanos(nanos * 1_000_000)
}

fn slots(entries: u32, weight: u64) -> Slots<Instant> {
    Slots::new(PolicyKind::Lru, Capacity { entries, weight })
}

fn reported(slots: &Slots<Instant>) -> Vec<(u32, RemovalReason)> {
    slots.removals().iter().map(|removal| (removal.slot, removal.reason)).collect()
}

#[test]
fn replacing_an_expired_entry_does_not_sweep_it() {
    let mut slots = slots(10, u64::MAX);
    let replaced = slots.insert_hashed(0, 0, at(0), at(1), 0).expect("there is room");
    slots.insert_hashed(1, 1, at(0), at(1), 0);
    assert!(slots.replace(replaced, 2, at(5), at(9), 0));
    assert_eq!(reported(&slots), [(1, RemovalReason::Expired)]);
    assert_eq!((slots.held(), slots.deadline(replaced)), (1, at(9)));
    slots.validate();
}

#[test]
fn a_slot_may_be_reported_and_taken_again_by_one_operation() {
    let mut slots = slots(1, u64::MAX);
    let first = slots.insert_hashed(0, 0, at(0), Instant::NEVER, 0);
    assert_eq!(slots.insert_hashed(1, 1, at(0), Instant::NEVER, 0), first);
    assert_eq!(reported(&slots), [(0, RemovalReason::Evicted)]);
    slots.clear_removals();
    assert_eq!(slots.removals(), []);
}

#[test]
fn a_removal_has_the_hash_of_the_removed_key() {
    let mut slots = slots(1, u64::MAX);
    for (stamp, hash) in [(0, 7), (1, 8), (2, 9)] {
        slots.insert_hashed(hash, stamp, at(0), at(5), 0);
    }
    slots.sweep(at(6));
    let hashes: Vec<u32> = slots.removals().iter().map(|removal| removal.hash).collect();
    assert_eq!(hashes, [7, 8, 9]);
}

#[test]
fn a_too_heavy_insert_evicts_nothing_and_a_too_heavy_replacement_removes_its_entry() {
    let mut slots = slots(10, 5);
    let slot = slots.insert_hashed(0, 0, at(0), Instant::NEVER, 5).expect("it just fits");
    assert_eq!(slots.insert_hashed(1, 1, at(0), Instant::NEVER, 6), None);
    assert_eq!((slots.held(), slots.weight()), (1, 5));
    assert!(!slots.replace(slot, 2, at(0), Instant::NEVER, 6));
    assert_eq!((slots.held(), slots.weight(), slots.removals().len()), (0, 0, 0));
    slots.validate();
}

#[test]
fn without_a_limit_no_weight_evicts_and_the_total_saturates() {
    let mut slots = slots(10, u64::MAX);
    slots.insert_hashed(0, 0, at(0), Instant::NEVER, u64::MAX);
    let second = slots.insert_hashed(1, 1, at(0), Instant::NEVER, 7).expect("nothing is too heavy");
    assert_eq!((slots.held(), slots.weight_of(second), slots.weight()), (2, 7, u64::MAX));
    slots.remove(0);
    assert_eq!(slots.weight(), 7);
    slots.validate();
}

#[test]
fn a_stopped_cache_sweeps_only_when_asked() {
    let mut slots = slots(10, u64::MAX);
    slots.set_sweeping(false);
    slots.insert_hashed(0, 0, at(0), at(1), 0);
    slots.insert_hashed(1, 1, at(2), at(3), 0);
    assert_eq!((slots.held(), slots.count_unexpired(at(2))), (2, 1));
    slots.sweep(at(2));
    assert_eq!(slots.held(), 1);
}

#[test]
fn a_stopped_cache_that_is_full_removes_an_expired_entry_instead_of_a_live_one() {
    let mut slots = slots(2, u64::MAX);
    slots.set_sweeping(false);
    slots.insert_hashed(0, 0, at(0), at(9), 0);
    slots.insert_hashed(1, 1, at(0), at(1), 0);
    slots.insert_hashed(2, 2, at(2), at(9), 0);
    assert_eq!(reported(&slots), [(1, RemovalReason::Expired)]);
}

#[test]
fn clear_gives_all_memory_back() {
    for kind in PolicyKind::ALL {
        let capacity = Capacity { entries: 100, weight: u64::MAX };
        let mut slots: Slots<Instant> = Slots::new(kind, capacity);
        for stamp in 0..200 {
            slots.insert_hashed(stamp, stamp, at(0), at(1), 1);
        }
        assert!(slots.bytes() > 100 * 16, "{kind:?}");
        slots.clear();
        let left = (slots.bytes(), slots.held(), slots.weight(), slots.next_deadline());
        assert_eq!(left, (0, 0, 0, Instant::NEVER), "{kind:?}");
        slots.validate();
    }
}

#[test]
fn a_sweep_at_never_skips_free_slots() {
    let mut slots = slots(10, u64::MAX);
    let first = slots.insert_hashed(0, 0, at(0), at(1), 0).expect("there is room");
    slots.insert_hashed(1, 1, at(0), at(1), 0);
    slots.remove(first);
    slots.sweep(Instant::NEVER);
    assert_eq!((slots.held(), slots.stats().expirations), (0, 1));
    slots.validate();
}

#[test]
fn renumbering_keeps_the_order() {
    let mut slots = slots(3, u64::MAX);
    for stamp in [STAMP_LIMIT - 9, STAMP_LIMIT - 7, STAMP_LIMIT - 5] {
        slots.insert_hashed(stamp, stamp, at(0), Instant::NEVER, 0);
    }
    slots.touch(0, STAMP_LIMIT - 1);
    assert_eq!(slots.renumber(), 3);
    for (stamp, victim) in (3..).zip([1, 2, 0]) {
        slots.insert_hashed(stamp, stamp, at(0), Instant::NEVER, 0);
        assert_eq!(reported(&slots).last(), Some(&(victim, RemovalReason::Evicted)));
        slots.validate();
    }
}

#[test]
fn every_policy_follows_a_resize() {
    for kind in PolicyKind::ALL {
        let capacity = Capacity { entries: 100, weight: u64::MAX };
        let mut slots: Slots<Instant> = Slots::new(kind, capacity);
        let mut stamp = 0;
        for entries in [100, 7, 1, 400, 60] {
            while slots.held() > entries {
                slots.evict_victim(stamp, at(0));
                stamp += 1;
            }
            slots.resize(entries);
            // Inserts and hits make the regions of the policy adapt to the new limit.
            for hash in 0..500_u32 {
                let hash = hash.wrapping_mul(77);
                let slot = slots.insert_hashed(hash, stamp, at(0), Instant::NEVER, 0);
                slots.clear_removals();
                if let Some(slot) = slot {
                    slots.touch(slot, stamp + 1);
                    slots.touch(slot, stamp + 2);
                }
                stamp += 3;
            }
            assert_eq!(slots.held(), entries, "{kind:?}");
            slots.validate();
        }
    }
}
