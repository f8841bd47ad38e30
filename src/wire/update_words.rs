//! The arguments of commands that change one entry depending on what it contains.

use core::cmp::Ordering::{Greater, Less};

use super::error::CommandError;
use super::frame::{Words, checked, exactly, integer};
use super::option::Condition::{self, IfAbsent, IfPresent};
use super::option::{NAME_BYTES_MAX, duration, upper};
use super::update::{NewTtl, SetReply, TtlCondition, Update, UpdateAction};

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
