//! Controls the child process `peer.mjs`, which runs the servers and a JavaScript client.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::Value;
use tidecache::cluster::{Client, ClientBuilder};
use tokio::task::block_in_place;

use crate::support::TIMEOUT;

/// The child process. Dropping this stops the process and its servers.
pub(crate) struct Peer {
    child: Child,
    answers: BufReader<ChildStdout>,
    pub(crate) url: String,
}

impl Peer {
    pub(crate) fn new() -> Self {
        let mut node = Command::new("node");
        node.arg("tests/cluster/client/engines/peer.mjs")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut child = node.spawn().expect("Node is installed");
        let answers = BufReader::new(child.stdout.take().expect("a pipe"));
        Self { child, answers, url: String::new() }
    }

    /// Starts `redis`, `valkey`, `cluster`, `sentinel` or `nats`, with more lines of configuration.
    pub(crate) fn start(kind: &str, more: &[&str]) -> Self {
        let mut peer = Self::new();
        let url = peer.run(&format!("return peer.start({kind:?}, {more:?})"));
        url.as_str().expect("an address").clone_into(&mut peer.url);
        peer
    }

    /// Runs `code` in the peer as the body of an async JavaScript function, and returns its result.
    pub(crate) fn run(&mut self, code: &str) -> Value {
        let mut line = String::new();
        // Node's `readline` also ends a line at these two characters.
        let json = Value::from(code).to_string();
        let json = json.replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029");
        writeln!(self.child.stdin.as_ref().expect("a pipe"), "{json}").unwrap();
        block_in_place(|| self.answers.read_line(&mut line)).unwrap();
        let mut answer: Value = serde_json::from_str(&line).expect("the peer answers");
        assert!(answer["error"].is_null(), "{code}: {}", answer["error"]);
        answer["value"].take()
    }

    pub(crate) fn builder(&self) -> ClientBuilder {
        Client::builder().engine(&self.url).timeout(TIMEOUT)
    }

    pub(crate) fn client(&self) -> Client {
        self.builder().build().unwrap()
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // `wait` first closes the child's stdin, which makes the child exit.
        let _ = self.child.wait();
    }
}
