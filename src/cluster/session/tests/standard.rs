//! The standard commands reply as Redis does.

use core::assert_matches;

use super::*;

/// Runs the commands in a new session, compares their replies, and returns the session.
fn dialogue(host: &mut Host, protocol: Protocol, lines: &[(&str, &str)]) -> Session {
    let mut session = host.open(NOW, Trust::Stranger, protocol).expect("there is room");
    for (command, reply) in lines {
        assert_eq!(say(host, &mut session, &format!("{command}\r\n")), *reply, "to {command}");
    }
    session
}

#[test]
fn values_are_set_read_counted_and_removed() {
    let lines = [
        ("GET a", "$-1\r\n"),
        ("SET a 1", "+OK\r\n"),
        ("GET a", "$1\r\n1\r\n"),
        ("SET a 2 NX", "$-1\r\n"),
        ("SET b 2 XX", "$-1\r\n"),
        ("SET a 2 XX", "+OK\r\n"),
        ("SET b 3 NX EX 10", "+OK\r\n"),
        ("MGET a b c", "*3\r\n$1\r\n2\r\n$1\r\n3\r\n$-1\r\n"),
        ("MSET c 4 d ''", "+OK\r\n"),
        ("EXISTS a a c x", ":3\r\n"),
        ("DBSIZE", ":4\r\n"),
        ("DEL a x a", ":1\r\n"),
        ("GET d", "$0\r\n\r\n"),
        ("SELECT 0", "+OK\r\n"),
        ("UNLINK b x", ":1\r\n"),
        ("FLUSHDB", "+OK\r\n"),
        ("EXISTS b c d", ":0\r\n"),
        ("HELLO 4", "-NOPROTO unsupported protocol version\r\n"),
        ("NOSUCH a", "-ERR unknown command\r\n"),
    ];
    let mut host = host();
    dialogue(&mut host, Protocol::Resp2, &lines);
    assert_eq!((host.stats().hits, host.stats().misses), (4, 2));
}

#[test]
fn entries_are_refused_while_another_database_is_selected() {
    let mut host = host();
    let mut session = stranger(&mut host);
    assert_eq!(say(&mut host, &mut session, "SET cart full\r\n"), "+OK\r\n");
    let entries = [
        "FLUSHDB",
        "GET cart",
        "MGET cart",
        "SET cart empty",
        "MSET cart empty",
        "DEL cart",
        "UNLINK cart",
        "EXISTS cart",
        "EXPIRE cart 0",
        "TTL cart",
        "DBSIZE",
        "TC.GET cart",
        "TC.CLEAR a 0123456789abcdef",
        #[cfg(feature = "node")]
        "SCAN 0",
        #[cfg(feature = "node")]
        "KEYS *",
        #[cfg(feature = "node")]
        "INCR cart",
        #[cfg(feature = "node")]
        "FLUSHALL",
    ];
    for select in ["SELECT 1", "select 16", "SELECT x", "SELECT -1", "SELECT"] {
        // As from clients that do not wait for the replies, in a transaction or not.
        let reply =
            say(&mut host, &mut session, &format!("MULTI\r\n{select}\r\nFLUSHDB\r\nEXEC\r\n"));
        assert!(reply.lines().all(|line| line.starts_with("-ERR ")), "{select}: {reply}");
        for command in entries {
            let reply = say(&mut host, &mut session, &format!("{command}\r\n"));
            assert!(reply.starts_with("-ERR DB index is out of range: "), "{command}: {reply}");
        }
        for command in ["PING", "HELLO 3", "AUTH default a", "CLIENT ID", "INFO server", "RESET"] {
            let reply = say(&mut host, &mut session, &format!("{command}\r\nGET cart\r\n"));
            assert!(
                !reply.starts_with("-ERR DB") && reply.contains("-ERR DB"),
                "{command}: {reply}"
            );
        }
        let reply = say(&mut host, &mut session, "SELECT 0\r\nGET cart\r\n");
        assert_eq!(reply, "+OK\r\n$4\r\nfull\r\n", "after {select}");
    }
}

#[test]
fn a_database_that_was_selected_before_the_login_stays_selected() {
    let mut host = guarded();
    for (select, answer) in [("SELECT 1", "-ERR DB"), ("SELECT 0", ":0")] {
        let mut session = stranger(&mut host);
        let reply = say(&mut host, &mut session, &format!("{select}\r\nAUTH secret\r\nDBSIZE\r\n"));
        assert!(reply.lines().nth(2).is_some_and(|line| line.starts_with(answer)), "{reply}");
    }
}

