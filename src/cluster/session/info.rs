//! Information for tools: `HELLO`, `INFO`, `CLIENT` and `COMMAND`.

use alloc::format;
use alloc::string::String;
use core::fmt::Write;

use super::host::{Host, HostStats, HostTotals, Peer};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;
use crate::cluster::wire::{Client, CommandError, CommandInfo, Encoder, Protocol, Words, catalog};

pub(super) fn hello(session: u64, out: &mut Encoder<'_>) {
    let protocol = if out.protocol() == Protocol::Resp3 { 3 } else { 2 };
    out.map(7);
    for word in ["server", "tidecache", "version", VERSION, "proto"] {
        out.bulk(word.as_bytes());
    }
    out.integer(protocol);
    out.bulk(b"id");
    out.unsigned(session);
    for word in ["mode", "standalone", "role", "master", "modules"] {
        out.bulk(word.as_bytes());
    }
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
    // The session has checked that it is still open.
    let Some(peer) = host.peers.get_mut(session) else { return };
    match client {
        Client::Id => out.unsigned(session),
        Client::GetName => out.bulk_or_null(Some(&peer.name[..]).filter(|name| !name.is_empty())),
        Client::SetName { name } => match check_name(name) {
            Ok(()) => {
                peer.name = name.to_vec();
                out.ok();
            }
            Err(refusal) => out.error(refusal),
        },
        Client::SetInfo { attribute, .. } => {
            let is_known =
                [&b"LIB-NAME"[..], b"LIB-VER"].iter().any(|it| attribute.eq_ignore_ascii_case(it));
            if is_known { out.ok() } else { out.error(b"ERR Unrecognized option") }
        }
        Client::Info => out.verbatim(*b"txt", describe(session, peer, wall_ms).as_bytes()),
        Client::List => out.verbatim(*b"txt", list(host, wall_ms).as_bytes()),
    }
}

/// Returns one line for each connection, up to the maximum length of a value.
pub(super) fn list(host: &Host, wall_ms: u64) -> String {
    let mut text = String::new();
    for (id, peer) in host.peers.iter() {
        if text.len() + LIST_LINE_BYTES_MAX > VALUE_BYTES_MAX {
            break;
        }
        text += &describe(id, peer, wall_ms);
    }
    text
}

fn describe(id: u64, peer: &Peer, wall_ms: u64) -> String {
    let age = wall_ms.saturating_sub(peer.opened_ms) / 1000;
    let name = String::from_utf8_lossy(&peer.name);
    format!("id={id} name={name} age={age} db=0 user=default\n")
}

/// `INFO`, for one host or for all hosts of a node.
impl Host {
    /// Returns the sections that are named, or all of them; one bit each.
    pub fn sections(names: Words<'_>) -> u8 {
        let is_named = |it: &str| names.iter().any(|name| name.eq_ignore_ascii_case(it.as_bytes()));
        let are_all =
            names.is_empty() || ["all", "default", "everything"].into_iter().any(is_named);
        let wanted = (0..).zip(SECTIONS).filter(|(_, name)| are_all || is_named(name));
        wanted.fold(0, |bits, (at, _)| bits | 1 << at)
    }

    /// Answers with these [sections](Self::sections). `totals` cover the whole node.
    pub fn info(&self, wall_ms: u64, totals: &HostTotals, sections: u8, out: &mut Encoder<'_>) {
        let HostTotals { held, gone, .. } = totals;
        let contents = [
            server(self, totals, wall_ms),
            format!("connected_clients:{}\r\n", totals.stats.sessions),
            stats(&totals.stats),
            format!("db0:keys={held},expires={held}\r\nknown_without_value:{gone}\r\n"),
        ];
        let mut text = String::new();
        for at in (0..SECTIONS.len()).filter(|at| sections >> at & 1 == 1) {
            let gap = if text.is_empty() { "" } else { "\r\n" };
            // Writing to a `String` cannot fail.
            let _ = write!(text, "{gap}# {}\r\n{}", SECTIONS[at], contents[at]);
        }
        out.verbatim(*b"txt", text.as_bytes());
    }
}

const SECTIONS: [&str; 4] = ["Server", "Clients", "Stats", "Keyspace"];

fn server(host: &Host, totals: &HostTotals, wall_ms: u64) -> String {
    let config = host.replica_config();
    format!(
        "tidecache_version:{VERSION}\r\n{REDIS_VERSION}node_id:{}\r\nepoch:{}\r\n\
         uptime_in_seconds:{}\r\nmax_ttl_ms:{}\r\nmax_op_ms:{}\r\nmax_drift_ms:{}\r\n\
         max_entries:{}\r\nmax_weight_bytes:{}\r\nloading:0\r\n",
        String::from_utf8_lossy(&host.config.id).replace(char::is_control, " "),
        config.epoch,
        wall_ms.saturating_sub(host.started_ms) / 1000,
        config.max_ttl_ms,
        config.max_op_ms,
        config.max_drift_ms,
        totals.entries,
        totals.weight,
    )
}

fn stats(stats: &HostStats) -> String {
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

/// Answers `COMMAND`.
pub(super) fn command(query: Words<'_>, out: &mut Encoder<'_>) {
    let subcommand = query.get(0).unwrap_or(b"INFO");
    let is = |name: &str| subcommand.eq_ignore_ascii_case(name.as_bytes());
    if is("INFO") && query.len() < 2 {
        out.array(catalog().count());
        catalog().for_each(|command| describe_command(command, out));
    } else if is("COUNT") {
        out.unsigned(catalog().count() as u64);
    } else if is("LIST") {
        out.array(catalog().count());
        catalog().for_each(|(name, ..)| out.bulk(name.as_bytes()));
    } else if is("DOCS") {
        out.map(0);
    } else if is("INFO") && query.len() > NAMES_MAX {
        CommandError::Arity("command").encode(out);
    } else if is("INFO") {
        out.array(query.len() - 1);
        for name in query.iter().skip(1) {
            match catalog().find(|it| name.eq_ignore_ascii_case(it.0.as_bytes())) {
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

/// The Redis version that the commands are compatible with. Without this line, some clients mistake
/// the first version in `INFO` for that of Redis.
const REDIS_VERSION: &str = if cfg!(feature = "node") { "redis_version:7.0.0\r\n" } else { "" };

/// The longest name of a connection in bytes.
const NAME_BYTES_MAX: usize = 128;

/// The longest line of `CLIENT LIST`: the name, and four numbers with their names.
const LIST_LINE_BYTES_MAX: usize = NAME_BYTES_MAX + 128;

const VERSION: &str = env!("CARGO_PKG_VERSION");
