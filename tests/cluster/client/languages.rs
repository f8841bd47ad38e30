//! Rust and JavaScript clients share tags, stale values, refreshes, and the notes that release
//! waiting clients. `guarantees.rs` runs these checks on every backend.

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use futures::future::{join, join_all};
use serde_json::json;
use tidecache::cluster::{Client, ClientBuilder};

use crate::engines::peer::Peer;
use crate::leases::{LeaseTimer, Pauses};
use crate::stale::{HOUR, failing, number, set_stale};
use crate::support::{connected, let_time_pass, until};
use crate::waiting::rounds;

pub(crate) async fn share_envelopes(peer: &mut Peer, options: &ClientBuilder) {
    let cache = connected(options.clone().stale_while_revalidate(HOUR)).await;
    each_invalidates_the_entries_of_the_other(peer, &cache).await;
    rust_invalidates_a_tag_that_a_running_loader_adds(peer, &cache).await;
    rust_serves_a_stale_value_while_javascript_refreshes(peer, &cache).await;
    javascript_waits_for_the_refresh_of_rust(peer, &cache).await;
    expire_leaves_a_stale_value_and_defeats_a_refresh(peer, &cache).await;
}

async fn each_invalidates_the_entries_of_the_other(peer: &mut Peer, cache: &Client) {
    cache.with_tags(["größe"]).set("of rust", &[1]).await.unwrap();
    let entry = peer.run(
        "await peer.cache.set('of js', 2, { tags: ['js'], staleIfError: Infinity });
         return peer.cache.getEntry('of rust')",
    );
    assert_eq!([&entry["value"], &entry["tags"]], [&json!([1]), &json!(["größe"])]);
    assert_eq!(peer.run("return peer.cache.invalidateTags('größe')"), 1);
    assert_eq!(cache.get_many(["of rust", "of js"]).await, Ok(vec![None, Some(2)]));
    assert_eq!(cache.invalidate_tag("js").await, Ok(true));
    assert_eq!(peer.run("return peer.cache.has('of js')"), false);
}

async fn rust_invalidates_a_tag_that_a_running_loader_adds(peer: &mut Peer, cache: &Client) {
    peer.run(
        "const add = (context) => context.setOptions({ tags: ['added'] });
         await peer.cache.getOrSet('adds first', (context) => (add(context), 1));
         await new Promise((begun) => {
           peer.loading = peer.cache.getOrSet('adds', async (context) => {
             await new Promise((end) => begun((peer.end = end)));
             return add(context), 1;
           });
         })",
    );
    cache.invalidate_tag("added").await.unwrap();
    assert_eq!(peer.run("peer.end(); return peer.loading"), 1);
    assert_eq!(number(cache, "adds").await, None);
}

async fn rust_serves_a_stale_value_while_javascript_refreshes(peer: &mut Peer, cache: &Client) {
    set_stale(cache, "in js").await;
    until("it is stale there", async || peer.run("return peer.cache.has('in js')") == false).await;
    let lease = LeaseTimer::start();
    let served = peer.run(
        "let served;
         await new Promise((begun) => {
           const loader = () => new Promise((end) => begun((peer.end = end)));
           served = peer.cache.getOrSetEntry('in js', loader);
         });
         return served",
    );
    assert_eq!(served, json!({ "value": 1, "status": "stale" }));
    let value = cache.get_with("in js", async { 3 }).await.unwrap();
    lease.assert_eq(&value, &1, &3);
    peer.run("peer.end(2)");
    until("it is refreshed", async || number(cache, "in js").await == Some(value.max(2))).await;
}

async fn javascript_waits_for_the_refresh_of_rust(peer: &mut Peer, cache: &Client) {
    set_expired(peer, "in rust");
    let lease = LeaseTimer::start();
    let load = async {
        peer.run(
            "peer.waiting = peer.cache.getOrSet('in rust', () => 3);
             for (let round = 0; round < 10; round++) await peer.cache.get('round');",
        );
        2
    };
    assert_eq!(cache.get_with("in rust", load).await, Ok(2));
    lease.assert_eq(&peer.run("return peer.waiting"), &json!(2), &json!(3));
}

async fn expire_leaves_a_stale_value_and_defeats_a_refresh(peer: &mut Peer, cache: &Client) {
    set_expired(peer, "expired");
    let load = async {
        peer.run("await peer.cache.expire('expired')");
        2
    };
    assert_eq!(cache.get_with("expired", load).await, Ok(2));
    assert_eq!(number(cache, "expired").await, None);
    assert_eq!(failing(cache, "expired", async {}).await, Some(1));
}

/// A load in one language stores nothing, and two clients in the other then load at the same time.
pub(crate) async fn free_each_other(peer: &mut Peer, options: &ClientBuilder) {
    let clients = [connected(options.clone()).await, connected(options.clone()).await];
    peer.run("peer.second = await peer.openCache()");
    Pauses::during(&clients[0], async |pauses| rust_frees_js(peer, &clients[0], pauses).await)
        .await;
    peer.run("await peer.second.close()");
    Pauses::during(&clients[0], async |pauses| js_frees_rust(peer, &clients, pauses).await).await;
}

async fn rust_frees_js(peer: &mut Peer, cache: &Client, pauses: &Pauses) {
    let too_large = async {
        peer.run(
            "const caches = [peer.cache, peer.second];
             const value = new Promise((end) => (peer.end = end));
             const load = () => (peer.loads++, value);
             peer.loads = 0;
             peer.waiting = Promise.all(caches.map((cache) => cache.getOrSet('frees js', load)));
             for (const cache of caches) for (let at = 0; at < 20; at++) await cache.get('round');",
        );
        let_time_pass(30).await;
        "x".repeat(2 << 20)
    };
    cache.get_with("frees js", too_large).await.unwrap();
    until("both load in JavaScript", async || {
        peer.run("return peer.loads") == 2 || pauses.may_have_ended_lease()
    })
    .await;
    assert_eq!(peer.run("peer.end(1); return peer.waiting"), json!([1, 1]));
}

async fn js_frees_rust(peer: &mut Peer, clients: &[Client], pauses: &Pauses) {
    peer.run(
        "await new Promise((begun) => {
           peer.cache.getOrSet('frees rust', () => new Promise((end) => begun((peer.end = end))));
         })",
    );
    let loads = AtomicU32::new(0);
    let load = async || {
        loads.fetch_add(1, SeqCst);
        until("both load in Rust", async || {
            loads.load(SeqCst) == 2 || pauses.may_have_ended_lease()
        })
        .await;
        2
    };
    let end = async {
        join_all(clients.iter().map(rounds)).await;
        let_time_pass(30).await;
        peer.run("peer.end(undefined)");
    };
    let calls = join_all(clients.iter().map(|cache| cache.get_with("frees rust", load())));
    assert_eq!(join(calls, end).await.0, [Ok(2), Ok(2)]);
}

fn set_expired(peer: &mut Peer, key: &str) {
    peer.run(&format!("await peer.cache.set('{key}', 1, {{ staleIfError: '1h' }})"));
    assert_eq!(peer.run(&format!("return peer.cache.expire('{key}')")), true);
}
