//! Information for tools: `HELLO`, `INFO`, `CLIENT` and `COMMAND`.

use alloc::format;
use alloc::string::String;
use core::fmt::Write;

use super::host::{Host, HostTotals, Peer};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;
use crate::cluster::wire::{Client, CommandError, Encoder, Protocol, Words};

pub(super) fn hello(session: u64, out: &mut Encoder<'_>) {
    let protocol = if out.protocol() == Protocol::Resp3 { 3 } else { 2 };
    out.map(7);
    for (name, value) in [("server", "tidecache"), ("version", VERSION)] {
        out.bulk(name.as_bytes());
        out.bulk(value.as_bytes());
    }
    out.bulk(b"proto");
    out.integer(protocol);
    out.bulk(b"id");
    out.unsigned(session);
    for (name, value) in [("mode", "standalone"), ("role", "master")] {
        out.bulk(name.as_bytes());
        out.bulk(value.as_bytes());
    }
    out.bulk(b"modules");
    out.array(0);
}

/// Checks the name of a connection. As in Redis, it must be printable and without spaces.
pub(super) fn check_name(name: &[u8]) -> Result<(), &'static [u8]> {
    if !name.iter().all(u8::is_ascii_graphic) {
        return Err(b"ERR Client names cannot contain spaces, newlines or special characters.");
    }
    if name.len() > NAME_BYTES_MAX {
        return Err(b"ERR a client's name is longer than 128 bytes");
    }
    Ok(())
}

pub(super) fn client(
    host: &mut Host,
    wall_ms: u64,
    session: u64,
    client: Client<'_>,
    out: &mut Encoder<'_>,
) {
    match client {
        Client::Id => out.unsigned(session),
        Client::GetName => match host.peer_mut(session).filter(|peer| !peer.name.is_empty()) {
            Some(peer) => out.bulk(&peer.name),
            None => out.null(),
        },
        Client::SetName { name } => match check_name(name) {
            Ok(()) => {
                if let Some(peer) = host.peer_mut(session) {
                    peer.name = name.to_vec();
                }
                out.ok();
            }
            Err(refusal) => out.error(refusal),
        },
        Client::SetInfo { attribute, .. } => {
            let is_known =
                [&b"LIB-NAME"[..], b"LIB-VER"].iter().any(|it| attribute.eq_ignore_ascii_case(it));
            if is_known { out.ok() } else { out.error(b"ERR Unrecognized option") }
        }
        Client::Info => {
            let mut text = String::new();
            if let Some(peer) = host.peer_mut(session) {
                describe(session, peer, wall_ms, &mut text);
            }
            out.verbatim(*b"txt", text.as_bytes());
        }
        Client::List => out.verbatim(*b"txt", list(host, wall_ms).as_bytes()),
    }
}

/// Returns one line for each connection, up to the maximum length of a value.
pub(super) fn list(host: &Host, wall_ms: u64) -> String {
    let mut text = String::new();
    for (id, peer) in host.peers() {
        if text.len() + LIST_LINE_BYTES_MAX > VALUE_BYTES_MAX {
            break;
        }
        describe(id, peer, wall_ms, &mut text);
    }
    text
}

fn describe(id: u64, peer: &Peer, wall_ms: u64, text: &mut String) {
    let age = wall_ms.saturating_sub(peer.opened_ms) / 1000;
    let name = String::from_utf8_lossy(&peer.name);
    // Writing to a `String` cannot fail.
    let _ = writeln!(text, "id={id} name={name} age={age} db=0 user=default");
}

/// Returns the sections of `INFO` that are named, or all of them; one bit each.
pub(super) fn sections(names: Words<'_>) -> u8 {
    let is_wanted = |section: &str| {
        names.is_empty()
            || names.iter().any(|wanted| {
                [section, "all", "default", "everything"]
                    .iter()
                    .any(|name| wanted.eq_ignore_ascii_case(name.as_bytes()))
            })
    };
    let wanted = (0..).zip(SECTIONS).filter(|(_, (name, _))| is_wanted(name));
    wanted.fold(0, |bits, (at, _)| bits | 1 << at)
}

