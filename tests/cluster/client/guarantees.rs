//! Tests the Rust client's guarantees on every backend (docs/distributed/overview.md). A second
//! client, from the npm package, reaches the engine directly or through a gateway.
//! tests/engines/all-backends/guarantees.test.mjs tests the guarantees for JavaScript.

use std::assert_matches;
use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use futures::future::{join, join_all, join3};
use serde_json::{Value, json};
use tidecache::cluster::{
    Client, ClientBuilder, ClientError, Consistency, NodeAddress, NodeState, NodeStatus,
};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::engines::peer::Peer;
use crate::engines::{copy_becomes, text};
use crate::leases::{LeaseTimer, Pauses};
use crate::support::{Node, TIMEOUT, connected, let_time_pass, options, three_nodes, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_keep_the_guarantees() {
    keeps_the_guarantees(Backend::nodes()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redis_keeps_the_guarantees() {
    keeps_the_guarantees(Backend::engine("redis")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_redis_cluster_keeps_the_guarantees() {
    keeps_the_guarantees(Backend::engine("cluster")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nats_keeps_the_guarantees() {
    keeps_the_guarantees(Backend::engine("nats")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn valkey_and_its_gateway_keep_the_guarantees() {
    keeps_the_guarantees(Backend::gateway("valkey")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nats_and_its_gateway_keep_the_guarantees() {
    keeps_the_guarantees(Backend::gateway("nats")).await;
}

/// Real servers, and `peer.cache`, a client in JavaScript.
struct Backend {
    peer: Peer,
    /// The `tidecache-node` processes: cluster nodes or a gateway.
    natives: Vec<Node>,
    options: ClientBuilder,
    is_engine: bool,
    /// How many servers a client sees.
    servers: usize,
}

impl Backend {
    fn nodes() -> Self {
        let (mut peer, natives) = (Peer::new(), Vec::from(three_nodes(&[])));
        let urls: Vec<_> = natives.iter().map(Node::url).collect();
        peer.run(&format!("await peer.connect({{ nodes: {urls:?} }})"));
        Self { peer, options: options(&natives), natives, is_engine: false, servers: 3 }
    }

    fn engine(kind: &str) -> Self {
        let mut backend = Self::start(kind);
        backend.peer.run("await peer.connect()");
        backend
    }

    fn gateway(kind: &str) -> Self {
        let mut backend = Self::start(kind);
        let gateway = Node::start(&["--engine", &backend.peer.url]);
        backend.peer.run(&format!("await peer.connect({{ gateway: {:?} }})", gateway.url()));
        backend.natives.push(gateway);
        backend
    }

    fn start(kind: &str) -> Self {
        let (peer, servers) = (Peer::start(kind, &[]), if kind == "cluster" { 3 } else { 1 });
        Self { options: peer.builder(), peer, natives: Vec::new(), is_engine: true, servers }
    }

    async fn client(&self) -> Client {
        connected(self.options.clone()).await
    }

    /// With nodes, waits longer than the clocks of two clients may differ, because versions are
    /// timestamps and decide which write wins.
    async fn outlast_clocks(&self) {
        let_time_pass(if self.is_engine { 0 } else { 600 }).await;
    }
}

async fn keeps_the_guarantees(mut backend: Backend) {
    let cache = backend.client().await;
    let are_up = || cache.nodes().iter().filter(|it| it.state == NodeState::Up).count();
    until("all servers are up", async || are_up() == backend.servers).await;
    both_languages_read_each_other(&mut backend.peer, &cache).await;
    both_languages_share_one_load(&mut backend, &cache).await;
    // These checks mostly wait for time to pass, so they run concurrently.
    join3(
        entries_expire(&cache),
        a_lease_lasts_as_long_as_its_loader(&backend),
        a_call_after_a_delete_does_not_wait_for_the_older_load(&backend),
    )
    .await;
    a_value_of_an_older_shape_is_loaded_anew(&cache).await;
    crate::stale::keeps_the_rules(&backend.options).await;
    crate::languages::share_envelopes(&mut backend.peer, &backend.options).await;
    crate::long_keys::share_long_names(&mut backend.peer, &cache).await;
    crate::waiting::nobody_queues(&backend.options).await;
    crate::waiting::a_value_releases_the_callers_of_a_lost_load(&backend.options).await;
    crate::languages::free_each_other(&mut backend.peer, &backend.options).await;
    clear_leaves_another_cache_alone(&backend, &cache).await;
    a_load_undoes_no_change(&mut backend).await;
    entries_are_stored_and_removed(&cache, &backend.client().await).await;
    near_copies_follow_changes(&mut backend).await;
    a_write_that_is_rejected_without_a_connection_is_not_sent_later(&mut backend).await;
}

async fn both_languages_read_each_other(peer: &mut Peer, cache: &Client) {
    let user = json!({ "name": "Ada", "tags": [1, 2.5, null] });
    cache.set_with_ttl("rust", &user, Duration::from_secs(1000)).await.unwrap();
    let entry = peer.run(
        "const { value, expiresAt } = await peer.cache.getEntry('rust');
         return [value, expiresAt - Date.now()]",
    );
    assert_eq!(entry[0], user);
    assert!((500_000.0..1_001_000.0).contains(&entry[1].as_f64().unwrap()), "{entry}");
    peer.run(&format!("await peer.cache.set('js', {user}); await peer.cache.set('text', 'ä')"));
    assert_eq!(cache.get::<Value>("js").await, Ok(Some(user)));
    assert_eq!(text(cache, "text").await.as_deref(), Some("ä"));
}

async fn both_languages_share_one_load(backend: &mut Backend, cache: &Client) {
    // Nodes reply in order. After one extra read (a round), a concurrent load has missed the key,
    // and after two its lease has been denied. If the first load ends between those two steps, the
    // value is loaded again. On engines, the second client reads again.
    let (consistency, name) =
        if backend.is_engine { (Consistency::Quorum, "quorum") } else { (Consistency::All, "all") };
    let (peer, all) = (&mut backend.peer, cache.with_consistency(consistency));
    let round = async || all.get::<String>("other").await.unwrap();
    let js_round = format!("await peer.cache.get('other', {{ consistency: '{name}' }});");
    // Nodes that have just started reject loaded values, so each client does a read first.
    round().await;
    peer.run(&js_round);
    let loads = AtomicU32::new(0);
    let load = async || {
        loads.fetch_add(1, SeqCst);
        "Rust".to_owned()
    };
    let lease = LeaseTimer::start();
    peer.run(
        "await new Promise((begun) => {
           peer.cache.getOrSet('by js', () => new Promise((end) => begun((peer.end = end))));
         })",
    );
    let end = async {
        round().await;
        round().await;
        peer.run("peer.end('JS')");
    };
    let value = join(cache.get_with("by js", load()), end).await.0.unwrap();
    lease.assert_eq(&(value.as_str(), loads.load(SeqCst)), &("JS", 0), &("Rust", 1));

    let lease = LeaseTimer::start();
    let loader = async {
        peer.run("peer.waiting = peer.cache.getOrSet('by rust', () => 'JS')");
        peer.run(&js_round.repeat(2));
        load().await
    };
    cache.get_with("by rust", loader).await.unwrap();
    lease.assert_eq(&peer.run("return peer.waiting"), &json!("Rust"), &json!("JS"));
}

async fn entries_expire(cache: &Client) {
    cache.set_with_ttl("short", "v", Duration::from_secs(1)).await.unwrap();
    until("a touch comes within the life of its entry", async || {
        cache.set_with_ttl("touched", "v", Duration::from_secs(1)).await.unwrap();
        cache.touch("touched", Duration::from_secs(600)).await.unwrap()
    })
    .await;
    let_time_pass(1500).await;
    assert_eq!(cache.get_many(["short", "touched"]).await, Ok(vec![None, Some("v".to_owned())]));
}

async fn a_lease_lasts_as_long_as_its_loader(backend: &Backend) {
    let (first, second) = (backend.client().await, backend.client().await);
    let (notify, begun) = oneshot::channel();
    let loader = async {
        notify.send(()).unwrap();
        pending::<u32>().await
    };
    Pauses::during(&second, async |pauses| {
        let holder = tokio::spawn(async move { first.get_with("slow", loader).await });
        begun.await.unwrap();
        let start = Instant::now();
        let waiting = async { (second.get_with("slow", async { 2 }).await, start.elapsed()) };
        let give_up = async {
            let_time_pass(2800).await;
            holder.abort();
        };
        let ((value, waited), ()) = join(waiting, give_up).await;
        assert_eq!(value, Ok(2));
        let was_renewed = waited >= Duration::from_millis(2800);
        assert!(was_renewed || pauses.may_have_ended_lease(), "the lease ended after {waited:?}");
    })
    .await;
}

async fn a_call_after_a_delete_does_not_wait_for_the_older_load(backend: &Backend) {
    let cache = backend.client().await;
    let older = async {
        backend.outlast_clocks().await;
        cache.delete("again").await.unwrap();
        // If the older load kept renewing its lease, this call would wait a minute. Only a timeout
        // can tell that apart from a released lease.
        let newer = timeout(Duration::from_secs(30), cache.get_with("again", async { 2 }));
        assert_eq!(newer.await, Ok(Ok(2)));
        1
    };
    assert_eq!(cache.get_with("again", older).await, Ok(1));
    assert_eq!(cache.get("again").await, Ok(Some(2)));
}

async fn a_value_of_an_older_shape_is_loaded_anew(cache: &Client) {
    /// A type that cannot deserialize its own serialized form.
    #[derive(Debug, serde::Serialize, serde::Deserialize)]
    struct Lossy {
        #[serde(skip_serializing)]
        _name: u8,
    }
    cache.set("shape", "older").await.unwrap();
    let (before, load) = (cache.stats(), async || [7]);
    assert_eq!(cache.get_with("shape", load()).await, Ok([7]));
    assert_eq!((cache.stats().hits, cache.stats().loads), (before.hits, before.loads + 1));
    assert_eq!(cache.get("shape").await, Ok(Some([7])));
    let lossy = cache.get_with("shape", async { Lossy { _name: 1 } }).await;
    assert_matches!(lossy, Err(ClientError::Value { .. }));
}

async fn clear_leaves_another_cache_alone(backend: &Backend, cache: &Client) {
    let node = (!backend.is_engine).then(|| [Node::start(&[])]);
    let own = node.as_ref().map(|node| options(node));
    let other = connected(own.unwrap_or_else(|| backend.options.clone().prefix("other:"))).await;
    cache.set("kept", "own").await.unwrap();
    other.set("kept", "other").await.unwrap();
    let loader = async {
        other.clear().await.unwrap();
        "own".to_owned()
    };
    cache.get_with("loaded", loader).await.unwrap();
    assert_eq!(cache.get_many(["kept", "loaded"]).await, Ok(vec![Some("own".to_owned()); 2]));
    assert_eq!(text(&other, "kept").await, None);
}

/// Rust and JavaScript each load a key while it is changed by the same client, by another client,
/// or from the other language.
async fn a_load_undoes_no_change(backend: &mut Backend) {
    let (cache, other) = (backend.client().await, backend.client().await);
    for (change, left) in [("set", Some("newer")), ("delete", None), ("clear", None)] {
        let keys = ["own", "other", "js", "in js"].map(|who| format!("{change} {who}"));
        let [own, by_other, by_js, in_js] = &keys;
        let make = async |client: &Client, key: &str| match change {
            "set" => client.set(key, "newer").await.unwrap(),
            "delete" => assert_eq!(client.delete(key).await, Ok(false)),
            _ => client.clear().await.unwrap(),
        };
        backend.peer.run(&format!(
            "await new Promise((begun) => {{
               const loader = () => new Promise((end) => begun((peer.end = end)));
               peer.loading = peer.cache.getOrSet('{in_js}', loader);
             }})"
        ));
        let (is_over, loading) = (tokio::sync::SetOnce::new(), AtomicU32::new(0));
        let loader = async || {
            loading.fetch_add(1, SeqCst);
            is_over.wait().await;
            "loaded".to_owned()
        };
        let loads = [(&other, own), (&cache, by_other), (&cache, by_js)];
        let loads = join_all(loads.map(|(client, key)| client.get_with(key, loader())));
        let changes = async {
            until("all loaders run", async || loading.load(SeqCst) == 3).await;
            backend.outlast_clocks().await;
            for key in [own, by_other, in_js] {
                make(&other, key).await;
            }
            let args = match change {
                "set" => format!("'{by_js}', 'newer'"),
                "delete" => format!("'{by_js}'"),
                _ => String::new(),
            };
            backend.peer.run(&format!("await peer.cache.{change}({args})"));
            is_over.set(()).unwrap();
        };
        assert_eq!(join(loads, changes).await.0, vec![Ok("loaded".to_owned()); 3]);
        assert_eq!(backend.peer.run("peer.end('loaded'); return peer.loading"), "loaded");
        for key in &keys {
            assert_eq!(text(&cache, key).await.as_deref(), left, "{key}");
        }
    }
    assert_eq!((cache.stats().unstored, other.stats().unstored), (6, 3));
}

async fn entries_are_stored_and_removed(cache: &Client, other: &Client) {
    let keys = ["", "a", "b", "c", "ä *.>"];
    for key in keys {
        assert_eq!(text(cache, key).await, None);
        cache.set(key, key).await.unwrap();
    }
    assert_eq!(other.get_many(keys).await, Ok(keys.map(|key| Some(key.to_owned())).to_vec()));
    assert_eq!((cache.delete("a").await, cache.delete("a").await), (Ok(true), Ok(false)));
    assert_eq!(cache.touch("a", Duration::from_secs(5)).await, Ok(false));
    cache.clear().await.unwrap();
    assert_eq!(other.get_many::<String>(keys).await, Ok(vec![None; 5]));
    let large = "x".repeat(1_040_000);
    cache.set("large", &large).await.unwrap();
    assert!(text(cache, "large").await.is_some_and(|found| found == large));
    let refused = cache.set("large", &"x".repeat(2 << 20)).await;
    assert_matches!(refused, Err(ClientError::ValueTooLarge { .. }));
}

async fn near_copies_follow_changes(Backend { peer, options, is_engine, .. }: &mut Backend) {
    let near = options.clone().near_cache(2).consistency(Consistency::One).build().unwrap();
    near.connect().await.unwrap();
    for value in ["1", "2"] {
        peer.run(&format!("await peer.cache.set('near', '{value}')"));
        copy_becomes(&near, "near", value).await;
    }
    let hits = near.stats().near_hits;
    text(&near.with_consistency(Consistency::Quorum), "near").await;
    assert_eq!(near.stats().near_hits, hits, "only Consistency::One uses copies");
    for change in ["delete('near')", "clear()"] {
        near.set("near", change).await.unwrap();
        let found = text(&near, "near").await;
        assert!(found.as_deref() == Some(change) || !*is_engine, "its own write: {found:?}");
        copy_becomes(&near, "near", change).await;
        peer.run(&format!("await peer.cache.{change}"));
        until(change, async || text(&near, "near").await.is_none()).await;
    }
}

async fn a_write_that_is_rejected_without_a_connection_is_not_sent_later(backend: &mut Backend) {
    let Backend { peer, natives, options, is_engine, .. } = backend;
    let options = if *is_engine {
        let ports = peer.run("return peer.openLines(peer.all.servers.map(({ port }) => port))");
        let scheme = peer.url.split_once("://").unwrap().0;
        options.clone().engine(format!("{scheme}://127.0.0.1:{}", ports[0]))
    } else {
        let ports: Vec<_> = natives.iter().filter_map(|it| it.address.rsplit(':').next()).collect();
        let ports = peer.run(&format!("return peer.openLines([{}])", ports.join(",")));
        let at = |at: usize| {
            NodeAddress::new(format!("ws://127.0.0.1:{}", ports[at])).id(&natives[at].address)
        };
        Client::builder().nodes([0, 1, 2].map(at)).timeout(TIMEOUT)
    };
    let cache = connected(options).await;
    cache.set("cut", "first").await.unwrap();
    cache.set("gone", "first").await.unwrap();
    peer.run("peer.lines.forEach((line) => line.reset())");
    let hurried = cache.with_timeout(Duration::from_millis(100));
    until("the loss is noticed", async || {
        let is_down = |server: &NodeStatus| server.state != NodeState::Up;
        hurried.get::<String>("cut").await.is_err() && cache.nodes().iter().all(is_down)
    })
    .await;
    assert!(hurried.set("cut", "rejected").await.is_err() && hurried.delete("gone").await.is_err());
    peer.run("peer.lines.forEach((line) => line.mend())");
    until("it is connected again", async || cache.get::<String>("cut").await.is_ok()).await;
    assert_eq!(text(&cache, "cut").await.as_deref(), Some("first"));
    until("the delete is retried", async || peer.run("return peer.cache.has('gone')") == false)
        .await;
}
