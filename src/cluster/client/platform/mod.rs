//! The tasks, time, randomness and connections of a client's platform.
//!
//! `tokio/` and `web/` offer the same items:
//!
//! | item | contract |
//! |---|---|
//! | `spawn(task) -> Result<(), ClientError>` | runs a future to its end; polls it later, not now |
//! | `now() -> Now` | both clocks |
//! | `random() -> u64` | bits that no other client has |
//! | `is_browser() -> bool` | whether failed sockets may delay all other sockets of the program |
//! | `warn(text)` | writes a line for the operator |
//! | `Alarm` | `Default`; `poll_until(end, context)` is ready from `end` on, by the clock |
//! | `Port` | a port of the application: `Clone`, `Debug`, `PartialEq`, `Send` and `Sync` |
//! | `Connector` | `Send` and `Sync`; `new(roots)`, and `open(endpoint, token)` |
//!
//! `open` has no timeout: its future is dropped if it takes too long.

cfg_select! {
    all(target_arch = "wasm32", target_os = "unknown") => {
        mod web;
        pub(super) use self::web::*;
    }
    _ => {
        mod tokio;
        pub(super) use self::tokio::*;
    }
}

use core::future::poll_fn;
use core::task::{Context, Poll};
use core::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use futures::channel::oneshot;

use super::ClientError;
use crate::local::future::MaybeSend;

/// An open connection to a node. It does not read frames. Dropping it closes it.
pub(super) trait Connection: MaybeSend {
    /// Whether replies come in the order of all frames, as [`Received::Bytes`]. Otherwise each
    /// frame has a [`Received::Answer`].
    fn is_ordered(&self) -> bool {
        true
    }

    /// Is ready when another frame may be sent. Until then frames wait in the client.
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>>;

    /// Sends a frame, after [`poll_ready`](Self::poll_ready).
    fn send(&mut self, frame: Vec<u8>) -> Result<(), LinkFailure>;

    /// Is ready when all frames have left this program.
    fn poll_flush(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        Poll::Ready(Ok(()))
    }

    /// Returns the next data. After a failure it is not called again.
    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Result<Received, LinkFailure>>;

    /// Abandons a frame that no call waits for any more. Its answer will not be delivered.
    fn abandon(&mut self, _frame: u32) {}
}

/// Data from a node.
pub(super) enum Received {
    /// A binary message, not empty.
    Bytes(Vec<u8>),
    /// The result of one frame.
    #[allow(dead_code, reason = "only fetch has answers")]
    Answer {
        /// The number of the frame: 0 for the first that was sent over this connection.
        frame: u32,
        /// One of the results in `src/cluster/coordinator/link.rs`, such as `ANSWERED`.
        status: u32,
        /// The replies, if the frame was answered.
        bytes: Vec<u8>,
        /// Why it was not answered, if that is known.
        reason: Option<String>,
        /// Whether the response was a 503 without `Retry-After`, which nodes do not send.
        is_from_proxy: bool,
    },
}

/// Why a connection has ended, or could not be opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum LinkFailure {
    /// The node refuses the token.
    Auth,
    /// Anything else, with the cause and the remedy if they are known. The text has no secret.
    Lost(Option<String>),
}

/// Returns a failure with this reason.
pub(super) fn lost(reason: impl Into<String>) -> LinkFailure {
    LinkFailure::Lost(Some(reason.into()))
}

/// Lets other tasks run. Tokio's `yield_now` is not available in browsers.
pub(super) async fn yield_now() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if core::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Waits for a time. The timer is in a task, so that this future is `Send` in browsers, too.
pub(super) async fn pause(span: Duration) -> Result<(), ClientError> {
    let ((sender, ended), end) = (oneshot::channel::<()>(), now().instant + span);
    spawn(async move {
        let mut alarm = Alarm::default();
        poll_fn(|context| alarm.poll_until(end, context)).await;
        drop(sender);
    })?;
    let _ = ended.await;
    Ok(())
}

/// The subprotocol of a WebSocket. The token is a second one ([`bearer_protocol`]).
pub(super) const PROTOCOL: &str = "tidecache.resp3.v1";

/// The longest message or answer: a frame may ask for many values of a megabyte each.
pub(super) const ANSWER_BYTES_MAX: usize = 1 << 26;

/// Why a node answers with the status 429.
pub(super) const LOCKED_OUT: &str =
    "too many wrong tokens came from this address; wait ten seconds";

/// The reason for a 503 without `Retry-After`.
pub(super) const PROXY_ANSWERED: &str = "the status is 503 without Retry-After, so a proxy may \
    have answered for a node that is down; check that the node runs";

/// Returns the subprotocol that carries a token. A browser's socket has no headers, and a URL would
/// end up in logs.
pub(super) fn bearer_protocol(token: &str) -> String {
    format!("bearer.{}", BASE64URL_NOPAD.encode(token.as_bytes()))
}
