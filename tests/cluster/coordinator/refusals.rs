//! Nodes that reject a client's token or node list, and how an early failure reports the nodes that
//! have not replied yet.

use std::assert_matches;
use std::time::Duration;

use tidecache::internals::cluster::{
    Action, Cause, Consistency, Input, Outcome, Purpose, QuorumError,
};
use tidecache::internals::wire::Reply;

use super::harness::{Alone, TIMEOUT, WALL_MS, cold, held, hello};

fn causes(error: &QuorumError) -> Vec<(u32, Cause)> {
    let mut causes: Vec<_> =
        error.causes.iter().map(|missing| (missing.node, missing.cause)).collect();
    causes.sort_by_key(|(node, _)| *node);
    causes
}

fn refuse(alone: &mut Alone, node: u32) {
    alone.handle(Input::Up { node });
    let reason = b"WRONGPASS no".to_vec();
    alone.answer_last(node, Reply::Refused { reason });
    alone.handle(Input::Down { node });
}

/// No request is sent before a node has reported its time. If the nodes reject the token, the
/// failure is certain before the deadline.
#[test]
fn calls_fail_immediately_with_cause_auth_if_no_quorum_can_accept_the_token() {
    for action in [
        Action::Get { key: b"k".to_vec(), consistency: Consistency::Quorum },
        Action::Delete { key: b"k".to_vec() },
        Action::Touch { key: b"k".to_vec(), ttl: TIMEOUT },
        Action::Load { key: b"k".to_vec() },
        Action::Clear { namespace: vec![] },
    ] {
        let mut alone = Alone::new(3, 0);
        alone.ask(1, action.clone());
        refuse(&mut alone, 0);
        assert_eq!(alone.done, [], "two others may take it");
        alone.ms += 3;
        refuse(&mut alone, 1);
        let expected = [(0, Cause::Auth), (1, Cause::Auth), (2, Cause::Pending)];
        assert_eq!(causes(&alone.only_failure()), expected, "{action:?}");
        alone.done.clear();
        alone.ask(2, action.clone());
        assert_eq!(causes(&alone.only_failure()), expected, "nor does the next one wait");
        assert_eq!(alone.coordinator.load(), [0, 0, 0]);
    }
}

#[test]
fn a_rejected_token_is_reported_as_auth_and_not_as_a_node_that_is_down() {
    let mut alone = Alone::new(1, 0);
    alone.ask(1, Action::Delete { key: b"k".to_vec() });
    alone.handle(Input::Stranger { node: 0 });
    alone.handle(Input::Down { node: 0 });
    assert_eq!(causes(&alone.only_failure()), [(0, Cause::Auth)]);
    alone.handle(Input::Down { node: 0 });
    assert_eq!(alone.coordinator.why_silent(0), Cause::Down, "it is not there any more");
    alone.greet(0);
    alone.get(2, Consistency::Quorum);
    alone.answer_last(0, held(0));
    assert_eq!(alone.done.len(), 2);
}

fn refuse_nodes(alone: &mut Alone, node: u32) {
    alone.handle(Input::Up { node });
    let reason = b"NODES this client knows the nodes a, others know b".to_vec();
    alone.answer_last(node, Reply::Refused { reason });
    alone.handle(Input::Lost { node });
}

/// The nodes that saw this client's list first accept it, while other clients may write to the
/// nodes that reject it.
#[test]
fn a_new_client_sends_only_handshakes_while_a_node_rejects_its_node_list() {
    let mut alone = Alone::new(5, 0);
    (0..4).for_each(|node| alone.greet(node));
    alone.get(1, Consistency::Quorum);
    refuse_nodes(&mut alone, 4);
    assert!(alone.coordinator.is_apart());
    (0..4).for_each(|node| alone.handle(Input::Lost { node }));
    let found: Vec<Cause> = causes(&alone.only_failure()).iter().map(|(_, cause)| *cause).collect();
    assert!(found.contains(&Cause::Nodes) && !found.contains(&Cause::Down), "{found:?}");
    let sent = alone.sent.len();
    for (id, node) in (2..).zip(0..4) {
        alone.greet(node);
        alone.done.clear();
        alone.ask(id, Action::Delete { key: b"k".to_vec() });
        assert_eq!(causes(&alone.only_failure()).len(), 3);
    }
    assert_eq!(alone.sent.len(), sent + 4, "only greetings");
    alone.greet(4);
    assert!(!alone.coordinator.is_apart());
    alone.done.clear();
    alone.ask(9, Action::Delete { key: b"k".to_vec() });
    assert_eq!((alone.count(Purpose::Write), alone.done.len()), (3, 0));
}

