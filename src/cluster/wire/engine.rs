//! The commands of a gateway: they read and write entries of an existing engine, with their
//! headers.
//!
//! | command | answer |
//! |---|---|
//! | `TC.ENGINE protocol` | a map: type and abilities of the engine |
//! | `TC.FETCH key...` | an array: for each key null, or the stored bytes and their TTL |
//! | `TC.STORE key stored ttl [NX \| IF version]` | 1, or 0 if the condition was not met |
//! | `TC.EXTEND key ttl` | 1, or 0 if there is no entry |
//! | `TC.CLAIM key token ttl` | 1, or 0 while another client has the lock to load the key |
//! | `TC.HOLD key token ttl` | 1, or 0 if this token does not have the lock |
//! | `TC.YIELD key token` | 1, or 0 if another client has the lock |
//! | `TC.GUARD key` | the ticket of the key's guard; it may be null if there is an entry |
//! | `TC.FILL key stored ttl ticket` | 1, or 0 if there is an entry or the guard is gone |
//! | `TC.UNGUARD key ticket` | 1, or 0 if the guard is gone |
//! | `TC.WIPE [prefix]` | OK: all keys with the prefix are removed |
//! | `TC.WATCH ON \| OFF` | OK; then a push for each change |
//!
//! The stored bytes are a header of 20 bytes and the value (docs/redis.md). A `ttl` is in
//! milliseconds, -1 for none.

use super::error::CommandError;
use super::frame::{Words, checked, exactly, keys};
use super::number;

/// The version of these commands.
pub const ENGINE_PROTOCOL: u64 = 1;

/// A command of a gateway's client.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum EngineCommand<'a> {
    /// `TC.ENGINE protocol`
    Hello {
        /// The version that the client speaks.
        protocol: u64,
    },
    /// `TC.FETCH key...`
    Fetch {
        /// At least one.
        keys: Words<'a>,
    },
    /// `TC.STORE key stored ttl [NX | IF version]`
    Store {
        /// The key.
        key: &'a [u8],
        /// Header and value.
        stored: &'a [u8],
        /// The TTL in milliseconds, not zero; `None` for no deadline.
        ttl_ms: Option<u64>,
        /// The condition of the write.
        condition: StoreCondition,
    },
    /// `TC.EXTEND key ttl`
    Extend {
        /// The key.
        key: &'a [u8],
        /// The new TTL in milliseconds, not zero; `None` for no deadline.
        ttl_ms: Option<u64>,
    },
    /// `TC.CLAIM key token ttl`
    Claim {
        /// The key.
        key: &'a [u8],
        /// Identifies the owner of the lock.
        token: &'a [u8],
        /// When the lock ends, in milliseconds from now; not zero.
        ttl_ms: u64,
    },
    /// `TC.YIELD key token`
    Yield {
        /// The key.
        key: &'a [u8],
        /// The token of the `TC.CLAIM`.
        token: &'a [u8],
    },
    /// `TC.HOLD key token ttl`
    Hold {
        /// The key.
        key: &'a [u8],
        /// The token of the `TC.CLAIM`.
        token: &'a [u8],
        /// When the lock ends, in milliseconds from now; not zero.
        ttl_ms: u64,
    },
    /// `TC.GUARD key`: a load begins. Whatever removes the key removes its guard.
    Guard {
        /// The key.
        key: &'a [u8],
    },
    /// `TC.FILL key stored ttl ticket`
    Fill {
        /// The key.
        key: &'a [u8],
        /// Header and value.
        stored: &'a [u8],
        /// The TTL in milliseconds, not zero; `None` for no deadline.
        ttl_ms: Option<u64>,
        /// The answer to the `TC.GUARD`.
        ticket: &'a [u8],
    },
    /// `TC.UNGUARD key ticket`
    Unguard {
        /// The key.
        key: &'a [u8],
        /// The answer to the `TC.GUARD`.
        ticket: &'a [u8],
    },
    /// `TC.WIPE [prefix]`
    Wipe {
        /// The prefix of the keys to remove; empty for all keys.
        prefix: &'a [u8],
    },
    /// `TC.WATCH ON` or `TC.WATCH OFF`
    Watch {
        /// Whether changes are pushed from now on.
        is_on: bool,
    },
}

