//! Tests of hosts that share the keys of a node.

use super::*;
use crate::cluster::session::{HostTotals, RemoteSession, Replies, ShardExecutor, ShardPlacement};

/// Returns the second of two hosts.
fn second() -> Host {
    let mut host = host();
    host.set_shard(ShardPlacement { at: 1, hosts: 2, hash_key: [1, 2] });
    host
}

const REMOTE: RemoteSession = RemoteSession { session: 2, protocol: Protocol::Resp2 };

fn all(mut replies: Replies) -> Vec<String> {
    let mut all = Vec::new();
    while !replies.is_empty() {
        all.push(String::from_utf8_lossy(replies.take()).into_owned());
    }
    all
}

#[test]
fn an_executor_runs_commands_one_by_one_in_their_protocol() {
    let (mut host, mut executor, mut remote) = (second(), ShardExecutor::default(), REMOTE);
    let mut input = &b"SET a 1\r\nGET b\r\nHELLO 3\r\nGET b\r\nNOSUCH\r\nDEL a\r\n"[..];
    let replies = executor.receive(&mut host, &mut remote, NOW, &mut input, usize::MAX);
    let text = all(replies);
    assert_eq!(text[..3], ["+OK\r\n", "$-1\r\n", "_\r\n"]);
    assert!(text[3].starts_with("-ERR unknown command") && text[4] == ":1\r\n");
    assert!(input.is_empty() && remote.protocol == Protocol::Resp3 && text.len() == 5);
}

#[test]
fn an_executor_stops_where_its_replies_have_no_room() {
    let (mut host, mut executor, mut remote) = (second(), ShardExecutor::default(), REMOTE);
    let mut input = &b"SET a 12345\r\nGET a\r\nGET a\r\nGET a\r\n"[..];
    let mut replies = executor.receive(&mut host, &mut remote, NOW, &mut input, 10);
    assert_eq!(input, b"GET a\r\nGET a\r\n");
    assert_eq!(replies.take(), b"+OK\r\n");
    replies.append(executor.receive(&mut host, &mut remote, NOW, &mut input, 10));
    assert_eq!(all(replies), ["$5\r\n12345\r\n"; 2]);
    assert_eq!(input, b"GET a\r\n");
}

#[test]
fn sessions_of_different_hosts_have_different_numbers() {
    let (mut one, mut other) = (host(), second());
    one.set_shard(ShardPlacement { at: 0, hosts: 2, hash_key: [1, 2] });
    let number = |host: &mut Host| {
        let session = host.open(NOW, Trust::Known, Protocol::Resp3);
        session.expect("there is room").id()
    };
    let numbers = [number(&mut one), number(&mut one), number(&mut other), number(&mut other)];
    assert_eq!(numbers, [1, 3, 2, 4]);
}

#[test]
fn keys_are_distributed_evenly_over_the_hosts() {
    let place = ShardPlacement { at: 1, hosts: 3, hash_key: [1, 2] };
    let mut counts = [0; 3];
    for number in 0..3_000 {
        counts[place.of_key(format!("key:{number}").as_bytes())] += 1;
    }
    assert!(counts.iter().all(|count| (900..1_100).contains(count)), "{counts:?}");
}

#[test]
fn subscribers_get_the_changes_of_other_hosts_or_a_gap() {
    let (mut one, mut other) = (host(), second());
    let listener = peer(&mut one, true);
    other.set_remote_subscribers(true);
    let mut executor = ShardExecutor::default();
    executor.receive(
        &mut other,
        &mut { REMOTE },
        NOW,
        &mut &b"SET a 1\r\nGET a\r\n"[..],
        usize::MAX,
    );
    let changes = other.take_changes();
    assert!(changes.len() == 1 && !other.has_changes());
    one.push_changes(NOW, &changes);
    assert_eq!(one.pop_waiting(), Some(listener.id()));
    let text = String::from_utf8_lossy_owned(one.pushes(&listener));
    assert!(text.contains("invalidate") && text.ends_with(":1\r\n"), "{text}");
    one.push_gap(NOW);
    assert_eq!(one.pop_waiting(), Some(listener.id()));
    let text = String::from_utf8_lossy_owned(one.pushes(&listener));
    assert!(text.ends_with(":3\r\n"), "number 2 is missing: {text}");
}

#[test]
fn totals_add_up_and_travel_as_bytes() {
    let (mut host, mut remote) = (second(), REMOTE);
    let input = &mut &b"SET a 1\r\nGET a\r\nGET b\r\nINFO\r\n"[..];
    let mut replies =
        ShardExecutor::default().receive(&mut host, &mut remote, NOW, input, usize::MAX);
    for expected in [&b"+OK\r\n"[..], b"$1\r\n1\r\n", b"$-1\r\n"] {
        assert_eq!(replies.take(), expected);
    }
    let bytes = replies.take().strip_prefix(b"$104\r\n").expect("13 numbers").to_vec();
    let mut sum = HostTotals::from_bytes(&bytes);
    assert_eq!(sum, host.totals());
    sum.add(host.totals());
    assert_eq!((sum.held, sum.stats.hits, sum.stats.misses, sum.entries), (2, 2, 2, 128));
}
