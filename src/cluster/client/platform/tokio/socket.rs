//! Frames over a WebSocket of tungstenite.

use core::task::{Context, Poll, ready};
use core::time::Duration;
use std::io;

use futures::stream::FuturesUnordered;
use futures::{SinkExt, StreamExt};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::http::uri::{Authority, Uri};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{ClientRequestBuilder, Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use super::tls::Tls;
use crate::cluster::client::address::Endpoint;
use crate::cluster::client::error::ClientError;
use crate::cluster::client::platform::{
    ANSWER_BYTES_MAX, Connection, LOCKED_OUT, LinkFailure, PROTOCOL, Received, bearer_protocol,
};

/// Opens connections to nodes.
pub(in crate::cluster::client) struct Connector(Tls);

/// Returns what opens connections. It trusts these certificates in PEM beside the system's.
pub(in crate::cluster::client) fn connector(roots: &[Vec<u8>]) -> Result<Connector, ClientError> {
    Tls::new(roots).map(Connector)
}

impl Connector {
    /// Opens a WebSocket, also for a URL of HTTP: nodes have both at one address.
    pub(in crate::cluster::client) async fn open(
        &self,
        endpoint: &Endpoint,
        token: Option<&str>,
    ) -> Result<Box<dyn Connection>, LinkFailure> {
        let url = match endpoint {
            Endpoint::Socket(url) => url.clone(),
            Endpoint::Http(url) => url.replacen("http", "ws", 1),
            Endpoint::Port(port) => match *port {},
        };
        let uri: Uri = url.parse().map_err(|_| lost("its URL is invalid"))?;
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let (is_tls, port) = (uri.scheme_str() == Some("wss"), uri.port_u16().unwrap_or_default());
        let stream = connect(&host, port).await;
        let stream =
            stream.map_err(|error| lost(format!("{error}; see that it runs at this address")))?;
        tune(&stream);
        // Browsers leave the default port out of `Host`, and proxies may compare it as text.
        let is_default = port == if is_tls { 443 } else { 80 };
        let authority = uri.authority().map_or("", Authority::as_str);
        let plain = url.replacen(authority, uri.host().unwrap_or_default(), 1).parse();
        let uri = if is_default { plain.unwrap_or(uri) } else { uri };
        let mut request = ClientRequestBuilder::new(uri).with_sub_protocol(PROTOCOL);
        if let Some(token) = token {
            request = request.with_sub_protocol(bearer_protocol(token));
        }
        if is_tls {
            upgrade(request, self.0.connect(&host, stream).await.map_err(lost)?).await
        } else {
            upgrade(request, stream).await
        }
    }
}

/// Connects to the first address of a host that answers. One that is silent does not keep the
/// others waiting for long (RFC 8305).
async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let mut addresses = lookup_host((host, port)).await?;
    let mut attempts = FuturesUnordered::new();
    let mut failure = io::Error::other("its name has no address");
    loop {
        attempts.extend(addresses.next().map(TcpStream::connect));
        match timeout(NEXT_ADDRESS_AFTER, attempts.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => failure = error,
            Ok(None) => return Err(failure),
            Err(_) => {}
        }
    }
}

const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(250);

/// Sends without delay, and has the system notice a peer that is gone without a word. A connection
/// works without these settings, so failures are ignored.
fn tune(stream: &TcpStream) {
    let _ = stream.set_nodelay(true);
    let socket = SockRef::from(stream);
    let _ = socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(SILENCE));
    #[cfg(any(target_os = "linux", target_os = "android"))]
    let _ = socket.set_tcp_user_timeout(Some(SILENCE));
}

const SILENCE: Duration = Duration::from_secs(15);

async fn upgrade<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    request: ClientRequestBuilder,
    stream: S,
) -> Result<Box<dyn Connection>, LinkFailure> {
    let config = WebSocketConfig::default()
        .max_message_size(Some(ANSWER_BYTES_MAX))
        .max_frame_size(Some(ANSWER_BYTES_MAX))
        // tungstenite fills this many bytes with zeros before each read.
        .read_buffer_size(16 << 10);
    match client_async_with_config(request, stream, Some(config)).await {
        Ok((socket, _)) => Ok(Box::new(Socket(socket))),
        Err(Error::Http(response)) => Err(match response.status().as_u16() {
            401 | 403 => LinkFailure::Auth,
            429 => lost(LOCKED_OUT),
            status => lost(format!("it answers with the status {status}; {NO_NODE}")),
        }),
        // The library's text might quote the request, with the token.
        Err(_) => Err(lost(format!("it opens no WebSocket; {NO_NODE}"))),
    }
}

const NO_NODE: &str = "give the address of the node's --ws, with wss if it has TLS";

struct Socket<S>(WebSocketStream<S>);

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Connection for Socket<S> {
    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        self.0.poll_ready_unpin(context).map_err(broken)
    }

    fn send(&mut self, frame: Vec<u8>) -> Result<(), LinkFailure> {
        self.0.start_send_unpin(Message::binary(frame)).map_err(broken)
    }

    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        self.0.poll_flush_unpin(context).map_err(broken)
    }

    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Result<Received, LinkFailure>> {
        loop {
            return Poll::Ready(match ready!(self.0.poll_next_unpin(context)) {
                Some(Ok(Message::Binary(bytes))) if !bytes.is_empty() => {
                    Ok(Received::Bytes(bytes.into()))
                }
                // The library answers pings.
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                Some(Ok(Message::Close(Some(frame)))) if frame.code == CloseCode::Policy => {
                    Err(LinkFailure::Auth)
                }
                _ => Err(LinkFailure::Lost(None)),
            });
        }
    }
}

fn lost(reason: impl Into<String>) -> LinkFailure {
    LinkFailure::Lost(Some(reason.into()))
}

fn broken(_: Error) -> LinkFailure {
    LinkFailure::Lost(None)
}
