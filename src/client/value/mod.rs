//! Values as bytes.

use core::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A value as nodes store it.
#[derive(Clone)]
pub(super) struct Encoded {
    pub(super) bytes: Vec<u8>,
    pub(super) flags: u32,
}

/// How values are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Codec {
    /// JSON in UTF-8, as `jsonCodec` of the npm package writes it.
    #[default]
    Json,
}

/// Why a value cannot be encoded or decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueError(&'static str);

impl fmt::Display for ValueError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0)
    }
}

pub(super) fn encode<T: Serialize + ?Sized>(_: Codec, value: &T) -> Result<Encoded, ValueError> {
    let bytes = serde_json::to_vec(value).map_err(|_| ValueError("cannot be written as JSON"))?;
    Ok(Encoded { bytes, flags: 255 })
}

pub(super) fn decode<T: DeserializeOwned>(_: Codec, encoded: &Encoded) -> Result<T, ValueError> {
    serde_json::from_slice(&encoded.bytes).map_err(|_| ValueError("is not JSON of this type"))
}
