//! Deserializes a Rust value from a graph.
//!
//! The implementations of serde's traits are compiled again for every type, so each calls only the
//! methods of a visitor that can succeed. The work is done by [`Reader`], which is not generic and
//! keeps the limits on depth and expansion.

use serde::de::value::SeqDeserializer;
use serde::de::{self, DeserializeSeed, Expected, Visitor};

use super::error::{READ_OTHER_TYPE, Step, ValueError};
use super::float;
use super::graph::{Binary, Budget, DEPTH_MAX, Element, Graph, Id, Part, SAFE_MAX, Span};
use crate::time::date;

type Name = &'static str;
type Names = &'static [Name];
type Read<T> = Result<T, ValueError>;

/// Implements each `$method`, which takes only a visitor, by calling `$to`.
macro_rules! forward {
    ($to:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
            self.$to(visitor)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Reader<'_> {
    type Error = ValueError;

    forward!(deserialize_i64: deserialize_i8 deserialize_i16 deserialize_i32);
    forward!(deserialize_i64: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    forward!(deserialize_i128: deserialize_u128);
    forward!(deserialize_f64: deserialize_f32);
    forward!(deserialize_str: deserialize_char deserialize_string);
    forward!(deserialize_bytes: deserialize_byte_buf);

    /// Binary data is visited as a sequence, because neither `serde_json::Value` nor a `Vec<u8>` in
    /// a tagged enum accepts bytes.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        match self.part {
            _ if self.is_nothing() => visitor.visit_unit(),
            _ if self.is_number() => visit_number(self.number(&visitor)?, visitor),
            _ if self.is_some() => visitor.visit_some(self.some()?),
            Part::Bool(bool) => visitor.visit_bool(bool),
            Part::Object(_) | Part::Bare(_) | Part::Map(_) => self.deserialize_map(visitor),
            Part::Array(_) | Part::Sparse(..) | Part::Set(_) | Part::Binary(..) => {
                self.deserialize_seq(visitor)
            }
            // Any other kind is read as text, or fails with an error that names the kind.
            _ => self.deserialize_str(visitor),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        let bool = self.bool(&visitor)?;
        visitor.visit_bool(bool)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        match self.integer(&visitor)? {
            Number::U64(integer) => visitor.visit_u64(integer),
            Number::I64(integer) => visitor.visit_i64(integer),
            _ => Err(ValueError::mismatch(MISFIT, &visitor)),
        }
    }

    fn deserialize_i128<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        match self.integer(&visitor)? {
            Number::F64(_) => Err(ValueError::mismatch(MISFIT, &visitor)),
            integer => visit_number(integer, visitor),
        }
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        let float = self.float(&visitor)?;
        visitor.visit_f64(float)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        let text = self.text(&visitor)?;
        visitor.visit_str(text)
    }

    /// A map with flattened fields may have integers as keys.
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        match self.part {
            Part::Integer(_) | Part::BigInt(_) => self.deserialize_i64(visitor),
            _ => self.deserialize_str(visitor),
        }
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        if matches!(self.part, Part::Array(_)) {
            return self.deserialize_seq(visitor);
        }
        let bytes = self.bytes(&visitor)?;
        visitor.visit_bytes(bytes)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        if self.is_nothing() { visitor.visit_none() } else { visitor.visit_some(self.some()?) }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        if self.is_nothing() { visitor.visit_unit() } else { Err(self.mismatch(&visitor)) }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Read<V::Value> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: Name, visitor: V) -> Read<V::Value> {
        visitor.visit_newtype_struct(self.wrapped()?)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        let mut items = self.items(&visitor)?;
        let value = visitor.visit_seq(&mut items)?;
        items.end().map(|()| value)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Read<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V>(self, _: Name, _: usize, visitor: V) -> Read<V::Value>
    where
        V: Visitor<'de>,
    {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        let entries = self.entries(&[], &visitor)?;
        visitor.visit_map(entries)
    }

    #[inline]
    fn deserialize_struct<V>(self, name: Name, fields: Names, visitor: V) -> Read<V::Value>
    where
        V: Visitor<'de>,
    {
        if name == "SystemTime" && matches!(self.part, Part::Date(_)) {
            let fields = self.time(&visitor)?;
            return visitor.visit_seq(SeqDeserializer::new(fields.into_iter()));
        }
        let entries = self.entries(fields, &visitor)?;
        visitor.visit_map(entries)
    }

    fn deserialize_enum<V>(self, _: Name, variants: Names, visitor: V) -> Read<V::Value>
    where
        V: Visitor<'de>,
    {
        let variant = Variant::new(self, variants, &visitor)?;
        visitor.visit_enum(variant)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Read<V::Value> {
        visitor.visit_unit()
    }
}

const MISFIT: &str = "a number that does not fit";

fn visit_number<'de, V: Visitor<'de>>(number: Number, visitor: V) -> Read<V::Value> {
    match number {
        Number::U64(number) => visitor.visit_u64(number),
        Number::I64(number) => visitor.visit_i64(number),
        Number::U128(number) => visitor.visit_u128(number),
        Number::I128(number) => visitor.visit_i128(number),
        Number::F64(number) => visitor.visit_f64(number),
    }
}

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = ValueError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Read<Option<T::Value>> {
        let Some(item) = self.take() else { return Ok(None) };
        seed.deserialize(item).map(Some).map_err(|error| self.locate(error))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left())
    }
}

