//! Redis, Valkey or NATS as the backend of a client.

#[cfg(all(
    any(feature = "redis", feature = "nats"),
    not(all(target_arch = "wasm32", target_os = "unknown"))
))]
mod tokio;

use super::backend::Backend;
use super::error::ClientError;
use super::options::Options;

/// Returns the backend for the engine at `url`, which connects when it is first used.
#[allow(unused_variables, reason = "without an engine there are no options to read")]
pub(super) fn open(url: &str, options: &Options) -> Result<Box<dyn Backend>, ClientError> {
    #[cfg(all(
        any(feature = "redis", feature = "nats"),
        not(all(target_arch = "wasm32", target_os = "unknown"))
    ))]
    if let Some(backend) = tokio::open(url, options)? {
        return Ok(backend);
    }
    if cfg!(all(target_arch = "wasm32", target_os = "unknown")) {
        return Err(ClientError::Unsupported(
            "pages and workers cannot connect to an engine; give nodes".into(),
        ));
    }
    let is_nats = ["nats", "tls"].iter().any(|scheme| url.trim().starts_with(scheme));
    let feature = if is_nats { "nats" } else { "redis" };
    Err(ClientError::Unsupported(format!(
        "this engine needs the feature `{feature}`; run cargo add tidecache --features {feature}"
    )))
}
