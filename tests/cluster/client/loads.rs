//! Tests of `get_with`, which runs only one loader per key across the cluster.

use std::assert_matches;
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Either, join, join_all, select, try_join_all};
use tidecache::cluster::{Client, ClientError, Codec, Consistency, LoadError};

use crate::engines::copy_becomes;
use crate::engines::peer::Peer;
use crate::leases::LeaseTimer;
use crate::relay::Relay;
use crate::support::{Node, TIMEOUT, connected, let_time_pass, options, three_nodes, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_calls_of_several_clients_load_once() {
    let nodes = three_nodes(&[]);
    let clients = join_all((0..3).map(|_| connected(options(&nodes)))).await;
    let loads = Arc::new(AtomicU32::new(0));
    let lease = LeaseTimer::start();
    let calls = (0..90).map(|call| {
        let (cache, loads) = (clients[call % 3].clone(), Arc::clone(&loads));
        tokio::spawn(async move {
            let load = async {
                let_time_pass(100).await;
                loads.fetch_add(1, SeqCst) + 7
            };
            cache.get_with("k", load).await
        })
    });
    let values = try_join_all(calls).await.unwrap();
    let runs = clients.iter().map(|cache| cache.stats().loads).sum::<u64>();
    if runs > 1 && lease.may_have_ended() {
        let loaded = 7..7 + loads.load(SeqCst);
        assert!(values.into_iter().all(|value| loaded.contains(&value.unwrap())));
        return;
    }
    assert_eq!((values, runs), (vec![Ok(7); 90], 1));
    // The calls of the other clients find the stored value.
    assert!(clients.iter().any(|cache| cache.stats().loads == 1 && cache.stats().coalesced > 0));
    assert_eq!(clients[0].get("k").await, Ok(Some(7)));
}

#[tokio::test]
async fn the_error_of_a_loader_reaches_the_calls_that_waited_and_is_not_stored() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    let fail = async |call| Err::<u8, _>(call);
    let failing = (0..5).map(|call| cache.try_get_with("k", fail(call)));
    let of_other_type = cache.try_get_with("k", async { Err::<u8, _>("other") });
    let (results, other) = join(join_all(failing), of_other_type).await;
    assert!(results.iter().all(|one| matches!(one, Err(LoadError::Loader(call)) if **call == 0)));
    assert_eq!(other.unwrap_err().to_string(), "the loader failed: other");
    assert_eq!(cache.stats().load_errors, 2);
    let second = connected(options(&nodes)).await;
    assert_eq!(second.get_with("k", async { 1 }).await, Ok(1));
}

#[tokio::test]
async fn when_the_call_that_loads_is_dropped_another_one_loads() {
    let nodes = [Node::start(&[])];
    let (cache, other) = (connected(options(&nodes)).await, connected(options(&nodes)).await);
    for (key, next) in [("of this client", &cache), ("of another", &other)] {
        let (begins, has_begun) = oneshot::channel();
        let hanging = cache.get_with::<u8>(key, async {
            begins.send(()).unwrap();
            pending().await
        });
        let Either::Right((_, hanging)) = select(Box::pin(hanging), has_begun).await else {
            panic!("the load has ended");
        };
        // The node replies in order, so `next.get_with` is already waiting when this read returns.
        let dropping = next.get::<u8>("other").map(|_| drop(hanging));
        assert_eq!(join(next.get_with(key, async { 2 }), dropping).await.0, Ok(2));
    }
    // A lease that is granted to a dropped call is released. If it were renewed, it would last a
    // minute, and only a timeout can tell the two cases apart.
    assert_eq!(cache.get_with("early", pending::<u8>()).now_or_never(), None);
    cache.get::<u8>("other").await.unwrap();
    let load = tokio::time::timeout(Duration::from_secs(30), other.get_with("early", async { 3 }));
    assert_eq!(load.await, Ok(Ok(3)));
}

#[tokio::test]
async fn a_call_does_not_take_the_value_of_a_lookup_that_began_before_it() {
    let nodes = [Node::start(&[])];
    let (cache, other) = (connected(options(&nodes)).await, connected(options(&nodes)).await);
    other.set("k", &1).await.unwrap();
    let mut early = Box::pin(cache.get_with("k", async { 0 }));
    assert_eq!(early.as_mut().now_or_never(), None);
    // The node replies in order, so `early` has received its value when this read returns.
    cache.get::<u8>("other").await.unwrap();
    other.set("k", &2).await.unwrap();
    assert_eq!(join(cache.get_with("k", async { 0 }), early).await, (Ok(2), Ok(1)));
}

#[tokio::test]
async fn a_value_that_is_too_large_is_returned_and_not_stored() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    let loaded = cache.get_with("k", async { "x".repeat(2 << 20) }).await;
    assert_eq!((loaded.map(|text| text.len()), cache.stats().unstored), (Ok(2 << 20), 1));
}

