//! Starts nodes and JavaScript clients for the tests.

use std::io::{BufRead, BufReader};
use std::net::{TcpStream, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use tidecache::cluster::{Client, ClientBuilder};

/// The timeout for calls that must succeed. It is also the longest that the test nodes allow.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A process of `tidecache-node`, which is killed when this is dropped.
pub(crate) struct Node {
    child: Child,
    /// `HOST:PORT`, for sockets and HTTP.
    pub(crate) address: String,
    _reservation: UdpSocket,
}

/// Reserves a port until the socket is dropped, like `reservePorts` in the JavaScript tests. This
/// keeps other tests from taking the port of a killed node.
fn reserve_port() -> UdpSocket {
    static TRIES: AtomicU32 = AtomicU32::new(0);
    let reserve = |_| {
        let port = 12_000 + (std::process::id() + TRIES.fetch_add(1, Ordering::Relaxed)) % 10_000;
        let address = format!("127.0.0.1:{port}");
        // Probe the TCP port by connecting. A listening probe could be inherited by a process that
        // another thread is spawning, and keep the port in use.
        UdpSocket::bind(&address).ok().filter(|_| TcpStream::connect(&address).is_err())
    };
    (0..10_000).find_map(reserve).expect("a port is free")
}

impl Node {
    /// Starts a node with these flags, on a reserved port.
    pub(crate) fn start(flags: &[&str]) -> Self {
        let reservation = reserve_port();
        let at = reservation.local_addr().unwrap().to_string();
        let mut child = Command::new(env!("CARGO_BIN_EXE_tidecache-node"))
            .args(["--listen", "off", "--ws", &at, "--http", &at, "--max-timeout", "60s"])
            .args(flags)
            .stderr(Stdio::piped())
            .spawn()
            .expect("tidecache-node is built");
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map_while(Result::ok);
        let mut log = String::new();
        let address = lines.by_ref().find_map(|line| {
            log.push_str(&line);
            let event: serde_json::Value = serde_json::from_str(&line).ok()?;
            (event["event"] == "listening").then(|| event["at"].as_str().unwrap().to_string())
        });
        // Keep draining stderr, since a node would block if nothing read its log.
        std::thread::spawn(move || lines.for_each(drop));
        let address = address.unwrap_or_else(|| panic!("the node has ended: {log}"));
        Self { child, address, _reservation: reservation }
    }

    pub(crate) fn url(&self) -> String {
        format!("ws://{}", self.address)
    }

    /// Kills the process, like `kill -9`.
    pub(crate) fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Starts three nodes with these flags.
pub(crate) fn three_nodes(flags: &[&str]) -> [Node; 3] {
    [(); 3].map(|()| Node::start(flags))
}

/// Returns a client builder for these nodes.
pub(crate) fn options(nodes: &[Node]) -> ClientBuilder {
    Client::builder().nodes(nodes.iter().map(Node::url)).timeout(TIMEOUT)
}

/// Returns a client once it is connected and its nodes accept all writes.
pub(crate) async fn connected(options: ClientBuilder) -> Client {
    let client = options.build().unwrap();
    client.connect().await.unwrap();
    client
}

/// Sleeps for at least `millis`, for clocks that the test cannot set, such as a server's. The test
/// must also pass if much more time elapses.
pub(crate) async fn let_time_pass(millis: u64) {
    tokio::time::sleep_until(tokio::time::Instant::now() + Duration::from_millis(millis)).await;
}

/// Waits until `holds` returns true; panics with `what` after two minutes.
pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let end = Instant::now() + Duration::from_secs(120);
    while !holds().await {
        assert!(Instant::now() < end, "waited in vain until {what}");
        let_time_pass(10).await;
    }
}

/// Runs `script` as a module in Node and returns its stdout. Panics if it fails. The script can use
/// `assert`, `DistributedCache`, `jsonCodec`, `WebSocket`, `urls` (the URLs of `nodes`), and
/// `entry(name)`, which imports an entry point of the package, such as `redis`.
pub(crate) async fn javascript(nodes: &[Node], script: &str) -> String {
    let urls: Vec<String> = nodes.iter().map(Node::url).collect();
    let module = format!(
        "import assert from 'node:assert/strict';
        import {{ createRequire }} from 'node:module';
        import {{ WebSocket }} from 'ws';
        const {{ exports }} = createRequire(import.meta.url)('./pkg/package.json');
        const fileOf = (to) => typeof to === 'string' ? to : fileOf(to.import ?? to.default);
        const entry = (name) => import(`./pkg/${{fileOf(exports[`./${{name}}`])}}`);
        const {{ DistributedCache, jsonCodec }} = await entry('cluster');
        const urls = {urls:?};
        setTimeout(() => {{ throw new Error('the script hangs'); }}, 300_000).unref();
        {script}"
    );
    let mut command = Command::new("node");
    command.args(["--input-type=module", "--eval", &module]);
    command.current_dir(env!("CARGO_MANIFEST_DIR"));
    let output = tokio::task::spawn_blocking(move || command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
