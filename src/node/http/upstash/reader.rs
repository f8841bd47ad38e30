//! Reads the commands of a JSON body, and encodes them as RESP.
//!
//! A tree of small JSON values takes 80 times the size of its text, so none is built. The encoded
//! commands take at most five times the size of the body, as when `1e15` is written out.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::Number;

use crate::cluster::wire::limits::ARGUMENTS_MAX;
use crate::cluster::wire::{Encoder, Protocol};

/// A command in RESP, or the error that is its answer.
pub(super) type EncodedCommand = Result<Vec<u8>, &'static str>;

/// What the outermost array of a body is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyKind {
    Command,
    Pipeline,
}

/// Returns the commands of a body; `None` unless all of it is valid JSON, and an array.
///
/// A pipeline is cut off one command after [`COMMANDS_MAX`], and a command one word after
/// [`ARGUMENTS_MAX`], so each is still refused as too long.
pub(super) fn read(body: &[u8], kind: BodyKind) -> Option<Vec<EncodedCommand>> {
    let role = match kind {
        BodyKind::Command => Role::Command,
        BodyKind::Pipeline => Role::Pipeline,
    };
    let (mut json, mut output) = (serde_json::Deserializer::from_slice(body), Output::default());
    let shape = ValueReader { role, output: &mut output }.deserialize(&mut json).ok()?;
    json.end().ok()?;
    (shape == Shape::Array).then_some(output.commands)
}

#[derive(Default)]
struct Output {
    commands: Vec<EncodedCommand>,
    /// The encoded words of the current command.
    words: Vec<u8>,
}

/// What a JSON value stands for, by its position.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Pipeline,
    Command,
    Word,
    /// It is only checked. serde's `IgnoredAny` would accept invalid UTF-8, numbers that are out of
    /// range, and nesting of any depth.
    Unused,
}

/// What a JSON value has turned out to be.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// A string, a number or a boolean.
    Word,
    Array,
    /// An object or `null`.
    Other,
}

/// Reads one JSON value, and adds it to the output if its shape fits its role.
struct ValueReader<'a> {
    role: Role,
    output: &'a mut Output,
}

impl ValueReader<'_> {
    /// Returns a reader for a value inside this one.
    const fn inner(&mut self, role: Role) -> ValueReader<'_> {
        ValueReader { role, output: self.output }
    }

    fn read_pipeline<'de, A: SeqAccess<'de>>(&mut self, mut array: A) -> Result<(), A::Error> {
        while self.output.commands.len() <= COMMANDS_MAX {
            match array.next_element_seed(self.inner(Role::Command))? {
                Some(Shape::Array) => {}
                Some(Shape::Word | Shape::Other) => self.output.commands.push(Err(NO_ARRAY)),
                None => return Ok(()),
            }
        }
        self.skip(array)
    }

    fn read_command<'de, A: SeqAccess<'de>>(&mut self, mut array: A) -> Result<(), A::Error> {
        self.output.words.clear();
        let mut count = 0;
        loop {
            let role = if count > ARGUMENTS_MAX { Role::Unused } else { Role::Word };
            match array.next_element_seed(self.inner(role))? {
                Some(Shape::Word) => count += usize::from(role == Role::Word),
                Some(Shape::Array | Shape::Other) => {
                    self.output.commands.push(Err(NO_WORD));
                    return self.skip(array);
                }
                None => break,
            }
        }
        let mut command = Vec::with_capacity(HEADER_BYTES_MAX + self.output.words.len());
        Encoder::new(&mut command, Protocol::Resp2).array(count);
        command.extend_from_slice(&self.output.words);
        self.output.commands.push(Ok(command));
        Ok(())
    }

    /// Checks the rest of an array.
    fn skip<'de, A: SeqAccess<'de>>(&mut self, mut array: A) -> Result<(), A::Error> {
        while array.next_element_seed(self.inner(Role::Unused))?.is_some() {}
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for ValueReader<'_> {
    type Value = Shape;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Shape, D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ValueReader<'_> {
    type Value = Shape;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a JSON value")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Shape, E> {
        if self.role == Role::Word {
            Encoder::new(&mut self.output.words, Protocol::Resp2).bulk(text.as_bytes());
        }
        Ok(Shape::Word)
    }

    fn visit_bool<E: Error>(self, is_true: bool) -> Result<Shape, E> {
        self.visit_str(if is_true { "true" } else { "false" })
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Shape, E> {
        self.visit_str(&Number::from(number).to_string())
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Shape, E> {
        self.visit_str(&Number::from(number).to_string())
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Shape, E> {
        Number::from_f64(number).map_or(Ok(Shape::Other), |it| self.visit_str(&it.to_string()))
    }

    fn visit_unit<E: Error>(self) -> Result<Shape, E> {
        Ok(Shape::Other)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, array: A) -> Result<Shape, A::Error> {
        match self.role {
            Role::Pipeline => self.read_pipeline(array)?,
            Role::Command => self.read_command(array)?,
            Role::Word | Role::Unused => self.skip(array)?,
        }
        Ok(Shape::Array)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut object: A) -> Result<Shape, A::Error> {
        while object.next_key_seed(self.inner(Role::Unused))?.is_some() {
            object.next_value_seed(self.inner(Role::Unused))?;
        }
        Ok(Shape::Other)
    }
}

/// The largest number of commands in a pipeline.
pub(super) const COMMANDS_MAX: usize = 1024;

/// The longest first line of an encoded command.
const HEADER_BYTES_MAX: usize = "*32769\r\n".len();

pub(super) const NO_ARRAY: &str = "ERR a command must be a JSON array";
pub(super) const NO_WORD: &str =
    "ERR the arguments of a command must be strings, numbers or booleans";
