//! Accepting connections.
//!
//! The first thread hands them to all threads in turn. With `SO_REUSEPORT` they would be spread
//! unevenly, and a second node could be started at the same address unnoticed.

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep_until};

use crate::node::log::Level;
use crate::node::shards::peers::Shards;
use crate::node::shards::shared::OpenSocket;
use crate::node::shards::worker::Worker;

/// Opens a listener at `HOST:PORT`.
pub(crate) async fn bind(address: &str) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?;
    // After a restart all clients connect at once, more than the default of 128.
    SockRef::from(&listener).listen(BACKLOG)?;
    Ok(listener)
}

/// Accepts connections forever and distributes them to the threads. If there are too many, the peer
/// is sent `refusal`.
pub(crate) async fn accept(
    worker: Rc<Worker>,
    listener: TcpListener,
    refusal: &'static [u8],
    serve: impl Fn(&Rc<Worker>, TcpStream, SocketAddr, OpenSocket) + Clone + Send + 'static,
) {
    loop {
        let (mut stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // Usually there are too many open files. Try again when some are closed.
                worker.log.line(Level::Warn, "accept", &[("error", error.to_string().into())]);
                sleep_until(Instant::now() + ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Some(socket) = worker.shared.admit() else {
            worker.log.line(Level::Debug, "turned-away", &[("from", from.to_string().into())]);
            // A new socket has space for one line.
            let _ = stream.try_write(refusal);
            let _ = stream.shutdown().await;
            continue;
        };
        if prepare(&stream).is_err() {
            continue;
        }
        let Some(other) = worker.shards.as_ref().and_then(Shards::next_thread) else {
            serve(&worker, stream, from, socket);
            continue;
        };
        // The stream must be registered with the other thread's runtime.
        let Ok(stream) = stream.into_std() else { continue };
        let serve = serve.clone();
        other.run(move |worker| {
            if let Ok(stream) = TcpStream::from_std(stream) {
                serve(worker, stream, from, socket);
            }
        });
    }
}

/// Detects peers that are gone or do not read.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(SILENCE).with_interval(PROBES);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(SILENCE))?;
    Ok(())
}

const BACKLOG: i32 = 1024;
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// After this time without data the peer is probed; after this time without acknowledgement it is
/// disconnected.
const SILENCE: Duration = Duration::from_secs(60);
const PROBES: Duration = Duration::from_secs(10);
