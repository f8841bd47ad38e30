//! Writes a value of Rust as a graph. The generic methods are thin, to keep programs small.

use serde::ser::{self, Serialize};

use super::error::{Step, ValueError};
use super::float;
use super::graph::{Binary, DEPTH_MAX, Graph, Id, PROTO, Part, SAFE_MAX, SOME, Span};
use super::json::{not_json, too_deep};
use super::wrappers::{DATE, MAP, SET};

type Added = Result<Id, ValueError>;

/// Adds values to a graph.
pub(super) struct Builder {
    pub graph: Graph<'static>,
    /// Whether to add only JSON values, in the same shapes as `serde_json`.
    is_json: bool,
    /// The items of the collections that have not ended.
    open: Vec<Id>,
    depth: u8,
    /// The `Some`s and newtypes around the current value, since the last collection.
    wraps: u8,
}

impl Builder {
    pub(super) fn new(is_json: bool) -> Self {
        Self { graph: Graph::default(), is_json, open: Vec::new(), depth: 0, wraps: 0 }
    }

    fn integer(&mut self, is_negative: bool, magnitude: u128) -> Id {
        let part = if magnitude <= SAFE_MAX.into() {
            Part::Integer(if is_negative { -(magnitude as i64) } else { magnitude as i64 })
        } else {
            let sign = if is_negative { "-" } else { "" };
            Part::BigInt(self.graph.add_text(&format!("{sign}{magnitude}")))
        };
        self.graph.add(part)
    }

    fn wrap(&mut self) -> Result<(), ValueError> {
        self.wraps += 1;
        if self.wraps > DEPTH_MAX { Err(too_deep()) } else { Ok(()) }
    }

    /// Encodes `Some`. Since `null` means `None`, `Some(null)` becomes an object without a
    /// prototype, which Rust writes for no other value.
    fn some(&mut self, inside: Id) -> Added {
        if self.is_json || !matches!(self.graph.part(inside), Part::Null | Part::Bare(_)) {
            return Ok(inside);
        }
        if self.depth.saturating_add(self.wraps) > DEPTH_MAX {
            return Err(too_deep());
        }
        let key = self.graph.add_string(SOME);
        let span = self.graph.add_links(&[key, inside]);
        Ok(self.graph.add(Part::Bare(span)))
    }

    /// Converts the content of a `JsDate`, `JsSet` or `JsMap` to its JavaScript class.
    fn newtype(&mut self, name: &str, inside: Id) -> Added {
        if self.is_json || ![DATE, SET, MAP].contains(&name) {
            return Ok(inside);
        }
        let part = match (name, self.graph.part(inside)) {
            (DATE, Part::String(span)) => Some(Part::Date(span)),
            (SET, Part::Array(span) | Part::Set(span)) => Some(Part::Set(span)),
            (MAP, Part::Object(span) | Part::Map(span)) => Some(Part::Map(span)),
            (MAP, Part::Array(span)) => self.pairs(span).map(Part::Map),
            _ => None,
        };
        let remedy = "wrap a sequence in `JsSet`, and a map or a sequence of pairs in `JsMap`";
        let misfit = || ValueError::writing("a wrapper holds another kind of value", remedy);
        self.graph.parts[inside as usize] = part.ok_or_else(misfit)?;
        Ok(inside)
    }

    fn pairs(&mut self, items: Span) -> Option<Span> {
        let start = self.graph.links.len();
        for at in items.range() {
            let Part::Array(pair @ Span { len: 2, .. }) = self.graph.part(self.graph.links[at])
            else {
                return None;
            };
            self.graph.links.extend_from_within(pair.range());
        }
        Some(Span::new(start, self.graph.links.len()))
    }

