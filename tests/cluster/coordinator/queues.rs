//! Queued requests, which wait for a node to report its time or for capacity on a link.

use std::assert_matches;

use tidecache::internals::cluster::{Action, Consistency, Error, Input, Outcome, Purpose};
use tidecache::internals::wire::{Reply, Request as Message};

use super::harness::{Alone, TIMEOUT, config, held, put_of, version};

fn put_of_bytes(key: &[u8], bytes: usize) -> Action {
    Action::Put { key: key.to_vec(), value: vec![0; bytes], flags: 0, ttl: TIMEOUT }
}

fn congested() -> Alone {
    let mut alone = Alone::greeted(1, 0);
    alone.handle(Input::Congested { node: 0, is_full: true });
    alone
}

#[test]
fn the_first_call_dials_the_nodes_that_were_never_reached() {
    let mut alone = Alone::new(1, 0);
    alone.handle(Input::Lost { node: 0 });
    alone.get(1, Consistency::Quorum);
    assert_eq!(alone.coordinator.take_dials(), 1);
    alone.greet(0);
    alone.answer_last(0, held(0));
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn a_new_link_does_not_inherit_the_congestion_of_the_old_one() {
    let mut alone = congested();
    alone.handle(Input::Down { node: 0 });
    alone.greet(0);
    alone.get(1, Consistency::Quorum);
    alone.answer_last(0, held(0));
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn at_most_64_mib_of_values_wait_and_those_that_time_out_make_room() {
    let mut alone = congested();
    (0..64).for_each(|id| alone.ask(id, put_of_bytes(b"k", 1 << 20)));
    assert_eq!(alone.done, []);
    alone.ask(64, put_of(b"k"));
    assert_matches!(alone.done[..], [(64, Outcome::Failed(Error::TooMany { .. }))]);
    alone.wait(1_000);
    alone.done.clear();
    alone.ask(65, put_of(b"k"));
    assert_eq!((alone.done.len(), alone.count(Purpose::Write)), (0, 0));
}

#[test]
fn a_short_write_does_not_overtake_a_long_one_that_waits_but_a_read_does() {
    let mut alone = Alone::greeted(1, 0);
    alone.ask(1, put_of_bytes(b"other", 10));
    alone.ask(2, put_of_bytes(b"k", 1 << 20));
    alone.ask(3, Action::Delete { key: b"k".to_vec() });
    alone.get(4, Consistency::Quorum);
    assert_eq!((alone.count(Purpose::Write), alone.count(Purpose::Read)), (1, 1));
    alone.answer_write(0, Reply::Applied);
    assert_eq!(alone.count(Purpose::Write), 3);
    assert_matches!(alone.last(0).1, Message::Put { value: None, .. });
}

#[test]
fn a_replica_that_falls_behind_gets_at_most_2_mib_of_values() {
    let mut alone = Alone::greeted(3, 0);
    for id in 0..3 {
        alone.ask(id, put_of_bytes(b"k", 1 << 20));
        (0..2).for_each(|node| alone.answer_write(node, Reply::Applied));
    }
    assert_eq!((alone.done.len(), alone.count(Purpose::Write)), (3, 3 + 3 + 2));
}

#[test]
fn a_congested_replica_is_left_out_if_the_others_make_a_quorum() {
    let mut alone = Alone::greeted(3, 0);
    alone.handle(Input::Congested { node: 2, is_full: true });
    alone.ask(1, put_of(b"k"));
    (0..2).for_each(|node| alone.answer_write(node, Reply::Applied));
    assert_eq!((alone.only_stored(), alone.count(Purpose::Write)), (alone.written(0), 2));
}

#[test]
fn a_queued_release_or_renewal_of_a_lease_keeps_its_kind_in_a_new_epoch() {
    let key = b"k".to_vec();
    for (action, ttl) in [(Action::Release { key: key.clone() }, 0), (Action::Renew { key }, 2_000)]
    {
        let mut alone = Alone::new(1, 0);
        alone.ask(1, action);
        assert_eq!(alone.coordinator.reconfigure(alone.now(), config(1, 2, 0)), Ok(()));
        alone.greet(0);
        assert_matches!(alone.last(0).1, Message::Lease { ttl_ms, .. } if ttl_ms == ttl);
    }
}

#[test]
fn a_replica_that_falls_behind_gets_a_limited_number_of_messages() {
    let mut alone = Alone::greeted(3, 0);
    for id in 0..2_000 {
        alone.ask(id, put_of_bytes(b"k", 0));
        (0..2).for_each(|node| alone.answer_write(node, Reply::Applied));
    }
    let behind = alone.asked(Purpose::Write).into_iter().filter(|&node| node == 2).count();
    assert_eq!((alone.done.len(), behind), (2_000, 4 * 192 + 256));
}
