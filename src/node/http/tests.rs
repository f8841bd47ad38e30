//! The limits of a connection, each exceeded by a client in memory. Time is virtual.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, timeout};

use super::*;
use crate::node::config::sources::config_of;
use crate::node::shards::shared::SharedState;

/// Runs a test as the client of a connection whose buffers hold `room` bytes.
fn with_client(room: usize, work: impl AsyncFnOnce(DuplexStream)) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().expect("it needs no system");
    LocalSet::new().block_on(&runtime, async {
        let shared = SharedState::new(config_of(&[])).expect("the system has random bytes");
        let worker = Worker::new(shared, None, None);
        let (client, server) = duplex(room);
        let routes = Routes { has_frames: true, has_api: true };
        spawn_local(serve(worker, server, IpAddr::from([127, 0, 0, 1]), routes));
        let ended = timeout(Duration::from_secs(600), work(client)).await;
        ended.expect("the server ends the connection");
    });
}

/// Sends `request`, and returns the response and the seconds until the server has closed.
fn exchange(request: &str) -> (String, u64) {
    let (mut response, mut seconds) = (Vec::new(), 0);
    with_client(1 << 20, async |mut client| {
        let sent = Instant::now();
        client.write_all(request.as_bytes()).await.expect("the server reads");
        client.read_to_end(&mut response).await.expect("the server closes");
        seconds = sent.elapsed().as_secs();
    });
    (String::from_utf8_lossy(&response).into(), seconds)
}

/// Returns the status for a request with `headers` and two more.
fn status_with(headers: &str) -> String {
    let request = format!("GET /healthz HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{headers}\r\n");
    exchange(&request).0[9..12].into()
}

#[test]
fn a_request_has_at_most_64_headers() {
    assert_eq!(status_with(&"x: y\r\n".repeat(62)), "200");
    assert_eq!(status_with(&"x: y\r\n".repeat(63)), "431");
}

#[test]
fn headers_far_above_16_kib_are_refused() {
    assert_eq!(status_with(&format!("x: {}\r\n", "y".repeat(16_000))), "200");
    // Hyper checks the limit between reads, and one read may go beyond it.
    assert_eq!(status_with(&format!("x: {}\r\n", "y".repeat(40_000))), "431");
}

#[test]
fn the_headers_of_a_request_have_five_seconds_to_arrive() {
    assert_eq!(exchange("GET /healthz HTTP/1.1\r\nhost: a\r\n").1, 5);
}

#[test]
fn the_body_of_a_request_has_fifteen_seconds_to_arrive() {
    let (response, seconds) =
        exchange("PUT /v1/kv/k HTTP/1.1\r\nhost: a\r\ncontent-length: 2\r\n\r\nx");
    assert_eq!((&response[9..12], seconds), ("408", 15));
}

#[test]
fn a_pipeline_runs_no_command_after_4_mib_of_replies() {
    let mut commands = vec![json!(["SET", "k", "x".repeat(1 << 18)])];
    commands.extend(vec![json!(["GET", "k"]); 16]);
    commands.push(json!(["DEL", "k"]));
    let body = Value::from(commands).to_string();
    let length = body.len();
    let (response, _) = exchange(&format!(
        "POST /pipeline HTTP/1.1\r\nhost: a\r\ncontent-length: {length}\r\n\r\n{body}\
         HEAD /v1/kv/k HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n"
    ));
    let (_, end) = response.rsplit_once("xx\"},").expect("the values are returned");
    let error = "ERR the replies are longer than 4 MiB together; send fewer commands";
    assert!(end.starts_with(&format!("{{\"error\":\"{error}\"}}]HTTP/1.1 200 ")), "{end}");
}

/// Opens a WebSocket, and sends `commands` as one message.
async fn open_socket(client: &mut DuplexStream, commands: &str) {
    let request = "GET /v1/frames HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\n\
        upgrade: websocket\r\nsec-websocket-version: 13\r\n\
        sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
        sec-websocket-protocol: tidecache.resp3.v1\r\n\r\n";
    client.write_all(request.as_bytes()).await.expect("the server reads");
    let mut response = Vec::new();
    while !response.ends_with(b"\r\n\r\n") {
        response.push(client.read_u8().await.expect("the server answers"));
    }
    assert!(response.starts_with(b"HTTP/1.1 101 "));
    // A binary message of less than 126 bytes, with a mask of zeros.
    let header = [0x82, 0x80 | commands.len() as u8, 0, 0, 0, 0];
    client.write_all(&[&header, commands.as_bytes()].concat()).await.expect("the server reads");
}

#[test]
fn a_websocket_that_answers_no_ping_is_closed_after_a_minute() {
    with_client(1024, async |mut client| {
        open_socket(&mut client, "*1\r\n$4\r\nPING\r\n").await;
        let (opened, mut received) = (Instant::now(), Vec::new());
        client.read_to_end(&mut received).await.expect("the server closes");
        assert!((60..=61).contains(&opened.elapsed().as_secs()));
        assert!(received.ends_with(&[0x88, 2, 0x03, 0xe9]), "the close code is 1001");
    });
}

#[test]
fn a_websocket_that_reads_nothing_is_closed_after_ten_seconds() {
    with_client(16, async |mut client| {
        open_socket(&mut client, &"*1\r\n$4\r\nPING\r\n".repeat(8)).await;
        let sent = Instant::now();
        let error = client.write_all(&[0; 64]).await.expect_err("the connection is closed");
        assert_eq!(error.kind(), std::io::ErrorKind::BrokenPipe);
        // The close frame is not read either, and has one more second.
        assert_eq!(sent.elapsed().as_secs(), 10 + 1);
    });
}
