//! A graph to a value of Rust: serde's traits for a [`Reader`]. Each method calls only those of a
//! visitor that can succeed, because all of this is compiled again for every type.

use serde::de::value::SeqDeserializer;
use serde::de::{self, DeserializeSeed, Visitor};

use super::error::ValueError;
use super::graph::Part;
use super::reader::{Entries, Items, Names, Number, Reader};

type Name = &'static str;
type Read<T> = Result<T, ValueError>;

/// Implements methods that take a visitor alone by another one.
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

    /// Binary data is a sequence here: `serde_json::Value` takes no bytes, nor does a `Vec<u8>` in
    /// a tagged enum.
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
    fn new(reader: Reader<'a>, variants: Names, wanted: &dyn de::Expected) -> Read<Self> {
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
