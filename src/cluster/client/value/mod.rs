//! Values by serde, in the codec of JavaScript clients, so that both read each other's.
//! `docs/rust-cluster.md` says which type of Rust is which value of JavaScript.
//!
//! Every conversion goes through a graph of JavaScript's values (`graph`): `ser` builds one from a
//! value of Rust, `de` and `reader` read one, and `stored` turns it into bytes and back, as plain
//! JSON (`json`) or as JSON with references (`flat`). So a type is compiled once for both codecs.
//! In pages and workers, `from_js` and `to_js` do the same for a `JsValue`.
//!
//! Stored bytes may come from anybody who can write to the cluster. Parsing takes time and memory
//! in proportion to their length; reading is limited in depth and by a budget for what shared
//! references and sparse arrays expand to.

mod date;
mod de;
mod error;
mod flat;
mod float;
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
mod from_js;
mod graph;
mod json;
mod reader;
mod ser;
mod stored;
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
mod to_js;
mod wrappers;

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use error::ValueError;
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
pub(super) use from_js::encode_js;
use graph::Budget;
use reader::{Reader, Source};
use ser::Builder;
pub use stored::Codec;
pub(super) use stored::Encoded;
#[cfg(all(target_arch = "wasm32", target_os = "unknown"))]
pub(super) use to_js::decode_js;
pub use wrappers::{JsBytes, JsDate, JsMap, JsSet};

/// Returns what nodes store for a value.
pub(super) fn encode<T: Serialize + ?Sized>(
    codec: Codec,
    value: &T,
) -> Result<Encoded, ValueError> {
    let mut builder = Builder::new(codec == Codec::Json);
    let root = value.serialize(&mut builder)?;
    builder.checked(root)?;
    stored::write(codec, builder.graph, root)
}

/// Returns the value of what nodes store.
pub(super) fn decode<T: DeserializeOwned>(
    codec: Codec,
    encoded: &Encoded,
) -> Result<T, ValueError> {
    let (graph, root) = stored::read(codec, encoded)?;
    let budget = Budget::for_stored(encoded.bytes.len());
    T::deserialize(Reader::new(&Source { graph, budget, is_json: codec == Codec::Json }, root))
}

/// Whether a value is valid in the codec and does not fit `T`. Any other that cannot be read may be
/// of a newer version or of a client with another codec.
pub(super) fn is_outdated<T: DeserializeOwned>(codec: Codec, encoded: &Encoded) -> bool {
    decode::<T>(codec, encoded).is_err() && stored::read(codec, encoded).is_ok()
}

#[cfg(test)]
mod tests;
