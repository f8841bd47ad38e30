//! Writes of one key that a client makes without waiting for each.

use std::assert_matches;

use tidecache::internals::cluster::{Action, Input, Outcome, Purpose};
use tidecache::internals::wire::{Reply, Request, Version};

use super::harness::{Alone, WALL_MS, config, fill_of, put_of, version};

/// The messages of a write, by node, and their version.
struct Sent([u64; 3], Version);

fn send(alone: &mut Alone, id: u64, action: Action) -> Sent {
    alone.ask(id, action);
    last_round(alone)
}

fn last_round(alone: &Alone) -> Sent {
    Sent([0, 1, 2].map(|node| alone.last(node).0), alone.written(0))
}

/// Returns a round of puts or deletes by its position among all that were sent.
fn round_at(alone: &Alone, at: usize) -> Sent {
    let puts = [0, 1, 2].map(|node| {
        let mut puts = alone.sent.iter().filter_map(|sent| match sent.3 {
            Request::Put { version, .. } if sent.0 == node => Some((sent.1, version)),
            _ => None,
        });
        puts.nth(at).expect("it was sent")
    });
    Sent(puts.map(|(id, _)| id), puts[0].1)
}

/// Lets two of the three nodes answer.
fn answer(alone: &mut Alone, sent: &Sent, reply: &Reply) {
    for node in 0..2 {
        alone.handle(Input::Reply { node, id: sent.0[node as usize], reply: reply.clone() });
    }
}

fn answer_all(alone: &mut Alone, sent: &Sent, reply: &Reply) {
    answer(alone, sent, reply);
    alone.handle(Input::Reply { node: 2, id: sent.0[2], reply: reply.clone() });
}

fn refused() -> Reply {
    Reply::Refused { reason: b"too large".to_vec() }
}

fn newer(ms: u64) -> Reply {
    Reply::Superseded { version: version(ms) }
}

/// Returns the requests that have ended, which must all have succeeded.
fn stored(alone: &Alone) -> Vec<u64> {
    alone.done.iter().for_each(|(_, outcome)| assert_matches!(outcome, Outcome::Stored { .. }));
    alone.done.iter().map(|(id, _)| *id).collect()
}

fn delete() -> Action {
    Action::Delete { key: b"k".to_vec() }
}

fn clear(namespace: &[u8]) -> Action {
    Action::Clear { namespace: namespace.to_vec() }
}

#[test]
fn a_replaced_write_gets_no_second_round_and_succeeds_with_the_later_write() {
    let put = || put_of(b"k");
    let pairs = [(put(), delete()), (put(), put()), (delete(), put()), (put(), clear(b""))];
    let reasons =
        [newer(1), Reply::Forgot { floor: version(1) }, Reply::Clock { wall_ms: WALL_MS - 60_000 }];
    for (first, second) in pairs {
        for reason in &reasons {
            let mut alone = Alone::greeted(3, 0);
            let earlier = send(&mut alone, 1, first.clone());
            let later = send(&mut alone, 2, second.clone());
            answer(&mut alone, &earlier, reason);
            alone.wait(500);
            assert_eq!((alone.count(Purpose::Write), stored(&alone)), (6, vec![]), "{reason:?}");
            answer(&mut alone, &later, &Reply::Applied);
            assert_eq!(stored(&alone), [1, 2]);
        }
    }
}

#[test]
fn a_replaced_write_is_not_sent_again_after_the_clock_was_set_back() {
    let mut alone = Alone::greeted(3, 0);
    let earlier = send(&mut alone, 1, put_of(b"k"));
    // This node asks for the write again in 100 ms.
    alone.answer_write(2, Reply::Clock { wall_ms: WALL_MS - 600 });
    alone.ask(2, delete());
    for node in 0..2 {
        alone.answer_write(node, Reply::Clock { wall_ms: WALL_MS - 60_000 });
    }
    assert!(alone.written(0) < earlier.1);
    let before = alone.count(Purpose::Write);
    alone.wait(200);
    for node in 0..2 {
        alone.answer_write(node, Reply::Applied);
    }
    alone.wait(200);
    assert_eq!((alone.count(Purpose::Write), stored(&alone)), (before, vec![1, 2]));
}

