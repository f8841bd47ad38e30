//! Reads and writes on three nodes.

use std::assert_matches;

use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tidecache::cluster::{Client, ClientError, Codec, Consistency, NodeState};

use crate::support::{Node, connected, javascript, options, three_nodes, until};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct User {
    name: String,
}

#[tokio::test]
async fn a_client_reads_what_another_has_written_until_it_is_deleted() {
    let nodes = three_nodes(&[]);
    // These clients connect on their first call, to nodes that have just started.
    let (writer, reader) = (options(&nodes).build().unwrap(), options(&nodes).build().unwrap());
    let ada = User { name: "Ada".into() };
    writer.set("user", &ada).await.unwrap();
    assert_eq!(reader.get("user").await, Ok(Some(ada)));
    assert_eq!(reader.delete("user").await, Ok(true));
    assert_eq!(writer.get::<User>("user").await, Ok(None));
    assert_eq!(writer.delete("other").await, Ok(false));
    assert_eq!((reader.stats().hits, writer.stats().misses), (1, 1));
    assert!((reader.stats().hit_rate() - 1.0).abs() < f64::EPSILON);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn get_many_keeps_the_order_of_its_keys_and_clear_removes_them_all() {
    let nodes = three_nodes(&[]);
    let cache = connected(options(&nodes)).await;
    let keys: Vec<String> = (0..1000).map(|number| format!("key {number} ✓")).collect();
    let writes = keys.iter().cloned().enumerate().step_by(2).map(|(number, key)| {
        let cache = cache.clone();
        tokio::spawn(async move { cache.set(&key, &number).await.unwrap() })
    });
    try_join_all(writes).await.unwrap();
    let (reader, wanted) = (cache.clone(), keys.clone());
    let found = tokio::spawn(async move { reader.get_many::<usize>(&wanted).await });
    let expected: Vec<_> = (0..1000).map(|number| (number % 2 == 0).then_some(number)).collect();
    assert_eq!(found.await.unwrap(), Ok(expected));
    cache.clear().await.unwrap();
    assert_eq!(cache.get_many::<usize>(&keys).await, Ok(vec![None; 1000]));
}

#[tokio::test]
async fn many_values_of_up_to_a_megabyte_can_be_written_and_read_concurrently() {
    let nodes = three_nodes(&[]);
    let cache = connected(options(&nodes)).await;
    let large = "x".repeat((1 << 20) - 2);
    let keys: Vec<String> = (0..12).map(|number| number.to_string()).collect();
    try_join_all(keys.iter().map(|key| cache.set(key, &large))).await.unwrap();
    let found = cache.get_many::<String>(&keys).await.unwrap();
    assert!(found.iter().all(|value| value.as_ref() == Some(&large)));
    let error = cache.set("k", &format!("{large}xxx")).await.unwrap_err();
    assert_matches!(error, ClientError::ValueTooLarge { limit: 1_048_576, .. }, "{error}");
}

#[tokio::test]
async fn rust_and_javascript_put_a_key_on_the_same_of_five_nodes() {
    let nodes = [(); 5].map(|()| Node::start(&[]));
    let cache = connected(options(&nodes).replication_factor(1).codec(Codec::Json)).await;
    for number in 0..40 {
        cache.set(&format!("rust:{number}"), &number).await.unwrap();
    }
    let script = "const options = { replicationFactor: 1, timeout: '1m', codec: jsonCodec };
        const cache = new DistributedCache({ nodes: urls, WebSocket, ...options });
        for (let at = 0; at < 40; at++) await cache.set(`js:${at}`, await cache.get(`rust:${at}`));
        await cache.close();";
    javascript(&nodes, script).await;
    let found = cache.get_many((0..40).map(|number| format!("js:{number}"))).await;
    assert_eq!(found, Ok((0..40).map(Some).collect()));
}

#[tokio::test]
async fn the_near_cache_serves_reads_with_consistency_one_until_the_key_changes() {
    let nodes = three_nodes(&[]);
    let writer = connected(options(&nodes)).await;
    let quorum = connected(options(&nodes).near_cache(100)).await;
    let near = quorum.with_consistency(Consistency::One);
    let is_near = async |value| {
        let before = near.stats().near_hits;
        near.get("k").await == Ok(Some(value)) && near.stats().near_hits > before
    };
    writer.set("k", &1).await.unwrap();
    until("a copy is used", async || is_near(1).await).await;
    let hits = near.stats().near_hits;
    assert_eq!(quorum.get("k").await, Ok(Some(1)));
    assert_eq!(near.stats().near_hits, hits);
    assert_eq!(near.get_with("k", async { 9 }).await, Ok(1));
    assert_eq!(near.stats().near_hits, hits + 1);

    writer.set("k", &2).await.unwrap();
    until("the copy is replaced", async || is_near(2).await).await;
    near.set("k", &3).await.unwrap();
    let hits = near.stats().near_hits;
    near.get::<i32>("k").await.unwrap();
    assert_eq!(near.stats().near_hits, hits, "its own write drops the copy at once");
    writer.clear().await.unwrap();
    // Even a busy loop that awaits nothing but `get` receives the invalidation.
    while near.get::<i32>("k").await != Ok(None) {}
}

#[tokio::test]
async fn a_closed_client_and_its_clones_refuse_calls() {
    let nodes = three_nodes(&[]);
    let cache = options(&nodes).build().unwrap();
    assert!(cache.nodes().iter().all(|node| node.state == NodeState::Down));
    until("all nodes are up", async || {
        cache.connect().await.unwrap();
        cache.nodes().iter().all(|node| node.state == NodeState::Up)
    })
    .await;
    let clone = cache.clone();
    let (waiting, ()) = futures::future::join(clone.get::<u8>("k"), cache.close()).await;
    assert_eq!(waiting, Err(ClientError::Closed));
    assert_eq!(clone.set("k", &1).await.unwrap_err().code(), "ERR_CACHE_CLOSED");
    assert_eq!(clone.reconfigure(["ws://127.0.0.1:1"], 2), Err(ClientError::Closed));
    cache.close().await;
}

#[tokio::test]
async fn the_tasks_of_a_client_end_with_its_last_clone() {
    let nodes = three_nodes(&[]);
    let cache = connected(options(&nodes)).await;
    let runtime = tokio::runtime::Handle::current().metrics();
    assert_eq!(runtime.num_alive_tasks(), 4);
    drop(cache);
    until("no task is left", async || runtime.num_alive_tasks() == 0).await;
}

#[test]
fn a_client_outlives_the_runtime_that_made_its_first_call() {
    let nodes = three_nodes(&[]);
    let cache: Client = options(&nodes).build().unwrap();
    assert_eq!(futures::executor::block_on(cache.get::<u8>("k")), Err(ClientError::NoRuntime));
    for round in 0..3 {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            assert_eq!(cache.get("k").await, Ok((round > 0).then(|| round - 1)));
            cache.set("k", &round).await.unwrap();
        });
    }
}

#[tokio::test(start_paused = true)]
async fn calls_succeed_while_a_test_has_paused_the_time_of_tokio() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    cache.set("k", &1).await.unwrap();
    assert_eq!(cache.get("k").await, Ok(Some(1)));
}
