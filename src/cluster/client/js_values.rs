//! Reads and writes of values of JavaScript, in pages and workers.

use wasm_bindgen::JsValue;

use super::error::ClientError;
use super::handle::Client;
use super::value::{decode_js, encode_js};

impl Client {
    /// Returns the value of a key as `DistributedCache` of the npm package does: with its `Date`s,
    /// `Map`s, `Set`s, `BigInt`s, typed arrays, shared references and cycles.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub async fn get_js(&self, key: &str) -> Result<Option<JsValue>, ClientError> {
        let Some(encoded) = self.read(key).await? else { return Ok(None) };
        let value = decode_js(self.inner.codec, &encoded);
        value.map(Some).map_err(|error| ClientError::Value { key: key.into(), error })
    }

    /// Stores a value of JavaScript for the client's TTL, as `DistributedCache` does.
    ///
    /// # Errors
    /// As [`set`](Self::set). [`ClientError::Value`] if the value is `undefined`, or holds what
    /// would be read as something else: a function, a symbol, a regular expression, or an instance
    /// of a class that the codec does not have.
    pub async fn set_js(&self, key: &str, value: &JsValue) -> Result<(), ClientError> {
        let encoded = encode_js(self.inner.codec, value)
            .map_err(|error| ClientError::Value { key: key.into(), error })?;
        self.write(key, encoded, self.ttl).await
    }
}