/// Answers `INFO` with these sections. `totals` has the totals of the node.
pub(super) fn info(
    host: &Host,
    totals: &HostTotals,
    wall_ms: u64,
    sections: u8,
    out: &mut Encoder<'_>,
) {
    let mut text = String::new();
    for (at, (name, section)) in SECTIONS.into_iter().enumerate() {
        if sections >> at & 1 == 1 {
            let gap = if text.is_empty() { "" } else { "\r\n" };
            let _ = write!(text, "{gap}# {name}\r\n{}", section(host, totals, wall_ms));
        }
    }
    out.verbatim(*b"txt", text.as_bytes());
}

/// Writes the lines of one section.
type InfoSection = fn(&Host, &HostTotals, u64) -> String;

const SECTIONS: [(&str, InfoSection); 4] =
    [("Server", server), ("Clients", clients), ("Stats", stats), ("Keyspace", keyspace)];

fn server(host: &Host, totals: &HostTotals, wall_ms: u64) -> String {
    let config = host.replica_config();
    format!(
        "tidecache_version:{VERSION}\r\n{REDIS_VERSION}node_id:{}\r\nepoch:{}\r\n\
         uptime_in_seconds:{}\r\nmax_ttl_ms:{}\r\nmax_op_ms:{}\r\nmax_drift_ms:{}\r\n\
         max_entries:{}\r\nmax_weight_bytes:{}\r\nloading:0\r\n",
        String::from_utf8_lossy(host.id()).replace(char::is_control, " "),
        config.epoch,
        wall_ms.saturating_sub(host.started_ms()) / 1000,
        config.max_ttl_ms,
        config.max_op_ms,
        config.max_drift_ms,
        totals.entries,
        totals.weight,
    )
}

fn clients(_: &Host, totals: &HostTotals, _: u64) -> String {
    format!("connected_clients:{}\r\n", totals.stats.sessions)
}

fn stats(_: &Host, totals: &HostTotals, _: u64) -> String {
    let stats = &totals.stats;
    format!(
        "total_connections_received:{}\r\nrejected_connections:{}\r\n\
         total_commands_processed:{}\r\nwrong_logins:{}\r\nkeyspace_hits:{}\r\n\
         keyspace_misses:{}\r\npushes:{}\r\npushes_skipped:{}\r\n",
        stats.opened,
        stats.turned_away,
        stats.commands,
        stats.wrong_logins,
        stats.hits,
        stats.misses,
        stats.pushes,
        stats.skipped,
    )
}

fn keyspace(_: &Host, totals: &HostTotals, _: u64) -> String {
    let HostTotals { held, gone, .. } = totals;
    format!("db0:keys={held},expires={held}\r\nknown_without_value:{gone}\r\n")
}

pub(super) fn catalog(query: Words<'_>, out: &mut Encoder<'_>) {
    let subcommand = query.get(0).unwrap_or(b"INFO");
    let is = |name: &str| subcommand.eq_ignore_ascii_case(name.as_bytes());
    if is("INFO") && query.len() < 2 {
        out.array(all().count());
        for command in all() {
            describe_command(command, out);
        }
    } else if is("COUNT") {
        out.unsigned(all().count() as u64);
    } else if is("LIST") {
        out.array(all().count());
        for (name, ..) in all() {
            out.bulk(name.as_bytes());
        }
    } else if is("DOCS") {
        out.map(0);
    } else if is("INFO") && query.len() > NAMES_MAX {
        CommandError::Arity("command").encode(out);
    } else if is("INFO") {
        out.array(query.len() - 1);
        for name in query.iter().skip(1) {
            let found = all().find(|it| name.eq_ignore_ascii_case(it.0.as_bytes()));
            match found {
                Some(command) => describe_command(command, out),
                None => out.null(),
            }
        }
    } else {
        CommandError::Subcommand.encode(out);
    }
}

/// More names than this are refused, to limit the length of the answer.
const NAMES_MAX: usize = 1024;

fn describe_command(&(name, arity, kind, keys): &CommandInfo, out: &mut Encoder<'_>) {
    let (first, last, step) = keys;
    out.array(6);
    out.bulk(name.as_bytes());
    out.integer(arity);
    out.set(1);
    out.simple(kind.as_bytes());
    for number in [first, last, step] {
        out.integer(number);
    }
}

/// The name of a command, the number of its words (a minimum if negative), whether it reads or
/// writes, and the positions of its keys: first, last and step.
type CommandInfo = (&'static str, i64, &'static str, (i64, i64, i64));

