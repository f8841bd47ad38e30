//! One node of three has restarted empty, or has a wrong clock. These nodes run in JavaScript,
//! where a test can set the time.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use tidecache::cluster::{Client, ClientBuilder, Consistency, NodeAddress, NodeState};

use crate::support::{TIMEOUT, connected, until};

/// The process of the nodes `a`, `b` and `c`, which is killed when this is dropped.
struct Nodes(Child);

impl Nodes {
    /// Starts the nodes with their clock ten minutes behind, runs the JavaScript `past`, and then
    /// corrects the clock.
    fn after(past: &str) -> (Self, ClientBuilder) {
        let module = format!(
            "import {{ load }} from './tests/lib/package.mjs';
            const {{ CacheNode, DistributedCache }} = await load('tidecache/cluster');
            const now = Date.now;
            const shift = (minutes) => (Date.now = () => now() + minutes * 60_000);
            const start = async (id) => {{
              const {{ url }} = await new CacheNode({{ maxTimeout: '60s' }}).listen();
              return {{ id, address: url }};
            }};
            shift(-10);
            const nodes = await Promise.all(['a', 'b', 'c'].map(start));
            {past}
            shift(0);
            console.log(nodes.map((node) => node.address).join(' '));"
        );
        let mut command = Command::new("node");
        command.args(["--input-type=module", "--eval", &module]).stdout(Stdio::piped());
        let mut nodes = Self(command.current_dir(env!("CARGO_MANIFEST_DIR")).spawn().unwrap());
        let urls = BufReader::new(nodes.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let urls = urls.split(' ').zip(["a", "b", "c"]);
        let addresses = urls.map(|(url, id)| NodeAddress::new(url).id(id));
        (nodes, Client::builder().nodes(addresses).timeout(TIMEOUT))
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn a_tagged_write_restores_its_tag_markers_on_a_node_that_has_restarted_empty() {
    let (_nodes, options) = Nodes::after(
        "shift(-9);
        const cache = new DistributedCache({ nodes, timeout: '60s' });
        await cache.set('old', 1, { tags: ['users'], ttl: '8h' });
        await cache.close();
        shift(-5);
        nodes[0] = await start('a');",
    );
    let cache = connected(options).await;
    cache.with_tags(["users"]).set("new", &2).await.unwrap();
    let all = cache.with_consistency(Consistency::All);
    until("all nodes have the marker", async || all.get("new").await == Ok(Some(2))).await;
    assert_eq!(cache.get("old").await, Ok(Some(1)));
}

#[tokio::test]
async fn a_node_that_started_ahead_is_down_with_one_warning() {
    if std::env::var("TIDECACHE_TEST_CHILD").is_ok() {
        let (_nodes, options) = Nodes::after("shift(60); nodes[1] = await start('b');");
        let cache = connected(options.clone()).await;
        // Before its handshake `b` is down too, but without a warning.
        until("b has answered", async || !cache.nodes()[1].round_trip.is_zero()).await;
        let states = [NodeState::Up, NodeState::Down, NodeState::Up];
        until("b is down", async || cache.nodes().iter().map(|node| node.state).eq(states)).await;
        // The parent closes this input when it has read the warning, which takes two seconds.
        let input = std::thread::spawn(|| std::io::stdin().read_line(&mut String::new()));
        let has_warned = async || cache.set("k", &1).await.is_ok() && input.is_finished();
        until("the client has warned", has_warned).await;
        for value in 0..5 {
            cache.set("k", &value).await.unwrap();
        }
        // The node `b` still counts toward the quorum of `connect`.
        connected(options.write_quorum(3)).await;
        return;
    }
    let mut test = Command::new(std::env::current_exe().unwrap());
    test.arg("a_node_that_started_ahead").env("TIDECACHE_TEST_CHILD", "1");
    test.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = test.spawn().unwrap();
    let mut log = BufReader::new(child.stderr.take().unwrap()).lines();
    let warning = log.next().unwrap().unwrap();
    drop(child.stdin.take());
    let rest: Vec<String> = log.map(Result::unwrap).collect();
    assert!(child.wait().unwrap().success() && rest.is_empty(), "{warning} {rest:?}");
    assert!(warning.contains("node b ") && warning.contains("restart it"), "{warning}");
}
