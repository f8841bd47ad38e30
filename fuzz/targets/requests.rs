//! Fuzzes the HTTP server over a socket. No input causes a panic. Once the client has finished
//! sending, the server soon sends an HTTP response or closes the connection without one.
#![no_main]

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use tidecache::node::{self, CliAction};
use tidecache_fuzz::{commands, write_seeds};

/// The address of the server, which runs in a separate thread.
static ADDRESS: LazyLock<String> = LazyLock::new(|| {
    let free = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
    let address = free.expect("there is a free port").to_string();
    let flags = ["--ws", &address, "--http", &address, "--log", "error", "--max-entries", "1000"];
    let Ok(CliAction::Serve(config)) = node::parse(flags.map(Into::into)) else {
        panic!("the flags are right");
    };
    thread::spawn(|| node::run(*config).expect("it listens"));
    while TcpStream::connect(&address).is_err() {
        thread::yield_now();
    }
    address
});

fuzz_target!(init: write_seeds(seeds()), |bytes: &[u8]| {
    let mut stream = TcpStream::connect(&*ADDRESS).expect("it listens");
    stream.set_read_timeout(Some(Duration::from_secs(20))).expect("a time that is not zero");
    // The server may reject the request and close the connection before everything is written.
    let _ = stream.write_all(bytes).and_then(|()| stream.shutdown(Shutdown::Write));
    let mut answer = Vec::new();
    if let Err(error) = stream.read_to_end(&mut answer) {
        assert!(error.kind() != std::io::ErrorKind::WouldBlock, "it neither answers nor ends");
    }
    assert!(answer.is_empty() || answer.starts_with(b"HTTP/1."), "{answer:?}");
});

/// Returns a request for each route, and each command as a frame.
fn seeds() -> Vec<Vec<u8>> {
    let request = |line: &str, headers: &str, body: &[u8]| {
        let length = body.len();
        let head =
            format!("{line} HTTP/1.1\r\nhost: a\r\n{headers}content-length: {length}\r\n\r\n");
        [head.as_bytes(), body].concat()
    };
    let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                   sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";
    let mut all = vec![
        request("GET /healthz", "", b""),
        request("GET /metrics", "authorization: Bearer a\r\n", b""),
        request("OPTIONS /", "origin: https://app.example\r\n", b""),
        request("PUT /v1/kv/a%20b", "cache-control: max-age=9\r\nif-none-match: *\r\n", b"value"),
        request("GET /v1/kv/a%20b", "if-none-match: W/\"1\", \"2\"\r\n", b""),
        request("DELETE /v1/kv/a%20b", "if-match: \"1\"\r\n", b""),
        request("POST /", "upstash-encoding: base64\r\n", br#"["set","a",1,"ex",9]"#),
        request("POST /pipeline", "", br#"[["incr","a"],["mget","a","b"]]"#),
        request("POST /multi-exec", "", br#"[["get","a"],["del","a"]]"#),
        request("POST /v1/tickets", "", b""),
        // A binary message of six bytes, with a mask of zeros.
        [&request("GET /v1/frames", upgrade, b"")[..], b"\x82\x86\0\0\0\0PING\r\n"].concat(),
    ];
    all.extend(commands().iter().map(|frame| request("POST /v1/frames", "", frame)));
    all
}