impl<'de> de::MapAccess<'de> for Entries<'_> {
    type Error = ValueError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Read<Option<K::Value>> {
        let Some(key) = self.key() else { return Ok(None) };
        seed.deserialize(key).map(Some).map_err(|error| self.locate(error))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Read<V::Value> {
        seed.deserialize(self.value()).map_err(|error| self.locate(error))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.left())
    }
}

/// A variant of an enum: its name alone, or an object whose only property has its name.
struct Variant<'a> {
    name: Reader<'a>,
    object: Option<Entries<'a>>,
}

impl<'a> Variant<'a> {
    fn new(reader: Reader<'a>, variants: Names, wanted: &dyn Expected) -> Read<Self> {
        if matches!(reader.part, Part::String(_) | Part::Binary(..)) {
            return Ok(Self { name: reader, object: None });
        }
        let mut object = reader.entries(variants, wanted)?;
        match object.key() {
            // A number would be taken for the position of a variant.
            Some(name) if object.left() == 0 && !name.is_number() => {
                Ok(Self { name, object: Some(object) })
            }
            _ => Err(ValueError::mismatch("an object without exactly one property", wanted)),
        }
    }

    fn content<T>(self, read: impl FnOnce(Reader<'a>) -> Read<T>) -> Read<T> {
        let Some(object) = self.object else {
            return Err(self.name.mismatch(&"an object with the content of the variant"));
        };
        read(object.value()).map_err(|error| object.locate(error))
    }
}

impl<'de> de::EnumAccess<'de> for Variant<'_> {
    type Error = ValueError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Read<(V::Value, Self)> {
        Ok((seed.deserialize(self.name)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_> {
    type Error = ValueError;

    fn unit_variant(self) -> Read<()> {
        if self.object.is_none() { Ok(()) } else { self.content(de::Deserialize::deserialize) }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Read<T::Value> {
        self.content(|reader| seed.deserialize(reader))
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Read<V::Value> {
        self.content(|reader| de::Deserializer::deserialize_seq(reader, visitor))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Read<V::Value> {
        self.content(|reader| {
            let entries = reader.entries(fields, &visitor)?;
            visitor.visit_map(entries)
        })
    }
}

/// The graph and the budget that all readers of one value share.
pub(super) struct Source<'a> {
    pub graph: Graph<'a>,
    pub budget: Budget,
    pub is_json: bool,
}

/// One value that is about to be read.
#[derive(Clone, Copy)]
pub(super) struct Reader<'a> {
    source: &'a Source<'a>,
    part: Part,
    /// The number of enclosing collections.
    depth: u8,
    /// The number of enclosing `Option`s and newtypes inside the innermost collection.
    wraps: u8,
    /// Whether it is the name of a property, which may stand for a number or a boolean.
    is_name: bool,
    /// Whether the value is a 64-bit element of a typed array; `part` then holds its bytes.
    is_element: bool,
}

/// A number in the narrowest type of serde that holds it.
#[derive(Clone, Copy)]
enum Number {
    U64(u64),
    I64(i64),
    U128(u128),
    I128(i128),
    F64(f64),
}

impl<'a> Reader<'a> {
    pub(super) fn new(source: &'a Source<'a>, root: Id) -> Self {
        let part = Part::Null;
        Self { source, part, depth: 0, wraps: 0, is_name: false, is_element: false }.at(root)
    }

    fn at(self, id: Id) -> Self {
        match self.source.graph.part(id) {
            Part::Boxed(inside) => Self { part: self.source.graph.part(inside), ..self },
            part => Self { part, ..self },
        }
    }

    fn mismatch(&self, wanted: &dyn Expected) -> ValueError {
        ValueError::mismatch(if self.is_element { "a BigInt" } else { self.part.kind() }, wanted)
    }

    const fn is_nothing(&self) -> bool {
        matches!(self.part, Part::Null | Part::Undefined | Part::Hole)
    }

    fn is_some(&self) -> bool {
        self.source.graph.inside_some(self.part).is_some()
    }

    const fn is_number(&self) -> bool {
        self.is_element
            || matches!(
                self.part,
                Part::Integer(_) | Part::Float(_) | Part::BigInt(_) | Part::Hex(_)
            )
    }

    /// Returns the reader for what is inside a newtype.
    fn wrapped(&self) -> Read<Self> {
        if self.wraps == DEPTH_MAX {
            return Err(too_deep());
        }
        Ok(Self { wraps: self.wraps + 1, ..*self })
    }

    /// Returns the reader for what is inside `Some`.
    fn some(&self) -> Read<Self> {
        match self.source.graph.inside_some(self.part) {
            Some(inside) => Ok(self.enter(Budget::ITEM)?.at(inside)),
            None => self.wrapped(),
        }
    }

    fn bool(&self, wanted: &dyn Expected) -> Read<bool> {
        match (self.part, self.digits()?) {
            (Part::Bool(bool), _) => Ok(bool),
            (_, Some(name @ ("true" | "false"))) => Ok(name == "true"),
            _ => Err(self.mismatch(wanted)),
        }
    }

    /// Returns the text of a `BigInt` or of the name of a property.
    fn digits(&self) -> Read<Option<&'a str>> {
        match self.part {
            Part::BigInt(span) => self.spend_text(span).map(Some),
            Part::String(span) if self.is_name => self.spend_text(span).map(Some),
            _ => Ok(None),
        }
    }

    /// Returns an integer, or a float if the value has a fraction or is beyond 128 bits.
    fn integer(&self, wanted: &dyn Expected) -> Read<Number> {
        let signed = match self.part {
            Part::Integer(integer) => integer.into(),
            Part::Float(float) if float.fract() != 0.0 => return Ok(Number::F64(float)),
            Part::Float(float) if (0.0..u128::MAX as f64).contains(&float) => {
                return Ok(unsigned(float as u128));
            }
            Part::Float(float) if (i128::MIN as f64..0.0).contains(&float) => float as i128,
            Part::Float(float) => return Ok(Number::F64(float)),
            Part::Binary(class, span) if self.is_element => {
                element(class, self.source.graph.binary(span))
            }
            _ => {
                let text = self.digits()?.ok_or_else(|| self.mismatch(wanted))?;
                let (is_negative, digits) =
                    text.strip_prefix('-').map_or((false, text), |d| (true, d));
                match digits.parse::<u128>().ok() {
                    Some(magnitude) if !is_negative => return Ok(unsigned(magnitude)),
                    magnitude => magnitude
                        .and_then(|magnitude| 0_i128.checked_sub_unsigned(magnitude))
                        .ok_or_else(|| self.mismatch(wanted))?,
                }
            }
        };
        Ok(match u128::try_from(signed) {
            Ok(magnitude) => unsigned(magnitude),
            Err(_) => i64::try_from(signed).map_or(Number::I128(signed), Number::I64),
        })
    }

    fn float(&self, wanted: &dyn Expected) -> Read<f64> {
        match self.part {
            Part::Float(float) => Ok(float),
            Part::Integer(integer) => Ok(integer as f64),
            Part::Binary(class, span) if self.is_element => {
                Ok(element(class, self.source.graph.binary(span)) as f64)
            }
            _ => self.digits()?.and_then(float::parse).ok_or_else(|| self.mismatch(wanted)),
        }
    }

    /// Returns a number for a visitor that accepts any numeric type.
    fn number(&self, wanted: &dyn Expected) -> Read<Number> {
        if let Part::Float(float) = self.part {
            return Ok(Number::F64(float));
        }
        match self.integer(wanted) {
            // JSON has no BigInt: this is how JavaScript prints 1e20.
            Ok(Number::U128(_) | Number::I128(_)) | Err(_) if self.source.is_json => {
                self.float(wanted).map(Number::F64)
            }
            integer => integer,
        }
    }

    fn text(&self, wanted: &dyn Expected) -> Read<&'a str> {
        match self.part {
            Part::String(span) | Part::Textual(_, span) => self.spend_text(span),
            Part::Date(span) if span.len > 0 => self.spend_text(span),
            Part::Binary(Binary::BYTES, _) => str::from_utf8(self.bytes(wanted)?)
                .map_err(|_| ValueError::mismatch("binary data that is not UTF-8", wanted)),
            _ => Err(self.mismatch(wanted)),
        }
    }

    fn spend_text(&self, span: Span) -> Read<&'a str> {
        self.source.budget.spend(span.len as usize)?;
        Ok(self.source.graph.text(span))
    }

    fn bytes(&self, wanted: &dyn Expected) -> Read<&'a [u8]> {
        match self.part {
            Part::Binary(_, span) if !self.is_element => {
                self.source.budget.spend(span.len as usize)?;
                Ok(self.source.graph.binary(span))
            }
            Part::String(span) => self.spend_text(span).map(str::as_bytes),
            _ => Err(self.mismatch(wanted)),
        }
    }

    /// Converts a `Date` to the fields of a `SystemTime`: seconds and nanoseconds.
    fn time(&self, wanted: &dyn Expected) -> Read<[u64; 2]> {
        let (seconds, nanos) = date::parse(self.text(wanted)?).ok_or_else(ValueError::damaged)?;
        let reason = "it is a Date before 1970, which serde's SystemTime cannot be";
        let early = |_| ValueError::reading(reason, "read it as a `JsDate`");
        Ok([seconds.try_into().map_err(early)?, nanos.into()])
    }

    /// Returns the items of anything that JavaScript can iterate; those of a `Map` are pairs.
    fn items(&self, wanted: &dyn Expected) -> Read<Items<'a>> {
        let len = match self.part {
            Part::Array(span) | Part::Set(span) => span.len,
            Part::Map(span) => span.len / 2,
            Part::Sparse(length, _) => length,
            Part::Binary(class, span) if !self.is_element => span.len / class.width() as u32,
            _ => return Err(self.mismatch(wanted)),
        };
        let inside = self.enter((len as usize).saturating_mul(Budget::ITEM))?;
        Ok(Items { inside, next: 0, len, present: 0 })
    }