/// The condition of a `TC.STORE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreCondition {
    /// No condition.
    Always,
    /// `NX`: the key has no entry.
    IfAbsent,
    /// `IF version`: the entry has this version.
    IfVersion([u8; 16]),
}

impl<'a> EngineCommand<'a> {
    /// Parses the command `name`, without its `TC.`; `None` if it is not one of these.
    pub(super) fn parse(name: &[u8], words: Words<'a>) -> Option<Result<Self, CommandError>> {
        Some(match name {
            b"ENGINE" => hello(words),
            b"FETCH" => keys("tc.fetch", words).map(|keys| EngineCommand::Fetch { keys }),
            b"STORE" => store(words),
            b"EXTEND" => extend(words),
            b"CLAIM" => lease("tc.claim", words).map(|(key, token, ttl_ms)| Self::Claim {
                key,
                token,
                ttl_ms,
            }),
            b"HOLD" => lease("tc.hold", words).map(|(key, token, ttl_ms)| Self::Hold {
                key,
                token,
                ttl_ms,
            }),
            b"YIELD" => short("tc.yield", words).map(|[key, token]| Self::Yield { key, token }),
            b"GUARD" => short("tc.guard", words).map(|[key]| Self::Guard { key }),
            b"FILL" => fill(words),
            b"UNGUARD" => {
                short("tc.unguard", words).map(|[key, ticket]| Self::Unguard { key, ticket })
            }
            b"WIPE" => wipe(words),
            b"WATCH" => watch(words),
            _ => return None,
        })
    }
}