#[tokio::test]
async fn without_reachable_nodes_a_loader_runs_only_with_load_when_unavailable() {
    let relay = Relay::silent().await;
    let options = Client::builder().nodes([&relay.url]).timeout(Duration::from_millis(50));
    let strict = options.clone().build().unwrap();
    assert_matches!(strict.get_with("k", async { 1 }).await, Err(ClientError::Quorum(_)));
    assert_eq!(strict.stats().loads, 0);
    let lenient = options.load_when_unavailable(true).build().unwrap();
    let calls = (1..4).map(|call| lenient.get_with("k", async move { call }));
    assert_eq!(join_all(calls).await, [Ok(1), Ok(1), Ok(1)]);
    assert_eq!(lenient.stats().unstored, 1);
}

#[tokio::test]
async fn an_entry_of_another_codec_is_kept_and_is_a_miss_only_with_load_when_unavailable() {
    let nodes = [Node::start(&[])];
    let old = connected(options(&nodes)).await;
    old.set("price", "2.50").await.unwrap();
    let new = options(&nodes).codec(Codec::Json).near_cache(10);
    let strict = connected(new.clone()).await.get_with("price", async { 250 }).await;
    assert_matches!(strict, Err(ClientError::Value { .. }));
    let lenient = connected(new.load_when_unavailable(true)).await;
    let load = async |call: u32| {
        let_time_pass(10).await;
        call
    };
    let calls = (1..4).map(|call| lenient.get_or_load("price", load(call)));
    let prices = try_join_all(calls).await.unwrap();
    assert_eq!(prices, [prices[0]; 3]);
    let stats = lenient.stats();
    assert_eq!((stats.hits, stats.misses, stats.loads, stats.unstored), (0, 3, 1, 1));
    assert!(stats.undecodable > 0);
    for price in [4, 5] {
        let near = lenient.with_consistency(Consistency::One);
        assert_eq!(near.get_with("price", load(price)).await, Ok(price));
    }
    assert_eq!(lenient.stats().undecodable, stats.undecodable + 2);
    assert_matches!(lenient.get::<u32>("price").await, Err(ClientError::Value { .. }));
    assert_eq!(old.get::<String>("price").await, Ok(Some("2.50".into())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_load_when_unavailable_the_data_of_another_program_is_a_miss_and_is_left_alone() {
    let mut peer = Peer::start("redis", &[]);
    peer.run("await peer.server.ask('SET', 'tidecache:k', 'foreign')");
    let cache = peer.builder().load_when_unavailable(true).build().unwrap();
    assert_eq!((cache.get_with("k", async { 1 }).await, cache.stats().undecodable), (Ok(1), 1));
    assert_eq!(peer.run("return peer.server.ask('GET', 'tidecache:k')"), "foreign");
}

#[tokio::test]
async fn loads_stop_waiting_for_a_silent_cache_until_it_answers_and_writes_do_not() {
    let (node, relay) = (Node::start(&[]), Relay::silent().await);
    let options = Client::builder().nodes([&relay.url]).timeout(TIMEOUT);
    let cache = options.load_when_unavailable(true).build().unwrap();
    let hasty = cache.with_timeout(Duration::from_millis(50));
    join_all(["a", "b", "c"].map(|key| hasty.get_with(key, async { 1 }))).await;
    assert_eq!(cache.get_with("k", async { 2 }).now_or_never(), Some(Ok(2)));
    assert_matches!(hasty.delete("k").await, Err(ClientError::Quorum(_)));
    relay.lead_to(&node);
    until("a loaded value is stored", async || {
        assert_eq!(cache.get_with("k", async { 3 }).await, Ok(3));
        cache.stats().hits > 0
    })
    .await;
}

#[tokio::test]
async fn near_hits_do_not_keep_loads_waiting_for_a_silent_cache() {
    let node = Node::start(&[]);
    let relay = Relay::to(&node).await;
    let options = Client::builder().nodes([&relay.url]).timeout(TIMEOUT).near_cache(10);
    let cache = connected(options.consistency(Consistency::One).load_when_unavailable(true)).await;
    cache.set("hot", "v").await.unwrap();
    copy_becomes(&cache, "hot", "v").await;
    relay.silence();
    let hasty = cache.with_timeout(Duration::from_millis(50));
    let misses = join_all(["a", "b", "c"].map(|key| hasty.get_with(key, async { 1 })));
    let hit = hasty.get_with("hot", async { String::new() });
    assert_eq!(join(misses, hit).await.1.as_deref(), Ok("v"));
    assert_eq!(cache.get_with("k", async { 2 }).now_or_never(), Some(Ok(2)));
}

#[tokio::test]
async fn a_cached_value_is_returned_while_an_earlier_call_is_not_polled() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    cache.set("k", &1).await.unwrap();
    let mut held = Box::pin(cache.get_with("k", async { 0 }));
    assert_eq!(held.as_mut().now_or_never(), None);
    assert_eq!(cache.get_with("k", async { 0 }).await, Ok(1));
}

#[tokio::test]
async fn each_call_has_its_own_timeout_and_ttl() {
    let relay = Relay::silent().await;
    let cache = Client::builder().nodes([&relay.url]).timeout(TIMEOUT * 100).build().unwrap();
    let hurried = cache.with_timeout(Duration::from_millis(50));
    let (patient, hasty) = (cache.get_with("k", async { 1 }), hurried.get_with("k", async { 2 }));
    let first = select(Box::pin(patient), Box::pin(hasty)).await;
    assert!(matches!(first, Either::Right((Err(ClientError::Quorum(_)), _))));
    let endless = cache.with_ttl(Duration::MAX);
    assert_matches!(endless.get_with("k", async { 3 }).await, Err(ClientError::TtlTooLong { .. }));
    assert_eq!(cache.stats().loads, 0);
}

#[tokio::test]
async fn a_call_that_begins_after_a_write_does_not_get_the_value_of_an_older_load() {
    let nodes = [Node::start(&[])];
    let (cache, other) = (connected(options(&nodes)).await, connected(options(&nodes)).await);
    let (ends, has_ended) = oneshot::channel();
    let later = async {
        until("the load runs", async || cache.stats().loads == 1).await;
        let_time_pass(600).await;
        other.set("k", &2).await.unwrap();
        join(cache.get_with("k", async { 3 }), async { ends.send(1) }).await.0
    };
    assert_eq!(
        join(cache.get_with("k", has_ended.map(Result::unwrap)), later).await,
        (Ok(1), Ok(2))
    );
}

#[tokio::test]
async fn a_call_that_begins_after_a_delete_does_not_get_a_value_that_was_stored_before_it() {
    let nodes = [Node::start(&[])];
    let (cache, other) = (connected(options(&nodes)).await, connected(options(&nodes)).await);
    let mut older = Box::pin(cache.get_with("k", async { 1 }));
    until("the value is sent", async || {
        assert_eq!(older.as_mut().now_or_never(), None);
        cache.stats().loads == 1
    })
    .await;
    until("it is stored", async || other.get("k").await == Ok(Some(1))).await;
    other.delete("k").await.unwrap();
    assert_eq!(join(cache.get_with("k", async { 2 }), older).await, (Ok(2), Ok(1)));
}

#[tokio::test]
async fn close_ends_a_load_and_the_calls_that_wait_for_it() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    let calls = join_all((0..3).map(|_| cache.get_with("k", pending::<u8>())));
    let close = async {
        until("the load runs", async || cache.stats().loads == 1).await;
        cache.close().await;
    };
    assert_eq!(join(calls, close).await.0, vec![Err(ClientError::Closed); 3]);
}

/// Returns a loader that holds this many bytes while it waits.
async fn holding<const BYTES: usize>() -> Result<u8, !> {
    let buffer = [7; BYTES];
    pending::<()>().await;
    Ok(std::hint::black_box(&buffer)[0])
}

#[test]
fn a_loading_call_holds_at_most_two_copies_of_its_loader() {
    fn sizes<const BYTES: usize>(cache: &Client) -> [(&'static str, usize); 4] {
        let plain = || holding::<BYTES>().map(Result::unwrap);
        [
            ("get_with", size_of_val(&cache.get_with("k", plain()))),
            ("try_get_with", size_of_val(&cache.try_get_with("k", holding::<BYTES>()))),
            ("get_or_load", size_of_val(&cache.get_or_load("k", plain()))),
            ("try_get_or_load", size_of_val(&cache.try_get_or_load("k", holding::<BYTES>()))),
        ]
    }
    // No call is polled, so the client never connects.
    let cache = Client::new(["ws://127.0.0.1:1"]).unwrap();
    let (small, large) = (sizes::<8192>(&cache), sizes::<16_384>(&cache));
    for ((call, small), (_, large)) in small.into_iter().zip(large) {
        assert!(large - small <= 2 * 8192, "{call} grows from {small} to {large} bytes");
    }
}

#[test]
fn a_loading_call_that_borrows_its_key_can_move_to_another_thread() {
    // No call is polled, so the client never connects.
    let cache = Client::new(["ws://127.0.0.1:1"]).unwrap();
    let calls = async move {
        let (key, name) = (String::from("k"), String::from("Ada"));
        let failing = || async { Err::<String, &str>("down") };
        drop(cache.get_with(&key, async { name.clone() }).await);
        drop(cache.try_get_with(&key, failing()).await);
        drop(cache.get_or_load(&key, async { String::new() }).await);
        drop(cache.try_get_or_load(&key, failing()).await);
    };
    std::thread::spawn(move || drop(calls)).join().unwrap();
}
