//! Connections: RESP over TCP and over `WebSockets`.

pub(crate) mod misdirected;
pub(crate) mod session;
pub(crate) mod tcp;
pub(crate) mod websocket;