    /// Returns the entries of an object or a `Map`. Error messages may quote only the keys that are
    /// in `names`.
    fn entries(&self, names: Names, wanted: &dyn Expected) -> Read<Entries<'a>> {
        let (Part::Object(span) | Part::Bare(span) | Part::Map(span)) = self.part else {
            return Err(self.mismatch(wanted));
        };
        let cost = (span.len as usize).saturating_mul(Budget::ITEM).saturating_add(Budget::MAP);
        let inside = self.enter(cost)?;
        let pairs = self.source.graph.links(span).as_chunks().0;
        // A struct would take a number for the position of a field.
        if !names.is_empty() && pairs.iter().any(|&[key, _]| self.at(key).is_number()) {
            return Err(ValueError::mismatch("a Map with numbers as keys", wanted));
        }
        Ok(Entries { inside, pairs, next: 0, names })
    }

    fn enter(&self, cost: usize) -> Read<Self> {
        if self.depth == DEPTH_MAX {
            return Err(too_deep());
        }
        self.source.budget.spend(cost)?;
        Ok(Self { depth: self.depth + 1, wraps: 0, is_name: false, ..*self })
    }
}

/// The items of a collection that have not been read.
struct Items<'a> {
    inside: Reader<'a>,
    next: u32,
    len: u32,
    /// How many items of a sparse array were not holes.
    present: usize,
}

