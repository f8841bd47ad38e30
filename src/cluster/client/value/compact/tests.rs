//! The compact format against the examples that both languages share, and against damaged input.

use serde_json::Value;

use crate::cluster::client::value::graph::{Graph, Id, Part};
use crate::cluster::client::value::tests::Random;
use crate::cluster::client::value::{COMPACT, Codec, Encoded, STRUCTURED, decode, is_valid, read};

const NEEDS_TYPES: &str = "it holds a class that needs the option `types`";

fn examples(group: &str) -> Vec<Value> {
    let text = include_str!("../../../../../tests/golden/compact-values.json");
    let all: Value = serde_json::from_str(text).expect("it is JSON");
    all[group].as_array().expect("the group exists").clone()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("it is a string")
}

fn hex(words: &Value) -> Vec<u8> {
    let bytes_of = |word: &str| {
        let (digits, count) = word.split_once('*').unwrap_or((word, "1"));
        let bytes = data_encoding::HEXLOWER.decode(digits.as_bytes()).expect("it is hex");
        bytes.repeat(count.parse().expect("it is a number"))
    };
    text(words).split(' ').flat_map(bytes_of).collect()
}

fn stored(example: &Value) -> Encoded {
    let bytes = example.get("bytes").map_or_else(
        || {
            let items = hex(&example["items"]);
            let end = (items.len() as u32).to_le_bytes();
            [&items, text(&example["json"]).as_bytes(), &end].concat()
        },
        hex,
    );
    Encoded { bytes, flags: COMPACT }
}

fn refusal(encoded: &Encoded) -> Option<String> {
    read(Codec::Structured, encoded).err().map(|error| error.to_string())
}

/// Returns a text that is the same for equal values, also in which containers they share.
fn describe(graph: &Graph<'_>, id: Id, seen: &mut Vec<Id>) -> String {
    let part = graph.part(id);
    let content = match part {
        Part::Bool(bool) => bool.to_string(),
        Part::Integer(integer) => format!("integer {integer}"),
        Part::Float(float) => format!("{float:?}"),
        Part::BigInt(span) | Part::String(span) | Part::IllFormed(span) | Part::Date(span) => {
            graph.text(span).into()
        }
        Part::Binary(class, span) => format!("{} {:?}", class.name(), graph.binary(span)),
        Part::Array(span)
        | Part::Set(span)
        | Part::Map(span)
        | Part::Object(span)
        | Part::Bare(span) => {
            if let Some(earlier) = seen.iter().position(|&other| other == id) {
                return format!("container {earlier}");
            }
            seen.push(id);
            let items = graph.links(span).iter().map(|&item| describe(graph, item, seen));
            format!("{} {:?}", matches!(part, Part::Bare(_)), items.collect::<Vec<_>>())
        }
        _ => String::new(),
    };
    format!("{} {content}", part.kind())
}

#[test]
fn the_examples_are_read_as_their_devalue_text_is() {
    let outcome = |encoded: &Encoded| {
        let (graph, root) = read(Codec::Structured, encoded).map_err(|error| error.to_string())?;
        Ok::<_, String>(describe(&graph, root, &mut Vec::new()))
    };
    for example in [examples("valid"), examples("unusual")].concat() {
        let twin = Encoded { bytes: text(&example["text"]).into(), flags: STRUCTURED };
        let found = outcome(&stored(&example));
        assert_eq!(found, outcome(&twin), "{}", example["name"]);
        assert_eq!(found.is_err(), example["hasTypes"] == true, "{}", example["name"]);
    }
}

#[test]
fn the_damaged_examples_are_refused() {
    for example in examples("damaged") {
        let refusal = refusal(&stored(&example)).unwrap_or_default();
        assert!(refusal.contains("its bytes are not valid"), "{}: {refusal}", example["name"]);
    }
}

#[test]
fn the_limits_of_depth_and_memory_hold_at_their_edges() {
    for example in examples("limits") {
        let found = refusal(&stored(&example));
        let needs_types = (example["hasTypes"] == true).then_some(NEEDS_TYPES);
        let is_right = match (needs_types.or_else(|| example["refusal"].as_str()), &found) {
            (Some(wanted), Some(found)) => found.contains(wanted),
            (wanted, found) => wanted.is_none() && found.is_none(),
        };
        assert!(is_right, "{}: {found:?}", example["name"]);
    }
}

#[test]
fn the_json_codec_refuses_a_compact_value() {
    assert!(!is_valid(Codec::Json, &stored(&examples("valid")[0])));
}

#[test]
fn changed_bytes_are_a_value_or_an_error() {
    let (mut random, mut outcomes) = (Random::new(), [0, 0]);
    for example in examples("valid") {
        for _ in 0..500 {
            let mut encoded = stored(&example);
            for _ in 0..=random.below(2) {
                let at = random.below(encoded.bytes.len());
                encoded.bytes[at] = random.below(256) as u8;
            }
            outcomes[usize::from(decode::<Value>(Codec::Structured, &encoded).is_ok())] += 1;
        }
    }
    assert!(outcomes.iter().all(|&count| count > 0), "{outcomes:?}");
}
