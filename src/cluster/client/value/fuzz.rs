//! The fuzz targets for stored values.

use core::fmt::Debug;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::time::UNIX_EPOCH;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    COMPACT, Codec, Encoded, JsBytes, JsDate, JsMap, JsSet, OWN_CODEC, STRUCTURED, decode, encode,
    is_valid,
};

/// Reads an input with both codecs, as several types. Its first byte is its codec flags.
///
/// # Panics
///
/// If a value changes when it is stored again, or if valid JSON is rejected.
pub fn check(input: &[u8]) {
    let Some((&flags, bytes)) = input.split_first() else { return };
    let encoded = Encoded { bytes: bytes.into(), flags: flags.into() };
    for codec in [Codec::Structured, Codec::Json] {
        if is_valid(codec, &encoded) {
            check_as::<Value>(codec, &encoded);
            check_as::<Typed>(codec, &encoded);
        }
    }
    if encoded.flags == OWN_CODEC && serde_json::from_slice::<Value>(bytes).is_ok() {
        assert!(is_valid(Codec::Json, &encoded), "valid JSON is rejected");
    }
}

/// Reads an input as a compact value. Its first byte is the length of its items, which is easier
/// for the fuzzer to keep right than the last four.
///
/// # Panics
///
/// As [`check`] does.
pub fn check_compact(input: &[u8]) {
    let Some((&length, rest)) = input.split_first() else { return };
    check(&[&[COMPACT as u8], rest, &u32::from(length).to_le_bytes()].concat());
}

fn check_as<T: Serialize + DeserializeOwned + Debug>(codec: Codec, encoded: &Encoded) {
    let Ok(value) = decode::<T>(codec, encoded) else { return };
    // A codec reads more than it writes, such as very deep values.
    let Ok(stored) = encode(Codec::Structured, &value) else { return };
    let again: T = decode(Codec::Structured, &stored).expect("what was written can be read");
    // Compares as text, in which NaN is equal to NaN.
    assert_eq!(format!("{again:?}"), format!("{value:?}"));
}

/// Returns values as this client writes them, and some that only JavaScript writes.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    for codec in [Codec::Structured, Codec::Json] {
        all.extend(examples().iter().map(|value| encode(codec, value)));
        all.push(encode(codec, &Typed::List(examples())));
        all.push(encode(codec, &JsBytes(vec![0; 16])));
    }
    let of_javascript = [
        r#"[["Uint16Array",1,2,1],["ArrayBuffer","AQIDBA=="]]"#,
        r#"[["Float16Array",1],["ArrayBuffer","AD4AwAEA"]]"#,
        r#"[[-7,9,2,1],["Object",2],"\ud83d\ude00"]"#,
        r#"[[1,1,-1,-2,-3,-4,-5,-6],["null","a",2],["RegExp","a","g"]]"#,
    ];
    all.extend(of_javascript.map(|text| Ok(Encoded { bytes: text.into(), flags: STRUCTURED })));
    let input = |value: Encoded| [vec![value.flags as u8], value.bytes].concat();
    all.into_iter().flatten().map(input).collect()
}

/// Returns inputs of [`check_compact`] that have every kind of item.
pub fn compact_seeds() -> Vec<Vec<u8>> {
    let values: [(&[u8], &str); 6] = [
        (b"\x28\x0b\x11\x02\x0b\x21\x02", r#"[["a"],[["id","name"]]]"#),
        (b"\x0b\x38\x05\x81\x01\x04\0\0\0\0\0\0\xf0\x3f", r#"[["-12"],[["Integers"]]]"#),
        (b"\x0b\x2a\x20\x1b\x06\0\0\0\0\0\0\xf0\x3f", r#"[[],[["Pairs"],["Date"]]]"#),
        (b"\x0b\x28\x27\x01\xff\x13", r#"[[],[["Bytes"]]]"#),
        (b"\x0c\x29\x02\x30\x03", r#"[["\ud800"],[["7","a"]]]"#),
        (b"\x0d\x00", r#"[[],[["Decimal"]]]"#),
    ];
    values.map(|(items, json)| [&[items.len() as u8], items, json.as_bytes()].concat()).into()
}

fn examples() -> Vec<Typed> {
    let date = || JsDate(UNIX_EPOCH + Duration::from_millis(1_700_000_000_123));
    let rest = [("a".into(), Untagged::Integer(1)), ("b".into(), Untagged::Text("c".into()))];
    vec![
        Typed::Unit,
        Typed::Integers(-1, 2, 3),
        Typed::Integers(i128::MIN, u64::MAX, u8::MAX),
        Typed::Floats(1e21, 0.1),
        Typed::Floats(f64::NAN, f32::NEG_INFINITY),
        Typed::Text("\"é\n\0😀".into(), 'a'),
        Typed::Bytes(JsBytes(vec![0, 255]), vec![1, 2]),
        Typed::Date(date()),
        Typed::Set(JsSet(["a".into()].into())),
        Typed::Map([(7, Typed::Unit)].into()),
        Typed::Pairs(JsMap(vec![(true, Typed::Date(date()))])),
        Typed::Fields { flag: Some(false), next: Some(Box::new(Typed::Unit)) },
        Typed::Tagged(Tagged::Fields { at: date(), rest: rest.into() }),
    ]
}

/// A type with each shape that serde can ask for.
#[derive(Debug, Serialize, Deserialize)]
enum Typed {
    Unit,
    Integers(i128, u64, u8),
    Floats(f64, f32),
    Text(String, char),
    Bytes(JsBytes, Vec<u16>),
    Date(JsDate),
    Set(JsSet<BTreeSet<String>>),
    Map(BTreeMap<i64, Typed>),
    Pairs(JsMap<Vec<(bool, Typed)>>),
    Fields { flag: Option<bool>, next: Option<Box<Typed>> },
    Tagged(Tagged),
    List(Vec<Typed>),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Fields {
        at: JsDate,
        #[serde(flatten)]
        rest: BTreeMap<String, Untagged>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Integer(u64),
    Text(String),
}

#[cfg(test)]
#[test]
fn the_seeds_pass_the_check() {
    for seed in seeds() {
        check(&seed);
    }
    for seed in compact_seeds() {
        check_compact(&seed);
    }
}
