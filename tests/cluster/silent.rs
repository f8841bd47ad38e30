//! Nodes that say nothing, and what the others make up for.

use std::time::Duration;

use tidecache::Instant;
use tidecache::cluster::{Action, Consistency, Input, LoadLease, NodeState, Now, Outcome, Purpose};
use tidecache::wire::Reply;

use super::alone::{Alone, TIMEOUT, WALL_MS, held, version};

/// Returns the nodes that were last asked for a value.
fn readers(alone: &Alone) -> Vec<u32> {
    alone.sent.iter().filter(|sent| sent.2 == Purpose::Read).map(|sent| sent.0).collect()
}

/// Whoever waits for the loaded value waits for this too.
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

/// The second falls silent before its repair, the third may know of something newer.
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

/// An open breaker orders its node last, and never makes a quorum fail.
#[test]
fn a_node_whose_breaker_is_open_is_asked_last_and_asked_all_the_same() {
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
    assert!(matches!(alone.done[..], [.., (7, Outcome::Hit(_))]), "{:?}", alone.done);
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
