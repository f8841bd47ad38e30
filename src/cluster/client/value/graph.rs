//! A JavaScript value as a graph of *parts* in flat vectors. Every conversion goes through it.
//! Parts refer to each other by index, so they can be shared, and dropping them does not recurse.

use core::ops::Range;
use std::borrow::Cow;

use super::error::{DELETE, ValueError};

/// The maximum nesting of arrays, objects, `Map`s and `Set`s; `serde_json` has the same limit.
pub(super) const DEPTH_MAX: u8 = 128;
/// `Number.MAX_SAFE_INTEGER`.
pub(super) const SAFE_MAX: u64 = (1 << 53) - 1;
/// The only property of the object that encodes `Some` of a value that is `null` itself.
pub(super) const SOME: &str = "Some";
/// JavaScript's codec refuses an object with this property.
pub(super) const PROTO: &str = "__proto__";

/// The number of a part in its graph.
pub(super) type Id = u32;

/// A value and all that it holds.
#[derive(Default)]
pub(super) struct Graph<'a> {
    pub parts: Vec<Part>,
    pub links: Vec<Id>,
    pub text: Cow<'a, str>,
    pub binary: Cow<'a, [u8]>,
}

/// One value of JavaScript.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Undefined,
    /// An index that an array lacks.
    Hole,
    Null,
    Bool(bool),
    /// A safe integer that is written without a fraction.
    Integer(i64),
    Float(f64),
    /// Decimal text.
    BigInt(Span),
    /// Hexadecimal text, for a `BigInt` of thousands of digits.
    Hex(Span),
    String(Span),
    /// A string with a lone surrogate, as its JSON text with the quotes.
    IllFormed(Span),
    /// The text of `toISOString`; empty for an invalid date.
    Date(Span),
    /// An instance of a class of [`TEXT_CLASSES`], and its text.
    Textual(u8, Span),
    Binary(Binary, Span),
    /// A primitive in an object, as `new Number(1)` is.
    Boxed(Id),
    Array(Span),
    /// The array's length, and links that alternate between index and item, by ascending index.
    Sparse(u32, Span),
    Set(Span),
    /// Links that alternate between key and value, as in `Object` and `Bare`.
    Map(Span),
    Object(Span),
    /// An object without a prototype.
    Bare(Span),
}

/// The classes whose instances are stored as their text.
pub(super) const TEXT_CLASSES: [&str; 10] = [
    "URL",
    "URLSearchParams",
    "Temporal.Duration",
    "Temporal.Instant",
    "Temporal.PlainDate",
    "Temporal.PlainTime",
    "Temporal.PlainDateTime",
    "Temporal.PlainMonthDay",
    "Temporal.PlainYearMonth",
    "Temporal.ZonedDateTime",
];

/// A range of the text, the binary data or the links of a graph.
#[derive(Clone, Copy, Default)]
pub(super) struct Span {
    pub start: u32,
    pub len: u32,
}

impl Span {
    pub(super) const fn new(start: usize, end: usize) -> Self {
        Self { start: start as u32, len: (end - start) as u32 }
    }

    pub(super) const fn range(self) -> Range<usize> {
        self.start as usize..self.start as usize + self.len as usize
    }
}

impl Graph<'_> {
    pub(super) fn part(&self, id: Id) -> Part {
        self.parts[id as usize]
    }

    pub(super) fn text(&self, span: Span) -> &str {
        self.text.get(span.range()).unwrap_or_default()
    }

    pub(super) fn binary(&self, span: Span) -> &[u8] {
        &self.binary[span.range()]
    }

    pub(super) fn links(&self, span: Span) -> &[Id] {
        &self.links[span.range()]
    }

    /// Returns the text of a part that is a string.
    pub(super) fn string(&self, id: Id) -> Option<&str> {
        match self.part(id) {
            Part::String(span) => Some(self.text(span)),
            _ => None,
        }
    }

    /// Returns the number of a part that can be a length or an index.
    pub(super) fn count(&self, id: Id) -> Option<u32> {
        let Part::Integer(integer) = self.part(id) else { return None };
        integer.try_into().ok()
    }

    /// Returns the inner value, if the part is the object that encodes `Some`.
    pub(super) fn inside_some(&self, part: Part) -> Option<Id> {
        let Part::Bare(span) = part else { return None };
        let &[key, inside] = self.links(span) else { return None };
        let is_null = matches!(self.part(inside), Part::Null | Part::Bare(_));
        (is_null && self.string(key) == Some(SOME)).then_some(inside)
    }

    pub(super) fn add(&mut self, part: Part) -> Id {
        self.parts.push(part);
        (self.parts.len() - 1) as Id
    }

    pub(super) fn add_text(&mut self, text: &str) -> Span {
        let start = self.text.len();
        self.text.to_mut().push_str(text);
        Span::new(start, self.text.len())
    }

    pub(super) fn add_string(&mut self, text: &str) -> Id {
        let span = self.add_text(text);
        self.add(Part::String(span))
    }

    pub(super) fn add_binary(&mut self, bytes: &[u8]) -> Span {
        let start = self.binary.len();
        self.binary.to_mut().extend_from_slice(bytes);
        Span::new(start, self.binary.len())
    }

    pub(super) fn add_links(&mut self, links: &[Id]) -> Span {
        let start = self.links.len();
        self.links.extend_from_slice(links);
        Span::new(start, self.links.len())
    }
}

