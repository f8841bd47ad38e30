//! Connections: RESP over TCP and over `WebSockets`.

mod message_stream;
pub(crate) mod misdirected;
pub(crate) mod session;
pub(crate) mod tcp;
pub(crate) mod websocket;