#[test]
fn ttls_are_read_extended_shortened_and_ended() {
    let lines = [
        ("SET a 1", "+OK\r\n"),
        ("TTL a", ":86400\r\n"),
        ("TTL x", ":-2\r\n"),
        ("PTTL x", ":-2\r\n"),
        ("SET a 1 PX 1499", "+OK\r\n"),
        ("TTL a", ":1\r\n"),
        ("PTTL a", ":1499\r\n"),
        ("EXPIRE a 100", ":1\r\n"),
        ("TTL a", ":100\r\n"),
        ("PEXPIRE a 50", ":1\r\n"),
        ("PTTL a", ":50\r\n"),
        ("GET a", "$1\r\n1\r\n"),
        ("EXPIRE x 1", ":0\r\n"),
        ("EXPIRE a -1", ":1\r\n"),
        ("EXISTS a", ":0\r\n"),
        ("SET a 1 EX 0", "-ERR invalid expire time in 'set' command\r\n"),
        ("SET a 1 EX 86400", "+OK\r\n"),
    ];
    let mut host = host();
    let mut session = dialogue(&mut host, Protocol::Resp3, &lines);
    for command in ["SET a 1 EX 86401", "EXPIRE a 86401", "SET a 1 PX 9223372036854775807"] {
        let reply = say(&mut host, &mut session, &format!("{command}\r\n"));
        assert!(
            reply.starts_with("-TTL the node keeps nothing that long"),
            "to {command}: {reply}"
        );
    }
}

#[cfg(feature = "node")]
#[test]
fn an_entry_without_a_ttl_has_the_longest_one_and_counts_as_without() {
    let lines = [
        ("INCR a", ":1\r\n"),
        ("PERSIST a", ":0\r\n"),
        ("EXPIRE a 60 XX", ":0\r\n"),
        ("EXPIRE a 60 NX", ":1\r\n"),
        ("INCR a", ":2\r\n"),
        ("TTL a", ":60\r\n"),
        ("EXPIRE a 60 NX", ":0\r\n"),
        ("PERSIST a", ":1\r\n"),
        ("TTL a", ":86400\r\n"),
        ("SET a 1 EXAT 1", "+OK\r\n"),
        ("EXISTS a", ":0\r\n"),
        ("LPUSH a b", "-ERR unknown command 'lpush': the values of this cache are strings\r\n"),
    ];
    let mut host = host();
    let mut session = dialogue(&mut host, Protocol::Resp3, &lines);
    for command in ["SETEX a 86401 1", "SET a 1 KEEPTTL EX 1", "SET a 1 PXAT 9223372036854775807"] {
        let reply = say(&mut host, &mut session, &format!("{command}\r\nEXISTS a\r\n"));
        assert!(reply.starts_with('-') && reply.ends_with(":0\r\n"), "to {command}: {reply}");
    }
}

#[test]
fn a_value_expires_at_its_deadline() {
    let mut host = host();
    let mut session = stranger(&mut host);
    assert_eq!(say(&mut host, &mut session, "SET a 1 PX 100\r\n"), "+OK\r\n");
    let mut get = |wall_ms| {
        let mut out = Vec::new();
        session.receive(&mut host, wall_ms, &mut &b"GET a\r\n"[..], &mut out);
        out
    };
    assert_eq!(get(NOW + 99), b"$1\r\n1\r\n");
    assert_eq!(get(NOW + 100), b"_\r\n");
}

#[test]
fn a_cluster_reads_what_a_tool_has_set_and_the_other_way_round() {
    let mut host = host();
    let (mut tool, mut client) = (stranger(&mut host), peer(&mut host, false));
    // A client's clock may be ahead; the versions of the node go above those that it has seen.
    assert_eq!(ask(&mut host, &mut client, put("a", NOW + 400)), Reply::Applied);
    assert_eq!(say(&mut host, &mut tool, "GET a\r\nSET a tool\r\n"), "$5\r\nvalue\r\n+OK\r\n");
    let get = Request::Get { key: b"a".into(), digest: false };
    let Reply::Held(held) = ask(&mut host, &mut client, get) else { unreachable!("it was set") };
    assert_eq!((held.flags, held.value), (0, Some(b"tool".into())));
    assert!(held.version > Version::new(NOW + 400, 0, 1));
    assert_eq!(held.version.writer(), 9);
    assert_eq!(say(&mut host, &mut tool, "DEL a\r\n"), ":1\r\n");
    assert_matches!(ask(&mut host, &mut client, put("a", NOW)), Reply::Superseded { .. });
}