    /// Begins a collection. The collection of an enum variant is wrapped in an object.
    fn begin(&mut self, variant: Option<&'static str>) -> Result<Collection<'_>, ValueError> {
        self.depth += 1 + u8::from(variant.is_some());
        if self.depth > DEPTH_MAX {
            return Err(too_deep());
        }
        self.wraps = 0;
        self.open.reserve(16);
        self.graph.parts.reserve(16);
        Ok(Collection { first: self.open.len(), builder: self, variant })
    }

    /// Refuses a number that would not survive a round trip through JSON and JavaScript.
    pub(super) fn checked(&self, id: Id) -> Added {
        match self.graph.part(id) {
            Part::BigInt(_) if self.is_json => Err(not_json("an integer beyond 2^53 exactly")),
            Part::Float(float) if self.is_json && !float.is_finite() => {
                Err(not_json("NaN or an infinity"))
            }
            _ => Ok(id),
        }
    }

    /// Returns a key as JSON has it: as a string.
    fn json_key(&mut self, key: Id) -> Added {
        let mut text = String::new();
        match self.graph.part(key) {
            Part::String(_) => return Ok(key),
            Part::BigInt(span) => return Ok(self.graph.add(Part::String(span))),
            Part::Bool(_) | Part::Integer(_) | Part::Float(_) => {
                super::json::write(&mut text, &self.graph, key, 0)?;
            }
            other => return Err(not_json(&format!("a key that is {}", other.kind()))),
        }
        Ok(self.graph.add_string(&text))
    }
}

/// Implements the methods for integers.
macro_rules! integers {
    ($($signed:ident $i:ty, $unsigned:ident $u:ty;)*) => {$(
        fn $signed(self, value: $i) -> Added {
            Ok(self.integer(value < 0, value.unsigned_abs().into()))
        }

        fn $unsigned(self, value: $u) -> Added {
            Ok(self.integer(false, value.into()))
        }
    )*};
}

type Begun<'a> = Result<Collection<'a>, ValueError>;
type Name = &'static str;

impl<'a> ser::Serializer for &'a mut Builder {
    type Ok = Id;
    type Error = ValueError;
    type SerializeSeq = Collection<'a>;
    type SerializeTuple = Collection<'a>;
    type SerializeTupleStruct = Collection<'a>;
    type SerializeTupleVariant = Collection<'a>;
    type SerializeMap = Collection<'a>;
    type SerializeStruct = Collection<'a>;
    type SerializeStructVariant = Collection<'a>;

    integers! {
        serialize_i8 i8, serialize_u8 u8;
        serialize_i16 i16, serialize_u16 u16;
        serialize_i32 i32, serialize_u32 u32;
        serialize_i64 i64, serialize_u64 u64;
        serialize_i128 i128, serialize_u128 u128;
    }

    fn serialize_bool(self, value: bool) -> Added {
        Ok(self.graph.add(Part::Bool(value)))
    }

    /// JavaScript sees `0.1_f32` as 0.1, unless rounding twice would give another `f32`.
    fn serialize_f32(self, value: f32) -> Added {
        self.serialize_f64(float::shortest(value))
    }

    fn serialize_f64(self, value: f64) -> Added {
        Ok(self.graph.add(Part::Float(value)))
    }

    fn serialize_char(self, value: char) -> Added {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, value: &str) -> Added {
        Ok(self.graph.add_string(value))
    }

    fn serialize_bytes(self, value: &[u8]) -> Added {
        if self.is_json {
            return self.collect_seq(value);
        }
        let span = self.graph.add_binary(value);
        Ok(self.graph.add(Part::Binary(Binary::BYTES, span)))
    }

    fn serialize_none(self) -> Added {
        self.serialize_unit()
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Added {
        self.wrap()?;
        let inside = value.serialize(&mut *self)?;
        self.some(inside)
    }

    fn serialize_unit(self) -> Added {
        Ok(self.graph.add(Part::Null))
    }

    fn serialize_unit_struct(self, _: Name) -> Added {
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, _: Name, _: u32, variant: Name) -> Added {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Added {
        self.wrap()?;
        let inside = value.serialize(&mut *self)?;
        self.newtype(name, inside)
    }

    fn serialize_newtype_variant<T>(self, _: Name, _: u32, variant: Name, value: &T) -> Added
    where
        T: Serialize + ?Sized,
    {
        let mut object = self.begin(None)?;
        ser::SerializeStruct::serialize_field(&mut object, variant, value)?;
        Ok(object.end_object())
    }

    fn serialize_seq(self, _: Option<usize>) -> Begun<'a> {
        self.begin(None)
    }

    fn serialize_tuple(self, _: usize) -> Begun<'a> {
        self.begin(None)
    }

    fn serialize_tuple_struct(self, _: Name, _: usize) -> Begun<'a> {
        self.begin(None)
    }

