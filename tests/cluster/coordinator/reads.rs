//! Quorum reads with replicas that disagree, reply late or disconnect.

use std::assert_matches;

use tidecache::internals::cluster::{
    Cause, Config, Consistency, Input, NodeState, Outcome, Purpose, ReadRepair,
};
use tidecache::internals::wire::{ReplicaRecord, Reply, Request as Message, Version};

use super::harness::{Alone, WALL_MS, config, held, hello, version};

const UNKNOWN: Reply = Reply::Forgot { floor: Version::ZERO };

/// Returns a read that has asked the first replica for the value, and the second for a digest.
fn reading() -> (Alone, [u32; 3]) {
    let (mut alone, replicas) = Alone::three();
    alone.get(1, Consistency::Quorum);
    assert_eq!(alone.asked(Purpose::Read), replicas[..2]);
    (alone, replicas)
}

fn digest(ms: u64) -> Reply {
    let (version, expires_at_ms) = (version(ms), WALL_MS + 60_000);
    Reply::Held(ReplicaRecord { version, expires_at_ms, flags: 0, value: None })
}

fn gone(ms: u64, dead: bool) -> Reply {
    Reply::Gone { version: version(ms), expires_at_ms: WALL_MS + 60_000, dead }
}

/// Returns a value that has expired by the client's clock, but not yet by its node's.
fn expired(ms: u64) -> Reply {
    let (version, value) = (version(ms), Some(b"value".to_vec()));
    Reply::Held(ReplicaRecord { version, expires_at_ms: WALL_MS, flags: 0, value })
}

#[test]
fn a_newer_delete_or_expired_value_is_a_miss_and_removes_the_older_value() {
    for newer in [gone(1, true), expired(1)] {
        let (mut alone, [a, b, _]) = reading();
        alone.answer_last(a, held(0));
        alone.answer_last(b, newer);
        assert_eq!(alone.done, [(1, Outcome::Miss)]);
        assert_eq!(alone.written(a), version(1));
        assert_matches!(alone.last(a).1, Message::Put { value: None, .. });
    }
}

#[test]
fn a_value_that_has_expired_by_the_clock_of_the_client_is_a_miss() {
    let (mut alone, [a, b, _]) = reading();
    alone.answer_last(a, expired(0));
    alone.answer_last(b, expired(0));
    assert_eq!(alone.done, [(1, Outcome::Miss)]);
}

#[test]
fn a_newer_value_that_one_replica_has_evicted_is_read_from_the_third() {
    let (mut alone, [a, b, c]) = reading();
    alone.answer_last(a, held(0));
    alone.answer_last(b, gone(1, false));
    assert_eq!(alone.asked(Purpose::Read), [a, b, c]);
    alone.answer_last(c, held(1));
    assert_eq!(alone.only_hit(), version(1));
}

#[test]
fn an_old_value_is_a_miss_if_two_replicas_may_have_forgotten_a_newer_one() {
    for newer in [gone(1, false), Reply::Forgot { floor: version(1) }] {
        let (mut alone, [a, b, c]) = reading();
        alone.answer_last(a, held(0));
        alone.answer_last(b, newer.clone());
        assert_eq!(alone.done, []);
        alone.answer_last(c, newer);
        assert_eq!(alone.done, [(1, Outcome::Miss)]);
    }
}

