//! Authorization: a token may be limited to some keys, to reading or writing, and in time.
//!
//! A command is allowed as a whole, or refused before it changes anything. The check uses the
//! parsed command, so it cannot be bypassed by another spelling.

use alloc::vec::Vec;

#[cfg(feature = "node")]
use crate::wire::EngineCommand;
use crate::wire::{Client, Command, Request, Words};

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

    pub(super) fn allows(&self, command: &Command<'_>) -> bool {
        match *command {
            Command::Get { key } | Command::Ttl { key } | Command::PTtl { key } => {
                self.reads && self.has(key)
            }
            Command::MGet { keys } | Command::Exists { keys } => self.reads && self.has_all(keys),
            Command::Set { key, .. } | Command::Expire { key, .. } => self.writes && self.has(key),
            Command::Del { keys } => self.writes && self.has_all(keys),
            Command::MSet { pairs } => {
                self.writes && pairs.iter().step_by(2).all(|key| self.has(key))
            }
            Command::FlushDb => self.writes && self.prefix.is_empty(),
            // These reveal the names of other clients and the total number of keys.
            Command::Client(Client::List) | Command::DbSize => self.reads && self.prefix.is_empty(),
            // Key names may only be read if all of them are in the scope.
            #[cfg(feature = "node")]
            Command::Scan(ref scan) | Command::Keys(ref scan) => {
                self.reads && scan.is_below(&self.prefix)
            }
            #[cfg(feature = "node")]
            Command::Update(ref update) => {
                let is_open = (self.reads || !update.reads()) && (self.writes || !update.writes());
                is_open && self.has(update.key)
            }
            Command::Request(ref request) => self.allows_request(request),
            #[cfg(feature = "node")]
            Command::Engine(ref command) => self.allows_engine(command),
            // Greetings and general information.
            _ => true,
        }
    }

    fn allows_request(&self, request: &Request) -> bool {
        match request {
            Request::Hello { .. } => true,
            Request::Get { key, .. } => self.reads && self.has(key),
            Request::Put { key, .. } | Request::Touch { key, .. } | Request::Lease { key, .. } => {
                self.writes && self.has(key)
            }
            // All keys of the namespace start with its name and a colon.
            Request::Clear { namespace, .. } => {
                let is_within = namespace.iter().chain(b":").take(self.prefix.len());
                let is_all = namespace.is_empty();
                self.writes
                    && (self.prefix.is_empty() || !is_all && is_within.eq(self.prefix.iter()))
            }
        }
    }

    #[cfg(feature = "node")]
    fn allows_engine(&self, command: &EngineCommand<'_>) -> bool {
        match *command {
            EngineCommand::Hello { .. } => true,
            EngineCommand::Fetch { keys } => self.reads && self.has_all(keys),
            EngineCommand::Store { key, .. }
            | EngineCommand::Extend { key, .. }
            | EngineCommand::Claim { key, .. }
            | EngineCommand::Yield { key, .. } => self.writes && self.has(key),
            EngineCommand::Wipe { prefix } => self.writes && self.has(prefix),
            // Only changes of keys in the scope are pushed.
            EngineCommand::Watch { .. } => self.reads,
        }
    }

    fn has_all(&self, keys: Words<'_>) -> bool {
        keys.iter().all(|key| self.has(key))
    }
}

/// Whether a command reads, writes or counts entries.
pub(super) const fn is_about_entries(command: &Command<'_>) -> bool {
    #[cfg(feature = "node")]
    if matches!(command, Command::Time | Command::Transaction(_)) {
        return false;
    }
    !matches!(
        command,
        Command::Ping { .. }
            | Command::Hello { .. }
            | Command::Auth(_)
            | Command::Info { .. }
            | Command::Catalog { .. }
            | Command::Client(_)
            | Command::Select
            | Command::Quit
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Decoder, Version};

    fn allows(scope: &Scope, line: &str) -> bool {
        let mut decoder = Decoder::of_commands();
        let mut input = line.as_bytes();
        let frame = decoder.decode(&mut input).expect("a command").expect("a whole one");
        scope.allows(&Command::parse(frame).expect("a known one"))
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
            scope.allows(&Command::Request(Request::Clear { namespace, version }))
        };
        assert!(clear("user"));
        assert!(!clear("use") && !clear("page") && !clear(""));
    }
}
