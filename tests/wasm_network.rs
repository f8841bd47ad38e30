//! Tests of `cluster::Client` in a browser: over WebSocket and fetch to `tidecache-node` processes,
//! and over message ports to workers that run the npm package's nodes.
//!
//! `tests/wasm_network/servers.mjs` runs these tests, and starts and kills servers on their
//! request.
#![cfg(target_arch = "wasm32")]

use std::time::Duration;

use futures::FutureExt;
use futures::future::{join_all, try_join_all};
use gloo_timers::future::TimeoutFuture;
use js_sys::{Array, JSON, Promise};
use tidecache::cluster::{Client, ClientError, Consistency, NodeAddress, NodeState};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use wasm_bindgen_test::wasm_bindgen_test;
use web_sys::{MessageChannel, Response};

const TOKEN: &str = "a-token-of-the-tests";
const SCHEMES: [&str; 2] = ["ws", "http"];

/// The timeout for calls that must succeed. It is also the longest that the nodes allow.
const TIMEOUT: Duration = Duration::from_secs(60);

#[wasm_bindgen]
extern "C" {
    fn fetch(url: &str) -> Promise;

    type Blob;
    #[wasm_bindgen(constructor)]
    fn new(parts: &Array, options: &JsValue) -> Blob;
    #[wasm_bindgen(js_namespace = URL, js_name = createObjectURL)]
    fn url_of(blob: &Blob) -> String;

    type Worker;
    #[wasm_bindgen(constructor)]
    fn new(url: &str, options: &JsValue) -> Worker;
    #[wasm_bindgen(method, js_name = postMessage)]
    fn post(this: &Worker, message: &str, transfer: &Array);
    #[wasm_bindgen(method)]
    fn terminate(this: &Worker);
}

#[wasm_bindgen_test]
async fn websocket_and_http_clients_share_entries() {
    let hosts = start_nodes("").await;
    let [sockets, requests] = SCHEMES.map(|scheme| client(scheme, &hosts, TOKEN));
    sockets.set("k", "by socket").await.expect("it is stored");
    assert_eq!(requests.get("k").await, Ok(Some("by socket".to_string())));
    assert_eq!(requests.get_with("loaded", async { 7 }).await, Ok(7));
    assert_eq!(sockets.get_with("loaded", async { 8 }).await, Ok(7));
}

#[wasm_bindgen_test]
async fn stale_values_are_refreshed_and_tags_invalidated_by_both_transports() {
    let hosts = start_nodes("").await;
    for key @ scheme in SCHEMES {
        let nodes = hosts.iter().map(|host| format!("{scheme}://{host}"));
        let options = Client::builder().nodes(nodes).token(TOKEN).timeout(TIMEOUT);
        let cache = options.stale_while_revalidate(TIMEOUT * 60).build().expect("they are valid");
        let (tagged, other) = (cache.with_tags([scheme]), client("ws", &hosts, TOKEN));
        let becomes = async |value: Option<u8>| {
            while cache.get(key).await.expect("the nodes answer") != value {
                TimeoutFuture::new(10).await;
            }
        };
        tagged.set_with_ttl(key, &1, Duration::from_millis(1)).await.expect("it is stored");
        TimeoutFuture::new(50).await;
        becomes(None).await;
        // This loader is not `Send`.
        assert_eq!(tagged.get_or_load(key, TimeoutFuture::new(0).map(|()| 2)).await, Ok(1));
        becomes(Some(2)).await;
        assert_eq!(other.get_js(key).await, Ok(Some(2.into())));
        assert_eq!(other.invalidate_tag(scheme).await, Ok(true));
        assert_eq!(tagged.get_with(key, async { 3 }).await, Ok(3));
    }
}

#[wasm_bindgen_test]
async fn nodes_with_tls_are_reached_by_wss_and_https() {
    let hosts = start_nodes("tls").await;
    let [sockets, requests] = ["wss", "https"].map(|scheme| client(scheme, &hosts, TOKEN));
    sockets.set("k", "by socket").await.expect("it is stored");
    assert_eq!(requests.get("k").await, Ok(Some("by socket".to_string())));
}

