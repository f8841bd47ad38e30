//! The envelope against the example bytes that both languages share, and against damaged input.

use serde_json::Value;

use super::*;
use crate::cluster::client::notes::digest;
use crate::cluster::client::value::tests::Random;

fn examples(group: &str) -> Vec<Value> {
    let text = include_str!("../../../../tests/golden/envelopes.json");
    let all: Value = serde_json::from_str(text).expect("it is JSON");
    all[group].as_array().expect("the group exists").clone()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("it is a string")
}

fn bytes(hex: &Value) -> Vec<u8> {
    data_encoding::HEXLOWER.decode(text(hex).as_bytes()).expect("it is hex")
}

fn open(bytes: &[u8]) -> Result<(Envelope, Encoded), String> {
    let stored = Encoded { bytes: bytes.into(), flags: ENVELOPE };
    Envelope::open(stored).map_err(|error| error.to_string())
}

#[test]
fn the_valid_examples_are_read_and_written() {
    for example in examples("valid") {
        let [ttl, while_revalidate, if_error, tail] = ["ttl", "whileRevalidate", "ifError", "tail"]
            .map(|name| example[name].as_f64().unwrap_or(f64::INFINITY));
        let tags = example["tags"].as_array().expect("it is a list").iter().map(|tag| {
            (text(&tag[0]).into(), u64::from_str_radix(text(&tag[1]), 16).expect("it is hex"))
        });
        let lifetime = Lifetime { ttl, while_revalidate, if_error, tail };
        let (envelope, value) = open(&bytes(&example["bytes"])).expect("it is valid");
        assert_eq!(envelope, Envelope { lifetime, tags: tags.collect() });
        assert_eq!(value.bytes, bytes(&example["value"]));
        assert_eq!(value.flags, example["flags"]);
        assert_eq!(envelope.wrap(&value).bytes, bytes(&example["bytes"]));
    }
}

#[test]
fn the_damaged_examples_and_a_newer_format_are_refused() {
    for example in examples("damaged") {
        let error = open(&bytes(&example["bytes"])).expect_err(text(&example["name"]));
        assert!(error.contains("damaged"), "{error}");
    }
    assert!(open(&[MARK, 2]).unwrap_err().contains("newer version"));
}

#[test]
fn keys_have_the_digests_of_the_examples() {
    for example in examples("digests") {
        assert_eq!(digest(text(&example[0])), example[1]);
    }
}

#[test]
fn the_number_of_tags_is_limited() {
    let is_read = |count| {
        let envelope = Envelope { tags: vec![("t".into(), 1); count], ..Envelope::default() };
        Envelope::open(envelope.wrap(&Encoded { bytes: Vec::new(), flags: 0 })).is_ok()
    };
    assert_eq!([1024, 1025].map(is_read), [true, false]);
}

#[test]
fn damaged_bytes_are_refused_or_read_as_exactly_what_they_say() {
    let valid: Vec<_> = examples("valid").iter().map(|example| bytes(&example["bytes"])).collect();
    let (mut random, mut accepted) = (Random::new(), 0);
    for _ in 0..20_000 {
        let mut damaged = valid[random.below(valid.len())].clone();
        for _ in 0..=random.below(3) {
            let at = random.below(damaged.len());
            match random.below(4) {
                0 => damaged.truncate(at + 1),
                1 => damaged.insert(at, random.below(256) as u8),
                2 => damaged[at] = [0, 0x7f, 0xff][random.below(3)],
                _ => damaged[at] ^= 1 << random.below(8),
            }
        }
        let Ok((envelope, value)) = open(&damaged) else { continue };
        accepted += 1;
        let Lifetime { ttl, while_revalidate, if_error, tail } = envelope.lifetime;
        assert!([ttl, while_revalidate, if_error, tail].iter().all(|ms| *ms >= 0.0));
        assert!(tail.is_finite());
        assert_eq!(envelope.wrap(&value).bytes, damaged);
    }
    assert!((1000..19_000).contains(&accepted), "{accepted} were accepted");
}
