//! Redis, Valkey or NATS as the backend of a client.

use super::backend::Backend;
use super::builder::ClientBuilder;
use super::error::ClientError;

/// Returns the backend for the engine at `url`, which connects when it is first used.
pub(super) fn open(_url: &str, _options: &ClientBuilder) -> Result<Box<dyn Backend>, ClientError> {
    Err(ClientError::Unsupported("this client has no engines; give nodes".into()))
}
