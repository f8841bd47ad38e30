//! Read-modify-write commands on one entry, such as `INCR`.
//!
//! [`Update::apply`] decides what happens, for the entries of a node and for those of an engine.

use alloc::string::ToString;
use alloc::vec::Vec;
use core::cmp::Ordering::{self, Greater, Less};

use super::arguments::Condition::{self, Always, IfAbsent, IfPresent};
use super::arguments::{
    NAME_BYTES_MAX, Parsed, checked, exactly, integer, leading, millis, positive_millis, upper,
};
use super::encode::Encoder;
use super::error::CommandError;
use super::frame::Words;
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
    /// The current TTL is kept.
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
        let (exists, former) = (stored.is_some(), stored.map(|stored| stored.value));
        let present_ms = stored.and_then(|stored| stored.expires_at_ms);
        let until = |ttl| match ttl {
            NewTtl::None => None,
            NewTtl::Kept => present_ms,
            NewTtl::For(ttl_ms) => Some(now_ms.saturating_add(ttl_ms)),
            NewTtl::Until(end_ms) => Some(end_ms),
        };
        let is_past = |ttl| until(ttl).is_some_and(|end_ms| end_ms <= now_ms);
        let expire = |ttl| if is_past(ttl) { Change::Remove } else { Change::Expire(until(ttl)) };
        let read = || former.map_or(UpdateReply::Null, |value| UpdateReply::Value(value.to_vec()));
        match self.action {
            UpdateAction::Set { value, ttl, condition, reply } => {
                let is_met = condition.allows(exists);
                let reply = match reply {
                    SetReply::Former => read(),
                    SetReply::Integer => UpdateReply::Integer(is_met.into()),
                    SetReply::Ok if is_met => UpdateReply::Ok,
                    SetReply::Ok => UpdateReply::Null,
                };
                match (is_met, is_past(ttl)) {
                    (false, _) => (Change::None, reply),
                    (true, true) => (Change::Remove, reply),
                    (true, false) => (Change::Put(value.to_vec(), until(ttl)), reply),
                }
            }
            UpdateAction::GetDel if exists => (Change::Remove, read()),
            UpdateAction::GetEx(Some(ttl)) if exists => (expire(ttl), read()),
            UpdateAction::GetDel | UpdateAction::GetEx(_) => (Change::None, read()),
            UpdateAction::Expire { ttl, condition }
                if exists && condition.allows(present_ms, until(ttl)) =>
            {
                (expire(ttl), UpdateReply::Integer(1))
            }
            UpdateAction::Persist if present_ms.is_some() => {
                (Change::Expire(None), UpdateReply::Integer(1))
            }
            UpdateAction::Expire { .. } | UpdateAction::Persist => {
                (Change::None, UpdateReply::Integer(0))
            }
            UpdateAction::Add(count) => match add(former.unwrap_or(b"0"), count) {
                Ok(sum) => {
                    (Change::Put(sum.to_string().into(), present_ms), UpdateReply::Integer(sum))
                }
                Err(text) => (Change::None, UpdateReply::Error(text)),
            },
            UpdateAction::Append(text) => {
                let value = [former.unwrap_or_default(), text].concat();
                if value.len() > VALUE_BYTES_MAX {
                    return (Change::None, UpdateReply::Error(TOO_LONG));
                }
                let reply = UpdateReply::length(&value);
                (Change::Put(value, present_ms), reply)
            }
            UpdateAction::Length => (Change::None, UpdateReply::length(former.unwrap_or_default())),
            UpdateAction::Type if exists => (Change::None, UpdateReply::Type("string")),
            UpdateAction::Type => (Change::None, UpdateReply::Type("none")),
        }
    }
}

const TOO_LONG: &str = "ERR the value would be longer than 1 MiB";

/// Adds to a number, which must be in canonical form: no leading zeros and no plus sign.
fn add(text: &[u8], count: i64) -> Result<i64, &'static str> {
    let number = number::signed(text).filter(|number| number.to_string().as_bytes() == text);
    let number = number.ok_or("ERR value is not an integer or out of range")?;
    number.checked_add(count).ok_or("ERR increment or decrement would overflow")
}

impl TtlCondition {
    fn allows(self, present_ms: Option<u64>, new_ms: Option<u64>) -> bool {
        let (present, new) = (present_ms.unwrap_or(u64::MAX), new_ms.unwrap_or(u64::MAX));
        self.presence.allows(present_ms.is_some())
            && self.order.is_none_or(|order| new.cmp(&present) == order)
    }
}

