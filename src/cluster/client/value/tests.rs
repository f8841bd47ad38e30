//! Round trips within Rust, and stored bytes that no client would write. The round trips with
//! JavaScript are in `tests/cluster/client/values.rs`.

use core::fmt::Debug;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::time::UNIX_EPOCH;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Codec, Encoded, JsBytes, JsDate, JsMap, JsSet, ValueError, decode, encode};

#[track_caller]
fn returns_in<T: Serialize + DeserializeOwned + Debug>(codec: Codec, value: &T) {
    let back: T = decode(codec, &encode(codec, value).expect("it is valid")).expect("it is valid");
    // Compares as text, which distinguishes -0 from 0 and treats NaN as equal to NaN.
    assert_eq!(format!("{back:?}"), format!("{value:?}"));
}

#[track_caller]
fn returns<T: Serialize + DeserializeOwned + Debug>(value: T) {
    returns_in(Codec::Structured, &value);
    returns_in(Codec::Structured, &vec![value]);
}

fn text<T: Serialize>(codec: Codec, value: &T) -> String {
    String::from_utf8(encode(codec, value).expect("it is valid").bytes).expect("it is valid")
}

fn read<T: DeserializeOwned>(text: &str) -> Result<T, ValueError> {
    decode(Codec::Structured, &Encoded { bytes: text.into(), flags: 2 })
}

#[track_caller]
fn refusal<T: DeserializeOwned + Debug>(text: &str) -> String {
    read::<T>(text).unwrap_err().to_string()
}

/// `SplitMix64`, whose seed is `SEED` or 1.
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new() -> Self {
        let seed = std::env::var("SEED").map_or(1, |seed| seed.parse().expect("it is valid"));
        println!("SEED={seed}");
        Self(seed)
    }

    fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ mixed >> 31
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        (self.bits() % end as u64) as usize
    }

    fn many<T, C: FromIterator<T>>(&mut self, mut one: impl FnMut(&mut Self) -> T) -> C {
        (0..self.below(5)).map(|_| one(self)).collect()
    }

    fn string(&mut self) -> String {
        let pieces = ["a", "1", "\"", "\\", "\n", "\0", "é", "😀", "\u{feff}", "__proto__", "Some"];
        self.many(|random| pieces[random.below(pieces.len())])
    }

    fn integer(&mut self) -> i128 {
        (i128::from(self.bits()) << 64 | i128::from(self.bits())) >> self.below(128)
    }

    fn any(&mut self, depth: usize) -> Any {
        let inner = |random: &mut Self| random.any(depth - 1);
        match self.below(if depth == 0 { 8 } else { 15 }) {
            0 => Any::Unit,
            1 => Any::Integer(self.integer(), self.integer().cast_unsigned()),
            2 => Any::Float(f64::from_bits(self.bits()), f32::from_bits(self.bits() as u32)),
            3 => Any::Text(self.string()),
            4 => Any::Bytes(JsBytes(self.many(|random| random.bits() as u8))),
            5 => Any::Maybe(
                [None, Some(None), Some(Some(None)), Some(Some(Some(())))][self.below(4)],
            ),
            6 => Any::Date(JsDate(UNIX_EPOCH + Duration::from_nanos(self.bits()))),
            7 => Any::Set(JsSet(self.many(Self::string))),
            8 => Any::Object(self.many(|random| (random.string(), inner(random)))),
            9 => Any::Map(self.many(|random| (random.integer() as i64, inner(random)))),
            10 => Any::Pairs(JsMap(self.many(|random| (inner(random), inner(random))))),
            11 => Any::Fields { flag: self.below(2) == 0, next: Some(Box::new(inner(self))) },
            _ => Any::List(self.many(inner)),
        }
    }
}

#[derive(Debug, Serialize, Deserialize)]
enum Any {
    Unit,
    Integer(i128, u128),
    Float(f64, f32),
    Text(String),
    Bytes(JsBytes),
    #[allow(clippy::option_option)]
    Maybe(Option<Option<Option<()>>>),
    Date(JsDate),
    Set(JsSet<BTreeSet<String>>),
    Object(BTreeMap<String, Any>),
    Map(BTreeMap<i64, Any>),
    Pairs(JsMap<Vec<(Any, Any)>>),
    Fields {
        flag: bool,
        next: Option<Box<Any>>,
    },
    List(Vec<Any>),
}

#[test]
fn random_values_return_as_they_were() {
    let mut random = Random::new();
    for _ in 0..3000 {
        returns(random.any(4));
    }
}

#[test]
fn numbers_at_the_edges_return_as_they_were() {
    returns((i128::MIN, i128::MAX, u128::MAX, i64::MIN, u64::MAX, 1_u64 << 53, (1_u64 << 53) - 1));
    returns([f64::NAN, f64::INFINITY, f64::NEG_INFINITY, -0.0, 5e-324, f64::MAX, 1e21, 1e15]);
    returns([7.038_531e-26, f32::MAX, f32::NAN, -0.0]);
    returns(f64::NAN);
    returns(JsDate(UNIX_EPOCH - Duration::from_millis(1500)));
    returns(json!([1, 1.0, -1, u64::MAX, 1e300, { "Some": null }]));
    returns(Some(json!({ "Some": null })));
    returns(Some(Value::Null));
}

