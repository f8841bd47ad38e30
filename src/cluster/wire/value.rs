//! A message as a tree, for callers that do not know its structure.

use alloc::vec::Vec;

use super::encode::Encoder;
use super::frame::{Element, Frame};
use super::number;

/// A value of RESP3. `NaN` is not equal to itself.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// A string.
    Bulk(Vec<u8>),
    /// A short string without line breaks.
    Simple(Vec<u8>),
    /// An error: a code in capitals and a message.
    Error(Vec<u8>),
    /// A verbatim string: text to be shown as it is.
    Verbatim {
        /// `txt` or `mkd`.
        format: [u8; 3],
        /// The text.
        text: Vec<u8>,
    },
    /// An integer.
    Integer(i64),
    /// An integer of any size, as digits with an optional sign.
    Big(Vec<u8>),
    /// A floating-point number.
    Double(f64),
    /// A boolean.
    Boolean(bool),
    /// Null.
    Null,
    /// An array.
    Array(Vec<Value>),
    /// A set.
    Set(Vec<Value>),
    /// Keys and their values. Repeated keys are kept.
    Map(Vec<(Value, Value)>),
    /// A message without a request; the first value is its type.
    Push(Vec<Value>),
}

impl Value {
    /// Writes the value.
    pub fn encode(&self, encoder: &mut Encoder<'_>) {
        match self {
            Self::Bulk(bytes) => encoder.bulk(bytes),
            Self::Simple(text) => encoder.simple(text),
            Self::Error(text) => encoder.error(text),
            Self::Verbatim { format, text } => encoder.verbatim(*format, text),
            Self::Integer(number) => encoder.integer(*number),
            Self::Big(digits) => encoder.big_number(digits),
            Self::Double(number) => encoder.double(*number),
            Self::Boolean(is_true) => encoder.boolean(*is_true),
            Self::Null => encoder.null(),
            Self::Array(values) => encode_all(encoder, Encoder::array, values),
            Self::Set(values) => encode_all(encoder, Encoder::set, values),
            Self::Push(values) => encode_all(encoder, Encoder::push, values),
            Self::Map(pairs) => {
                encoder.map(pairs.len());
                for (key, value) in pairs {
                    key.encode(encoder);
                    value.encode(encoder);
                }
            }
        }
    }
}

fn encode_all<'a>(
    encoder: &mut Encoder<'a>,
    header: fn(&mut Encoder<'a>, usize),
    values: &[Value],
) {
    header(encoder, values.len());
    for value in values {
        value.encode(encoder);
    }
}

impl Frame<'_> {
    /// Returns the message as a tree. O(n). Allocates in proportion to the bytes received.
    pub fn value(mut self) -> Value {
        build(&mut self)
    }
}

/// Builds the next value. The recursion is as deep as the nesting, which the scanner limits.
fn build(frame: &mut Frame<'_>) -> Value {
    // Cannot fail: the scanner has counted the elements.
    let Ok(token) = frame.token() else { return Value::Null };
    match token {
        Element::Bulk(span) => Value::Bulk(frame.text_of(span).to_vec()),
        Element::Simple(span) => Value::Simple(frame.text_of(span).to_vec()),
        Element::Error(span) => Value::Error(frame.text_of(span).to_vec()),
        Element::Verbatim(span) => match frame.text_of(span) {
            [a, b, c, _, text @ ..] => {
                Value::Verbatim { format: [*a, *b, *c], text: text.to_vec() }
            }
            other => Value::Bulk(other.to_vec()),
        },
        Element::Double(span) => Value::Double(number::double(frame.text_of(span))),
        Element::Big(span) => Value::Big(frame.text_of(span).to_vec()),
        Element::Integer(number) => Value::Integer(number),
        Element::Boolean(is_true) => Value::Boolean(is_true),
        Element::Null => Value::Null,
        Element::Array(len) => Value::Array((0..len).map(|_| build(frame)).collect()),
        Element::Set(len) => Value::Set((0..len).map(|_| build(frame)).collect()),
        Element::Push(len) => Value::Push((0..len).map(|_| build(frame)).collect()),
        Element::Map(pairs) => {
            Value::Map((0..pairs).map(|_| (build(frame), build(frame))).collect())
        }
    }
}
