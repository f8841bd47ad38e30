//! The options of a client, their defaults, and the checks of durations and tokens.

use core::time::Duration;
use std::sync::Arc;

use super::address::{NodeAddress, TokenTarget};
use super::error::ClientError;
use super::platform::{LinkFailure, lost};
use super::value::Codec;
use crate::cluster::{Consistency, ReadRepair};
use crate::local::future::BoxFuture;

/// The options as they were given. They contain secrets, so the type does not implement `Debug`.
#[derive(Clone)]
pub(super) struct Options {
    pub(super) nodes: Vec<NodeAddress>,
    pub(super) engine: Option<String>,
    pub(super) prefix: Option<String>,
    pub(super) sentinel_password: Option<String>,
    pub(super) epoch: u64,
    pub(super) replicas: Option<u32>,
    pub(super) read_quorum: Option<u32>,
    pub(super) write_quorum: Option<u32>,
    pub(super) read_repair: ReadRepair,
    pub(super) hedge: bool,
    pub(super) token: Token,
    /// Files in PEM.
    pub(super) root_certificates: Vec<Vec<u8>>,
    pub(super) near: u32,
    pub(super) codec: Codec,
    pub(super) consistency: Consistency,
    pub(super) default_ttl: Duration,
    pub(super) stale_while_revalidate: Duration,
    pub(super) stale_if_error: Duration,
    pub(super) reserved_prefix: String,
    pub(super) max_ttl: Duration,
    pub(super) timeout: Duration,
    pub(super) loads_when_unavailable: bool,
    pub(super) lost_after: Option<Duration>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            nodes: Vec::new(),
            engine: None,
            prefix: None,
            sentinel_password: None,
            epoch: 1,
            replicas: None,
            read_quorum: None,
            write_quorum: None,
            read_repair: ReadRepair::Blocking,
            hedge: true,
            token: Token::None,
            root_certificates: Vec::new(),
            near: 0,
            codec: Codec::default(),
            consistency: Consistency::Quorum,
            default_ttl: Duration::from_mins(5),
            stale_while_revalidate: Duration::ZERO,
            stale_if_error: Duration::ZERO,
            reserved_prefix: String::new(),
            max_ttl: Duration::from_hours(24),
            timeout: Duration::from_secs(1),
            loads_when_unavailable: false,
            lost_after: None,
        }
    }
}

/// The highest `max_ttl`, so that no deadline overflows: a hundred years.
pub(super) const TTL_MAX: Duration = Duration::from_hours(100 * 365 * 24);

/// The longest timeout, so that no deadline overflows.
const TIMEOUT_MAX: Duration = Duration::from_hours(24);

/// Rounds a TTL up to whole milliseconds, the unit of nodes and engines.
pub(super) fn whole_ttl(ttl: Duration) -> Result<Duration, ClientError> {
    if ttl.is_zero() {
        return Err(ClientError::invalid("the TTL is zero; pass a longer one, or call delete"));
    }
    Ok(rounded_up(ttl))
}

/// Returns a timeout in whole milliseconds.
pub(super) fn whole_timeout(timeout: Duration) -> Result<Duration, ClientError> {
    if timeout.is_zero() || timeout > TIMEOUT_MAX {
        return Err(ClientError::invalid("the timeout is zero or over 24 h; set one like 1 s"));
    }
    Ok(rounded_up(timeout))
}

/// Rounds a duration up to whole milliseconds.
pub(super) fn rounded_up(span: Duration) -> Duration {
    let millis = u64::from(span.subsec_nanos().div_ceil(1_000_000));
    Duration::from_millis(span.as_secs().saturating_mul(1000).saturating_add(millis))
}

/// A token, or a function that returns one for each connection. It has no `Debug`.
#[derive(Clone, Default)]
pub(super) enum Token {
    #[default]
    None,
    Fixed(String),
    Asked(Arc<dyn Fn(TokenTarget) -> BoxFuture<Option<String>> + Send + Sync>),
}

impl Token {
    /// Checks that a fixed token can be sent.
    pub(super) fn check(&self) -> Result<(), ClientError> {
        match self {
            Self::Fixed(token) if plain(token).is_none() => Err(ClientError::invalid(
                "the token is empty, or not printable ASCII without spaces; pass one of the \
                 nodes' tokens, or none",
            )),
            _ => Ok(()),
        }
    }

    /// Returns the token for a new connection.
    pub(super) async fn ask(&self, target: &TokenTarget) -> Result<Option<String>, LinkFailure> {
        let token = match self {
            Self::None => return Ok(None),
            Self::Fixed(token) => Some(token.clone()),
            Self::Asked(ask) => ask(target.clone()).await,
        };
        token
            .as_deref()
            .and_then(plain)
            .map(|token| Some(token.into()))
            .ok_or_else(|| lost(NO_TOKEN))
    }
}

/// The function's own error is not shown: it may quote a secret.
const NO_TOKEN: &str =
    "the token_for or token_with function failed, or returned no printable ASCII";

/// Returns a token without the white space around it, such as the line end of a file; `None` if it
/// is not valid in a header.
fn plain(token: &str) -> Option<&str> {
    let token = token.trim_start_matches('\u{feff}').trim_ascii();
    (!token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic())).then_some(token)
}