impl<'a> Items<'a> {
    const fn left(&self) -> usize {
        (self.len - self.next) as usize
    }

    fn take(&mut self) -> Option<Reader<'a>> {
        let (inside, index) = (self.inside, self.next);
        if index == self.len {
            return None;
        }
        self.next += 1;
        let graph = &inside.source.graph;
        let part = match inside.part {
            Part::Array(span) | Part::Set(span) => {
                return Some(inside.at(graph.links(span)[index as usize]));
            }
            Part::Map(span) => Part::Array(Span { start: span.start + 2 * index, len: 2 }),
            Part::Sparse(_, span) => match graph.links(span).as_chunks().0.get(self.present) {
                Some(&[at, item]) if graph.count(at) == Some(index) => {
                    self.present += 1;
                    return Some(inside.at(item));
                }
                _ => Part::Hole,
            },
            Part::Binary(class, span) => {
                let len = class.width() as u32;
                let span = Span { start: span.start + index * len, len };
                let bits = element(class, graph.binary(span));
                match class.element() {
                    Element::Float => Part::Float(from_bits(bits as u64, len)),
                    _ if bits.unsigned_abs() <= SAFE_MAX.into() => Part::Integer(bits as i64),
                    _ => {
                        let part = Part::Binary(class, span);
                        return Some(Reader { part, is_element: true, ..inside });
                    }
                }
            }
            _ => return None,
        };
        Some(Reader { part, ..inside })
    }

    /// Adds the index of the last item to the path of an error.
    fn locate(&self, error: ValueError) -> ValueError {
        error.at(Step::Index(self.next as usize - 1))
    }

    /// Fails if the type has not read all items.
    fn end(&self) -> Read<()> {
        let reason = "it has more items than the type";
        if self.left() == 0 { Ok(()) } else { Err(ValueError::reading(reason, READ_OTHER_TYPE)) }
    }
}

