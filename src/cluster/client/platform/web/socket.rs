//! Frames over a WebSocket.

use core::future::poll_fn;
use core::task::{Context, Poll, ready};
use core::time::Duration;

use js_sys::{Array, Uint8Array};
use wasm_bindgen::JsValue;
use web_sys::{BinaryType, WebSocket};

use super::{Alarm, Events, instant, not_connected, property, received};
use crate::cluster::client::platform::{
    Connection, LinkFailure, PROTOCOL, Received, bearer_protocol, lost,
};
use crate::time::Instant;

/// The close code of a server that rejects the token.
const POLICY_VIOLATION: u16 = 1008;

/// Frames wait in the client while the socket has more unsent bytes than this.
const BUFFERED_BYTES_MAX: u32 = 1 << 20;

/// The polling interval for a full socket. There is no event for a drained buffer.
const DRAIN_INTERVAL: Duration = Duration::from_millis(4);

/// How long a socket that was dropped may go on connecting.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);

/// A WebSocket to a node.
pub(super) struct Socket {
    inner: WebSocket,
    events: Events,
    drain: Alarm,
    created: Instant,
}

impl Socket {
    /// Connects, and waits until the socket is open.
    pub(super) async fn open(url: &str, token: Option<&str>) -> Result<Self, LinkFailure> {
        let protocols = Array::of1(&PROTOCOL.into());
        if let Some(token) = token {
            protocols.push(&bearer_protocol(token).into());
        }
        let inner = WebSocket::new_with_str_sequence(url, &protocols).map_err(|e| refused(&e))?;
        inner.set_binary_type(BinaryType::Arraybuffer);
        let events = Events::listen(&inner, &["open", "message", "error", "close"]);
        let socket = Self { inner, events, drain: Alarm::default(), created: instant() };
        let event = poll_fn(|context| socket.events.queue.poll_next(context)).await;
        if event.type_() == "open" { Ok(socket) } else { Err(not_connected(url)) }
    }
}

impl Connection for Socket {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        while self.inner.buffered_amount() > BUFFERED_BYTES_MAX {
            ready!(self.drain.poll_until(instant() + DRAIN_INTERVAL, context));
        }
        Poll::Ready(Ok(()))
    }

    fn send(&mut self, frame: Vec<u8>) -> Result<(), LinkFailure> {
        // Copies the frame, because `send` refuses a view of shared memory.
        let bytes = Uint8Array::from(frame.as_slice());
        self.inner.send_with_js_u8_array(&bytes).map_err(|_| LinkFailure::Lost(None))
    }

    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Result<Received, LinkFailure>> {
        let event = ready!(self.events.queue.poll_next(context));
        Poll::Ready(if event.type_() == "message" {
            received(&property(&event, "data"))
        } else if property(&event, "code") == POLICY_VIOLATION {
            Err(LinkFailure::Auth)
        } else {
            Err(LinkFailure::Lost(None))
        })
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let socket = self.inner.clone();
        if socket.ready_state() != WebSocket::CONNECTING {
            // The browser sends what is buffered first.
            _ = socket.close();
            return;
        }
        // A browser logs an error if a socket is closed before it is open.
        let events = Events::listen(&socket, &["open", "error", "close"]);
        let (mut alarm, end) = (Alarm::default(), self.created + HANDSHAKE_MAX);
        wasm_bindgen_futures::spawn_local(poll_fn(move |context| {
            if events.queue.poll_next(context).is_pending() {
                ready!(alarm.poll_until(end, context));
            }
            _ = socket.close();
            Poll::Ready(())
        }));
    }
}

/// Returns why the constructor has thrown. Its message may quote the URL, so it is not passed on.
fn refused(error: &JsValue) -> LinkFailure {
    lost(match property(error, "name").as_string().as_deref() {
        Some("SecurityError") => {
            "the browser forbids this socket; a page from https needs a node at wss, and its \
             Content-Security-Policy must allow the address"
        }
        Some("ReferenceError") => "this runtime has no WebSocket; use an address with http",
        _ => "the browser does not accept this address for a WebSocket",
    })
}
