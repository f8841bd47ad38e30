//! Converts a JavaScript value to a graph. `serde-wasm-bindgen` only reads bytes, since it treats a
//! `Date` or a class instance as a plain object. Objects are classified by their `toString` tags,
//! which are the same in every realm. A value that would not survive a round trip is an error.

use js_sys::{Array, Function, JSON, JsString, Map, Object, Reflect, Uint8Array};
use wasm_bindgen::{JsCast, JsValue};

use super::error::ValueError;
use super::flat::{DECIMAL_MAX, LENGTH_MAX};
use super::graph::{Binary, Graph, Id, PROTO, Part, SAFE_MAX, Span, TEXT_CLASSES};
use super::wrappers::JsBytes;
use super::{Codec, Encoded};

type Read<T> = Result<T, ValueError>;

/// Returns what a JavaScript client stores for a value.
pub(in super::super) fn encode_js(codec: Codec, value: &JsValue) -> Read<Encoded> {
    if value.is_undefined() {
        return Err(ValueError::writing("it is undefined", "pass null, or delete the key"));
    }
    let mut walker = Walker {
        graph: Graph::default(),
        is_json: codec == Codec::Json,
        ids: Map::new(),
        unread: Vec::new(),
        to_string: get(&Object::new(), "toString")?.unchecked_into(),
    };
    let root = walker.id(value.clone());
    while let Some((id, value)) = walker.unread.pop() {
        walker.graph.parts[id as usize] = walker.part(&value)?;
    }
    super::write(codec, walker.graph, root)
}

struct Walker {
    graph: Graph<'static>,
    is_json: bool,
    /// The id of each visited value, except numbers: a `Map` treats -0 and 0 as one key.
    ids: Map,
    /// The values that have an id and no part yet.
    unread: Vec<(Id, JsValue)>,
    /// `Object.prototype.toString`.
    to_string: Function,
}

impl Walker {
    fn id(&mut self, value: JsValue) -> Id {
        if let Some(number) = value.as_f64() {
            let integer = number as i64;
            let is_integer = (integer as f64).to_bits() == number.to_bits()
                && integer.unsigned_abs() <= SAFE_MAX;
            return self.graph.add(if is_integer {
                Part::Integer(integer)
            } else {
                Part::Float(number)
            });
        }
        if let Some(id) = self.ids.get(&value).as_f64() {
            return id as Id;
        }
        let id = self.graph.add(Part::Undefined);
        self.ids.set(&value, &id.into());
        self.unread.push((id, value));
        id
    }

    fn part(&mut self, value: &JsValue) -> Read<Part> {
        Ok(if let Some(text) = value.as_string() {
            if text.contains('\u{fffd}') && !value.unchecked_ref::<JsString>().is_valid_utf16() {
                Part::IllFormed(self.text(&JSON::stringify(value).map_err(thrown)?.into()))
            } else {
                Part::String(self.graph.add_text(&text))
            }
        } else if let Some(bool) = value.as_bool() {
            Part::Bool(bool)
        } else if value.is_null() {
            Part::Null
        } else if value.is_undefined() {
            Part::Undefined
        } else if value.is_bigint() {
            let hex = self.text(&call(value, "toString", &16.into())?);
            // Four hexadecimal digits are fewer than five decimal ones.
            if hex.len > DECIMAL_MAX / 5 * 4 {
                Part::Hex(hex)
            } else {
                Part::BigInt(self.text(&call(value, "toString", &10.into())?))
            }
        } else if value.is_object() {
            self.instance(value)?
        } else {
            return Err(refuse("a function or a symbol"));
        })
    }

    fn instance(&mut self, value: &JsValue) -> Read<Part> {
        let tag = self.to_string.call0(value).map_err(thrown)?.as_string().unwrap_or_default();
        let tag = tag.trim_start_matches("[object ").trim_end_matches(']');
        let method = |name| call(value, name, &JsValue::UNDEFINED);
        if let Some(class) = Binary::named(tag) {
            return Ok(Part::Binary(class, self.graph.add_binary(&bytes(class, value)?)));
        }
        if let Some(index) = TEXT_CLASSES.iter().position(|&class| class == tag) {
            return Ok(Part::Textual(index as u8, self.text(&method("toString")?)));
        }
        match tag {
            "Object" => self.object(value),
            "Array" => self.array(value),
            "Set" => self.iterate(value, false).map(Part::Set),
            "Map" => self.iterate(value, true).map(Part::Map),
            // Null if the date is invalid.
            "Date" => Ok(Part::Date(self.text(&method("toJSON")?))),
            "Number" | "String" | "Boolean" | "BigInt" => match method("valueOf")? {
                inside if inside.is_object() => Err(refuse("an instance of a class")),
                inside => Ok(Part::Boxed(self.id(inside))),
            },
            "RegExp" => Err(refuse("a regular expression")),
            _ => Err(refuse("an instance of a class")),
        }
    }

