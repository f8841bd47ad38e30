//! The server's HTTP, over a socket: no bytes make it panic, and whoever has said all is answered by
//! HTTP or by nothing, and soon.
#![no_main]

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use tidecache::node::{self, CliAction};

/// Where the server listens, in a thread of its own.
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

fuzz_target!(|bytes: &[u8]| {
    let mut stream = TcpStream::connect(&*ADDRESS).expect("it listens");
    stream.set_read_timeout(Some(Duration::from_secs(20))).expect("a time that is not zero");
    // It may have refused, and be gone, before all is said.
    let _ = stream.write_all(bytes).and_then(|()| stream.shutdown(Shutdown::Write));
    let mut answer = Vec::new();
    if let Err(error) = stream.read_to_end(&mut answer) {
        assert!(error.kind() != std::io::ErrorKind::WouldBlock, "it neither answers nor ends");
    }
    assert!(answer.is_empty() || answer.starts_with(b"HTTP/1."), "{answer:?}");
});
