//! Converts a graph to a JavaScript value. `serde-wasm-bindgen` creates primitives and bytes. Serde
//! has no `Date`, `Set`, distinct `undefined` or shared references, so this module creates the
//! objects. They start empty and are filled later, which avoids recursion and keeps cycles.

use js_sys::{Array, BigInt, Date, Function, JSON, Map, Object, Reflect, Set};
use serde::Serializer as _;
use serde_wasm_bindgen::Serializer;
use wasm_bindgen::{JsCast, JsValue};

use super::error::{DELETE, ValueError};
use super::graph::{Binary, Budget, Graph, Id, PROTO, Part, Span, TEXT_CLASSES};
use super::{Codec, Encoded};

/// Returns the value that a JavaScript client reads.
pub(in super::super) fn decode_js(codec: Codec, encoded: &Encoded) -> Result<JsValue, ValueError> {
    let (graph, root) = super::read(codec, encoded)?;
    let mut creator = Creator {
        graph: &graph,
        is_json: codec == Codec::Json,
        budget: Budget::for_stored(encoded.bytes.len()),
        values: vec![None; graph.parts.len()],
        empty: Vec::new(),
    };
    let value = creator.value(root)?;
    while let Some((part, collection)) = creator.empty.pop() {
        creator.fill(part, &collection)?;
    }
    Ok(value)
}

struct Creator<'a> {
    graph: &'a Graph<'a>,
    is_json: bool,
    budget: Budget,
    /// The value of each part that has been created.
    values: Vec<Option<JsValue>>,
    /// The collections that have not been filled.
    empty: Vec<(Part, JsValue)>,
}

