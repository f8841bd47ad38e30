//! The token with which a client logs in at nodes.

use std::sync::Arc;

use super::error::ClientError;
use super::platform::LinkFailure;
use crate::local::future::BoxFuture;

/// A token, or a function that returns one for each connection. It has no `Debug`.
#[derive(Clone, Default)]
pub(super) enum Token {
    #[default]
    None,
    Fixed(String),
    Asked(Arc<dyn Fn() -> BoxFuture<Option<String>> + Send + Sync>),
}

impl Token {
    /// Checks that a fixed token can be sent.
    pub(super) fn check(&self) -> Result<(), ClientError> {
        match self {
            Self::Fixed(token) if plain(token).is_none() => Err(ClientError::invalid(
                "the token is empty, or not printable ASCII without spaces; give one of the \
                 nodes' tokens, or none",
            )),
            _ => Ok(()),
        }
    }

    /// Returns the token for a new connection.
    pub(super) async fn ask(&self) -> Result<Option<String>, LinkFailure> {
        let token = match self {
            Self::None => return Ok(None),
            Self::Fixed(token) => Some(token.clone()),
            Self::Asked(ask) => ask().await,
        };
        let failure = || LinkFailure::Lost(Some(NO_TOKEN.into()));
        token.as_deref().and_then(plain).map(|token| Some(token.into())).ok_or_else(failure)
    }
}

/// The function's own error is not shown: it may quote a secret.
const NO_TOKEN: &str = "the function of token_with failed, or returned no printable ASCII";

/// Returns a token without the white space around it, such as the line end of a file; `None` if it
/// cannot stand in a header.
fn plain(token: &str) -> Option<&str> {
    let token = token.trim_start_matches('\u{feff}').trim_ascii();
    (!token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic())).then_some(token)
}
