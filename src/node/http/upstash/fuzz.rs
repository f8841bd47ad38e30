//! The fuzz target for Upstash's bodies. It compares the reader with one that builds a tree.

use serde_json::Value;

use super::reader::{BodyKind, COMMANDS_MAX, EncodedCommand, NO_ARRAY, NO_WORD, read};
use crate::cluster::wire::limits::ARGUMENTS_MAX;
use crate::cluster::wire::{Encoder, Protocol};

/// Reads an input as one command and as a pipeline.
///
/// # Panics
///
/// If the two readers differ.
pub fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    for kind in [BodyKind::Command, BodyKind::Pipeline] {
        let commands = read(input, kind);
        // `Value` replaces an object that has this private key with the JSON in its string.
        if !text.contains("$serde_json::private::RawValue") {
            assert!(commands == read_tree(input, kind), "as a {kind:?}: {text:.500}");
        }
    }
}

/// Returns bodies with every kind of JSON value.
pub fn seeds() -> Vec<Vec<u8>> {
    let bodies = [
        r#"["set","a\n\u00e9\ud83c\udf0a",-1.5e3,"ex",9,true]"#,
        r#"[["incr","a"], [], ["mget","a","b"]]"#,
        r#"[["get",null],{"a":[1,{"b":false}]},"get",["get",["a"]],["get",-7]]"#,
    ];
    bodies.map(Vec::from).into()
}

/// The plain twin of [`read`].
fn read_tree(body: &[u8], kind: BodyKind) -> Option<Vec<EncodedCommand>> {
    let tree: Value = serde_json::from_slice(body).ok()?;
    let elements = tree.as_array()?;
    Some(match kind {
        BodyKind::Command => vec![command(&tree)],
        BodyKind::Pipeline => elements.iter().take(COMMANDS_MAX + 1).map(command).collect(),
    })
}

fn command(value: &Value) -> EncodedCommand {
    let words: Option<Vec<String>> = value.as_array().ok_or(NO_ARRAY)?.iter().map(word).collect();
    let words = words.ok_or(NO_WORD)?;
    let words: Vec<&[u8]> = words.iter().take(ARGUMENTS_MAX + 1).map(String::as_bytes).collect();
    let mut bytes = Vec::new();
    Encoder::new(&mut bytes, Protocol::Resp2).command(&words);
    Ok(bytes)
}

fn word(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(is_true) => Some(is_true.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::hash::{DefaultHasher, Hash, Hasher};

    use super::*;

    /// Valid values, separated by spaces.
    const VALID: &str = r#""get" "a" "" "é\n\"\u0000" "\ud83c\udf0a" 0 -0 7 -7 1.0 1.50 1e15 1E-7
        18446744073709551615 18446744073709551616 -9223372036854775809 true false null"#;

    /// Invalid values. A parser that only skips a value accepts the first four.
    const INVALID: [&[u8]; 8] =
        [b"1e999", br#""\ud83c""#, b"\"\xff\"", b"{\"\xff\":1}", b"01", b"\"\n\"", b"{1:1}", b""];

    /// Draws bodies from a seed.
    struct Bodies(DefaultHasher);

    impl Bodies {
        fn below(&mut self, limit: usize) -> usize {
            limit.hash(&mut self.0);
            self.0.finish() as usize % limit
        }

        fn value(&mut self, depth: usize) -> Vec<u8> {
            let is_nested = self.below(10) < [9, 7, 1, 3, 0][depth];
            if !is_nested {
                if self.below(40) == 0 {
                    return INVALID[self.below(INVALID.len())].into();
                }
                let valid: Vec<&str> = VALID.split_whitespace().collect();
                return valid[self.below(valid.len())].into();
            }
            let is_object = self.below(6) == 0;
            let [open, key, close] = if is_object { ["{", "\"k\":", "}"] } else { ["[ ", "", "]"] };
            let elements: Vec<Vec<u8>> = (0..self.below(5))
                .map(|_| [key.as_bytes(), &self.value(depth + 1)].concat())
                .collect();
            [open.as_bytes(), &elements.join(&b','), close.as_bytes()].concat()
        }

        /// Returns a body. One in five has a byte inserted, or is cut off.
        fn body(&mut self) -> Vec<u8> {
            let mut body = self.value(0);
            let at = self.below(body.len() + 1);
            match self.below(10) {
                0 => body.insert(at, b"[]{},:\"\\ 1"[self.below(10)]),
                1 => body.truncate(at),
                _ => {}
            }
            body
        }
    }

    #[test]
    fn read_agrees_with_a_tree_on_seeded_bodies() {
        let seed: u64 = std::env::var("SEED").map_or(1, |seed| seed.parse().expect("a number"));
        println!("SEED={seed}");
        let mut bodies = Bodies(DefaultHasher::new());
        seed.hash(&mut bodies.0);
        let mut valid = 0;
        for body in (0..5_000).map(|_| bodies.body()).chain(seeds()) {
            check(&body);
            valid += usize::from(read(&body, BodyKind::Pipeline).is_some());
        }
        assert!((1_000..4_500).contains(&valid), "{valid} bodies are valid");
    }

    #[test]
    fn read_agrees_with_a_tree_around_the_limits() {
        for end in ["1", "null", "1e999"] {
            for count in COMMANDS_MAX - 1..=COMMANDS_MAX + 1 {
                check(format!("[{}{end}]", "[1],".repeat(count)).as_bytes());
            }
            for count in ARGUMENTS_MAX - 1..=ARGUMENTS_MAX + 1 {
                check(format!("[[{}{end}],[2]]", "1,".repeat(count)).as_bytes());
            }
        }
        for depth in 126..=129 {
            check(("[".repeat(depth) + &"]".repeat(depth)).as_bytes());
        }
    }
}
