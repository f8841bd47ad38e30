//! Loads whose replicas answer late, or not at all.

use std::assert_matches;

use tidecache::internals::cluster::{Action, Input, Outcome, Purpose};
use tidecache::internals::wire::{Reply, Version};

use super::harness::{Alone, WALL_MS, held, version};

fn loading() -> (Alone, [u32; 3]) {
    let (mut alone, replicas) = Alone::three();
    alone.ask(1, Action::Load { key: b"k".to_vec() });
    (alone, replicas)
}

/// Returns a load that has read a miss, and has asked the first replica for the lease.
fn leasing() -> (Alone, [u32; 3]) {
    let (mut alone, [a, b, c]) = loading();
    alone.answer_last(a, Reply::Forgot { floor: Version::ZERO });
    alone.answer_last(b, Reply::Forgot { floor: Version::ZERO });
    assert_eq!(alone.asked(Purpose::Lease), [a]);
    (alone, [a, b, c])
}

#[test]
fn a_load_fails_if_its_read_times_out() {
    let (mut alone, _) = loading();
    alone.wait(1_000);
    assert!(!alone.only_failure().is_write);
}

#[test]
fn a_load_that_finds_a_value_neither_takes_nor_releases_a_lease() {
    let (mut alone, [a, b, _]) = loading();
    alone.answer_last(a, held(0));
    alone.answer_last(b, held(0));
    assert_eq!((alone.only_hit(), alone.count(Purpose::Lease)), (version(0), 0));
}

#[test]
fn the_version_of_a_load_exceeds_the_highest_answer_in_any_order() {
    for deleted in [[900, 100], [100, 900]] {
        let (mut alone, [a, b, _]) = Alone::three();
        alone.ms += 1_000;
        alone.ask(1, Action::Load { key: b"k".to_vec() });
        for (node, ms) in [a, b].into_iter().zip(deleted) {
            alone.answer_last(node, Reply::Forgot { floor: version(ms) });
        }
        alone.answer_last(a, Reply::Granted);
        let [(1, Outcome::Load(lease))] = &alone.done[..] else { unreachable!("it is granted") };
        assert!(lease.version > version(900));
    }
}

#[test]
fn the_late_answer_of_a_replica_does_not_count_for_the_next_request_for_the_lease() {
    let (mut alone, [a, b, _]) = leasing();
    alone.wait(250);
    alone.answer_last(a, Reply::Granted);
    assert_eq!((alone.asked(Purpose::Lease), alone.done.len()), (vec![a, b], 0));
    alone.answer_last(b, Reply::Granted);
    assert_matches!(alone.done[..], [(1, Outcome::Load(_))]);
}

#[test]
fn a_client_loads_at_once_if_no_replica_is_left_to_ask_for_the_lease() {
    let (mut alone, [a, b, c]) = leasing();
    for node in [c, b, a] {
        alone.handle(Input::Down { node });
    }
    assert_matches!(alone.done[..], [(1, Outcome::Load(_))]);
}

/// A new link wakes all calls.
#[test]
fn a_new_link_shortens_neither_the_wait_for_a_lease_nor_the_pause_after_a_denial() {
    let (mut alone, [a, _, c]) = leasing();
    alone.handle(Input::Lost { node: c });
    alone.greet(c);
    assert_eq!(alone.asked(Purpose::Lease), [a]);
    alone.answer_last(a, Reply::Denied { until_ms: WALL_MS + 2_000 });
    alone.handle(Input::Lost { node: c });
    alone.greet(c);
    assert_eq!(alone.count(Purpose::Read), 2);
}