#[test]
fn a_floor_above_a_version_does_not_confirm_that_version() {
    let (mut alone, [a, b, c]) = reading();
    let floor = Reply::Forgot { floor: version(1) };
    alone.answer_last(a, held(0));
    alone.answer_last(b, floor.clone());
    alone.answer_last(c, UNKNOWN);
    alone.answer_last(b, floor);
    assert_eq!((alone.asked(Purpose::Repair), alone.done.len()), (vec![b, c], 0));
    alone.answer_last(c, Reply::Applied);
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn a_value_with_a_version_far_ahead_of_the_clock_is_not_returned() {
    let (mut alone, [a, b, c]) = reading();
    alone.answer_last(a, held(10_000));
    alone.answer_last(b, held(0));
    assert_eq!((alone.asked(Purpose::Failover), alone.count(Purpose::Repair)), (vec![c], 0));
    alone.answer_last(c, held(0));
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn the_value_of_a_newer_digest_is_requested_once() {
    let (mut alone, [a, b, c]) = reading();
    alone.answer_last(b, digest(1));
    alone.wait(250);
    alone.answer_last(c, held(0));
    assert_eq!(alone.last(b).1, Message::Get { key: b"k".to_vec(), digest: false });
    alone.answer_last(a, held(0));
    assert_eq!(alone.asked(Purpose::Read), [a, b, b]);
    alone.answer_last(b, held(1));
    alone.answer_last(c, Reply::Applied);
    assert_eq!(alone.only_hit(), version(1));
}

#[test]
fn the_third_replica_is_asked_if_the_value_of_a_digest_does_not_arrive() {
    for is_lost in [false, true] {
        let (mut alone, [a, b, c]) = reading();
        alone.answer_last(a, held(0));
        alone.answer_last(b, digest(1));
        if is_lost {
            alone.handle(Input::Down { node: b });
        } else {
            alone.wait(250);
        }
        assert_eq!(alone.asked(Purpose::Failover), [c]);
        alone.answer_last(c, held(1));
        alone.answer_last(a, Reply::Applied);
        assert_eq!(alone.only_hit(), version(1));
    }
}

#[test]
fn the_late_answer_to_a_repair_does_not_confirm_the_repair_of_a_newer_version() {
    let (mut alone, [a, b, c]) = reading();
    alone.answer_last(b, UNKNOWN);
    alone.wait(250);
    alone.answer_last(c, held(1));
    let (id, _) = alone.last(b);
    alone.answer_last(a, held(2));
    alone.wait(250);
    assert_eq!(alone.written(b), version(2));
    alone.handle(Input::Reply { node: b, id, reply: Reply::Applied });
    assert_eq!(alone.done, []);
    alone.answer_last(b, Reply::Applied);
    assert_eq!(alone.only_hit(), version(2));
}

#[test]
fn a_read_fails_if_it_reaches_no_replica_to_confirm_its_value() {
    let (mut alone, [a, b, c]) = reading();
    alone.handle(Input::Down { node: c });
    alone.answer_last(a, held(1));
    alone.answer_last(b, digest(0));
    alone.handle(Input::Down { node: b });
    assert_eq!(alone.only_failure().causes[0].cause, Cause::Down);
}

#[test]
fn only_a_blocking_repair_is_waited_for_and_none_is_sent_if_repairs_are_off() {
    let modes = [(ReadRepair::Blocking, 1, 0), (ReadRepair::Async, 1, 1), (ReadRepair::Off, 0, 1)];
    for (read_repair, repairs, outcomes) in modes {
        let mut alone = Alone::greeted_of(Config { read_repair, ..config(3, 1, 0) });
        let [a, b, _] = alone.replicas();
        alone.get(1, Consistency::Quorum);
        alone.answer_last(a, held(1));
        alone.answer_last(b, digest(0));
        assert_eq!((alone.count(Purpose::Repair), alone.done.len()), (repairs, outcomes));
    }
}

#[test]
fn a_late_replica_is_waited_for_if_there_is_no_other() {
    let (mut alone, [a, b, c]) = reading();
    alone.handle(Input::Down { node: c });
    alone.answer_last(a, held(0));
    alone.wait(999);
    alone.answer_last(b, digest(0));
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn a_read_that_waits_for_a_late_replica_asks_a_node_that_comes_back() {
    let (mut alone, [a, _, c]) = reading();
    alone.handle(Input::Lost { node: c });
    alone.answer_last(a, held(0));
    alone.wait(400);
    assert_eq!(alone.coordinator.take_dials(), 0, "its usual pause is not over");
    alone.greet(c);
    assert_eq!(alone.asked(Purpose::Failover), [c]);
    alone.answer_last(c, held(0));
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn a_read_that_waits_for_a_late_replica_redials_a_lost_node_despite_a_long_backoff() {
    let (mut alone, [a, _, c]) = Alone::three();
    alone.handle(Input::Lost { node: c });
    alone.wait(1_000);
    alone.get(1, Consistency::Quorum);
    alone.answer_last(a, held(0));
    assert_eq!(alone.coordinator.take_dials(), 0);
    alone.wait(250);
    assert_eq!(alone.coordinator.take_dials(), 1 << c);
}

#[test]
fn an_answer_counts_only_if_it_comes_from_the_node_that_was_asked() {
    let (mut alone, [a, b, _]) = reading();
    alone.answer_last(a, held(0));
    let (id, _) = alone.last(b);
    alone.handle(Input::Reply { node: a, id, reply: held(0) });
    assert_eq!(alone.done, []);
}

#[test]
fn a_node_that_lets_calls_time_out_is_suspect_until_it_answers_a_probe() {
    let mut alone = Alone::greeted(1, 0);
    (0..10).for_each(|id| alone.get(id, Consistency::Quorum));
    alone.wait(1_000);
    assert_eq!(alone.states(), [NodeState::Suspect]);
    while alone.count(Purpose::Hello) == 1 {
        assert!(alone.ms < 10_000, "no probe was sent");
        alone.wait(1);
    }
    alone.answer_last(0, hello(WALL_MS + alone.ms));
    assert_eq!(alone.states(), [NodeState::Up]);
}