#[test]
fn a_write_that_is_answered_after_a_later_one_has_succeeded_sends_nothing_more() {
    let mut alone = Alone::greeted(3, 0);
    let earlier = send(&mut alone, 1, put_of(b"k"));
    let later = send(&mut alone, 2, delete());
    answer(&mut alone, &later, &Reply::Applied);
    answer(&mut alone, &earlier, &Reply::Superseded { version: later.1 });
    alone.coordinator.validate();
    assert_eq!((alone.count(Purpose::Write), stored(&alone)), (6, vec![1, 2]));
}

#[test]
fn a_write_that_a_later_one_has_overwritten_is_not_repeated_in_a_new_epoch() {
    let mut alone = Alone::greeted(3, 0);
    send(&mut alone, 1, put_of(b"k"));
    let later = send(&mut alone, 2, delete());
    answer(&mut alone, &later, &Reply::Applied);
    alone.coordinator.reconfigure(alone.now(), config(3, 2, 0)).expect("the epoch is higher");
    assert_eq!(alone.coordinator.load()[0], 0);
}

#[test]
fn a_replaced_write_gets_its_second_round_when_the_later_write_fails() {
    for second in [put_of(b"k"), delete(), clear(b"")] {
        for fails_first in [false, true] {
            let mut alone = Alone::greeted(3, 0);
            let earlier = send(&mut alone, 1, put_of(b"k"));
            let later = send(&mut alone, 2, second.clone());
            let mut answers = [(&earlier, newer(1)), (&later, refused())];
            answers.rotate_left(usize::from(fails_first));
            for (sent, reply) in answers {
                answer_all(&mut alone, sent, &reply);
            }
            let second_round = last_round(&alone);
            answer(&mut alone, &second_round, &Reply::Applied);
            assert_matches!(alone.done[..], [(2, Outcome::Failed(_)), (1, Outcome::Stored { .. })]);
        }
    }
}

#[test]
fn a_failed_write_gives_no_round_to_a_write_that_another_has_replaced_too() {
    let kinds = [delete(), clear(b"")];
    for (failing, running) in kinds.iter().flat_map(|one| kinds.iter().map(move |it| (one, it))) {
        let mut alone = Alone::greeted(3, 0);
        let earlier = send(&mut alone, 1, put_of(b"k"));
        send(&mut alone, 2, running.clone());
        let last = send(&mut alone, 3, failing.clone());
        answer(&mut alone, &earlier, &newer(1));
        answer_all(&mut alone, &last, &refused());
        assert_matches!(alone.done[..], [(3, Outcome::Failed(_))]);
        assert_eq!(alone.count(Purpose::Write), 9);
    }
}

#[test]
fn writes_that_all_need_a_second_round_get_it_in_their_order_and_have_their_own_results() {
    let mut alone = Alone::greeted(3, 0);
    let first_rounds = [send(&mut alone, 1, delete()), send(&mut alone, 2, put_of(b"k"))];
    for sent in &first_rounds {
        answer(&mut alone, sent, &newer(1));
    }
    assert_eq!(alone.count(Purpose::Write), 12);
    let (removal, put) = (round_at(&alone, 2), round_at(&alone, 3));
    assert!(version(1) < removal.1 && removal.1 < put.1);
    answer(&mut alone, &removal, &Reply::Removed);
    assert_matches!(alone.done[..], [(1, Outcome::Stored { removed: true, .. })]);
    answer(&mut alone, &put, &Reply::Applied);
    assert_eq!(stored(&alone), [1, 2]);
}

#[test]
fn a_write_gets_no_second_round_while_a_later_one_can_succeed_in_its_first() {
    let mut alone = Alone::greeted(3, 0);
    let [first, _, last] = [1, 2, 3].map(|id| send(&mut alone, id, put_of(b"k")));
    answer(&mut alone, &first, &newer(1));
    answer(&mut alone, &last, &newer(1));
    assert_eq!(alone.count(Purpose::Write), 12);
}

