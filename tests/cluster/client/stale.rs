//! Stale values and tags. `guarantees.rs` runs [`keeps_the_rules`] on every backend.

use std::assert_matches;
use std::future::pending;
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{join, maybe_done, try_join_all};
use tidecache::cluster::{Client, ClientBuilder, ClientError, Consistency, LoadError};

use crate::engines::copy_becomes;
use crate::engines::peer::Peer;
use crate::leases::LeaseTimer;
use crate::support::{Node, connected, let_time_pass, options, until};

pub(crate) const HOUR: Duration = Duration::from_secs(3600);

pub(crate) async fn keeps_the_rules(options: &ClientBuilder) {
    let plain = connected(options.clone()).await;
    let eager = connected(options.clone().stale_while_revalidate(HOUR)).await;
    let careful = connected(options.clone().stale_if_error(HOUR)).await;
    an_invalidated_entry_is_absent_until_it_is_loaded(&eager, &plain).await;
    concurrent_writes_agree_on_a_new_tag(&plain, &eager).await;
    a_stale_value_is_served_during_one_refresh(&eager, &plain).await;
    a_stale_value_replaces_an_error(&careful, &plain).await;
    a_refresh_undoes_no_change(&careful, &plain).await;
    a_call_after_an_invalidation_gets_no_older_value(&plain, &eager).await;
    a_near_copy_ends_with_its_tag(options, &plain).await;
}

/// Stores the value 1, and waits until it is stale.
pub(crate) async fn set_stale(cache: &Client, key: &str) {
    cache.set_with_ttl(key, &1, Duration::from_millis(1)).await.unwrap();
    // A client of nodes may still correct its clock by a little.
    let_time_pass(30).await;
    until("it is stale", async || number(cache, key).await.is_none()).await;
}

pub(crate) async fn number(cache: &Client, key: &str) -> Option<u8> {
    cache.get(key).await.unwrap()
}

/// Calls `try_get_with` with a loader that awaits `meanwhile` and then fails. Returns the value
/// that is served, or `None` if the call returns the loader's error.
pub(crate) async fn failing(cache: &Client, key: &str, meanwhile: impl Future) -> Option<u8> {
    match cache.try_get_with(key, meanwhile.map(|_| Err("down"))).await {
        Err(LoadError::Loader(_)) => None,
        other => Some(other.unwrap()),
    }
}

async fn an_invalidated_entry_is_absent_until_it_is_loaded(cache: &Client, other: &Client) {
    let both = cache.with_tags(["a"]).with_tags(["b"]);
    both.set("ab", &1).await.unwrap();
    assert_eq!(cache.with_tags(["b"]).get_with("only b", async { 2 }).await, Ok(2));
    assert_eq!(other.touch("ab", HOUR / 2).await, Ok(true));
    assert_eq!(other.get_many(["ab", "only b"]).await, Ok(vec![Some(1), Some(2)]));
    assert_eq!(other.invalidate_tag("a").await, Ok(true));
    assert_eq!(other.invalidate_tag("a").await, Ok(false));
    assert_eq!(cache.touch("ab", HOUR).await, Ok(false));
    both.set("later", &3).await.unwrap();
    assert_eq!(cache.get_many(["ab", "only b", "later"]).await, Ok(vec![None, Some(2), Some(3)]));
    assert_eq!(failing(cache, "ab", async {}).await, None);
    assert_eq!(both.get_or_load("ab", async { 4 }).await, Ok(4));
    assert_eq!(number(other, "ab").await, Some(4));
}

async fn concurrent_writes_agree_on_a_new_tag(cache: &Client, other: &Client) {
    let tagged = cache.with_tags(["crowd"]);
    let keys: Vec<_> = (0..20).map(|at| format!("crowd {at}")).collect();
    try_join_all(keys.iter().map(|key| tagged.set(key, &1))).await.unwrap();
    assert_eq!(other.get_many(&keys).await, Ok(vec![Some(1); 20]));
}

async fn a_stale_value_is_served_during_one_refresh(cache: &Client, other: &Client) {
    let key = &"k".repeat(1024);
    set_stale(cache, key).await;
    assert_eq!(cache.touch(key, HOUR).await, Ok(false));
    let (before, (end, ended)) = (cache.stats(), oneshot::channel());
    let lease = LeaseTimer::start();
    assert_eq!(cache.get_or_load(key, ended.map(Result::unwrap)).await, Ok(1));
    until("the refresh runs", async || cache.stats().loads > before.loads).await;
    let mut newest = 2;
    for client in [cache, other] {
        let value = client.get_with(key, async { 3 }).await.unwrap();
        lease.assert_eq(&value, &1, &3);
        newest = newest.max(value);
    }
    if newest == 2 {
        let after = cache.stats();
        assert_eq!((after.stale_hits - before.stale_hits, after.misses), (2, before.misses));
    }
    end.send(2).unwrap();
    until("it is refreshed", async || number(other, key).await == Some(newest)).await;

    set_stale(cache, "borrowed").await;
    assert_eq!(cache.get_with("borrowed", async { 2 }).await, Ok(2));
    set_stale(cache, "reshaped").await;
    assert_eq!(cache.get_or_load("reshaped", async { [2] }).await, Ok([2]));
}

