//! Commands that change one entry depending on what it contains, such as `INCR`.
//!
//! [`Update::apply`] decides what happens, for the entries of a node and for those of an engine.

use alloc::string::ToString;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::cmp::Ordering::{Greater, Less};

use super::arguments::Condition::{IfAbsent, IfPresent};
use super::arguments::{Condition, NAME_BYTES_MAX, duration, upper};
use super::encode::Encoder;
use super::error::CommandError;
use super::frame::{Words, checked, exactly, integer};
use super::limits::VALUE_BYTES_MAX;
use super::number;

/// A command on the entry of one key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Update<'a> {
    /// The key.
    pub key: &'a [u8],
    /// What happens to its entry.
    pub action: UpdateAction<'a>,
}

/// The commands around a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transaction {
    /// `MULTI`: collect the following commands.
    Multi,
    /// `EXEC`: execute them.
    Exec,
    /// `DISCARD`: forget them.
    Discard,
}

/// What an [`Update`] does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum UpdateAction<'a> {
    /// `SET` with further options, `SETEX`, `PSETEX`, `SETNX` and `GETSET`
    Set {
        /// The value.
        value: &'a [u8],
        /// The TTL.
        ttl: NewTtl,
        /// The condition of the write.
        condition: Condition,
        /// What is returned.
        reply: SetReply,
    },
    /// `GETDEL key`
    GetDel,
    /// `GETEX key [EX seconds | … | PERSIST]`; `None` only reads.
    GetEx(Option<NewTtl>),
    /// `EXPIRE key seconds [NX | XX | GT | LT]` and its variants
    Expire {
        /// The TTL.
        ttl: NewTtl,
        /// The condition on the present TTL.
        condition: TtlCondition,
    },
    /// `PERSIST key`
    Persist,
    /// `INCR`, `DECR`, `INCRBY` and `DECRBY`
    Add(i64),
    /// `APPEND key value`
    Append(&'a [u8]),
    /// `STRLEN key`
    Length,
    /// `TYPE key`
    Type,
}

/// The TTL that a command sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NewTtl {
    /// None: the entry lives as long as possible.
    None,
    /// The present one.
    Kept,
    /// In milliseconds.
    For(u64),
    /// Until this time, in milliseconds since 1970.
    Until(u64),
}

/// What `SET` and its variants return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SetReply {
    /// `OK`, or null if the condition was not met.
    Ok,
    /// 1, or 0 if the condition was not met.
    Integer,
    /// The former value.
    Former,
}

/// The condition of `EXPIRE`. An entry without a TTL counts as one with an infinite TTL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TtlCondition {
    /// `NX`: there is no TTL; `XX`: there is one.
    pub presence: Condition,
    /// `GT`: the new TTL is longer; `LT`: it is shorter.
    pub order: Option<Ordering>,
}

/// An entry that exists.
#[derive(Debug, Clone, Copy)]
pub struct StoredValue<'a> {
    /// The value.
    pub value: &'a [u8],
    /// The end of its TTL in milliseconds since 1970; `None` without a TTL.
    pub expires_at_ms: Option<u64>,
}

/// How an entry has to be changed. Times are as in [`StoredValue`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Not at all.
    None,
    /// This value is stored.
    Put(Vec<u8>, Option<u64>),
    /// Its TTL changes.
    Expire(Option<u64>),
    /// It is removed.
    Remove,
}

