//! The effects of a new epoch on requests in flight, hints and near copies.

use std::assert_matches;
use std::collections::BTreeSet;

use tidecache::internals::cluster::{
    Action, ClientRequest, ConfigError, Consistency, Input, NodeState, Outcome, Purpose,
};
use tidecache::internals::wire::{Reply, Request as Message};

use super::harness::{Alone, TIMEOUT, config, fill_of, held, put_of, version};

#[test]
fn a_new_epoch_restarts_requests_with_their_remaining_timeout() {
    let mut alone = Alone::greeted(3, 8);
    alone.get(1, Consistency::Quorum);
    alone.ask(2, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
    alone.ms += 400;
    assert_eq!(alone.coordinator.reconfigure(alone.now(), config(1, 2, 8)), Ok(()));
    alone.sent.clear();
    alone.drain();
    assert_eq!(alone.done, []);
    assert_eq!(alone.sent, [], "its links are not up yet");
    alone.handle(Input::Down { node: 2 });
    alone.greet(0);
    let greeting = Message::Hello { epoch: 2, pushes: true };
    assert_eq!(alone.sent.iter().filter(|sent| sent.3 == greeting).count(), 1);
    assert_eq!((alone.count(Purpose::Read), alone.count(Purpose::Write)), (1, 1));
    let write = alone.sent.iter().find(|sent| sent.2 == Purpose::Write).expect("it is sent").1;
    alone.handle(Input::Reply { node: 0, id: write, reply: Reply::Applied });
    alone.ms += 600;
    alone.handle(Input::Wake);
    let outcomes: Vec<u64> = alone.done.iter().map(|done| done.0).collect();
    assert_eq!(outcomes, [2, 1], "the read ends when it would have");
    assert_eq!(alone.coordinator.load(), [0, 0, 0]);
}

#[test]
fn a_new_epoch_drops_hints_and_near_copies() {
    let mut alone = Alone::greeted(3, 8);
    alone.get(1, Consistency::One);
    let (node, ..) = *alone.sent.last().expect("one is asked");
    alone.answer_last(node, held(0));
    alone.handle(Input::Down { node: 2 });
    alone.ask(2, Action::Delete { key: b"other".to_vec() });
    alone.answer_last(0, Reply::Removed);
    alone.answer_last(1, Reply::Applied);
    assert_matches!(alone.done[1].1, Outcome::Stored { removed: true, .. });
    assert_eq!(alone.coordinator.load(), [0, 0, 1]);
    assert_eq!(alone.coordinator.reconfigure(alone.now(), config(3, 2, 8)), Ok(()));
    alone.drain();
    assert_eq!(alone.coordinator.load(), [0, 0, 0]);
    assert_eq!(alone.dropped, [b"k"]);
}

#[test]
fn an_epoch_that_is_not_higher_is_refused_and_changes_nothing() {
    let mut alone = Alone::greeted(1, 0);
    let same = alone.coordinator.reconfigure(alone.now(), config(1, 1, 0));
    assert_eq!(same, Err(ConfigError::Epoch));
    let none = alone.coordinator.reconfigure(alone.now(), config(0, 2, 0));
    assert_eq!(none, Err(ConfigError::Nodes));
    assert_eq!(alone.states(), [NodeState::Up]);
}

/// Changes to epoch 2, with one node, and completes the handshake with that node.
fn change_epoch(alone: &mut Alone) {
    assert_eq!(alone.coordinator.reconfigure(alone.now(), config(1, 2, 0)), Ok(()));
    alone.drain();
    alone.greet(0);
}

#[test]
fn a_loaded_value_keeps_its_version_in_a_new_epoch_and_a_put_gets_a_new_one() {
    for (write, ms) in [(fill_of(0), 0), (put_of(b"k"), 400)] {
        let mut alone = Alone::greeted(1, 0);
        alone.ask(1, write);
        alone.ms += 400;
        change_epoch(&mut alone);
        assert_eq!(alone.written(0).ms(), version(ms).ms());
    }
}

#[test]
fn a_version_in_a_new_epoch_exceeds_those_that_the_client_has_seen() {
    let mut alone = Alone::greeted(1, 0);
    alone.get(1, Consistency::Quorum);
    alone.answer_last(0, held(400));
    change_epoch(&mut alone);
    alone.ask(2, put_of(b"k"));
    assert!(alone.written(0) > version(400));
}

#[test]
fn a_new_epoch_sends_no_message_of_the_old_one_and_repeats_no_id() {
    let mut alone = Alone::greeted(1, 0);
    let request = ClientRequest { id: 1, timeout: TIMEOUT, action: put_of(b"k") };
    alone.coordinator.handle(alone.now(), Input::Request(request));
    change_epoch(&mut alone);
    assert_eq!(alone.count(Purpose::Write), 1);
    let ids: BTreeSet<u64> = alone.sent.iter().map(|sent| sent.1).collect();
    assert_eq!(ids.len(), alone.sent.len());
}