const NO_KEY: (i64, i64, i64) = (0, 0, 0);
const ONE_KEY: (i64, i64, i64) = (1, 1, 1);
const ALL_KEYS: (i64, i64, i64) = (1, -1, 1);

const COMMANDS: &[CommandInfo] = &[
    ("auth", -2, "fast", NO_KEY),
    ("client", -2, "fast", NO_KEY),
    ("command", -1, "fast", NO_KEY),
    ("dbsize", 1, "readonly", NO_KEY),
    ("del", -2, "write", ALL_KEYS),
    ("exists", -2, "readonly", ALL_KEYS),
    ("expire", 3, "write", ONE_KEY),
    ("flushdb", -1, "write", NO_KEY),
    ("get", 2, "readonly", ONE_KEY),
    ("hello", -1, "fast", NO_KEY),
    ("info", -1, "fast", NO_KEY),
    ("mget", -2, "readonly", ALL_KEYS),
    ("mset", -3, "write", (1, -1, 2)),
    ("pexpire", 3, "write", ONE_KEY),
    ("ping", -1, "fast", NO_KEY),
    ("pttl", 2, "readonly", ONE_KEY),
    ("quit", -1, "fast", NO_KEY),
    ("select", 2, "fast", NO_KEY),
    ("set", -3, "write", ONE_KEY),
    ("tc.clear", 3, "write", NO_KEY),
    ("tc.get", -2, "readonly", ONE_KEY),
    ("tc.hello", -3, "fast", NO_KEY),
    ("tc.lease", 4, "write", ONE_KEY),
    ("tc.nodes", -4, "fast", NO_KEY),
    ("tc.put", -5, "write", ONE_KEY),
    ("tc.touch", 4, "write", ONE_KEY),
    ("ttl", 2, "readonly", ONE_KEY),
    ("unlink", -2, "write", ALL_KEYS),
];

/// Commands that only the native server has.
#[cfg(feature = "node")]
const MORE_COMMANDS: &[CommandInfo] = &[
    ("append", 3, "write", ONE_KEY),
    ("decr", 2, "write", ONE_KEY),
    ("decrby", 3, "write", ONE_KEY),
    ("discard", 1, "fast", NO_KEY),
    ("echo", 2, "fast", NO_KEY),
    ("exec", 1, "fast", NO_KEY),
    ("expireat", -3, "write", ONE_KEY),
    ("flushall", -1, "write", NO_KEY),
    ("getdel", 2, "write", ONE_KEY),
    ("getex", -2, "write", ONE_KEY),
    ("getset", 3, "write", ONE_KEY),
    ("incr", 2, "write", ONE_KEY),
    ("incrby", 3, "write", ONE_KEY),
    ("keys", 2, "readonly", NO_KEY),
    ("multi", 1, "fast", NO_KEY),
    ("persist", 2, "write", ONE_KEY),
    ("pexpireat", -3, "write", ONE_KEY),
    ("psetex", 4, "write", ONE_KEY),
    ("scan", -2, "readonly", NO_KEY),
    ("setex", 4, "write", ONE_KEY),
    ("setnx", 3, "write", ONE_KEY),
    ("strlen", 2, "readonly", ONE_KEY),
    ("time", 1, "fast", NO_KEY),
    ("touch", -2, "readonly", ALL_KEYS),
    ("type", 2, "readonly", ONE_KEY),
];
#[cfg(not(feature = "node"))]
const MORE_COMMANDS: &[CommandInfo] = &[];

/// Returns all commands.
fn all() -> impl Iterator<Item = &'static CommandInfo> {
    COMMANDS.iter().chain(MORE_COMMANDS)
}

/// The version of Redis whose answers the commands have. Without it, some clients take the first
/// version that they find for Redis'.
#[cfg(feature = "node")]
const REDIS_VERSION: &str = "redis_version:7.0.0\r\n";
#[cfg(not(feature = "node"))]
const REDIS_VERSION: &str = "";

/// The longest name of a connection in bytes.
const NAME_BYTES_MAX: usize = 128;

/// The longest line of `CLIENT LIST`: the name, and four numbers with their names.
const LIST_LINE_BYTES_MAX: usize = NAME_BYTES_MAX + 128;

const VERSION: &str = env!("CARGO_PKG_VERSION");