#[wasm_bindgen_test]
async fn a_near_cache_is_used_only_where_nodes_can_push_changes() {
    let hosts = start_nodes("").await;
    let near = |scheme| {
        let nodes = hosts.iter().map(|host| format!("{scheme}://{host}"));
        let client =
            Client::builder().nodes(nodes).token(TOKEN).near_cache(10).timeout(TIMEOUT).build();
        client.expect("the options are valid")
    };
    let [sockets, requests] = SCHEMES.map(|scheme| near(scheme).with_consistency(Consistency::One));
    sockets.set("k", &1).await.expect("it is stored");
    while sockets.stats().near_hits < 5 {
        for client in [&requests, &sockets] {
            client.get::<u8>("k").await.expect("a node answers");
        }
        TimeoutFuture::new(10).await;
    }
    assert_eq!(requests.stats().near_hits, 0);
}

#[wasm_bindgen_test]
async fn more_frames_than_a_connection_takes_at_once_all_arrive() {
    let hosts = start_nodes("").await;
    let value = "tide".repeat(50_000);
    for scheme in SCHEMES {
        let client = client(scheme, &hosts, TOKEN);
        let keys: Vec<String> = (0..12).map(|n| format!("{scheme}:{n}")).collect();
        try_join_all(keys.iter().map(|key| client.set(key, &value))).await.expect("all are stored");
        for read in join_all(keys.iter().map(|key| client.get::<String>(key))).await {
            assert!(read.expect("the nodes answer").is_some_and(|read| read == value));
        }
    }
}

#[wasm_bindgen_test]
async fn a_killed_node_fails_no_call_and_is_used_again_when_it_is_back() {
    let hosts = start_nodes("").await;
    let clients = SCHEMES.map(|scheme| client(scheme, &hosts, TOKEN));
    let all_see = |count| join_all(clients.iter().map(move |client| until_up(client, count)));
    all_see(3).await;
    ask(&format!("kill?host={}", hosts[0])).await;
    all_see(2).await;
    ask(&format!("start?host={}", hosts[0])).await;
    all_see(3).await;
}

#[wasm_bindgen_test]
async fn the_connection_error_of_a_page_names_the_option_origins() {
    let hosts = start_nodes("origin=https://other.example").await;
    for scheme in SCHEMES {
        failure(&client(scheme, &hosts, TOKEN), "origins lists http://127.0.0.1:").await;
    }
}

#[wasm_bindgen_test]
async fn a_wrong_token_is_the_cause_and_is_not_quoted() {
    let hosts = start_nodes("").await;
    for scheme in SCHEMES {
        let error = failure(&client(scheme, &hosts, "a-wrong-secret"), "refuses the token").await;
        assert!(!format!("{error} {error:?}").contains("secret"));
    }
}

#[wasm_bindgen_test]
async fn a_server_that_is_not_a_node_fails_the_call_with_a_reason() {
    for (scheme, fault, reason) in [
        ("ws", "text", "not a frame"),
        ("http", "missing", "status 404"),
        ("http", "locked", "wrong tokens"),
        ("http", "redirect", "redirects"),
        ("http", "endless", "status 500"),
    ] {
        let client = client(scheme, &[format!("{}/{fault}", control().await)], TOKEN);
        failure(&client, reason).await;
    }
    assert_eq!(ask("count?of=followed").await, "0");
    until_count("endless", "0").await;
}

#[wasm_bindgen_test]
async fn requests_and_sockets_end_with_their_client() {
    for scheme in SCHEMES {
        let client = client(scheme, &[format!("{}/silent", control().await)], TOKEN);
        failure(&client, "in time").await;
        until_count("silent", "1").await;
        drop(client);
        until_count("silent", "0").await;
    }
}