#[test]
fn values_that_serde_buffers_return_as_they_were() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Tagged {
        Empty,
        Fields { at: JsDate, bytes: JsBytes, plain: Vec<u8>, ids: BTreeMap<u64, Option<()>> },
    }
    #[derive(Debug, Serialize, Deserialize)]
    struct Flattened {
        id: u64,
        #[serde(flatten)]
        rest: BTreeMap<String, Untagged>,
    }
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Integer(u64),
        Float(f64),
        Set(JsSet<Vec<char>>),
    }
    let ids = [(1, Some(())), (u64::MAX, None)].into();
    returns(Tagged::Fields {
        at: JsDate(UNIX_EPOCH),
        bytes: JsBytes(vec![1]),
        plain: vec![2],
        ids,
    });
    returns(Tagged::Empty);
    let rest = [Untagged::Integer(1), Untagged::Float(1.0), Untagged::Set(JsSet(vec!['é']))];
    let rest = ["a", "b", "__proto__"].map(String::from).into_iter().zip(rest).collect();
    returns(Flattened { id: u64::MAX, rest });
}

#[test]
fn the_json_codec_writes_what_serde_json_writes() {
    let wrapped = (JsDate(UNIX_EPOCH), JsSet([1]), JsBytes(vec![2]), 0.1_f32, "\"\n\u{1}é");
    let maps = (JsMap(BTreeMap::from([(u64::MAX, 1.0)])), BTreeMap::from([(true, 1)]));
    let value = (wrapped, maps, Any::Fields { flag: true, next: None }, json!({ "__proto__": 1 }));
    assert_eq!(text(Codec::Json, &value), serde_json::to_string(&value).expect("it is valid"));
    returns_in(Codec::Json, &(value.1, value.2, value.3, value.0.0, value.0.1, value.0.2));
}

#[test]
fn the_json_codec_refuses_what_javascript_would_read_as_another_value() {
    let refusal = |error: Result<Encoded, ValueError>| error.unwrap_err().to_string();
    assert!(
        refusal(encode(Codec::Json, &[1.0, f64::NAN])).contains("at [1]: JSON cannot hold NaN")
    );
    assert!(refusal(encode(Codec::Json, &u64::MAX)).contains("beyond 2^53"));
    assert!(refusal(encode(Codec::Json, &BTreeMap::from([([1], 1)]))).contains("a key that is"));
    let foreign = Encoded { bytes: format!("\u{feff} {} ", u64::MAX).into(), flags: 0 };
    assert_eq!(decode(Codec::Json, &foreign), Ok(u64::MAX));
}

#[test]
fn a_value_of_the_other_codec_is_refused_with_the_name_of_that_codec() {
    for (writer, reader) in [(Codec::Json, Codec::Structured), (Codec::Structured, Codec::Json)] {
        let error = decode::<u8>(reader, &encode(writer, &1).expect("it is valid")).unwrap_err();
        assert!(error.to_string().contains(&format!("`Codec::{writer:?}`")), "{error}");
    }
}

#[test]
fn equal_primitives_are_written_once() {
    let bytes: Vec<u8> = (0..=255).cycle().take(100_000).collect();
    assert!(text(Codec::Structured, &bytes).len() < 400_000);
    returns(bytes);
    returns(vec![json!([0, 0.0, false, null, "", 2, true, 1, 512]); 40]);
}

