//! Rust and JavaScript share tags, stale values and refreshes. `guarantees.rs` runs this on every
//! backend.

use serde_json::json;
use tidecache::cluster::{Client, ClientBuilder};

use crate::engines::peer::Peer;
use crate::stale::{HOUR, failing, number, set_stale};
use crate::support::{connected, until};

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
    let served = peer.run(
        "let served;
         await new Promise((begun) => {
           const loader = () => new Promise((end) => begun((peer.end = end)));
           served = peer.cache.getOrSetEntry('in js', loader);
         });
         return served",
    );
    assert_eq!(served, json!({ "value": 1, "status": "stale" }));
    assert_eq!(cache.get_with("in js", async { 3 }).await, Ok(1));
    peer.run("peer.end(2)");
    until("it is refreshed", async || number(cache, "in js").await == Some(2)).await;
}

async fn javascript_waits_for_the_refresh_of_rust(peer: &mut Peer, cache: &Client) {
    set_expired(peer, "in rust");
    let load = async {
        peer.run(
            "peer.waiting = peer.cache.getOrSet('in rust', () => 3);
             for (let round = 0; round < 10; round++) await peer.cache.get('round');",
        );
        2
    };
    assert_eq!(cache.get_with("in rust", load).await, Ok(2));
    assert_eq!(peer.run("return peer.waiting"), 2);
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

fn set_expired(peer: &mut Peer, key: &str) {
    peer.run(&format!("await peer.cache.set('{key}', 1, {{ staleIfError: '1h' }})"));
    assert_eq!(peer.run(&format!("return peer.cache.expire('{key}')")), true);
}