async fn a_stale_value_replaces_an_error(cache: &Client, other: &Client) {
    let tagged = cache.with_tags(["fails"]);
    set_stale(&tagged, "fails").await;
    assert_eq!(failing(other, "fails", async {}).await, Some(1));
    assert_eq!(failing(cache, "fails", other.invalidate_tag("fails")).await, None);
    set_stale(cache, "deleted").await;
    assert_eq!(failing(cache, "deleted", other.delete("deleted")).await, None);
}

async fn a_refresh_undoes_no_change(cache: &Client, other: &Client) {
    let tagged = cache.with_tags(["changed"]);
    for (key, left) in [("none", Some(2)), ("set", Some(3)), ("delete", None), ("tag", None)] {
        set_stale(&tagged, key).await;
        let load = async {
            match key {
                "set" => other.set(key, &3).await.unwrap(),
                "delete" => assert_eq!(other.delete(key).await, Ok(true)),
                "tag" => assert_eq!(other.invalidate_tag("changed").await, Ok(true)),
                _ => {}
            }
            2
        };
        assert_eq!(tagged.get_with(key, load).await, Ok(2));
        assert_eq!(number(other, key).await, left, "{key}");
    }
}

async fn a_call_after_an_invalidation_gets_no_older_value(cache: &Client, other: &Client) {
    let (tagged, loads) = (cache.with_tags(["late"]), cache.stats().loads);
    let (end, ended) = oneshot::channel();
    let later = async {
        until("the load runs", async || cache.stats().loads > loads).await;
        other.invalidate_tag("late").await.unwrap();
        join(tagged.get_with("late", async { 2 }), async { end.send(1) }).await.0
    };
    let older = tagged.get_with("late", ended.map(Result::unwrap));
    assert_eq!(join(older, later).await, (Ok(1), Ok(2)));
}

async fn a_near_copy_ends_with_its_tag(options: &ClientBuilder, other: &Client) {
    let near = connected(options.clone().near_cache(10).consistency(Consistency::One)).await;
    other.with_tags(["hot"]).set("hot", "v").await.unwrap();
    copy_becomes(&near, "hot", "v").await;
    other.invalidate_tag("hot").await.unwrap();
    until("it is a miss", async || near.get::<String>("hot").await == Ok(None)).await;
}

#[tokio::test]
async fn stale_if_error_still_applies_after_stale_while_revalidate_has_ended() {
    let nodes = [Node::start(&[])];
    let short = options(&nodes).stale_while_revalidate(Duration::from_millis(1));
    let cache = connected(short.stale_if_error(Duration::MAX)).await;
    set_stale(&cache, "k").await;
    let_time_pass(50).await;
    assert_eq!(failing(&cache, "k", async {}).await, Some(1));
    assert_eq!(cache.get_or_load("k", async { 2 }).await, Ok(2));
}

#[tokio::test]
async fn a_client_that_waits_for_a_refresh_gets_its_value_or_after_a_failure_the_stale_one() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes).stale_if_error(HOUR)).await;
    let other = connected(options(&nodes)).await;
    for (key, result) in [("succeeds", Ok(2)), ("fails", Err("down"))] {
        set_stale(&cache, key).await;
        until("it is stale for both", async || number(&other, key).await.is_none()).await;
        let lease = LeaseTimer::start();
        let mut waiting = Box::pin(maybe_done(other.get_with(key, async { 3 })));
        let load = async {
            // The node replies in order, so each iteration advances the waiting call by one
            // request.
            for _ in 0..10 {
                lease.assert_eq(&waiting.as_mut().now_or_never(), &None, &Some(()));
                number(&other, "round").await;
            }
            result
        };
        let expected = result.unwrap_or(1);
        lease.assert_eq(&cache.try_get_with(key, load).await.unwrap(), &expected, &3);
        waiting.as_mut().await;
        lease.assert_eq(&waiting.as_mut().take_output().unwrap(), &Ok(expected), &Ok(3));
    }
}

