//! Wrapper types for the JavaScript classes that serde cannot represent.

use core::fmt;
use core::time::Duration;
use std::time::{SystemTime, UNIX_EPOCH};

use serde::de::{self, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

use crate::time::date;

/// The names of the newtypes, by which the codec knows them. No type of Rust has such a name.
/// The attributes of [`JsSet`] and [`JsMap`] repeat them, since serde takes only literals there.
pub(super) const DATE: &str = "$tidecache::Date";
pub(super) const SET: &str = "$tidecache::Set";
pub(super) const MAP: &str = "$tidecache::Map";

/// A time that JavaScript reads as a `Date`. In other formats it is a string of RFC 3339, and it
/// reads such a string too.
///
/// JavaScript reads whole milliseconds; Rust reads back the nanoseconds. On wasm32-unknown-unknown
/// a `SystemTime` cannot be before 1970.
///
/// ```
/// use std::time::{Duration, UNIX_EPOCH};
/// use tidecache::cluster::JsDate;
///
/// let date = JsDate(UNIX_EPOCH + Duration::from_secs(86_400));
/// assert_eq!(serde_json::to_string(&date)?, r#""1970-01-02T00:00:00.000Z""#);
/// # Ok::<(), serde_json::Error>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JsDate(pub SystemTime);

/// A collection that JavaScript reads as a `Set`, such as `JsSet<HashSet<String>>`. In other
/// formats it is the collection itself.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename = "$tidecache::Set")]
pub struct JsSet<T>(pub T);

/// A map that JavaScript reads as a `Map`, also if it is empty or its keys are strings:
/// `JsMap<HashMap<String, u32>>`, or `JsMap<Vec<(String, u32)>>` to keep the order. In other
/// formats it is the collection itself.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename = "$tidecache::Map")]
pub struct JsMap<T>(pub T);

/// Bytes that JavaScript reads as a `Uint8Array`; a plain `Vec<u8>` is an array of numbers. In
/// other formats they are serde's bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JsBytes(pub Vec<u8>);

impl Serialize for JsDate {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let whole = |time: Duration| i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        let text = match self.0.duration_since(UNIX_EPOCH).map_err(|early| early.duration()) {
            Ok(after) => date::format(whole(after), after.subsec_nanos()),
            Err(before) if before.subsec_nanos() == 0 => date::format(-whole(before), 0),
            Err(before) => date::format(-whole(before) - 1, 1_000_000_000 - before.subsec_nanos()),
        };
        let too_far = || ser::Error::custom("a Date is at most 100,000,000 days from 1970");
        serializer.serialize_newtype_struct(DATE, &text.ok_or_else(too_far)?)
    }
}

impl<'de> Deserialize<'de> for JsDate {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(DATE, DateVisitor)
    }
}

struct DateVisitor;

impl<'de> Visitor<'de> for DateVisitor {
    type Value = JsDate;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a Date or a string of RFC 3339 that a SystemTime can hold")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, inside: D) -> Result<JsDate, D::Error> {
        inside.deserialize_str(self)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<JsDate, E> {
        time_of(text).map(JsDate).ok_or_else(|| E::invalid_value(Unexpected::Str(text), &self))
    }
}

fn time_of(text: &str) -> Option<SystemTime> {
    let (seconds, nanos) = date::parse(text)?;
    let whole = Duration::from_secs(seconds.unsigned_abs());
    let time =
        if seconds < 0 { UNIX_EPOCH.checked_sub(whole) } else { UNIX_EPOCH.checked_add(whole) };
    time?.checked_add(Duration::from_nanos(nanos.into()))
}

impl Serialize for JsBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for JsBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_byte_buf(BytesVisitor).map(Self)
    }
}

struct BytesVisitor;

impl<'de> Visitor<'de> for BytesVisitor {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("bytes")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
        Ok(bytes.into())
    }

    fn visit_byte_buf<E: de::Error>(self, bytes: Vec<u8>) -> Result<Vec<u8>, E> {
        Ok(bytes)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<u8>, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<u8>, A::Error> {
        core::iter::from_fn(|| items.next_element().transpose()).collect()
    }
}