#[test]
fn a_shorter_ttl_keeps_the_codecs_flags() {
    let mut host = host();
    let (mut tool, mut client) = (stranger(&mut host), peer(&mut host, false));
    assert_eq!(ask(&mut host, &mut client, put("a", NOW)), Reply::Applied);
    assert_eq!(say(&mut host, &mut tool, "PEXPIRE a 9\r\n"), ":1\r\n");
    let get = Request::Get { key: b"a".into(), digest: false };
    let Reply::Held(held) = ask(&mut host, &mut client, get) else { unreachable!("it lives") };
    assert_eq!((held.flags, held.expires_at_ms), (3, NOW + 9));
}

#[test]
fn a_clock_that_was_set_back_refuses_writes_and_loses_nothing() {
    let mut host = host();
    let mut session = stranger(&mut host);
    assert_eq!(say(&mut host, &mut session, "SET a 1\r\n"), "+OK\r\n");
    let mut out = Vec::new();
    session.receive(&mut host, NOW - 5_000, &mut &b"SET a 2\r\nGET a\r\n"[..], &mut out);
    assert!(out.starts_with(b"-TRYAGAIN ") && out.ends_with(b"$1\r\n1\r\n"));
}

#[test]
fn a_node_says_what_it_is() {
    let mut host = host();
    let mut session = stranger(&mut host);
    let hello = say(&mut host, &mut session, "HELLO 3 SETNAME tool\r\n");
    assert!(hello.starts_with("%7\r\n$6\r\nserver\r\n$9\r\ntidecache\r\n"), "{hello}");
    assert_eq!(say(&mut host, &mut session, "CLIENT GETNAME\r\n"), "$4\r\ntool\r\n");
    assert_eq!(say(&mut host, &mut session, "CLIENT ID\r\n"), ":1\r\n");
    assert_eq!(say(&mut host, &mut session, "CLIENT SETINFO LIB-NAME x\r\n"), "+OK\r\n");
    assert!(say(&mut host, &mut session, "CLIENT LIST\r\n").contains("id=1 name=tool age=0"));
    assert!(say(&mut host, &mut session, "CLIENT INFO\r\n").contains("id=1 name=tool"));
    let long = format!("CLIENT SETNAME {}\r\n", "n".repeat(129));
    assert!(say(&mut host, &mut session, &long).starts_with("-ERR"));
    let info = say(&mut host, &mut session, "INFO\r\n");
    for line in ["node_id:a\r\n", "epoch:7\r\n", "# Keyspace\r\ndb0:keys=0", "max_ttl_ms:86400000"]
    {
        assert!(info.contains(line), "{line} in {info}");
    }
    let part = say(&mut host, &mut session, "INFO keyspace\r\n");
    assert!(part.contains("db0:") && !part.contains("node_id"));
}

#[test]
fn the_catalogue_lists_what_is_answered() {
    let mut host = host();
    let mut session = stranger(&mut host);
    let count = say(&mut host, &mut session, "COMMAND COUNT\r\n");
    let Value::Array(names) = &values(&feed(&mut host, &mut session, b"COMMAND LIST\r\n").0)[0]
    else {
        unreachable!("it is a list")
    };
    assert_eq!(count, format!(":{}\r\n", names.len()));
    for name in names {
        let Value::Bulk(name) = name else { unreachable!("a name is a string") };
        let mut session = stranger(&mut host);
        let reply = feed(&mut host, &mut session, &[&name[..], b" a b c d e f g\r\n"].concat()).0;
        assert!(!reply.starts_with(b"-ERR unknown command"), "{name:?}");
        host.close(&session);
    }
    let listed = say(&mut host, &mut session, "COMMAND INFO GET nope\r\n");
    assert_eq!(listed, "*2\r\n*6\r\n$3\r\nget\r\n:2\r\n~1\r\n+readonly\r\n:1\r\n:1\r\n:1\r\n_\r\n");
    assert_eq!(say(&mut host, &mut session, "COMMAND DOCS\r\n"), "%0\r\n");
    assert_eq!(say(&mut host, &mut session, "COMMAND GETKEYS\r\n"), "-ERR unknown subcommand\r\n");
}
