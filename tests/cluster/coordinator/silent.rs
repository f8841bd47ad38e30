//! Unresponsive (silent) nodes, and how the other nodes compensate for them.

use std::assert_matches;
use std::time::Duration;

use tidecache::Instant;
use tidecache::internals::cluster::{
    Action, ClientRequest, Consistency, Input, LoadLease, NodeState, Now, Outcome, Purpose,
};
use tidecache::internals::wire::Reply;

use super::harness::{Alone, TIMEOUT, WALL_MS, held, hello, hello_of, version};

/// Returns the nodes that reads were sent to, in order.
fn readers(alone: &Alone) -> Vec<u32> {
    alone.sent.iter().filter(|sent| sent.2 == Purpose::Read).map(|sent| sent.0).collect()
}

/// Every caller that waits for the loaded value also waits for this write.
#[test]
fn a_fill_that_one_node_refuses_waits_a_third_of_its_time_for_a_silent_one() {
    let mut alone = Alone::greeted(3, 0);
    let ticket = LoadLease { key: b"k".to_vec(), version: version(0) };
    alone.ask(1, Action::Fill { ticket, value: vec![], flags: 0, ttl: TIMEOUT });
    alone.answer_last(0, Reply::Applied);
    alone.answer_last(1, Reply::Superseded { version: version(1) });
    alone.ms += 333;
    alone.handle(Input::Wake);
    assert_eq!(alone.done, []);
    alone.ms += 1;
    assert!(alone.coordinator.deadline() <= Some(alone.now().instant));
    alone.handle(Input::Wake);
    assert_eq!(alone.done, [(1, Outcome::NotStored)]);
}

/// The second replica stops responding before its repair, and the third may know a newer version.
#[test]
fn a_read_whose_repair_one_node_refuses_is_a_miss_while_another_is_silent() {
    let mut alone = Alone::greeted(3, 0);
    alone.get(1, Consistency::Quorum);
    let [first, second] = readers(&alone)[..] else { unreachable!("R is 2") };
    let third = 3 - first - second;
    alone.answer_last(first, held(5));
    alone.answer_last(second, held(2));
    assert_eq!(alone.count(Purpose::Repair), 1);
    alone.ms += 250;
    alone.handle(Input::Wake);
    assert_eq!(alone.count(Purpose::Repair), 2);
    alone.answer_last(third, Reply::Forgot { floor: version(9) });
    assert_eq!(alone.done, [(1, Outcome::Miss)]);
}