fn hello(words: Words<'_>) -> Result<EngineCommand<'_>, CommandError> {
    let [protocol] = exactly("tc.engine", words)?;
    let protocol = number::unsigned(protocol).ok_or(CommandError::Integer)?;
    Ok(EngineCommand::Hello { protocol })
}

fn store(words: Words<'_>) -> Result<EngineCommand<'_>, CommandError> {
    let mut rest = words.iter();
    let (Some(key), Some(stored), Some(ttl)) = (rest.next(), rest.next(), rest.next()) else {
        return Err(CommandError::Arity("tc.store"));
    };
    let condition = match (rest.next(), rest.next(), rest.next()) {
        (None, ..) => StoreCondition::Always,
        (Some(word), None, _) if word.eq_ignore_ascii_case(b"NX") => StoreCondition::IfAbsent,
        (Some(word), Some(version), None) if word.eq_ignore_ascii_case(b"IF") => {
            StoreCondition::IfVersion(version.try_into().map_err(|_| CommandError::Syntax)?)
        }
        _ => return Err(CommandError::Syntax),
    };
    Ok(EngineCommand::Store {
        key: checked(key)?,
        stored,
        ttl_ms: ttl_ms("tc.store", ttl)?,
        condition,
    })
}

fn extend(words: Words<'_>) -> Result<EngineCommand<'_>, CommandError> {
    let [key, ttl] = exactly("tc.extend", words)?;
    Ok(EngineCommand::Extend { key: checked(key)?, ttl_ms: ttl_ms("tc.extend", ttl)? })
}

/// Parses a key, a token and a TTL.
fn lease<'a>(
    name: &'static str,
    words: Words<'a>,
) -> Result<(&'a [u8], &'a [u8], u64), CommandError> {
    let [key, token, ttl] = short(name, words)?;
    Ok((key, token, ttl_ms(name, ttl)?.ok_or(CommandError::Ttl(name))?))
}

fn fill(words: Words<'_>) -> Result<EngineCommand<'_>, CommandError> {
    let [key, stored, ttl, ticket] = exactly("tc.fill", words)?;
    Ok(EngineCommand::Fill { key: checked(key)?, stored, ttl_ms: ttl_ms("tc.fill", ttl)?, ticket })
}

/// Returns `N` words, none longer than a key.
fn short<'a, const N: usize>(
    name: &'static str,
    words: Words<'a>,
) -> Result<[&'a [u8]; N], CommandError> {
    let all = exactly(name, words)?;
    all.iter().try_for_each(|word| checked(word).map(drop)).map(|()| all)
}

fn wipe(words: Words<'_>) -> Result<EngineCommand<'_>, CommandError> {
    if words.len() > 1 {
        return Err(CommandError::Arity("tc.wipe"));
    }
    Ok(EngineCommand::Wipe { prefix: checked(words.get(0).unwrap_or_default())? })
}

fn watch(words: Words<'_>) -> Result<EngineCommand<'_>, CommandError> {
    let [word] = exactly("tc.watch", words)?;
    let is_on = word.eq_ignore_ascii_case(b"ON");
    if !is_on && !word.eq_ignore_ascii_case(b"OFF") {
        return Err(CommandError::Syntax);
    }
    Ok(EngineCommand::Watch { is_on })
}

/// Parses a TTL in milliseconds; `None` for no deadline.
fn ttl_ms(name: &'static str, text: &[u8]) -> Result<Option<u64>, CommandError> {
    match number::signed(text).ok_or(CommandError::Integer)? {
        -1 => Ok(None),
        ttl_ms if ttl_ms > 0 => Ok(Some(ttl_ms as u64)),
        _ => Err(CommandError::Ttl(name)),
    }
}

#[cfg(test)]
mod tests {
    use crate::cluster::wire::{Command, Decoder};

    use super::*;

    fn with_command(line: &str, check: impl FnOnce(Result<Command<'_>, CommandError>)) {
        let (mut decoder, mut input) = (Decoder::of_commands(), line.as_bytes());
        let frame = decoder.decode(&mut input).expect("a command").expect("a whole one");
        check(Command::parse(frame));
    }

    #[test]
    fn a_life_is_milliseconds_or_has_no_end() {
        for (line, expected) in [
            ("TC.EXTEND a 1\n", Ok(Some(1))),
            ("tc.extend a -1\n", Ok(None)),
            ("TC.EXTEND a 0\n", Err(CommandError::Ttl("tc.extend"))),
            ("TC.EXTEND a -2\n", Err(CommandError::Ttl("tc.extend"))),
            ("TC.EXTEND a x\n", Err(CommandError::Integer)),
        ] {
            with_command(line, |parsed| {
                let expected = expected
                    .map(|ttl_ms| Command::Engine(EngineCommand::Extend { key: b"a", ttl_ms }));
                assert_eq!(parsed, expected, "{line}");
            });
        }
    }

    #[test]
    fn a_store_has_one_condition_or_none() {
        let version = "0123456789abcdef";
        for (line, expected) in [
            ("TC.STORE a b 5\n".into(), Some(StoreCondition::Always)),
            ("TC.STORE a b 5 nx\n".into(), Some(StoreCondition::IfAbsent)),
            (
                format!("TC.STORE a b 5 IF {version}\n"),
                Some(StoreCondition::IfVersion(*b"0123456789abcdef")),
            ),
            (format!("TC.STORE a b 5 IF {version}0\n"), None),
            ("TC.STORE a b 5 IF\n".into(), None),
            (format!("TC.STORE a b 5 NX {version}\n"), None),
            (format!("TC.STORE a b 5 IF {version} NX\n"), None),
            ("TC.STORE a b\n".into(), None),
        ] {
            let line: String = line;
            with_command(&line, |parsed| match (parsed, expected) {
                (Ok(Command::Engine(EngineCommand::Store { condition, .. })), Some(expected)) => {
                    assert_eq!(condition, expected, "{line}");
                }
                (parsed, expected) => assert!(parsed.is_err() && expected.is_none(), "{line}"),
            });
        }
    }

    #[test]
    fn what_is_long_or_missing_is_refused() {
        let long = "k".repeat(1025);
        for line in [
            "TC.FETCH\n".to_owned(),
            format!("TC.FETCH a {long}\n"),
            format!("TC.CLAIM {long} t 5\n"),
            "TC.CLAIM a t -1\n".to_owned(),
            "TC.YIELD a\n".to_owned(),
            "TC.HOLD a t -1\n".to_owned(),
            format!("TC.GUARD {long}\n"),
            "TC.FILL a b 5\n".to_owned(),
            format!("TC.UNGUARD a {long}\n"),
            "TC.WATCH\n".to_owned(),
            "TC.WATCH MAYBE\n".to_owned(),
            "TC.WIPE a b\n".to_owned(),
            "TC.ENGINE\n".to_owned(),
        ] {
            with_command(&line, |parsed| assert!(parsed.is_err(), "{line}"));
        }
    }
}
