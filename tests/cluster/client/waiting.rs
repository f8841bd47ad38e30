//! Calls that wait for a load. `guarantees.rs` runs the first two checks on every backend.

use std::future::pending;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Either, join, join_all, select};
use tidecache::cluster::{Client, ClientBuilder, ClientError};
use tidecache::internals::client::lose_loads_after;
use tokio::sync::SetOnce;

use crate::engines::peer::Peer;
use crate::leases::{LeaseTimer, Pauses};
use crate::stale::{HOUR, number};
use crate::support::{Node, connected, let_time_pass, options, until};

pub(crate) async fn nobody_queues(options: &ClientBuilder) {
    let clients = join_all((0..7).map(|_| connected(options.clone()))).await;
    clients[0].with_tags(["gone"]).set("invalidated", &0).await.unwrap();
    clients[0].invalidate_tag("gone").await.unwrap();
    Pauses::during(&clients[0], async |pauses| {
        let keys = ["missing", "invalidated"];
        join_all(keys.map(|key| two_failures_free_the_rest(&clients, key, pauses))).await;
    })
    .await;
    Pauses::during(&clients[0], async |pauses| {
        a_value_that_is_not_for_storing_frees_all(&clients[..3], pauses).await;
    })
    .await;
}

pub(crate) async fn a_value_releases_the_callers_of_a_lost_load(options: &ClientBuilder) {
    let cache = connected(lose_loads_after(options.clone(), Duration::ZERO)).await;
    let other = connected(options.clone()).await;
    for key in ["lost and repeated", "lost and written"] {
        let (loads, client) = (cache.stats().loads, cache.clone());
        let callers = tokio::spawn(async move {
            let begun = AtomicU32::new(0);
            let load = async || if begun.fetch_add(1, SeqCst) == 0 { pending().await } else { 7 };
            join_all([(); 3].map(|()| client.get_with(key, load()))).await
        });
        until("the load has begun", async || cache.stats().loads > loads).await;
        // In five minutes the lease would have ended. Here a write ends it.
        if key == "lost and written" {
            other.set(key, &7).await.unwrap();
        } else {
            other.delete(key).await.unwrap();
        }
        // A pause can end the lease of the repeat, which is then not stored.
        until("the key has a value", async || {
            let mut repeat = Box::pin(cache.get_with(key, async { 7_u8 }));
            until("the call returns", async || !outlasts_rounds(&cache, &mut repeat).await).await;
            cache.get::<u8>(key).await == Ok(Some(7))
        })
        .await;
        until("the callers return", async || callers.is_finished()).await;
        assert_eq!(callers.await.unwrap(), [Ok(7_u8), Ok(7), Ok(7)]);
    }
}

/// Does 20 reads, which gives concurrently polled calls of this client time to start waiting.
pub(crate) async fn rounds(cache: &Client) {
    for _ in 0..20 {
        number(cache, "round").await;
    }
}

/// Polls a call until it waits.
async fn advance(cache: &Client, call: &mut Pin<Box<impl Future>>) {
    assert!(outlasts_rounds(cache, call).await, "the call has ended");
}

/// Polls a call until it waits or ends, and returns whether it waits.
async fn outlasts_rounds(cache: &Client, call: &mut Pin<Box<impl Future>>) -> bool {
    matches!(select(call, Box::pin(rounds(cache))).await, Either::Right(_))
}

async fn two_failures_free_the_rest(clients: &[Client], key: &str, pauses: &Pauses) {
    let (begun, ended, most) = (AtomicU32::new(0), AtomicU32::new(0), AtomicU32::new(0));
    let load = async || {
        let (number, ended_before) = (begun.fetch_add(1, SeqCst), ended.load(SeqCst));
        let is_in_turn = ended_before >= number.min(2);
        assert!(is_in_turn || pauses.may_have_ended_lease(), "the first two loaders run alone");
        most.fetch_max(number + 1 - ended_before, SeqCst);
        let_time_pass(200).await;
        ended.fetch_add(1, SeqCst);
        Err::<u8, _>("no such row")
    };
    let results = join_all(clients.iter().map(|cache| cache.try_get_with(key, load()))).await;
    assert!(results.iter().all(Result::is_err));
    let were_freed = most.load(SeqCst) > 1;
    assert!(
        were_freed || pauses.may_have_ended_lease(),
        "{key}: the loaders have run one after the other"
    );
}