/// This matters for message ports, which cannot be reopened.
#[test]
fn the_next_call_repeats_a_rejected_handshake_on_an_open_link() {
    let mut alone = Alone::new(1, 0);
    alone.handle(Input::Up { node: 0 });
    alone.answer_last(0, Reply::Refused { reason: b"NODES others".to_vec() });
    let greetings = alone.count(Purpose::Hello);
    for id in 1..4 {
        alone.get(id, Consistency::Quorum);
    }
    assert_eq!(alone.done.len(), 3, "each fails at once");
    assert_eq!(alone.count(Purpose::Hello), greetings + 1, "one greeting is under way");
    alone.answer_last(0, hello(WALL_MS));
    alone.get(4, Consistency::Quorum);
    alone.answer_last(0, held(0));
    assert_eq!(alone.done.len(), 4);
    assert_matches!(alone.done[3].1, Outcome::Hit(_));
}

/// Node 2 has restarted, and its first client had a node list that all other nodes reject.
#[test]
fn an_accepted_client_keeps_working_until_most_nodes_reject_its_node_list() {
    let mut alone = Alone::greeted(3, 0);
    alone.handle(Input::Lost { node: 2 });
    refuse_nodes(&mut alone, 2);
    assert!(!alone.coordinator.is_apart());
    alone.ask(1, Action::Delete { key: b"k".to_vec() });
    (0..2).for_each(|node| alone.answer_last(node, Reply::Removed));
    assert_matches!(alone.done[0].1, Outcome::Stored { .. });
    alone.handle(Input::Lost { node: 1 });
    refuse_nodes(&mut alone, 1);
    assert!(alone.coordinator.is_apart(), "most refuse it");
}

/// The third node may still reply at any moment, so it has not timed out.
#[test]
fn after_an_early_failure_a_node_without_a_reply_is_pending_and_not_timed_out() {
    for action in [
        Action::Get { key: b"k".to_vec(), consistency: Consistency::Quorum },
        Action::Touch { key: b"k".to_vec(), ttl: TIMEOUT },
    ] {
        let mut alone = Alone::greeted(3, 0);
        alone.ask(1, action.clone());
        alone.ms += 20;
        for node in [0, 1] {
            alone.handle(Input::Down { node });
        }
        let error = alone.only_failure();
        let named = causes(&error);
        let expected = [(0, Cause::Down), (1, Cause::Down), (2, Cause::Pending)];
        assert_eq!(named, expected[..named.len()], "{action:?}");
        alone.done.clear();
        alone.ask(2, action);
        alone.ms += 1_000;
        alone.handle(Input::Wake);
        assert!(alone.only_failure().causes.iter().all(|one| one.cause != Cause::Timeout));
    }
    let mut alone = Alone::greeted(3, 0);
    alone.get(1, Consistency::Quorum);
    alone.ms += 1_000;
    alone.handle(Input::Wake);
    assert!(causes(&alone.only_failure()).iter().all(|(_, cause)| *cause == Cause::Timeout));
}

#[test]
fn warm_at_returns_when_nodes_that_have_just_started_will_accept_every_write() {
    let mut alone = Alone::new(3, 0);
    assert_eq!(alone.coordinator.warm_at(alone.now()), None, "nobody is up");
    for (node, floor_ms) in [(0, 300), (1, 450), (2, 2_000)] {
        alone.handle(Input::Up { node });
        alone.answer_last(node, cold(WALL_MS, WALL_MS + floor_ms));
    }
    let at = alone.now().instant + Duration::from_millis(451);
    assert_eq!(alone.coordinator.warm_at(alone.now()), Some(at), "one clock is far off");
    alone.ms += 451;
    assert_eq!(alone.coordinator.warm_at(alone.now()), None);
    alone.ask(1, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
    assert_eq!(alone.count(Purpose::Write), 3);
}
