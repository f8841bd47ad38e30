//! Protocol rules that need a dedicated scenario. Each scenario would end differently without its
//! rule.

use std::assert_matches;
use std::time::Duration;

use tidecache::internals::cluster::{
    Action, Config, Consistency, Coordinator, Input, LoadLease, Outcome, Purpose, Quorum,
};
use tidecache::internals::wire::{Reply, Request as Message, Version};

use super::harness::{Alone, TIMEOUT, WALL_MS, config, held, hello, version};

fn put(alone: &mut Alone, id: u64) {
    alone.ask(id, Action::Put { key: b"k".to_vec(), value: vec![], flags: 0, ttl: TIMEOUT });
}

/// Returns the version of the last write to `node`.
fn written(alone: &Alone, node: u32) -> Version {
    let last = alone.sent.iter().rfind(|sent| sent.0 == node && sent.2 == Purpose::Write);
    match &last.expect("it was sent one").3 {
        Message::Put { version, .. } => *version,
        other => unreachable!("{other:?} is no put"),
    }
}

/// After a restart, a node's floor is ahead of the clock by the maximum drift. A client that chose
/// a version above the floor would make other clients' writes wait.
#[test]
fn a_write_ignores_the_floor_of_one_node_if_the_others_make_a_quorum() {
    let mut alone = Alone::greeted(3, 0);
    put(&mut alone, 1);
    let floor = version(500);
    alone.answer_last(2, Reply::Forgot { floor });
    alone.answer_last(0, Reply::Superseded { version: version(3) });
    alone.answer_last(1, Reply::Superseded { version: version(4) });
    assert_eq!(alone.count(Purpose::Write), 6, "a second round");
    assert!((version(4)..floor).contains(&written(&alone, 0)), "{:?}", written(&alone, 0));
    put(&mut alone, 2);
    assert!(written(&alone, 0) < floor, "nor is it later");
}

#[test]
fn a_write_exceeds_the_floor_of_a_node_that_its_quorum_needs() {
    let mut alone = Alone::greeted(3, 0);
    alone.handle(Input::Down { node: 1 });
    put(&mut alone, 1);
    let floor = version(400);
    alone.answer_last(2, Reply::Forgot { floor });
    assert_eq!(alone.count(Purpose::Write), 2, "the third may yet answer");
    alone.answer_last(0, Reply::Applied);
    assert!(written(&alone, 2) > floor, "{:?}", written(&alone, 2));
}

#[test]
fn the_first_round_of_a_write_waits_a_third_of_the_timeout() {
    let mut alone = Alone::greeted(3, 0);
    put(&mut alone, 1);
    alone.answer_last(0, Reply::Applied);
    alone.answer_last(1, Reply::Superseded { version: version(3) });
    alone.ms += 333;
    alone.handle(Input::Wake);
    assert_eq!(alone.count(Purpose::Write), 3, "the third node may make it");
    alone.ms += 1;
    assert!(alone.coordinator.deadline() <= Some(alone.now().instant));
    alone.handle(Input::Wake);
    assert_eq!(alone.count(Purpose::Write), 6);
    alone.answer_last(0, Reply::Applied);
    alone.answer_last(1, Reply::Applied);
    assert_matches!(alone.done[..], [(1, Outcome::Stored { rounds: 2, .. })]);
}

/// Each concurrent clear raises a floor above the write's version. With each round, the write waits
/// less long for an unresponsive node.
#[test]
fn a_floor_that_rises_during_a_write_causes_one_more_round() {
    let mut alone = Alone::greeted(3, 0);
    put(&mut alone, 1);
    for (round, ends_ms) in [(1, 334), (2, 500), (3, 600)] {
        alone.answer_last(0, Reply::Applied);
        let floor = Version::new(written(&alone, 1).ms() + 10, 0, 9);
        alone.answer_last(1, Reply::Forgot { floor });
        assert_eq!(alone.count(Purpose::Write), 3 * round, "the third node may make it");
        alone.ms = ends_ms;
        alone.handle(Input::Wake);
        assert_eq!(alone.count(Purpose::Write), 3 * round + 3);
        assert!(written(&alone, 1) > floor);
    }
    alone.answer_last(0, Reply::Applied);
    alone.answer_last(1, Reply::Applied);
    assert_matches!(alone.done[..], [(1, Outcome::Stored { rounds: 4, .. })]);
}