/// The reply to an [`Update`], if its change succeeds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UpdateReply {
    /// `OK`
    Ok,
    /// Null.
    Null,
    /// A number.
    Integer(i64),
    /// A value.
    Value(Vec<u8>),
    /// The name of a type.
    Type(&'static str),
    /// The command cannot be applied to the value.
    Error(&'static str),
}

impl UpdateReply {
    /// Writes the reply.
    pub fn encode(&self, out: &mut Encoder<'_>) {
        match self {
            Self::Ok => out.ok(),
            Self::Null => out.null(),
            Self::Integer(number) => out.integer(*number),
            Self::Value(value) => out.bulk(value),
            Self::Type(name) => out.simple(name.as_bytes()),
            Self::Error(text) => out.error(text.as_bytes()),
        }
    }

    fn length(value: &[u8]) -> Self {
        Self::Integer(i64::try_from(value.len()).unwrap_or(i64::MAX))
    }

    fn value(stored: Option<StoredValue<'_>>) -> Self {
        stored.map_or(Self::Null, |stored| Self::Value(stored.value.to_vec()))
    }
}

impl Update<'_> {
    /// Whether the reply tells something about the entry.
    pub const fn reads(&self) -> bool {
        !matches!(
            self.action,
            UpdateAction::Set { reply: SetReply::Ok | SetReply::Integer, .. }
                | UpdateAction::Expire { .. }
                | UpdateAction::Persist
        )
    }

    /// Whether the entry may change.
    pub const fn writes(&self) -> bool {
        !matches!(
            self.action,
            UpdateAction::GetEx(None) | UpdateAction::Length | UpdateAction::Type
        )
    }

    /// Decides what happens to the entry, which is `None` if there is none.
    pub fn apply(&self, now_ms: u64, stored: Option<StoredValue<'_>>) -> (Change, UpdateReply) {
        let until = |ttl| match ttl {
            NewTtl::None => None,
            NewTtl::Kept => stored.and_then(|stored| stored.expires_at_ms),
            NewTtl::For(ttl_ms) => Some(now_ms.saturating_add(ttl_ms)),
            NewTtl::Until(end_ms) => Some(end_ms),
        };
        if let UpdateAction::Set { value, ttl, condition, reply } = self.action {
            let is_met = match condition {
                Condition::Always => true,
                Condition::IfAbsent => stored.is_none(),
                Condition::IfPresent => stored.is_some(),
            };
            let reply = match reply {
                SetReply::Former => UpdateReply::value(stored),
                SetReply::Integer => UpdateReply::Integer(is_met.into()),
                SetReply::Ok if is_met => UpdateReply::Ok,
                SetReply::Ok => UpdateReply::Null,
            };
            let end_ms = until(ttl);
            return match end_ms {
                _ if !is_met => (Change::None, reply),
                Some(end_ms) if end_ms <= now_ms => (Change::Remove, reply),
                _ => (Change::Put(value.to_vec(), end_ms), reply),
            };
        }
        if let UpdateAction::Add(_) | UpdateAction::Append(_) = self.action {
            return self.extend(stored);
        }
        let Some(StoredValue { value, expires_at_ms }) = stored else {
            let reply = match self.action {
                UpdateAction::GetDel | UpdateAction::GetEx(_) => UpdateReply::Null,
                UpdateAction::Type => UpdateReply::Type("none"),
                _ => UpdateReply::Integer(0),
            };
            return (Change::None, reply);
        };
        let expire = |end_ms: Option<u64>| match end_ms {
            Some(end_ms) if end_ms <= now_ms => Change::Remove,
            _ => Change::Expire(end_ms),
        };
        match self.action {
            UpdateAction::GetDel => (Change::Remove, UpdateReply::value(stored)),
            UpdateAction::GetEx(None) => (Change::None, UpdateReply::value(stored)),
            UpdateAction::GetEx(Some(ttl)) => (expire(until(ttl)), UpdateReply::value(stored)),
            UpdateAction::Expire { ttl, condition } => {
                let end_ms = until(ttl);
                let is_met = condition.allows(expires_at_ms, end_ms);
                let change = if is_met { expire(end_ms) } else { Change::None };
                (change, UpdateReply::Integer(is_met.into()))
            }
            UpdateAction::Persist if expires_at_ms.is_none() => {
                (Change::None, UpdateReply::Integer(0))
            }
            UpdateAction::Persist => (Change::Expire(None), UpdateReply::Integer(1)),
            UpdateAction::Length => (Change::None, UpdateReply::length(value)),
            _ => (Change::None, UpdateReply::Type("string")),
        }
    }

    /// Adds to a number or a text. The TTL stays.
    fn extend(&self, stored: Option<StoredValue<'_>>) -> (Change, UpdateReply) {
        let error = |text| (Change::None, UpdateReply::Error(text));
        let expires_at_ms = stored.and_then(|stored| stored.expires_at_ms);
        let former = stored.map(|stored| stored.value);
        if let UpdateAction::Append(text) = self.action {
            let value = [former.unwrap_or_default(), text].concat();
            if value.len() > VALUE_BYTES_MAX {
                return error("ERR the value would be longer than 1 MiB");
            }
            let reply = UpdateReply::length(&value);
            return (Change::Put(value, expires_at_ms), reply);
        }
        let UpdateAction::Add(count) = self.action else { return error("ERR syntax error") };
        // Only the form that this command writes: no zeros or signs before the digits.
        let number = former.map_or(Some(0), |text| {
            number::signed(text).filter(|number| number.to_string().as_bytes() == text)
        });
        let Some(number) = number else {
            return error("ERR value is not an integer or out of range");
        };
        let Some(sum) = number.checked_add(count) else {
            return error("ERR increment or decrement would overflow");
        };
        (Change::Put(sum.to_string().into(), expires_at_ms), UpdateReply::Integer(sum))
    }
}

