//! Authorization: a token may be limited to some keys, to reading or writing, and in time.
//!
//! A command is allowed as a whole, or refused before it changes anything. The check uses the
//! parsed command, so it cannot be bypassed by another spelling.

use alloc::vec::Vec;

use crate::cluster::wire::{Access, Target};

/// The permissions of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scope {
    /// The prefix that every key must have; empty for all keys.
    pub prefix: Vec<u8>,
    /// Whether reading is allowed.
    pub reads: bool,
    /// Whether writes, deletes and clears are allowed.
    pub writes: bool,
    /// When the token expires, in milliseconds since 1970; `u64::MAX` for never.
    pub expires_ms: u64,
}

impl Scope {
    /// A scope without limits.
    pub const ALL: Self =
        Self { prefix: Vec::new(), reads: true, writes: true, expires_ms: u64::MAX };

    pub(super) const fn is_over(&self, wall_ms: u64) -> bool {
        self.expires_ms <= wall_ms
    }

    pub(super) fn has(&self, key: &[u8]) -> bool {
        key.starts_with(&self.prefix)
    }

    pub(super) const fn is_whole(&self) -> bool {
        self.writes && self.prefix.is_empty()
    }

    pub(super) fn allows(&self, access: Access<'_>) -> bool {
        let has_target = match access.target {
            Target::Connection | Target::Server => true,
            Target::Clients => self.reads && self.prefix.is_empty(),
            Target::Key(key) | Target::Prefix(key) => self.has(key),
            Target::Keys(words, step) => words.iter().step_by(step).all(|key| self.has(key)),
            Target::Namespace(namespace) => self.has(&prefix_of(namespace)),
            #[cfg(feature = "node")]
            Target::Pattern(scan) => scan.is_below(&self.prefix),
        };
        has_target && (self.reads || !access.reads) && (self.writes || !access.writes)
    }

    /// Whether a key of `namespace` may be in the scope.
    pub(super) fn overlaps(&self, namespace: &[u8]) -> bool {
        let prefix = prefix_of(namespace);
        self.has(&prefix) || self.prefix.starts_with(&prefix)
    }
}

/// Returns the key prefix of a namespace. The empty namespace contains all keys.
fn prefix_of(namespace: &[u8]) -> Vec<u8> {
    if namespace.is_empty() { Vec::new() } else { [namespace, b":"].concat() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::wire::{Command, Decoder};

    /// Checks which of three tokens may run each command: one for the prefix `user:`, one that
    /// only reads, and one that only writes.
    fn check(table: &[(&str, [bool; 3])]) {
        let scopes = [
            Scope { prefix: b"user:".to_vec(), ..Scope::ALL },
            Scope { writes: false, ..Scope::ALL },
            Scope { reads: false, ..Scope::ALL },
        ];
        for (lines, expected) in table {
            for line in lines.split(", ").map(|line| [line.as_bytes(), b"\n"].concat()) {
                let mut decoder = Decoder::of_commands();
                let frame = decoder.decode(&mut &line[..]).expect("valid").expect("complete");
                let command = Command::parse(frame).expect("a known command");
                let allowed = scopes.each_ref().map(|scope| scope.allows(command.access()));
                assert_eq!(allowed, *expected, "{}", line.escape_ascii());
            }
        }
    }

    #[test]
    fn a_token_allows_only_its_keys_and_its_kind_of_access() {
        check(&[
            ("PING", [true, true, true]),
            ("GET user:1, MGET user:1 user:2, TTL user:1, EXISTS user:1", [true, true, false]),
            ("GET page:1, GET user, MGET user:1 page:1, EXISTS page:1", [false, true, false]),
            ("DBSIZE, CLIENT LIST", [false, true, false]),
            ("SET user:1 a, PEXPIRE user:1 1, TC.CLEAR user 0123456789abcdef", [true, false, true]),
            ("MSET user:1 a page:1 b, DEL user:1 page:1, EXPIRE page:1 1", [false, false, true]),
            ("TC.CLEAR use 0123456789abcdef, TC.CLEAR page 0123456789abcdef", [false, false, true]),
            ("FLUSHDB, TC.CLEAR '' 0123456789abcdef", [false, false, true]),
        ]);
    }

    #[cfg(feature = "node")]
    #[test]
    fn a_scope_holds_for_the_commands_of_the_server_and_of_a_gateway() {
        check(&[
            ("SCAN 0 MATCH user:*, KEYS user:*, STRLEN user:1", [true, true, false]),
            ("SCAN 0 MATCH user*, SCAN 0 COUNT 10, KEYS *", [false, true, false]),
            ("INCR user:1, SET user:1 b GET, GETDEL user:1", [true, false, false]),
            ("INCR page:1", [false, false, false]),
            ("TC.ENGINE 1", [true, true, true]),
            ("TC.FETCH user:1, TC.WATCH ON", [true, true, false]),
            ("TC.FETCH user:1 page:1", [false, true, false]),
            ("SETEX user:1 1 b, TC.STORE user:1 a 1, TC.EXTEND user:1 1", [true, false, true]),
            ("TC.CLAIM user:1 t 1, TC.WIPE user:", [true, false, true]),
            ("TC.STORE page a 1, TC.YIELD page t, TC.WIPE, TC.WIPE use", [false, false, true]),
        ]);
    }
}