/// With R = N / 2, waiting until N − R + 1 replicas know the version would involve more replicas
/// than the read itself.
#[test]
fn a_read_of_half_the_replicas_waits_for_no_repair() {
    for (replicas, read, waits) in [(4, 2, false), (3, 2, true)] {
        let mut config: Config = config(replicas, 1, 0);
        config.quorum = Quorum::of_reads(replicas, read);
        let coordinator = Coordinator::new(config).expect("they overlap");
        let mut alone = Alone { coordinator, ..Alone::new(1, 0) };
        (0..replicas).for_each(|node| alone.greet(node));
        alone.sent.clear();
        alone.get(1, Consistency::Quorum);
        let [first, second] = [0, 1].map(|at: usize| alone.sent[at].0);
        alone.answer_last(first, held(5));
        alone.answer_last(second, held(2));
        assert_eq!(alone.count(Purpose::Repair), 1);
        assert_eq!(alone.done.is_empty(), waits, "{read} of {replicas}");
        alone.answer_last(second, Reply::Applied);
        assert_matches!(alone.done[..], [(1, Outcome::Hit(_))]);
    }
}

/// Otherwise, a loader that takes longer than the TTL would run for every read.
#[test]
fn the_ttl_of_a_loaded_value_starts_when_it_is_stored() {
    let day_ms = 86_400_000;
    for (ttl_ms, ends_ms) in [(100, 250), (day_ms, day_ms), (day_ms - 50, day_ms)] {
        let mut alone = Alone::greeted(3, 0);
        let ticket = LoadLease { key: b"k".to_vec(), version: version(0) };
        alone.ms = 150;
        let ttl = Duration::from_millis(ttl_ms);
        alone.ask(1, Action::Fill { ticket, value: vec![], flags: 0, ttl });
        let ends = alone.sent.iter().filter_map(|sent| match &sent.3 {
            Message::Put { expires_at_ms, .. } => Some(expires_at_ms - WALL_MS),
            _ => None,
        });
        assert_eq!(ends.collect::<Vec<_>>(), [ends_ms; 3]);
    }
}

#[test]
fn the_next_replica_grants_the_lease_if_the_first_is_down_or_unresponsive() {
    for is_silent in [false, true] {
        let mut alone = Alone::greeted(3, 0);
        let replicas = alone.coordinator.replicas(b"k");
        alone.ask(1, Action::Load { key: b"k".to_vec() });
        for &node in &replicas {
            if alone.sent.iter().any(|sent| sent.0 == node && sent.2 == Purpose::Read) {
                alone.answer_last(node, Reply::Forgot { floor: Version::ZERO });
            }
        }
        let lenders = |alone: &Alone| -> Vec<u32> {
            alone.sent.iter().filter(|sent| sent.2 == Purpose::Lease).map(|sent| sent.0).collect()
        };
        assert_eq!(lenders(&alone), replicas[..1]);
        if is_silent {
            alone.ms += 250;
            alone.handle(Input::Wake);
        } else {
            alone.handle(Input::Down { node: replicas[0] });
        }
        assert_eq!(lenders(&alone), replicas[..2]);
        assert_eq!(alone.done, [], "nobody has lent it yet");
        alone.answer_last(replicas[1], Reply::Granted);
        assert_matches!(alone.done[..], [(1, Outcome::Load(_))]);
    }
}

/// A denial includes the lease's expiry time, so a waiting client neither polls constantly nor
/// retries too late.
#[test]
fn a_denied_lease_is_requested_again_with_backoff_and_when_it_expires() {
    let mut alone = Alone::greeted(3, 0);
    let until_ms = WALL_MS + 470;
    alone.ask(1, Action::Load { key: b"k".to_vec() });
    let (mut leases, mut asked_at) = (0, 0);
    while alone.ms < 480 {
        while let Some(at) = (leases..alone.sent.len()).next() {
            leases = at + 1;
            let (node, id, why, _) = alone.sent[at].clone();
            let reply = match why {
                Purpose::Lease => Reply::Denied { until_ms },
                _ => Reply::Forgot { floor: Version::ZERO },
            };
            asked_at = alone.ms;
            alone.handle(Input::Reply { node, id, reply });
        }
        alone.ms += 1;
        alone.handle(Input::Wake);
    }
    assert!((4..=14).contains(&alone.count(Purpose::Lease)), "{}", alone.count(Purpose::Lease));
    assert!(
        (471..=480).contains(&asked_at),
        "it ended at 471, the last question was at {asked_at}"
    );
}

