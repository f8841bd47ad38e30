//! Answers HTTP clients that were given an address for another protocol.
//!
//! Each client gets the reason in a form that it displays: `tidecache/cluster` as the first reply
//! over a WebSocket or `/v1/frames`, other clients as text. The request is never executed, since a
//! web page may have made a browser send it. The answers are fixed bytes, so this connection needs
//! no HTTP or WebSocket library.

use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

/// The error for an HTTP request to the port for Redis clients.
const NOT_HTTP: &str = "-ERR Protocol error: this is not an HTTP port but that of Redis clients, \
    the setting listen; use the address of the setting ws or http\r\n";

/// Returns the response to an HTTP request at the port for Redis clients; `None` if `input` does
/// not begin with one. In RESP, three words such as `GET / HTTP/1.1` are no valid command.
pub(crate) fn response(input: &[u8]) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(input).ok()?;
    let (line, headers) = text.split_once("\r\n")?;
    if !line.ends_with(" HTTP/1.1") && !line.ends_with(" HTTP/1.0") {
        return None;
    }
    let header = |name: &str| {
        let mut lines = headers.lines().filter_map(|line| line.split_once(':'));
        let found = lines.find(|(it, _)| it.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.trim())
    };
    if let Some(key) = header("sec-websocket-key").filter(|_| line.starts_with("GET ")) {
        let accept = derive_accept_key(key.as_bytes());
        let head = format!(
            "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
             sec-websocket-accept: {accept}\r\nsec-websocket-protocol: tidecache.resp3.v1\r\n\r\n"
        );
        return Some([head.as_bytes(), &frames(NOT_HTTP)].concat());
    }
    // Errors of commands have the status 200.
    let is_frame = line.starts_with("POST /v1/frames ");
    let status = if is_frame { "200 OK" } else { "400 Bad Request" };
    let kind = if is_frame { "application/vnd.tidecache.resp3" } else { "text/plain" };
    let length = NOT_HTTP.len();
    Some(
        format!(
            "HTTP/1.1 {status}\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n\
             cache-control: no-store\r\nconnection: close\r\n\r\n{NOT_HTTP}"
        )
        .into(),
    )
}

/// Returns the frames of a WebSocket that is closed after one message.
pub(crate) fn frames(message: &str) -> Vec<u8> {
    let [.., high, low] = message.len().to_be_bytes();
    // A binary message with a length of 16 bits, and a close frame with the code 1002.
    [&[0x82, 126, high, low], message.as_bytes(), &[0x88, 2, 0x03, 0xea]].concat()
}