/// The entries of an object or a `Map` that have not been read.
struct Entries<'a> {
    inside: Reader<'a>,
    pairs: &'a [[Id; 2]],
    next: usize,
    names: Names,
}

impl<'a> Entries<'a> {
    const fn left(&self) -> usize {
        self.pairs.len() - self.next
    }

    /// Returns the next key. A property that is `undefined` counts as missing.
    fn key(&mut self) -> Option<Reader<'a>> {
        let is_name = !matches!(self.inside.part, Part::Map(_));
        loop {
            let &[key, value] = self.pairs.get(self.next)?;
            self.next += 1;
            if !is_name || !matches!(self.inside.at(value).part, Part::Undefined) {
                return Some(Reader { is_name, ..self.inside.at(key) });
            }
        }
    }

    /// Returns the value of the last key.
    fn value(&self) -> Reader<'a> {
        match self.pairs.get(self.next.wrapping_sub(1)) {
            Some(&[_, value]) => self.inside.at(value),
            None => Reader { part: Part::Undefined, ..self.inside },
        }
    }

    /// Adds the name or position of the last entry to the path of an error.
    fn locate(&self, error: ValueError) -> ValueError {
        let index = self.next.saturating_sub(1);
        let key = self.pairs.get(index).and_then(|&[key, _]| self.inside.source.graph.string(key));
        let name = self.names.iter().find(|&&name| Some(name) == key);
        error.at(name.map_or(Step::Entry(index), |name| Step::Name(name)))
    }
}

fn too_deep() -> ValueError {
    let remedy = "store a flatter value, or read it as a type without the cyclic field";
    ValueError::reading("it holds itself, or is nested more than 128 deep", remedy)
}

fn unsigned(magnitude: u128) -> Number {
    u64::try_from(magnitude).map_or(Number::U128(magnitude), Number::U64)
}

/// Returns an element of a typed array, or its bits if it is a float.
fn element(class: Binary, bytes: &[u8]) -> i128 {
    let bits = bytes.iter().rev().fold(0, |bits, &byte| bits << 8 | u64::from(byte));
    let unused = 64 - 8 * bytes.len();
    match class.element() {
        Element::Signed => ((bits << unused).cast_signed() >> unused).into(),
        Element::Unsigned | Element::Float => bits.into(),
    }
}

/// Converts the bits of an IEEE 754 float that is `bytes` wide (2, 4 or 8).
fn from_bits(bits: u64, bytes: u32) -> f64 {
    match bytes {
        8 => f64::from_bits(bits),
        4 => f32::from_bits(bits as u32).into(),
        _ => {
            let magnitude = match (bits >> 10 & 31, bits & 1023) {
                (31, 0) => f64::INFINITY,
                (31, _) => f64::NAN,
                (0, fraction) => fraction as f64,
                (exponent, fraction) => ((1024 + fraction) << (exponent - 1)) as f64,
            };
            magnitude / if bits >> 15 == 0 { 16_777_216.0 } else { -16_777_216.0 }
        }
    }
}