#[test]
fn a_write_does_not_outlast_a_later_one_that_succeeds_with_a_third() {
    let mut alone = Alone::greeted(3, 0);
    let [first, second] = [1, 2].map(|id| send(&mut alone, id, put_of(b"k")));
    send(&mut alone, 3, put_of(b"k"));
    answer(&mut alone, &second, &newer(1));
    let last = send(&mut alone, 4, put_of(b"k"));
    answer(&mut alone, &first, &newer(2));
    answer(&mut alone, &last, &newer(2));
    assert_eq!(stored(&alone), [1, 2]);
}

#[test]
fn a_delete_reports_its_removal_although_a_later_write_is_answered_first() {
    for second in [put_of(b"k"), delete(), clear(b"")] {
        let mut alone = Alone::greeted(3, 0);
        let earlier = send(&mut alone, 1, delete());
        let later = send(&mut alone, 2, second);
        answer(&mut alone, &later, &Reply::Applied);
        answer(&mut alone, &earlier, &Reply::Removed);
        assert_matches!(alone.done[..], [(2, _), (1, Outcome::Stored { removed: true, .. })]);
    }
}

#[test]
fn a_delete_that_a_later_write_has_overwritten_succeeds_whatever_its_answers_are() {
    for reply in [Some(newer(1)), Some(refused()), None] {
        let mut alone = Alone::greeted(3, 0);
        let earlier = send(&mut alone, 1, delete());
        let later = send(&mut alone, 2, put_of(b"k"));
        answer(&mut alone, &later, &Reply::Applied);
        match reply {
            Some(reply) => answer(&mut alone, &earlier, &reply),
            None => alone.wait(1_000),
        }
        alone.coordinator.validate();
        assert_eq!((alone.count(Purpose::Write), stored(&alone)), (6, vec![2, 1]));
    }
}

#[test]
fn the_writes_of_a_key_that_always_has_a_later_one_succeed() {
    let mut alone = Alone::greeted(3, 0);
    let mut sent = vec![send(&mut alone, 0, put_of(b"k"))];
    for id in 1..10 {
        sent.push(send(&mut alone, id, put_of(b"k")));
        answer(&mut alone, &sent[id as usize - 1], &newer(id));
        // Only a write that was sent after an answer is above that answer.
        assert_eq!(stored(&alone), Vec::from_iter(0..id.saturating_sub(2)));
    }
    answer(&mut alone, &sent[9], &newer(10));
    let second_round = last_round(&alone);
    answer(&mut alone, &second_round, &Reply::Applied);
    assert_eq!((stored(&alone), alone.count(Purpose::Write)), (Vec::from_iter(0..10), 36));
}

#[test]
fn a_write_is_not_replaced_by_a_loaded_value_or_by_writes_of_other_keys() {
    for other in [fill_of(0), put_of(b"other"), clear(b"other")] {
        let mut alone = Alone::greeted(3, 0);
        let earlier = send(&mut alone, 1, put_of(b"k"));
        let later = send(&mut alone, 2, other);
        answer(&mut alone, &later, &Reply::Applied);
        answer(&mut alone, &earlier, &newer(1));
        assert_eq!((alone.count(Purpose::Write), stored(&alone)), (9, vec![2]));
    }
}

#[test]
fn a_write_that_waits_for_room_is_not_sent_after_a_later_clear() {
    let mut alone = Alone::greeted(5, 0);
    let full = alone.replicas();
    let congest = |alone: &mut Alone, is_full| {
        full[..2].iter().for_each(|&node| alone.handle(Input::Congested { node, is_full }));
    };
    congest(&mut alone, true);
    alone.ask(1, put_of(b"k"));
    alone.ask(2, clear(b""));
    let sent = alone.count(Purpose::Write);
    assert!(sent > 0, "the clear overtakes the write");
    congest(&mut alone, false);
    assert_eq!(alone.count(Purpose::Write), sent);
}
