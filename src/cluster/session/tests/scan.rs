//! `SCAN` returns every key that exists throughout the scan, despite concurrent changes.

use alloc::collections::BTreeSet;

use super::*;
use crate::cluster::session::{RemoteSession, ShardExecutor, ShardPlacement};

/// Returns the next cursor and the keys of a reply.
fn read(answer: &[u8]) -> (String, Vec<String>) {
    let text = |value: &Value| match value {
        Value::Bulk(text) => String::from_utf8_lossy(text).into_owned(),
        other => panic!("{other:?} is no text"),
    };
    let all = values(answer);
    let [Value::Array(parts)] = &all[..] else { panic!("{all:?} is no answer") };
    let [next, Value::Array(keys)] = &parts[..] else { panic!("{parts:?} is no answer") };
    (text(next), keys.iter().map(text).collect())
}

/// Runs a complete scan, and calls `meanwhile` before each step.
fn scanned(
    host: &mut Host,
    options: &str,
    mut meanwhile: impl FnMut(&mut Host, usize),
) -> Vec<String> {
    let (mut session, mut cursor, mut all) = (stranger(host), "0".into(), Vec::new());
    for step in 0.. {
        meanwhile(host, step);
        let said = feed(host, &mut session, format!("SCAN {cursor} {options}\r\n").as_bytes());
        let (next, mut keys) = read(&said.0);
        all.append(&mut keys);
        cursor = next;
        if cursor == "0" {
            break;
        }
    }
    host.close(&session);
    all.sort();
    all
}

fn large() -> Host {
    let replica = ReplicaConfig { epoch: EPOCH, ..ReplicaConfig::default() };
    Host::new(HostConfig { replica, ..config() }, START)
}

#[test]
fn every_key_is_found_once_and_others_by_their_pattern() {
    let (mut host, mut expected) = (large(), BTreeSet::new());
    let mut session = stranger(&mut host);
    for number in 0..100 {
        let name = format!("{}:{number}", if number % 3 == 0 { "user" } else { "page" });
        say(&mut host, &mut session, &format!("SET {name} v\r\n"));
        expected.insert(name);
    }
    say(&mut host, &mut session, "SET brief v PX 1\r\nSET gone v\r\nDEL gone page:1\r\n");
    expected.remove("page:1");
    let later = |host: &mut Host, _: usize| assert!(host.read(NOW + 1, b"brief").is_none());
    for count in ["", "COUNT 1", "COUNT 7", "count 5000"] {
        let found = scanned(&mut host, count, later);
        assert!(found.iter().eq(&expected), "{count}: {found:?}");
    }
    let users = scanned(&mut host, "MATCH user:* COUNT 3 TYPE string", later);
    assert!(users.iter().eq(expected.iter().filter(|name| name.starts_with("user"))), "{users:?}");
    assert_eq!(scanned(&mut host, "TYPE hash", later), [""; 0]);
    say(&mut host, &mut session, "FLUSHDB\r\n");
    assert_eq!(scanned(&mut host, "", later), [""; 0]);
}

#[test]
fn keys_that_stay_are_found_while_others_come_go_and_change() {
    let mut host = large();
    let mut session = stranger(&mut host);
    let set = |prefix: &str, from: usize, to: usize| -> String {
        let lines = (from..to).map(|number| format!("SET {prefix}{number} {from}\r\n"));
        lines.collect::<Vec<_>>().concat()
    };
    say(&mut host, &mut session, &(set("stays", 0, 300) + &set("goes", 0, 300)));
    let found = scanned(&mut host, "MATCH stays* COUNT 5", |host, step| {
        let gone = format!("DEL goes{} goes{}\r\n", 2 * step, 2 * step + 1);
        let changes = set("stays", 0, 300) + &set("comes", 9 * step, 9 * step + 9);
        say(host, &mut session, &(gone + &changes));
    });
    let expected: BTreeSet<_> = (0..300).map(|number| format!("stays{number}")).collect();
    assert!(found.iter().eq(&expected), "{found:?}");
}

#[test]
fn hosts_that_share_out_the_keys_are_gone_through_one_after_the_other() {
    let place = |at| ShardPlacement { at, hosts: 3, hash_key: [1, 2] };
    let mut hosts = [large(), large(), large()];
    let (mut executor, mut remote) =
        (ShardExecutor::default(), RemoteSession { session: 9, protocol: Protocol::Resp3 });
    let mut said = |host: &mut Host, line: &str| -> Vec<u8> {
        let mut input = line.as_bytes();
        executor.receive(host, &mut remote, NOW, &mut input, usize::MAX).take().to_vec()
    };
    for (at, host) in hosts.iter_mut().enumerate() {
        host.set_shard(place(at));
        for number in 0..10 {
            said(host, &format!("SET {at}-{number} v\r\n"));
        }
    }
    let (mut cursor, mut found) = (0, Vec::new());
    loop {
        let host = &mut hosts[place(0).of_cursor(cursor)];
        let (next, mut keys) = read(&said(host, &format!("SCAN {cursor} COUNT 4\r\n")));
        found.append(&mut keys);
        cursor = next.parse().expect("a number");
        if cursor == 0 {
            break;
        }
    }
    assert_eq!(found.len(), 30, "{found:?}");
    assert_eq!(place(0).of_cursor(63), 0, "a cursor of no host");
    assert_eq!(read(&said(&mut hosts[0], "SCAN 63\r\n")), ("0".into(), Vec::new()));
    assert_eq!(read(&said(&mut hosts[2], "SCAN 18446744073709551554\r\n")).1.len(), 10);
}
