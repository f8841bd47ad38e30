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

/// Returns what all keys of a namespace begin with. The empty namespace has all keys.
fn prefix_of(namespace: &[u8]) -> Vec<u8> {
    if namespace.is_empty() { Vec::new() } else { [namespace, b":"].concat() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::wire::{Command, Decoder, Request, Version};

    fn allows(scope: &Scope, line: &str) -> bool {
        let mut decoder = Decoder::of_commands();
        let mut input = line.as_bytes();
        let frame = decoder.decode(&mut input).expect("a command").expect("a whole one");
        scope.allows(Command::parse(frame).expect("a known one").access())
    }

    #[test]
    fn a_prefix_opens_the_keys_that_begin_with_it() {
        let scope = Scope { prefix: b"user:".to_vec(), ..Scope::ALL };
        #[cfg(feature = "node")]
        for (line, expected) in [
            ("SCAN 0 MATCH user:*\n", true),
            ("SCAN 0 MATCH user*\n", false),
            ("SCAN 0 COUNT 10\n", false),
            ("KEYS user:*\n", true),
            ("KEYS *\n", false),
            ("INCR user:1\n", true),
            ("INCR page:1\n", false),
        ] {
            assert_eq!(allows(&scope, line), expected, "{line}");
        }
        for line in ["GET user:1\n", "SET user:1 a\n", "MGET user:1 user:2\n", "PING\n"] {
            assert!(allows(&scope, line), "{line}");
        }
        let refused = [
            "GET page:1\n",
            "GET user\n",
            "MGET user:1 page:1\n",
            "MSET user:1 a page:1 b\n",
            "DEL user:1 page:1\n",
            "EXISTS page:1\n",
            "EXPIRE page:1 1\n",
            "FLUSHDB\n",
            "CLIENT LIST\n",
            "DBSIZE\n",
        ];
        for line in refused {
            assert!(!allows(&scope, line), "{line}");
        }
    }

    #[test]
    fn who_may_read_may_not_write_and_the_other_way_round() {
        let reader = Scope { writes: false, ..Scope::ALL };
        let writer = Scope { reads: false, ..Scope::ALL };
        for line in ["GET a\n", "MGET a\n", "TTL a\n", "EXISTS a\n", "DBSIZE\n"] {
            assert!(allows(&reader, line) && !allows(&writer, line), "{line}");
        }
        for line in ["SET a b\n", "DEL a\n", "PEXPIRE a 1\n", "MSET a b\n", "FLUSHDB\n"] {
            assert!(!allows(&reader, line) && allows(&writer, line), "{line}");
        }
        #[cfg(feature = "node")]
        for (line, reads, writes) in [
            ("STRLEN a\n", true, false),
            ("SETEX a 1 b\n", false, true),
            ("SET a b GET\n", false, false),
            ("GETDEL a\n", false, false),
            ("INCR a\n", false, false),
        ] {
            let allowed = (allows(&reader, line), allows(&writer, line));
            assert_eq!(allowed, (reads, writes), "{line}");
        }
    }

    #[cfg(feature = "node")]
    #[test]
    fn a_scope_holds_for_entries_of_an_engine_too() {
        let scope = Scope { prefix: b"user:".to_vec(), ..Scope::ALL };
        let reader = Scope { writes: false, ..Scope::ALL };
        let writer = Scope { reads: false, ..Scope::ALL };
        for line in ["TC.FETCH user:1\n", "TC.ENGINE 1\n", "TC.WATCH ON\n"] {
            assert!(allows(&scope, line) && allows(&reader, line), "{line}");
        }
        for line in ["TC.STORE user:1 a 1\n", "TC.EXTEND user:1 1\n", "TC.CLAIM user:1 t 1\n"] {
            assert!(allows(&scope, line) && allows(&writer, line), "{line}");
            assert!(!allows(&reader, line), "{line}");
        }
        for line in ["TC.FETCH user:1 page:1\n", "TC.STORE page a 1\n", "TC.YIELD page t\n"] {
            assert!(!allows(&scope, line), "{line}");
        }
        assert!(!allows(&scope, "TC.WIPE\n") && !allows(&reader, "TC.WIPE\n"));
        assert!(allows(&scope, "TC.WIPE user:\n") && !allows(&scope, "TC.WIPE use\n"));
        assert!(!allows(&writer, "TC.WATCH ON\n") && !allows(&writer, "TC.FETCH a\n"));
    }

    #[test]
    fn a_namespace_is_cleared_by_who_has_all_of_its_keys() {
        let scope = Scope { prefix: b"user:".to_vec(), ..Scope::ALL };
        let clear = |namespace: &str| {
            let (namespace, version) = (namespace.into(), Version::ZERO);
            scope.allows(Command::Request(Request::Clear { namespace, version }).access())
        };
        assert!(clear("user"));
        assert!(!clear("use") && !clear("page") && !clear(""));
    }
}
