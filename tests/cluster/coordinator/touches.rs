//! `touch` in races with writes, evictions and node failures.

use std::assert_matches;
use std::time::Duration;

use tidecache::internals::cluster::{Action, Input, Outcome, Purpose};
use tidecache::internals::wire::{Reply, Version};

use super::harness::{Alone, WALL_MS, held, version};
use super::{B, C, KEY, ask, get, is_hit, is_stored, put, three};

/// One of three replicas is down, and another reports a newer write. That reply counts as an
/// answer, because a single node that is down must not cause errors.
#[test]
fn a_touch_that_a_write_overtakes_while_a_node_is_down_is_no_failure() {
    let mut alone = Alone::greeted(3, 0);
    alone.handle(Input::Down { node: 2 });
    alone.ask(1, Action::Touch { key: b"k".to_vec(), ttl: Duration::from_secs(60) });
    for node in 0..2 {
        alone.answer_last(node, held(0));
    }
    alone.answer_last(0, Reply::Applied);
    assert_eq!(alone.done, []);
    alone.answer_last(1, Reply::Superseded { version: Version::new(WALL_MS + 1, 0, 9) });
    assert_eq!(alone.done, [(1, Outcome::Touched(false))]);
}

/// Like the previous test, but the `Superseded` reply arrives first.
#[test]
fn a_touch_waits_for_the_remaining_replica_before_it_returns_false() {
    let mut alone = Alone::greeted(3, 0);
    alone.handle(Input::Down { node: 2 });
    alone.ask(1, Action::Touch { key: b"k".to_vec(), ttl: Duration::from_secs(60) });
    for node in 0..2 {
        alone.answer_last(node, held(0));
    }
    alone.answer_last(1, Reply::Superseded { version: Version::new(WALL_MS + 1, 0, 9) });
    assert_eq!(alone.done, []);
    alone.answer_last(0, Reply::Applied);
    assert_eq!(alone.done, [(1, Outcome::Touched(false))]);
}

/// B has evicted the value and C is unresponsive. A value that a read finds can still be touched.
#[test]
fn a_value_that_one_replica_evicted_is_touched_while_another_is_silent() {
    let mut world = three();
    assert!(is_stored(&put(&mut world, 0)));
    world.nodes[B as usize].replica.as_mut().expect("the node runs").evict(KEY);
    world.cut(C, true);
    assert!(is_hit(&get(&mut world, 1)));
    let touch = Action::Touch { key: KEY.to_vec(), ttl: Duration::from_secs(50) };
    assert_eq!(ask(&mut world, 1, touch), Outcome::Touched(true));
    world.run_for(35_000);
    assert!(is_hit(&get(&mut world, 2)));
}

/// Returns the nodes that were asked for the value.
fn readers(alone: &Alone) -> Vec<u32> {
    alone.sent.iter().filter(|sent| sent.2 == Purpose::Read).map(|sent| sent.0).collect()
}

/// The third replica could still make the result `true`, but gets only a quarter of the timeout.
#[test]
fn a_touch_that_a_write_overtakes_waits_a_quarter_of_its_time_for_a_silent_node() {
    let mut alone = Alone::greeted(3, 0);
    alone.ask(1, Action::Touch { key: b"k".to_vec(), ttl: Duration::from_secs(60) });
    let asked = readers(&alone);
    for &node in &asked {
        alone.answer_last(node, held(0));
    }
    alone.answer_last(asked[0], Reply::Applied);
    alone.answer_last(asked[1], Reply::Superseded { version: version(1) });
    alone.ms += 249;
    alone.handle(Input::Wake);
    assert_eq!(alone.done, []);
    alone.ms += 1;
    assert!(alone.coordinator.deadline() <= Some(alone.now().instant));
    alone.handle(Input::Wake);
    assert_eq!(alone.done, [(1, Outcome::Touched(false))]);
}

#[test]
fn a_touch_fails_without_a_quorum_of_answers() {
    let mut alone = Alone::greeted(3, 0);
    alone.ask(1, Action::Touch { key: b"k".to_vec(), ttl: Duration::from_secs(60) });
    let asked = readers(&alone);
    for &node in &asked {
        alone.answer_last(node, held(0));
    }
    alone.answer_last(asked[0], Reply::Applied);
    alone.ms += 1_000;
    alone.handle(Input::Wake);
    assert_matches!(alone.done[..], [(1, Outcome::Failed(_))], "{:?}", alone.done);
}

/// Returns a client whose touch has read a value, and has sent the new deadline to all three nodes.
fn touching() -> Alone {
    let mut alone = Alone::greeted(3, 0);
    alone.ask(1, Action::Touch { key: b"k".to_vec(), ttl: Duration::from_secs(60) });
    for node in readers(&alone) {
        alone.answer_last(node, held(0));
    }
    alone
}

#[test]
fn a_touch_returns_false_if_all_replicas_have_evicted_the_value_since_the_read() {
    let mut alone = touching();
    let evicted = Reply::Gone { version: version(0), expires_at_ms: u64::MAX, dead: false };
    (0..3).for_each(|node| alone.answer_last(node, evicted.clone()));
    assert_eq!(alone.done, [(1, Outcome::Touched(false))]);
}

#[test]
fn a_touch_does_not_wait_for_a_replica_that_cannot_change_its_outcome() {
    let mut alone = touching();
    (0..2).for_each(|node| alone.answer_last(node, Reply::Superseded { version: version(1) }));
    assert_eq!(alone.done, [(1, Outcome::Touched(false))]);

    let mut alone = touching();
    (0..2).for_each(|node| alone.handle(Input::Down { node }));
    assert!(alone.only_failure().is_write);
}

#[test]
fn a_touch_dials_a_lost_node_that_its_read_did_not_need() {
    let mut alone = Alone::greeted(2, 0);
    alone.handle(Input::Lost { node: 1 });
    alone.ask(1, Action::Touch { key: b"k".to_vec(), ttl: Duration::from_secs(60) });
    alone.answer_last(0, held(0));
    assert_eq!(alone.coordinator.take_dials(), 1 << 1);
    alone.greet(1);
    (0..2).for_each(|node| alone.answer_last(node, Reply::Applied));
    assert_eq!(alone.done, [(1, Outcome::Touched(true))]);
}