async fn a_value_that_is_not_for_storing_frees_all(clients: &[Client], pauses: &Pauses) {
    let (key, others) = ("too large", &clients[1..]);
    let (loads, may_end) = (AtomicU32::new(0), SetOnce::new());
    let load = async |value: u8| {
        loads.fetch_add(1, SeqCst);
        may_end.wait().await;
        value
    };
    let waiting = join_all(others.iter().map(|cache| cache.get_with(key, load(1))));
    let mut waiting = Box::pin(waiting);
    let too_large = async {
        for cache in others {
            advance(cache, &mut waiting).await;
        }
        let_time_pass(30).await;
        "x".repeat(2 << 20)
    };
    clients[0].get_with(key, too_large).await.unwrap();
    // A client that a note has released cannot tell whether its load is current, so no later call
    // may share that load.
    let later = async {
        until("both load", async || loads.load(SeqCst) == 2 || pauses.may_have_ended_lease()).await;
        let were_freed = loads.load(SeqCst) == 2;
        clients[0].delete(key).await.unwrap();
        let calls = join_all(others.iter().map(|cache| cache.get_with(key, load(2))));
        let end = async {
            join_all(others.iter().map(rounds)).await;
            may_end.set(()).unwrap();
        };
        (join(calls, end).await.0, were_freed)
    };
    let (earlier, (later, were_freed)) = join(waiting, later).await;
    if were_freed {
        assert_eq!((earlier, later), (vec![Ok(1); 2], vec![Ok(2); 2]));
    } else {
        // A client that has missed the note loads after the delete, for any of the calls.
        assert!(earlier.iter().chain(&later).all(Result::is_ok));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_load_that_is_slower_than_its_ttl_writes_a_note_to_release_waiting_clients() {
    let mut peer = Peer::start("redis", &[]);
    let cache = peer.client();
    let load = || let_time_pass(30).map(|()| 1);
    assert_eq!(cache.get_with("lasting", load()).await, Ok(1));
    let sets = calls_of(&mut peer, "set");
    assert_eq!(cache.with_ttl(Duration::from_millis(1)).get_with("brief", load()).await, Ok(1));
    until("the note is written", async || calls_of(&mut peer, "set") > 2 * sets).await;
    assert_eq!(cache.stats().unstored, 0);
}

/// Returns how often Redis has run a command.
fn calls_of(peer: &mut Peer, command: &str) -> u32 {
    let stats = peer.run("return peer.server.ask('INFO', 'commandstats')");
    let count = stats.as_str().unwrap().split_once(&format!("cmdstat_{command}:calls="));
    count.map_or(0, |(_, rest)| rest.split(',').next().unwrap().parse().unwrap())
}

/// Runs a Redis command. `words` are the Lua arguments of `redis.call`, in which the variable
/// `lease` is the lease key of `k`.
fn on_lease_of_k(peer: &mut Peer, words: &str) {
    let lease = "local lease = 'tidecache:' .. string.char(255) .. 'lease:k'";
    peer.run(&format!("await peer.server.ask('EVAL', `{lease} redis.call({words})`, '0')"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_calls_share_their_requests_also_if_the_first_is_dropped_or_not_polled() {
    let mut peer = Peer::start("redis", &[]);
    let (cache, other) = (peer.client(), peer.client());
    let call = || Box::pin(cache.get_with("k", async { 2 }));
    let (mut dropped, mut held) = (call(), call());
    let mut crowd = Box::pin(join_all((0..500).map(|_| call())));
    let load = async {
        // Replace the lease with one that has no TTL, so that no pause can end it. The loaded value
        // is stored even though the lease now has another owner.
        on_lease_of_k(&mut peer, "'SET', lease, 'held'");
        advance(&cache, &mut dropped).await;
        advance(&cache, &mut held).await;
        advance(&cache, &mut crowd).await;
        until("all have read", async || {
            assert!(crowd.as_mut().now_or_never().is_none());
            calls_of(&mut peer, "get") > 500
        })
        .await;
        drop(dropped);
        1
    };
    assert_eq!(other.get_with("k", load).await, Ok(1));
    on_lease_of_k(&mut peer, "'DEL', lease");
    assert_eq!(crowd.await, vec![Ok(1); 500]);
    let (reads, claims) = (calls_of(&mut peer, "get"), calls_of(&mut peer, "set"));
    assert!(reads < 1000 && claims < 250, "{reads} reads, and {claims} claims");
}

#[tokio::test]
async fn a_call_that_is_not_polled_while_it_waits_leaves_the_lease_to_another() {
    let nodes = [Node::start(&[])];
    let (cache, other) = (connected(options(&nodes)).await, connected(options(&nodes)).await);
    let lease = LeaseTimer::start();
    let mut holder = Box::pin(other.get_with("k", pending::<u8>()));
    advance(&other, &mut holder).await;
    let mut held = Box::pin(cache.get_with("k", async { 1 }));
    let is_waiting = outlasts_rounds(&cache, &mut held).await;
    drop(holder);
    if lease.may_have_ended() {
        // The call may have got the lease while it was polled.
        assert!(!is_waiting || held.await == Ok(1));
        return;
    }
    assert!(is_waiting, "the call has ended");
    assert_eq!(cache.get_with("k", async { 2 }).await, Ok(2));
    assert_eq!(held.await, Ok(2));
}

#[tokio::test]
async fn the_load_of_a_dropped_call_goes_on_while_another_call_waits() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    for (key, result) in [("succeeds", Ok(1)), ("fails", Err("down"))] {
        let (end, ended) = oneshot::channel();
        let mut first = Box::pin(cache.try_get_or_load(key, ended.map(Result::unwrap)));
        advance(&cache, &mut first).await;
        let mut second = Box::pin(cache.try_get_with(key, async { Ok::<_, &str>(2) }));
        advance(&cache, &mut second).await;
        drop(first);
        end.send(result).expect("the loader is alive");
        assert_eq!(second.await.ok(), result.ok());
        assert_eq!(number(&cache, key).await, result.ok());
    }
    assert_eq!(cache.stats().loads, 2);
}

#[tokio::test]
async fn a_load_is_dropped_with_the_last_call_that_waits_for_it() {
    let nodes = [Node::start(&[])];
    let cache = connected(options(&nodes)).await;
    let (end, ended) = oneshot::channel::<u8>();
    let mut only = Box::pin(cache.get_or_load("alone", ended.map(Result::unwrap)));
    advance(&cache, &mut only).await;
    drop(only);
    assert!(end.is_canceled());

    let (mut end, ended) = oneshot::channel::<u8>();
    let mut first = Box::pin(cache.get_or_load("k", ended.map(Result::unwrap)));
    advance(&cache, &mut first).await;
    let mut second = Box::pin(cache.get_or_load("k", pending::<u8>()));
    advance(&cache, &mut second).await;
    drop(first);
    rounds(&cache).await;
    assert!(!end.is_canceled());
    drop(second);
    // The load would be dropped after a minute anyway, so only a timeout can detect the bug.
    tokio::time::timeout(HOUR / 120, end.cancellation()).await.unwrap();
    assert_eq!(cache.get_or_load("k", async { 3 }).await, Ok(3));
}

#[tokio::test]
async fn after_the_panic_of_a_loader_a_waiting_call_loads() {
    let nodes = [Node::start(&[])];
    let (cache, may_end) = (connected(options(&nodes)).await, Arc::new(SetOnce::<bool>::new()));
    let (clone, ends) = (cache.clone(), Arc::clone(&may_end));
    let load = async move {
        assert!(!*ends.wait().await, "of the loader");
        1
    };
    let first = tokio::spawn(async move { clone.get_or_load("k", load).await });
    until("the load runs", async || cache.stats().loads == 1).await;
    let mut second = Box::pin(cache.get_or_load("k", async { 2 }));
    advance(&cache, &mut second).await;
    may_end.set(true).unwrap();
    assert!(first.await.unwrap_err().is_panic());
    assert_eq!(second.await, Ok(2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn close_releases_the_leases_in_redis_and_ends_calls_that_wait_for_other_clients() {
    let mut peer = Peer::start("redis", &[]);
    let (cache, other) = (peer.client(), peer.client());
    let call = |key| Box::pin(cache.get_with(key, pending::<u8>()));
    let (mut polled, mut held, mut waiting) = (call("polled"), call("held"), call("of other"));
    let mut holder = Box::pin(other.get_with("of other", pending::<u8>()));
    Pauses::during(&other, async |pauses| {
        advance(&other, &mut holder).await;
        for call in [&mut polled, &mut held, &mut waiting] {
            advance(&cache, call).await;
        }
        let (results, ()) = join(join_all([polled, waiting]), cache.close()).await;
        assert_eq!(results, vec![Err(ClientError::Closed); 2]);
        // A lease that expires is not deleted.
        until("two leases and a guard are deleted", async || {
            calls_of(&mut peer, "del") == 3 || pauses.may_have_ended_lease()
        })
        .await;
    })
    .await;
}
