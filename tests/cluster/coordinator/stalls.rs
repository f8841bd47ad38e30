//! Stalls: calls during which the client's own event loop is blocked.

use std::assert_matches;

use tidecache::internals::cluster::{Action, Consistency, Input, Outcome, Purpose};
use tidecache::internals::wire::Reply;

use super::harness::{Alone, MARKER, held, put_of, version};

/// Returns a client of one node that has started `action`, and has not run for `ms` since.
fn stalled(action: Action, ms: u64) -> Alone {
    let mut alone = Alone::greeted(1, 8);
    alone.coordinator.excuse_stalls();
    alone.ask(1, action);
    alone.ms += ms;
    alone
}

fn get() -> Action {
    Action::Get { key: b"k".to_vec(), consistency: Consistency::Quorum }
}

#[test]
fn a_reply_that_a_stall_has_delayed_is_returned_but_not_kept_in_the_near_cache() {
    let mut alone = stalled(get(), 2_000);
    alone.handle(Input::Wake);
    alone.answer_last(0, held(0));
    assert_matches!(&alone.done[..], [(1, Outcome::Hit(hit))] if !hit.may_keep);
    assert!(!alone.coordinator.near_has(alone.now(), b"k"));
}

#[test]
fn a_request_during_a_stall_does_not_end_the_calls_that_wait() {
    let mut alone = stalled(get(), 2_000);
    let (id, _) = alone.last(0);
    alone.ask(2, get());
    alone.handle(Input::Reply { node: 0, id, reply: held(0) });
    assert_eq!(alone.only_hit(), version(0));
}

#[test]
fn a_call_without_an_answer_still_times_out_after_a_stall() {
    let mut alone = stalled(get(), 2_000);
    alone.wait(990);
    assert_eq!(alone.done, []);
    alone.wait(20);
    alone.only_failure();
}

#[test]
fn a_call_is_extended_for_three_stalls_at_most() {
    let mut alone = stalled(get(), 0);
    for outcomes in [0, 0, 0, 1] {
        alone.ms += 2_000;
        alone.handle(Input::Wake);
        assert_eq!(alone.done.len(), outcomes);
    }
}

#[test]
fn a_short_stall_extends_a_call_only_if_it_covers_the_deadline() {
    for (begins_ms, outcomes) in [(240, 1), (990, 0)] {
        let mut alone = stalled(get(), 0);
        alone.wait(begins_ms);
        alone.ms += 40;
        alone.handle(Input::Wake);
        alone.wait(1_000_u64.saturating_sub(alone.ms));
        assert_eq!(alone.done.len(), outcomes);
    }
}

/// During the stall, a renewal may have rewritten the marker with a version above the removal's.
#[test]
fn a_removal_of_markers_takes_a_new_version_after_a_long_stall() {
    let removals = [Action::Delete { key: MARKER.to_vec() }, Action::Clear { namespace: vec![] }];
    for removal in removals {
        let mut alone = stalled(removal, 8_000);
        alone.answer_last(0, Reply::Applied);
        assert_eq!((alone.done.len(), alone.count(Purpose::Hello)), (0, 2));
        alone.answer_write(0, Reply::Applied);
        assert_eq!(alone.only_stored().ms(), version(8_000).ms());
    }
}

/// Another round would undo the writes that were made during the stall.
#[test]
fn other_writes_keep_their_version_after_a_long_stall() {
    for write in [Action::Delete { key: b"k".to_vec() }, put_of(MARKER)] {
        let mut alone = stalled(write, 8_000);
        alone.answer_last(0, Reply::Applied);
        assert_eq!(alone.only_stored().ms(), version(0).ms());
    }
}
