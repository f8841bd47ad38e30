//! A TCP relay in front of a node. With it, a test can make the node unresponsive, or replace the
//! node at the same address.

use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::Node;

pub(crate) struct Relay {
    pub(crate) url: String,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// The node's address. If it is `None`, connections are accepted but never read.
    target: Mutex<Option<String>>,
    accepted: AtomicUsize,
    /// The first `silenced` connections no longer forward any data.
    silenced: AtomicUsize,
}

impl Relay {
    /// Starts a relay that accepts connections but forwards nothing. It stops with the runtime.
    pub(crate) async fn silent() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ws://{}", listener.local_addr().unwrap());
        let shared = Arc::<Shared>::default();
        let known = Arc::clone(&shared);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let target = known.target.lock().unwrap().clone();
                let (number, known) = (known.accepted.fetch_add(1, SeqCst), Arc::clone(&known));
                let mut passing = Box::pin(pass(stream, target));
                tokio::spawn(poll_fn(move |context| {
                    if number < known.silenced.load(SeqCst) {
                        return Poll::Pending;
                    }
                    passing.as_mut().poll(context)
                }));
            }
        });
        Self { url, shared }
    }

    pub(crate) async fn to(node: &Node) -> Self {
        let relay = Self::silent().await;
        relay.lead_to(node);
        relay
    }

    /// Forwards new connections to `node`.
    pub(crate) fn lead_to(&self, node: &Node) {
        *self.shared.target.lock().unwrap() = Some(node.address.clone());
    }

    /// Stops forwarding data on the existing connections, without closing them.
    pub(crate) fn silence(&self) {
        self.shared.silenced.store(self.accepted(), SeqCst);
    }

    /// Returns how many connections the relay has accepted.
    pub(crate) fn accepted(&self) -> usize {
        self.shared.accepted.load(SeqCst)
    }
}

/// Starts a proxy that passes only `path` on to a node, and redirects others. Returns `HOST:PORT`.
pub(crate) async fn route(path: &str, node: &Node) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (wanted, target) = (format!("GET {path} "), node.address.clone());
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut head = [0; 1024];
            if stream.peek(&mut head).await.is_ok() && head.starts_with(wanted.as_bytes()) {
                tokio::spawn(pass(stream, Some(target.clone())));
            } else if stream.read(&mut head).await.is_ok_and(|length| length > 0) {
                let _ = stream.write_all(b"HTTP/1.1 301 Moved\r\nContent-Length: 0\r\n\r\n").await;
            }
        }
    });
    address
}

async fn pass(mut client: TcpStream, target: Option<String>) {
    let Some(target) = target else { return std::future::pending().await };
    if let Ok(mut node) = TcpStream::connect(target).await {
        let _ = (client.set_nodelay(true), node.set_nodelay(true));
        let _ = tokio::io::copy_bidirectional(&mut client, &mut node).await;
    }
}
