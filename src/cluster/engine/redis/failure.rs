//! The results of commands.

use redis::RedisError;
use tokio::time::error::Elapsed;

/// Why a command has failed.
#[derive(Clone)]
pub(crate) struct RedisFailure {
    /// The first word of a server's error.
    pub(crate) code: Option<String>,
    pub(crate) text: String,
    /// Whether the connection is lost.
    pub(crate) is_lost: bool,
    /// The server of a cluster that has the key instead.
    pub(super) redirection: Option<Server>,
}

/// The result of a command.
pub(crate) type RedisResult<T> = Result<T, RedisFailure>;

impl RedisFailure {
    pub(crate) fn of(text: impl Into<String>) -> Self {
        Self { code: None, text: text.into(), is_lost: false, redirection: None }
    }

    pub(super) fn lost(text: &str) -> Self {
        Self { is_lost: true, ..Self::of(text) }
    }
}

impl From<Elapsed> for RedisFailure {
    fn from(_: Elapsed) -> Self {
        Self::lost("no answer")
    }
}

impl From<RedisError> for RedisFailure {
    fn from(error: RedisError) -> Self {
        let is_lost = error.is_io_error()
            || error.is_connection_dropped()
            || error.is_timeout()
            // The server is not the master, or not ready.
            || matches!(error.code(), Some("READONLY" | "LOADING" | "MASTERDOWN"));
        let redirection = error.redirect_node().and_then(|(server, _)| {
            let (host, port) = server.rsplit_once(':')?;
            Some((host.into(), port.parse().ok()?))
        });
        Self { code: error.code().map(Into::into), text: error.to_string(), is_lost, redirection }
    }
}

/// Host and port of a server.
pub(crate) type Server = (String, u16);