impl Creator<'_> {
    fn value(&mut self, id: Id) -> Result<JsValue, ValueError> {
        if let Some(value) = &self.values[id as usize] {
            return Ok(value.clone());
        }
        let part = self.graph.part(id);
        self.budget.spend(match part {
            Part::Binary(_, span) | Part::Hex(span) => span.len as usize,
            Part::Sparse(length, _) => 8 * length as usize,
            _ => 0,
        })?;
        let value = match part {
            Part::Boxed(inside) => {
                let inside = self.value(inside)?;
                class("Object").and_then(|class| class.call1(&JsValue::NULL, &inside).ok())
            }
            _ => self.create(part),
        };
        let refused =
            || ValueError::reading(&format!("this runtime refuses {}", part.kind()), DELETE);
        let value = value.ok_or_else(refused)?;
        if let Part::Array(_)
        | Part::Sparse(..)
        | Part::Set(_)
        | Part::Map(_)
        | Part::Object(_)
        | Part::Bare(_) = part
        {
            self.empty.push((part, value.clone()));
        }
        self.values[id as usize] = Some(value.clone());
        Ok(value)
    }

    fn create(&self, part: Part) -> Option<JsValue> {
        let (graph, serializer) = (self.graph, &Serializer::new());
        let string = |text| serializer.serialize_str(text).ok();
        match part {
            Part::Undefined | Part::Hole | Part::Boxed(_) => Some(JsValue::UNDEFINED),
            Part::Null => Some(JsValue::NULL),
            Part::Bool(bool) => serializer.serialize_bool(bool).ok(),
            Part::Integer(integer) => serializer.serialize_f64(integer as f64).ok(),
            Part::Float(float) => serializer.serialize_f64(float).ok(),
            Part::String(span) => string(graph.text(span)),
            Part::BigInt(span) if !self.is_json => {
                BigInt::new(&string(graph.text(span))?).ok().map(Into::into)
            }
            // JSON has no BigInt: `jsonCodec` reads a number.
            Part::BigInt(span) | Part::IllFormed(span) => JSON::parse(graph.text(span)).ok(),
            Part::Hex(span) => {
                let text = graph.text(span);
                let digits = text.trim_prefix('-');
                let magnitude = BigInt::new(&format!("0x{digits}").into()).ok()?;
                Some(if digits.len() < text.len() { -magnitude } else { magnitude }.into())
            }
            Part::Date(span) => Some(Date::new(&string(graph.text(span))?).into()),
            Part::Textual(index, span) => {
                let (name, text) = (TEXT_CLASSES[index as usize], string(graph.text(span))?);
                let Some(name) = name.strip_prefix("Temporal.") else {
                    return construct(name, &text);
                };
                let class = get(&get(&js_sys::global(), "Temporal")?, name)?;
                get(&class, "from")?.unchecked_into::<Function>().call1(&class, &text).ok()
            }
            Part::Binary(class, span) => {
                let bytes = serializer.serialize_bytes(graph.binary(span)).ok()?;
                match class {
                    Binary::BYTES => Some(bytes),
                    Binary::BUFFER => get(&bytes, "buffer"),
                    _ => construct(class.name(), &get(&bytes, "buffer")?),
                }
            }
            Part::Array(span) => Some(Array::new_with_length(span.len).into()),
            Part::Sparse(length, _) => Some(Array::new_with_length(length).into()),
            Part::Set(_) => Some(Set::new(&JsValue::UNDEFINED).into()),
            Part::Map(_) => Some(Map::new().into()),
            Part::Object(_) => Some(Object::new().into()),
            Part::Bare(_) => Some(bare()),
        }
    }

    fn fill(&mut self, part: Part, collection: &JsValue) -> Result<(), ValueError> {
        let graph = self.graph;
        match part {
            Part::Array(span) => {
                for (index, &item) in (0..).zip(graph.links(span)) {
                    if !matches!(graph.part(item), Part::Hole) {
                        collection.unchecked_ref::<Array>().set(index, self.value(item)?);
                    }
                }
            }
            Part::Set(span) => {
                for &item in graph.links(span) {
                    collection.unchecked_ref::<Set>().add(&self.value(item)?);
                }
            }
            Part::Map(span) => {
                for &[key, value] in graph.links(span).as_chunks().0 {
                    collection.unchecked_ref::<Map>().set(&self.value(key)?, &self.value(value)?);
                }
            }
            Part::Sparse(_, span) | Part::Object(span) | Part::Bare(span) => {
                if self.has_far_index(span) {
                    // V8 gives `{ 1000: 0 }` an array of 12 kB, which the budget of the compact
                    // format does not allow for. After the greatest index it uses a hash table.
                    let greatest = JsValue::from(u32::MAX - 1);
                    _ = Reflect::set(collection, &greatest, &JsValue::NULL);
                    _ = Reflect::delete_property(collection.unchecked_ref::<Object>(), &greatest);
                }
                for &[name, value] in graph.links(span).as_chunks().0 {
                    let (key, value) = (self.value(name)?, self.value(value)?);
                    // Only JSON can have `__proto__`. A bare target makes it an ordinary property.
                    let is_proto = graph.string(name) == Some(PROTO);
                    let target = if is_proto { &bare() } else { collection };
                    _ = Reflect::set_with_receiver(target, &key, &value, collection);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether an object has a name that is an index far beyond its number of properties.
    /// Never true for a sparse array, whose indexes are not strings, and whose length would change.
    fn has_far_index(&self, pairs: Span) -> bool {
        let names = self.graph.links(pairs).iter().step_by(2);
        // No index is longer. Parsing a long name for each object would take quadratic time.
        let short = names.filter_map(|&name| self.graph.string(name)).filter(|it| it.len() <= 10);
        short.filter_map(|name| name.parse::<u32>().ok()).any(|index| index / 2 > pairs.len)
    }
}

/// Returns an object without a prototype.
fn bare() -> JsValue {
    Object::create(JsValue::NULL.unchecked_ref::<Object>()).into()
}

fn get(object: &JsValue, name: &str) -> Option<JsValue> {
    Reflect::get(object, &name.into()).ok()
}

fn class(name: &str) -> Option<Function> {
    get(&js_sys::global(), name).map(JsCast::unchecked_into)
}

fn construct(name: &str, argument: &JsValue) -> Option<JsValue> {
    Reflect::construct(&class(name)?, &Array::of1(argument)).ok()
}