#[test]
fn an_error_says_where_and_what_and_quotes_nothing_that_is_stored() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Order {
        items: Vec<BTreeMap<String, u8>>,
    }
    assert_eq!(
        refusal::<Order>(r#"[{"items":1},[2,3],{},{"secret":4},"secret"]"#),
        "cannot be read at .items[1][entry 0]: it is a string, and the type wants u8; read it as \
         the type that was written, or delete the key"
    );
    for message in [
        refusal::<Order>(r#"[{"secret":1},777]"#),
        refusal::<Order>(r#"[["Map",1,2],0,[]]"#),
        refusal::<u8>("[777]"),
        refusal::<u8>("[777.5]"),
        refusal::<u64>(r#"[["BigInt","777777777777777777777777"]]"#),
        refusal::<char>(r#"["secret"]"#),
        refusal::<Any>(r#"["secret"]"#),
        refusal::<JsDate>(r#"["secret"]"#),
        refusal::<std::net::IpAddr>(r#"["secret"]"#),
        refusal::<Value>(r#"[["secret",777]]"#),
    ] {
        assert!(!message.contains("secret") && !message.contains("777"), "{message}");
    }
}

/// Returns a chain of entries, each written by `entry` and referring to the next, and a final one.
fn chain(length: usize, entry: impl Fn(usize) -> String, last: &str) -> String {
    format!("[{},{last}]", (1..=length).map(entry).collect::<Vec<_>>().join(","))
}

#[test]
fn corrupt_bytes_are_an_error_or_a_value_and_never_a_panic() {
    let mut random = Random::new();
    let pieces =
        ["-1", "-2", "-7", "0", "9", "[", "]", ",", "\"", "\\ud800", "\"Object\",", "1e999"];
    for _ in 0..2000 {
        let mut encoded = encode(Codec::Structured, &random.any(3)).expect("it is valid");
        for _ in 0..4 {
            let at = random.below(encoded.bytes.len() + 1);
            let end = encoded.bytes.len().min(at + random.below(3));
            let piece = match random.below(4) {
                0 => vec![random.bits() as u8],
                1 => Vec::new(),
                _ => pieces[random.below(pieces.len())].into(),
            };
            encoded.bytes.splice(at..end, piece);
            _ = decode::<Any>(Codec::Structured, &encoded);
            _ = decode::<Value>(Codec::Structured, &encoded);
            let other = Encoded { flags: random.below(30) as u32, ..encoded.clone() };
            _ = decode::<Value>(Codec::Structured, &other);
            let json = Encoded { flags: 255, ..other };
            if serde_json::from_slice::<Value>(&json.bytes).is_ok() {
                decode::<Value>(Codec::Json, &json).expect("it is valid");
            }
        }
    }
}

#[test]
fn malformed_entries_are_refused() {
    for text in [
        "",
        "[]",
        "0",
        "-1",
        "-2",
        "[[1]]",
        "[01]",
        "[1,]",
        "[1] 1",
        r#"[{"__proto__":1},1]"#,
        r#"[["null","__proto__",1],1]"#,
        r#"[["null","a"]]"#,
        r#"[["Map",1],1]"#,
        r#"[["Object",0]]"#,
        r#"[["BigInt","1x"]]"#,
        r#"[["RegExp","a"]]"#,
        r#"[["Uint8Array",0]]"#,
        r#"[["Uint16Array",1],["ArrayBuffer","AA=="]]"#,
        r#"[["Uint8Array",1,1,1],["ArrayBuffer","AA=="]]"#,
        r#"[["Float64Array",1,0,536870912],["ArrayBuffer","AA=="]]"#,
        "[[-7,1048577]]",
        "[[-7,2,2,1],1]",
        "[[-7,2,1]]",
    ] {
        assert!(read::<Value>(text).is_err(), "{text}");
    }
}

#[test]
fn a_window_of_a_buffer_and_half_floats_are_read() {
    assert_eq!(read(r#"[["Uint8Array",1,1,2],["ArrayBuffer","AQIDBA=="]]"#), Ok([2, 3]));
    let halves = read(r#"[["Float16Array",1],["ArrayBuffer","AD4AwAEA"]]"#);
    assert_eq!(halves, Ok(vec![1.5, -2.0, 2_f64.powi(-24)]));
}

#[test]
fn no_depth_overflows_a_stack_of_two_mebibytes() {
    #[derive(Debug, Deserialize)]
    struct Endless(#[allow(dead_code)] Option<Box<Endless>>);
    let test = || {
        let deep = |message: String| assert!(message.contains("more than 128 deep"), "{message}");
        deep(refusal::<Value>(&"[".repeat(1 << 20)));
        deep(refusal::<Value>(&chain(100_000, |next| format!("[{next}]"), "1")));
        deep(refusal::<Value>(r#"[["null","Some",0]]"#));
        deep(refusal::<Value>(r#"[["null","Some",1],["null","a",0]]"#));
        deep(refusal::<Any>(r#"[{"Fields":1},{"next":0}]"#));
        deep(refusal::<Endless>("[1]"));
        let nested = |depth| (0..depth).fold(json!(1), |inside, _| json!({ "a": inside }));
        returns(nested(127));
        deep(encode(Codec::Structured, &nested(129)).unwrap_err().to_string());
    };
    std::thread::Builder::new()
        .stack_size(2 << 20)
        .spawn(test)
        .expect("it starts")
        .join()
        .expect("it passes");
}

#[test]
fn few_bytes_cannot_expand_to_much_data() {
    let many = format!("[{}1]", "1,".repeat(5000));
    for text in [
        chain(100, |next| format!("[{next},{next}]"), "1"),
        chain(100, |next| format!(r#"{{"a":{next},"b":{next}}}"#), "1"),
        format!("[{many},[-7,1048576]]"),
        format!(r#"[{many},"{}"]"#, "a".repeat(100_000)),
        format!(r#"[{many},["Uint8Array",2],["ArrayBuffer","{}"]]"#, "A".repeat(100_000)),
    ] {
        assert!(refusal::<Value>(&text).contains("expand to too much data"));
    }
}

#[test]
#[expect(clippy::manual_assert_eq, reason = "a failure would print megabytes")]
fn the_largest_values_that_clients_write_are_within_the_budget() {
    assert_eq!(read::<Vec<Option<u8>>>("[[-7,1048576]]").expect("it is valid").len(), 1 << 20);
    let strings = vec!["a".repeat(64); 500_000];
    let encoded = encode(Codec::Structured, &strings).expect("it is valid");
    assert!(encoded.bytes.len() < 1 << 20);
    assert!(decode(Codec::Structured, &encoded) == Ok(strings));
}
