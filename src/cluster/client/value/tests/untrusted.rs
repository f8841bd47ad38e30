//! Stored bytes that no client would write.

use serde::Deserialize;
use serde_json::{Value, json};

use super::super::{Codec, Encoded, decode, encode};
use super::{Any, Random, read, refusal, returns};

/// Returns entries that each refer to the next, as `entry` writes them, and a last one.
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
fn the_largest_values_that_clients_write_are_within_the_budget() {
    assert_eq!(read::<Vec<Option<u8>>>("[[-7,1048576]]").expect("it is valid").len(), 1 << 20);
    let strings = vec!["a".repeat(64); 500_000];
    let encoded = encode(Codec::Structured, &strings).expect("it is valid");
    assert!(encoded.bytes.len() < 1 << 20);
    assert!(decode(Codec::Structured, &encoded) == Ok(strings));
}