/// A service worker cannot start workers, so the test command for service workers skips this test.
#[wasm_bindgen_test]
async fn nodes_in_workers_serve_a_client_while_one_is_terminated() {
    let script = format!(
        "import {{ CacheNode }} from 'http://{}/pkg/cluster.js';
        const node = new CacheNode({{ id: name, maxTimeout: '1m' }});
        if (name === 'b') onmessage = ({{ ports }}) => node.attach(ports[0]);
        else node.attach(self);",
        control().await
    );
    let kind = JSON::parse(r#"{"type":"text/javascript"}"#).expect("JSON");
    let url = url_of(&Blob::new(&Array::of1(&script.into()), &kind));
    let (mut workers, mut nodes) = (Vec::new(), Vec::new());
    for id in ["a", "b", "c"] {
        let options = JSON::parse(&format!(r#"{{"type":"module","name":"{id}"}}"#)).expect("JSON");
        let worker = Worker::new(&url, &options);
        // Node `b` is reached through a `MessageChannel`, and the others directly through their
        // workers.
        nodes.push(if id == "b" {
            let channel = MessageChannel::new().expect("browsers have channels");
            worker.post("attach", &Array::of1(&channel.port1()));
            NodeAddress::port(id, &channel.port2())
        } else {
            NodeAddress::port(id, worker.unchecked_ref())
        });
        workers.push(worker);
    }
    let client =
        Client::builder().nodes(nodes).timeout(TIMEOUT).build().expect("the options are valid");
    until_up(&client, 3).await;
    workers[0].terminate();
    client.set("k", &1).await.expect("two nodes are left");
    assert_eq!(client.get("k").await, Ok(Some(1)));
    workers.iter().for_each(Worker::terminate);
}

fn client(scheme: &str, hosts: &[String], token: &str) -> Client {
    let nodes = hosts.iter().map(|host| format!("{scheme}://{host}"));
    let client = Client::builder().nodes(nodes).token(token).timeout(TIMEOUT).build();
    client.expect("the options are valid")
}

/// Repeats a read, which must fail, until its error contains `reason`.
async fn failure(client: &Client, reason: &str) -> ClientError {
    let hasty = client.with_timeout(Duration::from_millis(100));
    let mut seen = String::new();
    for _ in 0..2_000 {
        let error = hasty.get::<u8>("k").await.expect_err("no node serves it");
        seen = error.to_string();
        if seen.contains(reason) {
            return error;
        }
        TimeoutFuture::new(50).await;
    }
    panic!("no error says `{reason}`: {seen}")
}

/// Repeats a write, which must succeed, until exactly `count` nodes are up.
async fn until_up(client: &Client, count: usize) {
    loop {
        client.set("k", &count).await.expect("two nodes answer");
        if client.nodes().iter().filter(|node| node.state == NodeState::Up).count() == count {
            return;
        }
        TimeoutFuture::new(20).await;
    }
}

/// Waits until servers.mjs has `count` open requests or sockets of the kind `of`.
async fn until_count(of: &str, count: &str) {
    while ask(&format!("count?of={of}")).await != count {
        TimeoutFuture::new(10).await;
    }
}

/// Starts three nodes, and returns the `HOST:PORT` of each.
async fn start_nodes(query: &str) -> Vec<String> {
    join_all([(); 3].map(|()| async { ask(&format!("start?{query}")).await })).await
}

/// Sends a request to servers.mjs, and returns the response body.
async fn ask(path: &str) -> String {
    text_at(&format!("http://{}/{path}", control().await)).await
}

/// Returns the host and port of servers.mjs, from a file that the test runner serves.
async fn control() -> String {
    text_at("/target/wasm-network.txt").await
}

async fn text_at(url: &str) -> String {
    let response: Response = JsFuture::from(fetch(url)).await.expect(url).unchecked_into();
    assert!(response.ok(), "{url}: run this by tests/wasm_network/servers.mjs");
    let text = JsFuture::from(response.text().expect("a body")).await;
    text.expect("it is complete").as_string().expect("a text")
}