impl TtlCondition {
    fn allows(self, present_ms: Option<u64>, new_ms: Option<u64>) -> bool {
        let (present, new) = (present_ms.unwrap_or(u64::MAX), new_ms.unwrap_or(u64::MAX));
        let is_there = match self.presence {
            Condition::Always => true,
            Condition::IfAbsent => present_ms.is_none(),
            Condition::IfPresent => present_ms.is_some(),
        };
        is_there && self.order.is_none_or(|order| new.cmp(&present) == order)
    }
}

/// Parses a command that changes one entry; `None` if `name` is another.
pub(super) fn parse<'a>(name: &[u8], words: Words<'a>) -> Option<Result<Update<'a>, CommandError>> {
    let add = |name, sign: i64| {
        let [key, count] = exactly(name, words)?;
        let count = integer(count)?.checked_mul(sign).ok_or(CommandError::Integer)?;
        Ok((key, UpdateAction::Add(count)))
    };
    let one = |name, action| exactly(name, words).map(|[key]| (key, action));
    let parsed = match name {
        b"SETEX" => set_for("setex", 1000, words),
        b"PSETEX" => set_for("psetex", 1, words),
        b"SETNX" => exactly("setnx", words).map(|[key, value]| {
            (key, stored(value, NewTtl::None, Condition::IfAbsent, SetReply::Integer))
        }),
        b"GETSET" => exactly("getset", words).map(|[key, value]| {
            (key, stored(value, NewTtl::None, Condition::Always, SetReply::Former))
        }),
        b"GETDEL" => one("getdel", UpdateAction::GetDel),
        b"GETEX" => get_for(words),
        b"EXPIRE" => expire("expire", (1000, false), words),
        b"PEXPIRE" => expire("pexpire", (1, false), words),
        b"EXPIREAT" => expire("expireat", (1000, true), words),
        b"PEXPIREAT" => expire("pexpireat", (1, true), words),
        b"PERSIST" => one("persist", UpdateAction::Persist),
        b"INCR" => one("incr", UpdateAction::Add(1)),
        b"DECR" => one("decr", UpdateAction::Add(-1)),
        b"INCRBY" => add("incrby", 1),
        b"DECRBY" => add("decrby", -1),
        b"APPEND" => exactly("append", words).map(|[key, text]| (key, UpdateAction::Append(text))),
        b"STRLEN" => one("strlen", UpdateAction::Length),
        b"TYPE" => one("type", UpdateAction::Type),
        _ => return None,
    };
    Some(parsed.and_then(|(key, action)| Ok(Update { key: checked(key)?, action })))
}

/// A key and what happens to its entry.
type KeyAction<'a> = Result<(&'a [u8], UpdateAction<'a>), CommandError>;

const fn stored(
    value: &[u8],
    ttl: NewTtl,
    condition: Condition,
    reply: SetReply,
) -> UpdateAction<'_> {
    UpdateAction::Set { value, ttl, condition, reply }
}