/// However long a load takes, the processes that need its value query the database only once.
#[test]
fn a_load_waits_for_another_one_as_long_as_its_lease_is_renewed() {
    let mut alone = Alone::greeted(3, 0);
    alone.sent.clear();
    alone.ask(1, Action::Load { key: b"k".to_vec() });
    let mut at = 0;
    while alone.done.is_empty() && alone.ms < 20_000 {
        while let Some((node, id, why, _)) = alone.sent.get(at).cloned() {
            at += 1;
            let until_ms = WALL_MS + alone.ms + 1_500;
            let reply = match why {
                Purpose::Hello => hello(WALL_MS + alone.ms),
                Purpose::Lease if alone.ms < 9_000 => Reply::Denied { until_ms },
                Purpose::Lease => Reply::Granted,
                _ if alone.ms < 9_000 => Reply::Forgot { floor: Version::ZERO },
                _ => held(0),
            };
            alone.handle(Input::Reply { node, id, reply });
        }
        alone.ms += 5;
        alone.handle(Input::Wake);
    }
    assert_matches!(alone.done[..], [(1, Outcome::Hit(_))], "{:?}", alone.done);
    assert!((9_000..9_300).contains(&alone.ms), "{}", alone.ms);
}

/// The replica that granted the lease may go down while the load runs.
#[test]
fn a_lease_is_renewed_on_all_replicas() {
    let mut alone = Alone::greeted(3, 0);
    alone.ask(1, Action::Renew { key: b"k".to_vec() });
    let renews = |sent: &&(u32, u64, Purpose, Message)| {
        matches!(sent.3, Message::Lease { ttl_ms: 2_000, .. })
    };
    assert_eq!(alone.sent.iter().filter(renews).count(), 3);
    assert_eq!(alone.done, [(1, Outcome::Released)]);
}

/// Another client may have stored the value and released the lease between this client's last read
/// and its lease request.
#[test]
fn a_client_that_has_waited_for_a_lease_reads_again_before_it_loads() {
    for is_stored in [true, false] {
        let mut alone = Alone::greeted(3, 0);
        alone.sent.clear();
        alone.ask(1, Action::Load { key: b"k".to_vec() });
        let (mut at, mut leases, mut released) = (0, 0, 0);
        while alone.ms < 400 {
            while let Some((node, id, why, _)) = alone.sent.get(at).cloned() {
                at += 1;
                let reply = match why {
                    Purpose::Lease if !alone.done.is_empty() => {
                        released += 1;
                        Reply::Granted
                    }
                    Purpose::Lease if leases == 0 => {
                        leases += 1;
                        Reply::Denied { until_ms: u64::MAX }
                    }
                    Purpose::Lease => {
                        leases += 1;
                        Reply::Granted
                    }
                    _ if leases == 2 && is_stored => held(0),
                    _ => Reply::Forgot { floor: Version::ZERO },
                };
                alone.handle(Input::Reply { node, id, reply });
            }
            alone.ms += 1;
            alone.handle(Input::Wake);
        }
        match &alone.done[..] {
            [(1, Outcome::Hit(_))] => assert!(is_stored && released == 3, "{released} know of it"),
            [(1, Outcome::Load(_))] => assert!(!is_stored && released == 0),
            done => panic!("{done:?}"),
        }
    }
}

/// A client that only reads does not query its slowest replica, so only handshakes can show that
/// the replica is fast again.
#[test]
fn reads_eventually_return_to_a_node_that_was_slow_once() {
    let mut alone = Alone::greeted(3, 0);
    let mut slow = None;
    for id in 0..200 {
        alone.sent.clear();
        alone.get(id, Consistency::Quorum);
        if alone.sent.iter().any(|sent| Some(sent.0) == slow && sent.2 == Purpose::Read) {
            assert!(alone.ms > 31_000, "it was slow a moment ago");
            return;
        }
        alone.ms += 2;
        let mut sent = alone.sent.clone();
        let late = (id == 30).then(|| sent.remove(0));
        for (node, id, why, _) in sent {
            let reply = if why == Purpose::Hello { hello(WALL_MS + alone.ms) } else { held(0) };
            alone.handle(Input::Reply { node, id, reply });
        }
        if let Some((node, id, ..)) = late {
            slow = Some(node);
            alone.ms += 240;
            alone.handle(Input::Reply { node, id, reply: held(0) });
        }
        alone.ms += Duration::from_secs(1).as_millis() as u64;
    }
    unreachable!("it is never asked again");
}

#[test]
fn a_confirmed_repair_does_not_count_for_a_newer_version() {
    let mut alone = Alone::greeted(3, 0);
    alone.sent.clear();
    alone.get(1, Consistency::Quorum);
    let [first, second] = [0, 1].map(|at: usize| alone.sent[at].0);
    alone.answer_last(first, held(5));
    // The second replica is slow, so the third is asked too.
    alone.ms = 700;
    alone.handle(Input::Wake);
    // This starts a repair with version 5, and then a newer version turns up.
    alone.answer_last(second, held(2));
    alone.answer_last(3 - first - second, held(9));
    alone.answer_last(second, Reply::Applied);
    assert!(alone.done.is_empty(), "only one replica has the newest version");
    alone.answer_last(first, Reply::Applied);
    assert_eq!(alone.only_hit(), version(9));
}