#[tokio::test]
async fn tag_markers_and_stale_windows_fit_into_the_max_ttl_of_a_node_that_has_just_started() {
    let nodes = [Node::start(&["--max-ttl", "1h"])];
    let cache = options(&nodes).stale_if_error(Duration::MAX).build().unwrap();
    cache.with_tags(["t"]).set_with_ttl("k", &1, HOUR / 2).await.unwrap();
    assert_eq!((cache.touch("k", HOUR).await, number(&cache, "k").await), (Ok(true), Some(1)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_tagged_writes_create_tag_markers_and_markers_outlive_their_entries() {
    let mut peer = Peer::start("redis", &[]);
    let cache = peer.builder().reserved_prefix("app:").build().unwrap();
    let mut ask = |words: &str| -> i64 {
        let answer = peer.run(&format!("return peer.server.ask(...'{words}'.split(' '))"));
        answer.as_str().unwrap().parse().unwrap()
    };
    cache.set("k", "v").await.unwrap();
    cache.touch("k", HOUR).await.unwrap();
    assert_eq!((ask("DBSIZE"), ask("STRLEN tidecache:k")), (1, 21));

    let (tagged, life) = (cache.with_tags(["x"]), "TTL tidecache:app:\u{ffff}tidecache:tx");
    tagged.set("first", &1).await.unwrap();
    assert!((300..=660).contains(&ask(life)));
    tagged.set_with_ttl("k", &1, HOUR).await.unwrap();
    assert!(ask(life) > 3600);
    cache.touch("k", HOUR * 10).await.unwrap();
    assert!(ask(life) > 36_000);
    let growing = (3..9).map(|power| tagged.set_with_ttl("k", &1, HOUR * 3_u32.pow(power)));
    try_join_all(growing).await.unwrap();
    assert!(ask(life) > 3600 * 3_i64.pow(8));
    tagged.set_with_ttl("k", &1, Duration::MAX).await.unwrap();
    assert_eq!(ask(life), -1);
    assert_eq!(cache.get_many(["first", "k"]).await, Ok(vec![Some(1); 2]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_marker_lives_an_hour_at_most_until_a_loaded_value_is_stored() {
    let mut peer = Peer::start("redis", &[]);
    let cache = peer.builder().stale_if_error(HOUR * 24).build().unwrap();
    let mut life = |tag: &str| -> i64 {
        let name = format!("tidecache:\u{ffff}tidecache:t{tag}");
        let answer = peer.run(&format!("return peer.server.ask('TTL', '{name}')"));
        answer.as_str().unwrap().parse().unwrap()
    };
    for (tag, cache) in [("day", cache.clone()), ("ever", cache.with_ttl(Duration::MAX))] {
        let tagged = cache.with_tags([tag]);
        assert_eq!(failing(&tagged, tag, async {}).await, None);
        tagged.get_with(tag, async { "x".repeat(2 << 20) }).await.unwrap();
        assert!((1..=3600).contains(&life(tag)));
        tagged.get_with(tag, cache.invalidate_tag(tag).map(Result::unwrap)).await.unwrap();
        assert_eq!(life(tag), -2, "the store makes no marker");
        assert_eq!(tagged.get_with(tag, async { 1 }).await, Ok(1));
        assert_eq!(number(&cache, tag).await, Some(1));
    }
    assert!(life("day") > 25 * 3600 && life("ever") == -1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_redis_serves_stale_values_lets_calls_load_and_invalidates() {
    let mut peer = Peer::start("redis", &[]);
    let cache = peer.builder().stale_if_error(HOUR).build().unwrap().with_tags(["old"]);
    set_stale(&cache, "k").await;
    peer.run("await peer.server.ask('CONFIG', 'SET', 'maxmemory', '1')");
    assert_eq!(failing(&cache.with_ttl(HOUR * 10), "k", async {}).await, Some(1));
    assert_eq!(cache.with_tags(["new"]).get_with("other", async { 2 }).await, Ok(2));
    assert_matches!(cache.with_tags(["new"]).set("other", &3).await, Err(ClientError::Engine(_)));
    assert_eq!(cache.invalidate_tag("old").await, Ok(true));
    assert_eq!(failing(&cache, "k", async {}).await, None);
}

#[tokio::test]
async fn the_limits_of_tags_and_reserved_keys_are_exact() {
    let nodes = [Node::start(&[])];
    let prefix = "p".repeat(256);
    let cache = connected(options(&nodes).reserved_prefix(&prefix)).await;
    let most = cache.with_tags((1..1024).map(|at| at.to_string())).with_tags(["x".repeat(512)]);
    most.with_tags(["1"]).set("k", &1).await.unwrap();
    assert_eq!(number(&cache, "k").await, Some(1));
    for (error, text) in [
        (most.with_tags(["more"]).set("k", &1).await.err(), "1025 tags"),
        (most.with_tags(["more"]).get_with("k", pending::<u8>()).await.err(), "1025 tags"),
        (options(&nodes).reserved_prefix("p".repeat(257)).build().err(), "257 bytes"),
    ] {
        assert_matches!(&error, Some(ClientError::InvalidArgument(it)) if it.contains(text));
    }
    let reserved = cache.delete(&format!("{prefix}\u{ffff}tidecache:t1")).await;
    assert_eq!(reserved.unwrap_err().code(), "ERR_CACHE_INVALID_KEY");
    assert_eq!(cache.set(&format!("{prefix}\u{ffff}other"), &1).await, Ok(()));
}