/// Parses a read-modify-write command; `None` if `name` is not such a command.
pub(super) fn parse<'a>(name: &[u8], words: Words<'a>) -> Option<Parsed<Update<'a>>> {
    let one = |name, action| exactly(name, words).and_then(|[key]| update(key, action));
    let add = |name, sign: i64| {
        let [key, count] = exactly(name, words)?;
        let count = integer(count)?.checked_mul(sign).ok_or(CommandError::Integer)?;
        update(key, UpdateAction::Add(count))
    };
    let set_for = |name, unit_ms| {
        let [key, ttl, value] = exactly(name, words)?;
        let ttl = NewTtl::For(positive_millis(name, ttl, unit_ms)?);
        update(key, UpdateAction::Set { value, ttl, condition: Always, reply: SetReply::Ok })
    };
    let set_if = |name, condition, reply| {
        let [key, value] = exactly(name, words)?;
        update(key, UpdateAction::Set { value, ttl: NewTtl::None, condition, reply })
    };
    Some(match name {
        b"SETEX" => set_for("setex", 1000),
        b"PSETEX" => set_for("psetex", 1),
        b"SETNX" => set_if("setnx", IfAbsent, SetReply::Integer),
        b"GETSET" => set_if("getset", Always, SetReply::Former),
        b"GETDEL" => one("getdel", UpdateAction::GetDel),
        b"GETEX" => getex(words),
        b"EXPIRE" => expire("expire", 1000, NewTtl::For, words),
        b"PEXPIRE" => expire("pexpire", 1, NewTtl::For, words),
        b"EXPIREAT" => expire("expireat", 1000, NewTtl::Until, words),
        b"PEXPIREAT" => expire("pexpireat", 1, NewTtl::Until, words),
        b"PERSIST" => one("persist", UpdateAction::Persist),
        b"INCR" => one("incr", UpdateAction::Add(1)),
        b"DECR" => one("decr", UpdateAction::Add(-1)),
        b"INCRBY" => add("incrby", 1),
        b"DECRBY" => add("decrby", -1),
        b"APPEND" => {
            exactly("append", words).and_then(|[key, text]| update(key, UpdateAction::Append(text)))
        }
        b"STRLEN" => one("strlen", UpdateAction::Length),
        b"TYPE" => one("type", UpdateAction::Type),
        _ => return None,
    })
}

fn update<'a>(key: &'a [u8], action: UpdateAction<'a>) -> Parsed<Update<'a>> {
    Ok(Update { key: checked(key)?, action })
}

/// Parses a `SET` with any options.
pub(super) fn set(words: Words<'_>) -> Parsed<Update<'_>> {
    let ([key, value], options) = leading("set", words)?;
    let (mut ttl, mut condition, mut reply) = (None, Always, SetReply::Ok);
    let mut options = options.iter();
    while let Some(option) = options.next() {
        match upper(option, &mut [0; NAME_BYTES_MAX]) {
            b"NX" if condition == Always => condition = IfAbsent,
            b"XX" if condition == Always => condition = IfPresent,
            b"GET" => reply = SetReply::Former,
            b"KEEPTTL" if ttl.is_none() => ttl = Some(NewTtl::Kept),
            _ if ttl.is_none() => ttl = Some(ttl_option("set", option, options.next())?),
            _ => return Err(CommandError::Syntax),
        }
    }
    update(key, UpdateAction::Set { value, ttl: ttl.unwrap_or(NewTtl::None), condition, reply })
}

fn getex(words: Words<'_>) -> Parsed<Update<'_>> {
    let ([key], options) = leading("getex", words)?;
    let ttl = match (options.get(0), options.len()) {
        (None, _) => None,
        (Some(option), 1) if option.eq_ignore_ascii_case(b"PERSIST") => Some(NewTtl::None),
        (Some(option), 2) => Some(ttl_option("getex", option, options.get(1))?),
        _ => return Err(CommandError::Syntax),
    };
    update(key, UpdateAction::GetEx(ttl))
}

/// Parses `EX`, `PX`, `EXAT` or `PXAT` with its number.
fn ttl_option(name: &'static str, option: &[u8], number: Option<&[u8]>) -> Parsed<NewTtl> {
    let number = number.ok_or(CommandError::Syntax)?;
    match upper(option, &mut [0; NAME_BYTES_MAX]) {
        b"EX" => positive_millis(name, number, 1000).map(NewTtl::For),
        b"PX" => positive_millis(name, number, 1).map(NewTtl::For),
        b"EXAT" => positive_millis(name, number, 1000).map(NewTtl::Until),
        b"PXAT" => positive_millis(name, number, 1).map(NewTtl::Until),
        _ => Err(CommandError::Syntax),
    }
}

fn expire<'a>(
    name: &'static str,
    unit_ms: i64,
    new_ttl: fn(u64) -> NewTtl,
    words: Words<'a>,
) -> Parsed<Update<'a>> {
    let ([key, number], options) = leading(name, words)?;
    let ttl = new_ttl(millis(name, number, unit_ms)?);
    let mut condition = TtlCondition::default();
    for option in options.iter() {
        match upper(option, &mut [0; NAME_BYTES_MAX]) {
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
    update(key, UpdateAction::Expire { ttl, condition })
}