impl Part {
    /// Returns what kind of value it is, for a message.
    pub(super) const fn kind(self) -> &'static str {
        match self {
            Self::Undefined | Self::Hole => "undefined",
            Self::Null => "null",
            Self::Bool(_) => "a boolean",
            Self::Integer(_) | Self::Float(_) => "a number",
            Self::BigInt(_) | Self::Hex(_) => "a BigInt",
            Self::String(_) => "a string",
            Self::IllFormed(_) => "a string with a lone surrogate, which UTF-8 cannot hold",
            Self::Date(Span { len: 0, .. }) => "an invalid Date",
            Self::Date(_) => "a Date",
            Self::Textual(..) => "a URL, URLSearchParams or Temporal object",
            Self::Binary(..) => "binary data",
            Self::Boxed(_) => "a boxed primitive",
            Self::Array(_) | Self::Sparse(..) => "an array",
            Self::Set(_) => "a Set",
            Self::Map(_) => "a Map",
            Self::Object(_) | Self::Bare(_) => "an object",
        }
    }
}

/// A class of binary data, as its index in `BINARIES`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Binary(u8);

#[derive(Clone, Copy)]
pub(super) enum Element {
    Unsigned,
    Signed,
    Float,
}

/// For each class: its name, its flags as a top-level value, and its element size and kind.
const BINARIES: [(&str, Option<u8>, u8, Element); 14] = [
    ("Uint8Array", Some(0), 1, Element::Unsigned),
    ("ArrayBuffer", Some(27), 1, Element::Unsigned),
    ("Int8Array", Some(16), 1, Element::Signed),
    ("Uint8ClampedArray", Some(17), 1, Element::Unsigned),
    ("Int16Array", Some(18), 2, Element::Signed),
    ("Uint16Array", Some(19), 2, Element::Unsigned),
    ("Int32Array", Some(20), 4, Element::Signed),
    ("Uint32Array", Some(21), 4, Element::Unsigned),
    ("Float32Array", Some(22), 4, Element::Float),
    ("Float64Array", Some(23), 8, Element::Float),
    ("BigInt64Array", Some(24), 8, Element::Signed),
    ("BigUint64Array", Some(25), 8, Element::Unsigned),
    ("DataView", Some(26), 1, Element::Unsigned),
    ("Float16Array", None, 2, Element::Float),
];

impl Binary {
    pub(super) const BYTES: Self = Self(0);
    pub(super) const BUFFER: Self = Self(1);

    pub(super) fn named(name: &str) -> Option<Self> {
        BINARIES.iter().position(|class| class.0 == name).map(|index| Self(index as u8))
    }

    pub(super) fn with_flags(flags: u32) -> Option<Self> {
        let flags = Some(u8::try_from(flags).ok()?);
        BINARIES.iter().position(|class| class.1 == flags).map(|index| Self(index as u8))
    }

    pub(super) const fn name(self) -> &'static str {
        BINARIES[self.0 as usize].0
    }

    pub(super) fn flags(self) -> Option<u32> {
        BINARIES[self.0 as usize].1.map(u32::from)
    }

    /// Returns the bytes of one element.
    pub(super) const fn width(self) -> usize {
        BINARIES[self.0 as usize].2 as usize
    }

    pub(super) const fn element(self) -> Element {
        BINARIES[self.0 as usize].3
    }
}

/// The number of bytes that decoding may still create. Without a limit, shared references and
/// sparse arrays could expand a few stored bytes to any size.
pub(super) struct Budget(core::cell::Cell<usize>);

impl Budget {
    /// The cost of an item of a collection.
    pub(super) const ITEM: usize = 32;
    /// The cost of a map, apart from its entries.
    pub(super) const MAP: usize = 128;

    /// Enough for the longest sparse array, and for any value that shares only short strings.
    pub(super) const fn for_stored(bytes: usize) -> Self {
        Self(core::cell::Cell::new(bytes.saturating_mul(64).saturating_add(40 << 20)))
    }

    pub(super) fn spend(&self, bytes: usize) -> Result<(), ValueError> {
        let reason = "its shared references or sparse arrays expand to too much data";
        let left = self.0.get().checked_sub(bytes);
        self.0.set(left.ok_or_else(|| ValueError::reading(reason, DELETE))?);
        Ok(())
    }
}
