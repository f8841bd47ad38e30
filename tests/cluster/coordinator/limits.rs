//! The nodes' limits on TTLs and timeouts, and which limit applies if the nodes disagree.

use std::assert_matches;
use std::time::Duration;

use tidecache::internals::cluster::{Action, Cause, Consistency, Error, Input, Outcome, Purpose};
use tidecache::internals::wire::Reply;

use super::harness::{Alone, TIMEOUT, WALL_MS, held, hello_of};

const DAY_MS: u64 = 86_400_000;

/// Returns a coordinator whose three nodes have reported these limits: the maximum TTL and the
/// maximum operation time, in milliseconds.
fn told(limits: [(u64, u64); 3]) -> Alone {
    let mut alone = Alone::new(3, 0);
    for (node, (max_ttl_ms, max_op_ms)) in (0..).zip(limits) {
        alone.handle(Input::Up { node });
        alone.answer_last(node, hello_of(WALL_MS, max_ttl_ms, max_op_ms));
    }
    alone.sent.clear();
    alone
}

fn put(ttl_ms: u64) -> Action {
    let ttl = Duration::from_millis(ttl_ms);
    Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl }
}

#[test]
fn calls_succeed_if_only_one_node_has_too_low_limits() {
    for odd in 0..3 {
        let mut limits = [(DAY_MS, 5_000); 3];
        limits[odd] = (1, 1);
        let mut alone = told(limits);
        alone.ask(1, put(60_000));
        alone.get(2, Consistency::Quorum);
        assert_eq!(alone.done, []);
        assert!(alone.sent.iter().all(|sent| sent.0 != odd as u32), "it is sent nothing too long");
        let open: Vec<_> = alone.sent.iter().map(|sent| (sent.0, sent.1, sent.2)).collect();
        for (node, id, why) in open {
            let reply = if why == Purpose::Write { Reply::Applied } else { held(0) };
            alone.handle(Input::Reply { node, id, reply });
        }
        assert_matches!(alone.done[0], (1, Outcome::Stored { .. }), "{:?}", alone.done);
        assert_matches!(alone.done[1], (2, Outcome::Hit(_)), "{:?}", alone.done);
    }
}

#[test]
fn higher_limits_on_only_one_node_do_not_raise_the_maximum_ttl() {
    let mut alone = told([(DAY_MS, 5_000), (9 * DAY_MS, 99_000), (DAY_MS, 5_000)]);
    let longest = Duration::from_millis(DAY_MS);
    alone.ask(1, put(DAY_MS + 1));
    assert_eq!(alone.done, [(1, Outcome::Failed(Error::TtlTooLong { longest }))]);
}

#[test]
fn a_write_may_use_a_ttl_that_only_a_quorum_of_the_nodes_allows() {
    let mut alone = told([(DAY_MS, 5_000), (2 * DAY_MS, 5_000), (3 * DAY_MS, 5_000)]);
    alone.ask(1, put(2 * DAY_MS));
    assert_eq!(alone.sent.iter().map(|sent| sent.0).collect::<Vec<_>>(), [1, 2]);
    alone.answer_last(1, Reply::Applied);
    alone.handle(Input::Down { node: 2 });
    let error = alone.only_failure();
    let refused = error.causes.iter().find(|missing| missing.node == 0).expect("it is named");
    assert_eq!(refused.cause, Cause::Refused);
}

/// A request that waits for a handshake is checked again once the node has reported its limits.
#[test]
fn a_queued_write_is_not_sent_to_a_node_whose_handshake_has_a_lower_ttl_limit() {
    let mut alone = Alone::new(3, 0);
    alone.greet(0);
    alone.handle(Input::Up { node: 1 });
    alone.ask(1, put(60_000));
    let greeting = alone.sent.iter().find(|sent| sent.0 == 1).expect("it is greeted").1;
    let reply = hello_of(WALL_MS, 1, 5_000);
    alone.handle(Input::Reply { node: 1, id: greeting, reply });
    assert!(alone.sent.iter().all(|sent| sent.0 != 1 || sent.2 == Purpose::Hello));
    alone.greet(2);
    for node in [0, 2] {
        let write = alone.sent.iter().find(|sent| sent.0 == node && sent.2 == Purpose::Write);
        let id = write.expect("it is sent").1;
        alone.handle(Input::Reply { node, id, reply: Reply::Applied });
    }
    assert_matches!(alone.done[..], [(1, Outcome::Stored { .. })], "{:?}", alone.done);
    alone.ms += TIMEOUT.as_millis() as u64;
    alone.handle(Input::Wake);
    assert_eq!(alone.coordinator.load(), [0, 0, 0], "nor is a hint kept for it");
}

/// A version counts as too far ahead beyond twice the drift.
#[test]
fn the_allowed_clock_drift_is_the_median_of_the_nodes() {
    for (drifts, is_allowed) in [
        ([500, 60_000, 500], false),
        ([500, 500, 60_000], false),
        ([60_000, 500, 60_000], true),
        ([60_000, 60_000, 500], true),
    ] {
        let mut alone = Alone::new(3, 0);
        for (node, max_drift_ms) in (0..).zip(drifts) {
            let (epoch, wall_ms, max_ttl_ms, max_op_ms, floor_ms) = (1, WALL_MS, DAY_MS, 5_000, 0);
            alone.handle(Input::Up { node });
            let hello =
                Reply::Hello { epoch, wall_ms, max_ttl_ms, max_op_ms, max_drift_ms, floor_ms };
            alone.answer_last(node, hello);
        }
        alone.get(1, Consistency::All);
        (0..3).for_each(|node| alone.answer_last(node, held(10_000)));
        let is_hit = matches!(alone.done[..], [(1, Outcome::Hit(_))]);
        assert_eq!(is_hit, is_allowed, "{drifts:?}: {:?}", alone.done);
    }
}