/// Parses a `SET` with any options.
pub(super) fn set(words: Words<'_>) -> Result<Update<'_>, CommandError> {
    let mut rest = words.iter();
    let (Some(key), Some(value)) = (rest.next(), rest.next()) else {
        return Err(CommandError::Arity("set"));
    };
    let (mut ttl, mut condition, mut reply) = (None, Condition::Always, SetReply::Ok);
    while let Some(option) = rest.next() {
        let mut buffer = [0; NAME_BYTES_MAX];
        match upper(option, &mut buffer).unwrap_or_default() {
            b"NX" if condition == Condition::Always => condition = Condition::IfAbsent,
            b"XX" if condition == Condition::Always => condition = Condition::IfPresent,
            b"GET" => reply = SetReply::Former,
            b"KEEPTTL" if ttl.is_none() => ttl = Some(NewTtl::Kept),
            name if ttl.is_none() => ttl = Some(ttl_option("set", name, rest.next())?),
            _ => return Err(CommandError::Syntax),
        }
    }
    let action = stored(value, ttl.unwrap_or(NewTtl::None), condition, reply);
    Ok(Update { key: checked(key)?, action })
}

fn set_for<'a>(name: &'static str, unit_ms: i64, words: Words<'a>) -> KeyAction<'a> {
    let [key, ttl, value] = exactly(name, words)?;
    let ttl = duration(integer(ttl)?, unit_ms).filter(|ttl| !ttl.is_zero());
    let ttl = ttl.ok_or(CommandError::Ttl(name))?;
    let ttl = NewTtl::For(ttl.as_millis() as u64);
    Ok((key, stored(value, ttl, Condition::Always, SetReply::Ok)))
}

fn get_for(words: Words<'_>) -> KeyAction<'_> {
    let Some((key, options)) = words.split_first() else {
        return Err(CommandError::Arity("getex"));
    };
    let mut buffer = [0; NAME_BYTES_MAX];
    let option = upper(options.get(0).unwrap_or_default(), &mut buffer).unwrap_or_default();
    let ttl = match (option, options.len()) {
        (_, 0) => None,
        (b"PERSIST", 1) => Some(NewTtl::None),
        (name, 2) => Some(ttl_option("getex", name, options.get(1))?),
        _ => return Err(CommandError::Syntax),
    };
    Ok((key, UpdateAction::GetEx(ttl)))
}

/// Parses `EX`, `PX`, `EXAT` or `PXAT` with its number.
fn ttl_option(
    command: &'static str,
    name: &[u8],
    number: Option<&[u8]>,
) -> Result<NewTtl, CommandError> {
    let (unit_ms, is_time) = match name {
        b"EX" => (1000, false),
        b"PX" => (1, false),
        b"EXAT" => (1000, true),
        b"PXAT" => (1, true),
        _ => return Err(CommandError::Syntax),
    };
    let number = integer(number.ok_or(CommandError::Syntax)?)?;
    let ttl = duration(number, unit_ms).filter(|ttl| !ttl.is_zero());
    let ms = ttl.ok_or(CommandError::Ttl(command))?.as_millis() as u64;
    Ok(if is_time { NewTtl::Until(ms) } else { NewTtl::For(ms) })
}

fn expire<'a>(
    name: &'static str,
    (unit_ms, is_time): (i64, bool),
    words: Words<'a>,
) -> KeyAction<'a> {
    let (Some(key), Some(number)) = (words.get(0), words.get(1)) else {
        return Err(CommandError::Arity(name));
    };
    let ms = duration(integer(number)?, unit_ms).ok_or(CommandError::Ttl(name))?.as_millis() as u64;
    let mut condition = TtlCondition::default();
    for option in words.iter().skip(2) {
        let mut buffer = [0; NAME_BYTES_MAX];
        match upper(option, &mut buffer).unwrap_or_default() {
            b"NX" if condition.presence != IfPresent => condition.presence = IfAbsent,
            b"XX" if condition.presence != IfAbsent => condition.presence = IfPresent,
            b"GT" if condition.order != Some(Less) => condition.order = Some(Greater),
            b"LT" if condition.order != Some(Greater) => condition.order = Some(Less),
            _ => return Err(CommandError::Syntax),
        }
    }
    if condition.presence == IfAbsent && condition.order.is_some() {
        return Err(CommandError::Syntax);
    }
    let ttl = if is_time { NewTtl::Until(ms) } else { NewTtl::For(ms) };
    Ok((key, UpdateAction::Expire { ttl, condition }))
}