    fn serialize_tuple_variant(self, _: Name, _: u32, variant: Name, _: usize) -> Begun<'a> {
        self.begin(Some(variant))
    }

    fn serialize_map(self, _: Option<usize>) -> Begun<'a> {
        self.begin(None)
    }

    fn serialize_struct(self, _: Name, _: usize) -> Begun<'a> {
        self.begin(None)
    }

    fn serialize_struct_variant(self, _: Name, _: u32, variant: Name, _: usize) -> Begun<'a> {
        self.begin(Some(variant))
    }
}

/// An array, an object or a `Map` that has not ended.
pub(super) struct Collection<'a> {
    builder: &'a mut Builder,
    /// The index of its first item in the builder's `open`.
    first: usize,
    variant: Option<Name>,
}

impl Collection<'_> {
    fn len(&self) -> usize {
        self.builder.open.len() - self.first
    }

    fn push(&mut self, item: Added, step: Step) -> Result<(), ValueError> {
        self.builder.wraps = 0;
        let item = item.and_then(|id| self.builder.checked(id)).map_err(|error| {
            let error = error.at(step);
            if let Some(name) = self.variant { error.at(Step::Name(name)) } else { error }
        })?;
        self.builder.open.push(item);
        Ok(())
    }

    fn push_key(&mut self, mut key: Added) -> Result<(), ValueError> {
        if self.builder.is_json {
            key = key.and_then(|key| self.builder.json_key(key));
        }
        self.push(key, Step::Entry(self.len() / 2))
    }

    fn push_field(&mut self, name: Name, value: Added) -> Result<(), ValueError> {
        let key = self.builder.graph.add_string(name);
        self.builder.open.push(key);
        self.push(value, Step::Name(name))
    }

    /// Ends the collection as an object if all keys are valid property names, else as a `Map`.
    fn end_object(self) -> Id {
        let Builder { graph, open, is_json, .. } = &*self.builder;
        let is_name = |&key: &Id| graph.string(key).is_some_and(|name| name != PROTO);
        let is_object = *is_json || open[self.first..].iter().step_by(2).all(is_name);
        self.end_as(if is_object { Part::Object } else { Part::Map })
    }

    fn end_as(self, class: fn(Span) -> Part) -> Id {
        let Self { builder, first, variant } = self;
        let span = builder.graph.add_links(&builder.open[first..]);
        builder.open.truncate(first);
        builder.depth -= 1;
        let id = builder.graph.add(class(span));
        let Some(variant) = variant else { return id };
        let key = builder.graph.add_string(variant);
        builder.open.extend([key, id]);
        Self { builder, first, variant: None }.end_object()
    }
}

/// Implements the traits of sequences and tuples.
macro_rules! arrays {
    ($($kind:ident $method:ident),*) => {$(
        impl ser::$kind for Collection<'_> {
            type Ok = Id;
            type Error = ValueError;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), ValueError> {
                let step = Step::Index(self.len());
                let item = value.serialize(&mut *self.builder);
                self.push(item, step)
            }

            fn end(self) -> Added {
                Ok(self.end_as(Part::Array))
            }
        }
    )*};
}

arrays!(SerializeSeq serialize_element, SerializeTuple serialize_element);
arrays!(SerializeTupleStruct serialize_field, SerializeTupleVariant serialize_field);

/// Implements the traits of structs.
macro_rules! objects {
    ($($kind:ident),*) => {$(
        impl ser::$kind for Collection<'_> {
            type Ok = Id;
            type Error = ValueError;

            fn serialize_field<T>(&mut self, name: Name, value: &T) -> Result<(), ValueError>
            where
                T: Serialize + ?Sized,
            {
                let value = value.serialize(&mut *self.builder);
                self.push_field(name, value)
            }

            fn end(self) -> Added {
                Ok(self.end_object())
            }
        }
    )*};
}

objects!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Collection<'_> {
    type Ok = Id;
    type Error = ValueError;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), ValueError> {
        let key = key.serialize(&mut *self.builder);
        self.push_key(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), ValueError> {
        let step = Step::Entry(self.len() / 2);
        let value = value.serialize(&mut *self.builder);
        self.push(value, step)
    }

    fn end(self) -> Added {
        Ok(self.end_object())
    }
}
