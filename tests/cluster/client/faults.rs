//! Node failures: nodes that are killed, unresponsive or replaced, or belong to another cluster.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::{join, join_all, try_join_all};
use tidecache::cluster::{
    Cause, Client, ClientError, Consistency, NodeAddress, NodeState, QuorumFailure,
};

use crate::relay::{Relay, route};
use crate::support::{Node, TIMEOUT, connected, options, three_nodes, until};

pub(crate) fn quorum_failure<T: std::fmt::Debug>(result: Result<T, ClientError>) -> QuorumFailure {
    match result {
        Err(ClientError::Quorum(failure)) => failure,
        other => panic!("{other:?} is no failure of a quorum"),
    }
}

#[tokio::test]
async fn a_url_with_a_trailing_slash_works_whether_or_not_the_proxy_expects_the_slash() {
    for path in ["/cache/", "/cache"] {
        let node = Node::start(&[]);
        let proxy = route(path, &node).await;
        let options = Client::builder().nodes([format!("ws://{proxy}/cache/")]).timeout(TIMEOUT);
        assert_eq!(connected(options).await.nodes()[0].id, format!("{proxy}/cache"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_fails_and_no_read_is_old_while_one_of_three_nodes_is_killed() {
    let mut nodes = three_nodes(&[]);
    let (writer, reader) = (connected(options(&nodes)).await, connected(options(&nodes)).await);
    let (is_over, rounds) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let tasks = (0..16).map(|task| {
        let (writer, reader, key) = (writer.clone(), reader.clone(), format!("task {task}"));
        let (is_over, rounds) = (Arc::clone(&is_over), Arc::clone(&rounds));
        tokio::spawn(async move {
            while !is_over.load(SeqCst) {
                let round = rounds.fetch_add(1, SeqCst);
                writer.set(&key, &round).await.unwrap();
                assert_eq!(reader.get(&key).await, Ok(Some(round)));
            }
        })
    });
    let tasks = try_join_all(tasks.collect::<Vec<_>>());
    until("calls run", async || rounds.load(SeqCst) > 200).await;
    nodes[1].kill();
    let killed_at = rounds.load(SeqCst);
    until("calls go on", async || rounds.load(SeqCst) > killed_at + 400).await;
    is_over.store(true, SeqCst);
    tasks.await.unwrap();
    assert_eq!(writer.nodes()[1].state, NodeState::Down);
    assert!(writer.stats().hints > 0);
}

#[tokio::test]
async fn without_a_quorum_the_error_names_each_node_with_its_cause() {
    let mut nodes = three_nodes(&[]);
    let cache = connected(options(&nodes)).await;
    nodes[0].kill();
    nodes[2].kill();
    until("the loss is noticed", async || {
        let failure = quorum_failure(cache.set("k", &1).await);
        failure.causes.iter().filter(|node| node.reason.is_some()).count() == 2
    })
    .await;
    let error = cache.set("k", &1).await.unwrap_err();
    assert!(error.is_unavailable() && error.code() == "ERR_CACHE_QUORUM");
    assert!(error.to_string().contains(&format!("{} cannot be reached", nodes[0].address)));
    let failure = quorum_failure::<()>(Err(error));
    assert!(failure.is_write && failure.required == 2);
    let down = failure.causes.iter().filter(|node| node.cause == Cause::Down);
    assert_eq!(down.count(), 2, "{failure}");
    assert!(!quorum_failure(cache.get::<u8>("k").await).is_write);
    assert!(cache.with_consistency(Consistency::One).get::<u8>("k").await.is_ok());
}

#[tokio::test]
async fn a_call_to_a_silent_node_ends_with_its_timeout_or_when_it_is_dropped() {
    let relay = Relay::silent().await;
    let cache = Client::new([&relay.url]).unwrap().with_timeout(Duration::from_millis(100));
    assert_eq!(cache.get::<u8>("dropped").now_or_never(), None);
    let begun = Instant::now();
    let (read, connect) = join(cache.get::<u8>("k"), cache.connect()).await;
    assert!(begun.elapsed() >= Duration::from_millis(99));
    assert_eq!(quorum_failure(read).causes[0].cause, Cause::Timeout);
    assert_eq!(quorum_failure(connect).causes[0].cause, Cause::Timeout);
}

#[tokio::test]
async fn a_call_outlasts_a_connection_that_goes_silent() {
    let node = Node::start(&[]);
    let relay = Relay::to(&node).await;
    let cache = connected(Client::builder().nodes([&relay.url]).timeout(TIMEOUT)).await;
    cache.set("k", &1).await.unwrap();
    relay.silence();
    assert_eq!(cache.get("k").await, Ok(Some(1)));
    assert!(relay.accepted() > 1);
}

#[tokio::test]
async fn addresses_of_one_node_count_once_whichever_of_its_threads_they_reach() {
    let node = Node::start(&["--threads", "3"]);
    let relays = join_all([&node; 3].map(Relay::to)).await;
    let urls = relays.iter().map(|relay| &relay.url);
    let cache = Client::builder().nodes(urls).timeout(TIMEOUT).build().unwrap();
    let error = cache.set("k", &1).await.unwrap_err().to_string();
    assert!(error.contains("its address leads to the same node as 127.0.0.1:"), "{error}");
}

#[tokio::test]
async fn calls_fail_immediately_as_busy_if_ten_thousand_are_already_waiting() {
    let relay = Relay::silent().await;
    let cache = Client::builder().nodes([&relay.url]).timeout(TIMEOUT * 10).build().unwrap();
    for _ in 0..10_000 {
        assert_eq!(cache.get::<u8>("k").now_or_never(), None);
    }
    assert_eq!(cache.get::<u8>("k").await, Err(ClientError::Busy { limit: 10_000 }));
}

#[tokio::test]
async fn a_node_that_comes_back_is_connected_again_and_gets_the_writes_that_it_missed() {
    let mut nodes = three_nodes(&[]);
    let relays = join_all(nodes.iter().map(Relay::to)).await;
    let urls = relays.iter().map(|relay| &relay.url);
    let cache = connected(Client::builder().nodes(urls).timeout(TIMEOUT)).await;
    until("the node is up", async || cache.nodes()[0].state == NodeState::Up).await;
    let next = Node::start(&["--max-drift", "1ms"]);
    nodes[0].kill();
    until("the loss is noticed", async || cache.nodes()[0].state == NodeState::Down).await;
    let (begun, before) = (Instant::now(), relays[0].accepted());
    for round in 0..200 {
        cache.set("k", &round).await.unwrap();
    }
    let attempts = (relays[0].accepted() - before) as u128;
    assert!(attempts <= 8 + begun.elapsed().as_millis() / 50, "{attempts} attempts");
    relays[0].lead_to(&next);
    until("the node is up again", async || cache.nodes()[0].state == NodeState::Up).await;
    assert!(cache.stats().hints >= 200);
    nodes[1].kill();
    assert_eq!(cache.get("k").await, Ok(Some(199)));
}

#[tokio::test]
async fn reconfigure_with_a_higher_epoch_moves_pending_calls_to_the_new_nodes() {
    let (old, new) = ([Node::start(&[])], three_nodes(&["--epoch", "2"]));
    let cache = connected(options(&old)).await;
    cache.set("old", &1).await.unwrap();
    let urls = || new.iter().map(Node::url);
    for epoch in [0, 1] {
        assert_matches!(cache.reconfigure(urls(), epoch), Err(ClientError::InvalidArgument(_)));
    }
    let change = async { cache.reconfigure(urls(), 2) };
    assert_eq!(join(cache.set("new", &2), change).await, (Ok(()), Ok(())));
    assert_eq!(cache.get_many(["old", "new"]).await, Ok(vec![None, Some(2)]));
    assert_eq!(cache.nodes().len(), 3);

    let behind = options(&new).build().unwrap().with_timeout(Duration::from_millis(300));
    until("the epoch is named", async || {
        let error = behind.get::<u8>("k").await.unwrap_err().to_string();
        error.contains("is in another epoch (its epoch is 2); call reconfigure")
    })
    .await;
}

#[tokio::test]
async fn in_the_same_epoch_a_node_may_get_another_address() {
    let node = Node::start(&[]);
    let (silent, relay) = (Relay::silent().await, Relay::to(&node).await);
    let at = |url: &str| [NodeAddress::new(url).id("a")];
    let cache = Client::builder().nodes(at(&silent.url)).timeout(TIMEOUT).build().unwrap();
    let change = async {
        until("the client dials", async || silent.accepted() > 0).await;
        cache.reconfigure(at(&relay.url), 1)
    };
    assert_eq!(join(cache.connect(), change).await, (Ok(()), Ok(())));
    cache.set("k", &1).await.unwrap();
    cache.reconfigure(at(&node.url()), 1).unwrap();
    assert_eq!(cache.get("k").await, Ok(Some(1)));
    assert_eq!(relay.accepted(), 1);
}

#[tokio::test]
async fn a_client_with_a_different_node_list_gets_an_error_that_names_the_nodes() {
    let nodes = three_nodes(&[]);
    let first = connected(options(&nodes)).await;
    until("all are up", async || first.nodes().iter().all(|node| node.state == NodeState::Up))
        .await;
    let error = options(&nodes[..2]).build().unwrap().get::<u8>("k").await.unwrap_err();
    assert_eq!(error.code(), "ERR_CACHE_NODES");
    assert!(error.to_string().contains(&nodes[2].address), "{error}");
    first.set("k", &1).await.unwrap();
}

#[tokio::test]
async fn a_ttl_or_a_timeout_above_the_limits_of_the_nodes_fails_with_the_limit() {
    let nodes = three_nodes(&["--max-ttl", "10m"]);
    let cache = options(&nodes).build().unwrap();
    for _ in 0..2 {
        let stored = cache.set_with_ttl("k", &1, Duration::from_secs(3600)).await;
        assert_eq!(stored, Err(ClientError::TtlTooLong { longest: Duration::from_secs(600) }));
    }
    let patient = options(&nodes).timeout(TIMEOUT * 2).build().unwrap();
    let too_long = Err(ClientError::TimeoutTooLong { longest: TIMEOUT });
    until("the nodes have answered", async || patient.get::<u8>("k").await == too_long).await;
    assert_eq!(patient.connect().await, too_long.map(drop));
    let endless = options(&nodes).max_ttl(Duration::MAX).build().unwrap();
    let stored = endless.set_with_ttl("k", &1, Duration::MAX).await;
    assert_matches!(stored, Err(ClientError::TtlTooLong { .. }));
}