    fn object(&mut self, value: &JsValue) -> Read<Part> {
        let prototype = Reflect::get_prototype_of(value).map_err(thrown)?;
        let is_bare = prototype.is_null();
        if !is_bare && !Reflect::get_prototype_of(&prototype).map_err(thrown)?.is_null() {
            return Err(refuse("an instance of a class"));
        }
        let mut links = Vec::new();
        for key in Reflect::own_keys(value).map_err(thrown)?.iter() {
            let object = value.unchecked_ref::<Object>();
            let property = Reflect::get_own_property_descriptor(object, &key).map_err(thrown)?;
            if property.is_undefined() || !get(&property, "enumerable")?.is_truthy() {
                continue;
            }
            if key.is_symbol() || (!self.is_json && key == PROTO) {
                return Err(refuse("an object with a symbol or `__proto__` as a key"));
            }
            let item = Reflect::get(value, &key).map_err(thrown)?;
            links.extend([self.id(key), self.id(item)]);
        }
        let span = self.graph.add_links(&links);
        Ok(if is_bare { Part::Bare(span) } else { Part::Object(span) })
    }

    fn array(&mut self, value: &JsValue) -> Read<Part> {
        let length = get(value, "length")?.as_f64().unwrap_or_default() as u32;
        if length > LENGTH_MAX {
            return Err(refuse("an array of more than 1,048,576 items"));
        }
        let mut present = Vec::new();
        for index in 0..length {
            let item = Reflect::get_u32(value, index).map_err(thrown)?;
            if !item.is_undefined() || Reflect::has(value, &index.into()).map_err(thrown)? {
                present.push((index, self.id(item)));
            }
        }
        let is_dense = present.len() == length as usize;
        let start = self.graph.links.len();
        for (index, item) in present {
            if !is_dense {
                let index = self.graph.add(Part::Integer(index.into()));
                self.graph.links.push(index);
            }
            self.graph.links.push(item);
        }
        let span = Span::new(start, self.graph.links.len());
        Ok(if is_dense { Part::Array(span) } else { Part::Sparse(length, span) })
    }

    fn iterate(&mut self, value: &JsValue, has_pairs: bool) -> Read<Span> {
        let items = js_sys::try_iter(value).map_err(thrown)?;
        let mut links = Vec::new();
        for item in items.ok_or_else(|| refuse("an instance of a class"))? {
            let item = item.map_err(thrown)?;
            if has_pairs {
                links.extend([self.id(get(&item, "0")?), self.id(get(&item, "1")?)]);
            } else {
                links.push(self.id(item));
            }
        }
        Ok(self.graph.add_links(&links))
    }

    fn text(&mut self, string: &JsValue) -> Span {
        self.graph.add_text(&string.as_string().unwrap_or_default())
    }
}

/// Returns the bytes of a buffer, or those that a view shows.
fn bytes(class: Binary, value: &JsValue) -> Read<Vec<u8>> {
    let arguments = match class {
        Binary::BUFFER => Array::of1(value),
        _ => Array::of3(
            &get(value, "buffer")?,
            &get(value, "byteOffset")?,
            &get(value, "byteLength")?,
        ),
    };
    // Uses `Reflect` to catch the exception that the constructor throws for a detached buffer.
    let constructor: Function = Uint8Array::new_with_length(0).constructor();
    let view = Reflect::construct(&constructor, &arguments).map_err(thrown)?;
    let JsBytes(bytes) =
        serde_wasm_bindgen::from_value(view).map_err(|error| thrown(error.into()))?;
    Ok(bytes)
}

fn get(object: &JsValue, name: &str) -> Read<JsValue> {
    Reflect::get(object, &name.into()).map_err(thrown)
}

/// Calls a method, also one of a primitive.
fn call(value: &JsValue, name: &str, argument: &JsValue) -> Read<JsValue> {
    let object = if value.is_object() { value } else { &Object::get_prototype_of(value).into() };
    get(object, name)?.unchecked_into::<Function>().call1(value, argument).map_err(thrown)
}

fn thrown(_: JsValue) -> ValueError {
    ValueError::writing(
        "reading it throws, as a getter or a detached buffer can",
        "pass plain data",
    )
}

fn refuse(kind: &str) -> ValueError {
    ValueError::writing(&format!("it holds {kind}"), "pass plain data")
}
