//! Reads and writes plain JavaScript objects: options and statistics.
//!
//! `serde-wasm-bindgen` needs std, whose messages and number formats would enlarge the module.

use alloc::string::String;
use alloc::vec::Vec;

use js_sys::{Array, Object, Reflect};
use wasm_bindgen::{JsCast, JsValue};

/// Returns a field of `value`; `undefined` if it has none or is no object.
#[inline(never)]
pub(super) fn field(value: &JsValue, name: &str) -> JsValue {
    if !value.is_object() {
        return JsValue::UNDEFINED;
    }
    Reflect::get(value, &JsValue::from_str(name)).unwrap_or(JsValue::UNDEFINED)
}

/// Returns a field that is a number; otherwise `None`.
#[inline(never)]
pub(super) fn number(value: &JsValue, name: &str) -> Option<f64> {
    field(value, name).as_f64()
}

/// Returns a field that is a string; otherwise `None`.
#[inline(never)]
pub(super) fn text(value: &JsValue, name: &str) -> Option<String> {
    field(value, name).as_string()
}

/// Returns the elements of an array, each converted by `read`. `None` if the field is no array, or
/// `read` fails for an element.
pub(super) fn list<T>(
    value: &JsValue,
    name: &str,
    read: impl FnMut(JsValue) -> Option<T>,
) -> Option<Vec<T>> {
    field(value, name).dyn_into::<Array>().ok()?.iter().map(read).collect()
}

/// Sets a field of a new object.
#[inline(never)]
pub(super) fn set(object: &Object, name: &str, value: &JsValue) {
    // Cannot fail: the object is not frozen.
    let _ = Reflect::set(object, &JsValue::from_str(name), value);
}

/// Returns an object with these numbers.
pub(super) fn of_numbers(fields: &[(&str, f64)]) -> JsValue {
    let object = Object::new();
    for (name, number) in fields {
        set(&object, name, &JsValue::from_f64(*number));
    }
    object.into()
}
