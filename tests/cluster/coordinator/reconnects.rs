//! A lost connection is reopened when a call needs it for its quorum.

use std::assert_matches;

use tidecache::internals::cluster::{
    Action, Cause, Consistency, Input, NodeState, Outcome, Purpose,
};
use tidecache::internals::wire::Reply;

use super::harness::{Alone, TIMEOUT, held};

fn put(id: u64, alone: &mut Alone) {
    alone.ask(id, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
}

/// Returns a client that has lost its links to the first `lost` of three nodes.
fn short_of(lost: u32) -> Alone {
    let mut alone = Alone::greeted(3, 0);
    (0..lost).for_each(|node| alone.handle(Input::Lost { node }));
    alone.ms += 10;
    alone
}

#[test]
fn a_call_that_has_its_quorum_does_not_redial_lost_links() {
    let mut alone = short_of(1);
    put(1, &mut alone);
    alone.get(2, Consistency::Quorum);
    assert_eq!(alone.coordinator.take_dials(), 0);
}

#[test]
fn a_call_without_a_quorum_redials_lost_links_once_and_waits() {
    let mut alone = short_of(2);
    put(1, &mut alone);
    assert_eq!(alone.coordinator.take_dials(), 0b11);
    alone.get(2, Consistency::Quorum);
    alone.ask(3, Action::Touch { key: b"k".to_vec(), ttl: TIMEOUT });
    assert_eq!(alone.coordinator.take_dials(), 0, "it is under way");
    assert_eq!(alone.states()[0], NodeState::Down);
    alone.answer_last(2, held(0));
    assert_eq!(alone.done, []);
    let writes = alone.count(Purpose::Write);
    alone.greet(0);
    assert_eq!(alone.count(Purpose::Write), writes + 1, "what has waited is sent");
}

#[test]
fn a_call_fails_when_its_connection_attempts_fail_and_the_next_call_dials_again() {
    let mut alone = short_of(3);
    put(1, &mut alone);
    alone.get(2, Consistency::Quorum);
    assert_eq!(alone.coordinator.take_dials(), 0b111);
    alone.ms += 5;
    (0..3).for_each(|node| alone.handle(Input::Lost { node }));
    assert_eq!((alone.done.len(), alone.coordinator.take_dials()), (2, 0));
    alone.done.truncate(1);
    let causes = alone.only_failure().causes;
    assert!(causes.iter().any(|missing| missing.cause == Cause::Down), "{causes:?}");
    put(3, &mut alone);
    assert_eq!(alone.coordinator.take_dials(), 0b111);
}

/// Node 0 is already disconnected, and node 2 is lost while the write is in flight to it.
#[test]
fn a_write_that_loses_a_replica_on_the_way_dials_it_and_the_others() {
    let mut alone = short_of(1);
    put(1, &mut alone);
    alone.answer_last(1, Reply::Applied);
    alone.handle(Input::Lost { node: 2 });
    assert_eq!(alone.done, []);
    assert_eq!(alone.coordinator.take_dials(), 0b101);
    alone.greet(0);
    alone.answer_last(0, Reply::Applied);
    assert_matches!(alone.done[..], [(1, Outcome::Stored { .. })], "{:?}", alone.done);
}

#[test]
fn a_call_does_not_wait_for_a_link_that_will_not_be_redialed() {
    let mut alone = Alone::greeted(3, 0);
    (0..2).for_each(|node| alone.handle(Input::Down { node }));
    put(1, &mut alone);
    alone.answer_last(2, Reply::Applied);
    assert_eq!(alone.only_failure().received, 1);
    assert_eq!(alone.coordinator.take_dials(), 0);
}
