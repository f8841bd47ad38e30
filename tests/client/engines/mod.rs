//! The client on real servers of Redis, Valkey and NATS, beside the engines of the npm package.

mod faults;
mod peer;

use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use futures::future::{join, join_all};
use serde_json::{Value, json};
use tidecache::cluster::{Client, ClientError, Consistency, NodeState};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::support::{let_time_pass, until};
use peer::Peer;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redis_is_a_cache() {
    is_a_cache("redis", 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn valkey_is_a_cache() {
    is_a_cache("valkey", 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_redis_cluster_is_a_cache() {
    is_a_cache("cluster", 3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nats_is_a_cache() {
    is_a_cache("nats", 1).await;
}

async fn is_a_cache(kind: &str, servers: usize) {
    let mut peer = Peer::start(kind, &[]);
    let cache = peer.client();
    cache.connect().await.unwrap();
    let states: Vec<_> = cache.nodes().iter().map(|server| server.state).collect();
    assert_eq!(states, vec![NodeState::Up; servers]);
    peer.run("await peer.connect()");
    entries_are_stored_and_removed(&peer, &cache).await;
    both_languages_read_each_other(&mut peer, &cache).await;
    all_clients_share_one_load(&mut peer).await;
    a_load_undoes_no_write(&peer, &cache).await;
    near_copies_follow_changes(&mut peer).await;
    // The rest waits for clocks.
    join(entries_expire(&cache), a_lease_lasts_as_long_as_its_loader(&peer)).await;
}

async fn text(cache: &Client, key: &str) -> Option<String> {
    cache.get(key).await.unwrap()
}

async fn entries_are_stored_and_removed(peer: &Peer, cache: &Client) {
    let keys = ["", "a", "b", "c", "ä *.>"];
    for key in keys {
        assert_eq!(text(cache, key).await, None);
        cache.set(key, key).await.unwrap();
    }
    assert_eq!(cache.get_many(keys).await, Ok(keys.map(|key| Some(key.to_owned())).to_vec()));
    assert_eq!((cache.delete("a").await, cache.delete("a").await), (Ok(true), Ok(false)));
    assert_eq!(cache.touch("a", Duration::from_secs(5)).await, Ok(false));
    let other = peer.builder().prefix("other:").build().unwrap();
    other.set_with_ttl("b", "other", Duration::MAX).await.unwrap();
    assert_eq!(text(&other, "b").await.as_deref(), Some("other"));
    other.clear().await.unwrap();
    assert_eq!((text(&other, "b").await, text(cache, "b").await), (None, Some("b".into())));
    cache.clear().await.unwrap();
    assert_eq!(cache.get_many::<String>(keys).await, Ok(vec![None; 5]));
    let large = "x".repeat(1_040_000);
    cache.set("large", &large).await.unwrap();
    assert!(text(cache, "large").await == Some(large));
    let refused = cache.set("large", &"x".repeat(1 << 20)).await;
    assert!(matches!(refused, Err(ClientError::ValueTooLarge { .. })), "{refused:?}");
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

async fn all_clients_share_one_load(peer: &mut Peer) {
    let (clients, loads) = ([peer.client(), peer.client(), peer.client()], AtomicU32::new(0));
    let load = async || {
        loads.fetch_add(1, SeqCst);
        // The other clients ask meanwhile; one that comes later finds the value.
        let_time_pass(100).await;
        "Rust".to_owned()
    };
    let values = join_all(clients.iter().map(|client| client.get_with("one", load()))).await;
    assert_eq!((values, loads.swap(0, SeqCst)), (vec![Ok("Rust".to_owned()); 3], 1));

    peer.run(
        "await new Promise((begun) => {
           peer.cache.getOrSet('by js', () => new Promise((end) => begun((peer.end = end))));
         })",
    );
    let end = async {
        clients[0].get::<String>("other").await.unwrap();
        peer.run("peer.end('JS')");
    };
    assert_eq!(join(clients[0].get_with("by js", load()), end).await.0.as_deref(), Ok("JS"));
    assert_eq!(loads.load(SeqCst), 0);

    let loader = async {
        peer.run("peer.waiting = peer.cache.getOrSet('by rust', () => 'JS')");
        load().await
    };
    clients[0].get_with("by rust", loader).await.unwrap();
    assert_eq!(peer.run("return peer.waiting"), "Rust");
}

async fn a_load_undoes_no_write(peer: &Peer, cache: &Client) {
    let other = peer.client();
    for (key, left) in [("set", Some("newer")), ("delete", None), ("clear", None)] {
        let loader = async {
            match key {
                "set" => other.set(key, "newer").await.unwrap(),
                "delete" => assert_eq!(cache.delete(key).await, Ok(false)),
                _ => cache.clear().await.unwrap(),
            }
            "loaded".to_owned()
        };
        assert_eq!(cache.get_with(key, loader).await.as_deref(), Ok("loaded"));
        assert_eq!(text(cache, key).await.as_deref(), left, "{key}");
    }
    assert_eq!(cache.stats().unstored, 3);
}

/// Reads a key until the near cache answers with `value`.
async fn copy_becomes(near: &Client, key: &str, value: &str) {
    until("a near copy", async || {
        let hits = near.stats().near_hits;
        let found = near.get::<String>(key).await;
        found == Ok(Some(value.into())) && near.stats().near_hits > hits
    })
    .await;
}

async fn near_copies_follow_changes(peer: &mut Peer) {
    let near = peer.builder().near_cache(2).consistency(Consistency::One).build().unwrap();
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
        assert_eq!(text(&near, "near").await.as_deref(), Some(change), "its own write");
        copy_becomes(&near, "near", change).await;
        peer.run(&format!("await peer.cache.{change}"));
        until(change, async || text(&near, "near").await.is_none()).await;
    }
}

async fn entries_expire(cache: &Client) {
    cache.set_with_ttl("short", "v", Duration::from_secs(1)).await.unwrap();
    cache.set("touched", "v").await.unwrap();
    assert_eq!(cache.touch("touched", Duration::from_secs(1)).await, Ok(true));
    let_time_pass(1500).await;
    assert_eq!(cache.get_many::<String>(["short", "touched"]).await, Ok(vec![None, None]));
}

async fn a_lease_lasts_as_long_as_its_loader(peer: &Peer) {
    let (first, second) = (peer.client(), peer.client());
    let (notify, begun) = oneshot::channel();
    let holder = tokio::spawn(async move {
        let loader = async {
            notify.send(()).unwrap();
            pending::<u32>().await
        };
        first.get_with("slow", loader).await
    });
    begun.await.unwrap();
    let start = Instant::now();
    let waiting = async { (second.get_with("slow", async { 2 }).await, start.elapsed()) };
    let give_up = async {
        let_time_pass(2800).await;
        holder.abort();
    };
    let ((value, waited), ()) = join(waiting, give_up).await;
    assert_eq!(value, Ok(2));
    assert!(waited >= Duration::from_millis(2800), "the lease of 2 s was renewed: {waited:?}");
}
