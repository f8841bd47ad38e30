//! Sockets: listeners, RESP over TCP, `WebSockets` and TLS.

pub(crate) mod misdirected;
pub(crate) mod session;
pub(crate) mod tcp;
pub(crate) mod websocket;