/// An open circuit breaker only moves its node to the end of the order. It never fails a quorum.
#[test]
fn a_node_with_an_open_breaker_is_still_asked_if_the_quorum_needs_it() {
    let mut alone = Alone::greeted(3, 0);
    alone.get(0, Consistency::Quorum);
    let [broken, other] = readers(&alone)[..] else { unreachable!("R is 2") };
    for id in 1..=5 {
        alone.ask(id, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
        let last = alone.sent.iter().rfind(|sent| sent.0 == broken).expect("it is a replica").1;
        alone.handle(Input::Failed { node: broken, id: last });
    }
    assert_eq!(alone.states()[broken as usize], NodeState::Suspect);
    alone.sent.clear();
    alone.get(6, Consistency::Quorum);
    assert!(!readers(&alone).contains(&broken), "the others come first");
    alone.done.clear();
    alone.sent.clear();
    alone.handle(Input::Down { node: other });
    alone.get(7, Consistency::Quorum);
    assert!(readers(&alone).contains(&broken), "it makes the quorum");
    for node in readers(&alone) {
        alone.answer_last(node, held(0));
    }
    assert_matches!(alone.done[..], [.., (7, Outcome::Hit(_))], "{:?}", alone.done);
}

/// A monotonic clock may stand still while a laptop sleeps, and a wall clock may be set back.
#[test]
fn an_ack_that_is_handled_after_the_deadline_by_either_clock_does_not_count() {
    for (monotonic_ms, wall_ms, counts) in
        [(999, 999, true), (10, 1_000, false), (1_000, 10, false)]
    {
        let mut alone = Alone::greeted(3, 0);
        alone.ask(1, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
        let instant = Instant::ORIGIN + Duration::from_millis(monotonic_ms);
        let now = Now { instant, wall_ms: WALL_MS + wall_ms };
        for (node, id, why, _) in alone.sent.clone() {
            if why == Purpose::Write {
                alone.coordinator.handle(now, Input::Reply { node, id, reply: Reply::Applied });
            }
        }
        alone.drain();
        let [(1, outcome)] = &alone.done[..] else { unreachable!("it ends once") };
        let is_stored = matches!(outcome, Outcome::Stored { .. });
        assert_eq!(is_stored, counts, "after {monotonic_ms} and {wall_ms} ms: {outcome:?}");
    }
}

/// Advances the time until the link to node 0 needs a health check. Returns the elapsed
/// milliseconds.
fn time_to_check(alone: &mut Alone) -> u64 {
    let begun = alone.ms;
    while alone.coordinator.take_checks() == 0 {
        assert!(alone.ms < begun + 60_000, "it is never checked");
        let deadline = alone.coordinator.deadline().expect("it has a timer");
        alone.ms = deadline.as_nanos().div_ceil(1_000_000);
        alone.handle(Input::Wake);
    }
    alone.ms - begun
}

#[test]
fn a_silent_link_is_checked_and_sent_nothing_until_even_a_late_reply_comes() {
    let mut alone = Alone::greeted(1, 0);
    alone.get(1, Consistency::Quorum);
    assert_eq!(time_to_check(&mut alone), 3_000);
    assert_eq!(alone.states(), [NodeState::Suspect]);
    assert_eq!(alone.coordinator.deadline(), None, "nobody waits for it");
    alone.ms += 60_000;
    alone.get(2, Consistency::Quorum);
    assert_eq!(time_to_check(&mut alone), 0, "now somebody does");
    assert_eq!(alone.count(Purpose::Read), 1);
    alone.answer_last(0, held(0));
    assert_eq!(alone.count(Purpose::Read), 2);
    assert!(!alone.coordinator.is_silent(0));
}

#[test]
fn the_time_in_which_the_client_was_blocked_does_not_make_a_link_silent() {
    let mut alone = Alone::greeted(1, 0);
    alone.get(1, Consistency::Quorum);
    alone.ms += 60_000;
    alone.handle(Input::Wake);
    assert_eq!(time_to_check(&mut alone), 2_000);
}

#[test]
fn a_large_value_delays_the_health_check_of_its_link_while_its_call_waits() {
    for (timeout_s, check_ms) in [(1, 3_000), (60, 8_000)] {
        let mut alone = Alone::new(1, 0);
        alone.handle(Input::Up { node: 0 });
        alone.answer_last(0, hello_of(WALL_MS, 86_400_000, 60_000));
        let value = vec![0; 1 << 20];
        let action = Action::Put { key: b"k".to_vec(), value, flags: 0, ttl: TIMEOUT };
        let timeout = Duration::from_secs(timeout_s);
        alone.handle(Input::Request(ClientRequest { id: 1, timeout, action }));
        assert_eq!(time_to_check(&mut alone), check_ms);
    }
}

#[test]
fn a_node_that_moves_to_another_address_does_not_count_twice_for_one_write() {
    let mut alone = Alone::new(3, 0);
    let greet = |alone: &mut Alone, node| {
        alone.handle(Input::Up { node });
        let counts = alone.coordinator.identify(alone.now(), node, 0, 7);
        if counts {
            alone.answer_last(node, hello(WALL_MS + alone.ms));
        }
        counts
    };
    assert!(greet(&mut alone, 0));
    alone.ask(1, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
    alone.answer_last(0, Reply::Applied);
    alone.handle(Input::Down { node: 0 });
    assert!(!greet(&mut alone, 1));
    alone.ms += 1_000;
    alone.handle(Input::Down { node: 1 });
    assert!(greet(&mut alone, 1), "the write has ended");
}

#[test]
fn only_failures_in_a_row_open_the_breaker() {
    let mut alone = Alone::greeted(1, 0);
    for id in 0..10 {
        alone.get(id, Consistency::Quorum);
        if id == 4 {
            alone.answer_last(0, held(0));
        } else {
            alone.handle(Input::Failed { node: 0, id: alone.last(0).0 });
        }
        let state = if id < 9 { NodeState::Up } else { NodeState::Suspect };
        assert_eq!(alone.states(), [state], "after call {id}");
    }
}
