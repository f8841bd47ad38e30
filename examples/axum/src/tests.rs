//! Tests of the axum example over HTTP. Each test starts the server on a free port.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use tidecache::future::Cache;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::{App, routes};

async fn start() -> (SocketAddr, App) {
    let app = App { articles: Cache::new(100), database: Arc::default() };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    let server = axum::serve(listener, routes(app.clone()));
    tokio::spawn(async { server.await });
    (address, app)
}

/// Sends a request, and returns the status and the body of the response.
async fn ask(server: SocketAddr, method: &str, path: &str, body: &str) -> (u16, String) {
    let length = body.len();
    let request = format!(
        "{method} {path} HTTP/1.1\r\nhost: {server}\r\nconnection: close\r\n\
         content-length: {length}\r\n\r\n{body}"
    );
    let mut stream = TcpStream::connect(server).await.expect("it listens");
    stream.write_all(request.as_bytes()).await.expect("it reads");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.expect("it answers");
    let (head, body) = answer.split_once("\r\n\r\n").expect("HTTP");
    (head[9..12].parse().expect("a status"), body.to_string())
}

#[tokio::test]
async fn hundred_concurrent_requests_read_the_database_once() {
    let (server, app) = start().await;
    // Holding the lock blocks the database read until all requests have arrived.
    let articles = app.database.articles.lock().await;
    let requests: Vec<_> = (0..100)
        .map(|_| tokio::spawn(async move { ask(server, "GET", "/articles/1", "").await }))
        .collect();
    while app.articles.stats().misses < 100 {
        tokio::task::yield_now().await;
    }
    drop(articles);
    for request in requests {
        assert_eq!(request.await.expect("no panic"), (200, "Low tide at noon\n".to_string()));
    }
    assert_eq!(app.database.reads.load(Relaxed), 1);
    let stats = ask(server, "GET", "/stats", "").await;
    assert_eq!(stats, (200, "entries: 1, hits: 0, misses: 100\n".to_string()));
}

#[tokio::test]
async fn readers_get_what_was_written_last() {
    let (server, _) = start().await;
    assert_eq!(ask(server, "GET", "/articles/2", "").await.0, 404);
    assert_eq!(ask(server, "PUT", "/articles/2", "High tide").await.0, 204);
    assert_eq!(ask(server, "GET", "/articles/2", "").await, (200, "High tide".to_string()));
}

#[tokio::test]
async fn database_error_reaches_the_client_and_is_not_cached() {
    let (server, app) = start().await;
    app.database.is_down.store(true, Relaxed);
    let answer = ask(server, "GET", "/articles/1", "").await;
    assert_eq!(answer, (502, "the database does not answer\n".to_string()));
    assert_eq!(ask(server, "PUT", "/articles/1", "text").await.0, 502);
    app.database.is_down.store(false, Relaxed);
    assert_eq!(ask(server, "GET", "/articles/1", "").await.0, 200);
}
