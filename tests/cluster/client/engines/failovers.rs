//! Redis failovers, and proxies that hide replicas or close connections.

use std::process::Command;
use std::time::Instant;

use tidecache::cluster::{Client, Consistency};
use tokio::time::timeout;

use super::peer::Peer;
use super::{copy_becomes, text};
use crate::support::{TIMEOUT, until};

/// Returns how many connections the server has accepted, including the one for this query.
fn connections(peer: &mut Peer) -> u64 {
    let stats = peer.run("return peer.server.ask('INFO', 'stats')");
    let (_, rest) = stats.as_str().unwrap().split_once("total_connections_received:").unwrap();
    rest.lines().next().unwrap().trim().parse().unwrap()
}

/// Starts `peer.proxy` in front of the server, and returns the proxy's URL.
fn proxy(peer: &mut Peer) -> String {
    format!("redis://127.0.0.1:{}", peer.run("return peer.startProxy()"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_client_follows_sentinel_although_the_old_master_still_takes_writes() {
    let (old, new) = (Peer::start("redis", &[]), Peer::start("redis", &[]));
    let monitor = |peer: &Peer| format!("monitor main {} 1", peer.url[8..].replace(':', " "));
    let mut sentinel = Peer::start("redis", &[&format!("sentinel {}", monitor(&old))]);
    let url = sentinel.url.replace("://", "+sentinel://") + "/main";
    let cache = old.builder().engine(url).build().unwrap();
    cache.set("k", "old").await.unwrap();
    new.client().set("k", "new").await.unwrap();
    until("its first check", async || !cache.nodes()[0].round_trip.is_zero()).await;

    let words: Vec<_> = monitor(&new).split(' ').map(String::from).collect();
    sentinel.run(&format!(
        "await peer.server.ask('SENTINEL', 'REMOVE', 'main');
         await peer.server.ask('SENTINEL', ...{words:?})"
    ));
    until("it names the new master", async || new.url.ends_with(&cache.nodes()[0].id)).await;
    assert_eq!(text(&cache, "k").await.as_deref(), Some("new"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sentinel_that_names_a_replica_is_skipped() {
    let (mut old, new) = (Peer::start("redis", &[]), Peer::start("redis", &[]));
    old.client().set("k", "old").await.unwrap();
    new.client().set("k", "new").await.unwrap();
    old.run("await peer.server.ask('REPLICAOF', '127.0.0.1', `${peer.server.port}`)");
    let monitor =
        |peer: &Peer| format!("sentinel monitor main {} 2", peer.url[8..].replace(':', " "));
    let outdated = Peer::start("redis", &[&monitor(&old)]);
    let current = Peer::start("redis", &[&monitor(&new)]);
    let client = |hosts: &str| new.builder().engine(format!("redis+sentinel://{hosts}/main"));

    let both = format!("{},{}", &outdated.url[8..], &current.url[8..]);
    let cache = client(&both).near_cache(10).build().unwrap();
    assert_eq!(text(&cache, "k").await.as_deref(), Some("new"));
    cache.set("k", "newer").await.unwrap();
    assert_eq!(text(&new.client(), "k").await.as_deref(), Some("newer"));

    let misled = client(&outdated.url[8..]).build().unwrap();
    let error = misled.get::<String>("k").await.unwrap_err();
    assert!(error.to_string().contains("it is a replica"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_that_leads_to_a_replica_gets_one_new_connection_a_second() {
    let mut peer = Peer::start("redis", &[]);
    peer.run("await peer.server.ask('REPLICAOF', '127.0.0.1', `${peer.server.port}`)");
    let cache = peer.client();
    cache.connect().await.unwrap();
    let (start, before) = (Instant::now(), connections(&mut peer));
    for number in 0..100 {
        assert_eq!(cache.get_with(&number.to_string(), async { number }).await, Ok(number));
    }
    let opened = connections(&mut peer) - before;
    // The health check and the replica's attempts to replicate count, too.
    assert!(opened <= 10 + 4 * start.elapsed().as_secs(), "{opened} connections");
    assert_eq!(cache.stats().unstored, 100);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_failover_behind_one_address_writes_and_near_copies_follow_the_new_master() {
    let (mut old, new) = (Peer::start("redis", &[]), Peer::start("redis", &[]));
    let options = old.builder().near_cache(10).consistency(Consistency::One);
    let cache = options.engine(proxy(&mut old)).build().unwrap();
    cache.set("k", "before").await.unwrap();
    copy_becomes(&cache, "k", "before").await;
    // The old master keeps its connections, and replicates nothing.
    let port = new.url.rsplit(':').next().unwrap();
    old.run(&format!(
        "peer.proxy.target = {port};
         await peer.server.ask('REPLICAOF', '127.0.0.1', `${{peer.server.port}}`)"
    ));
    cache.set("k", "moved").await.unwrap();
    copy_becomes(&cache, "k", "moved").await;
    let clients = "return peer.server.ask('INFO', 'clients')";
    until("the old master has no client with near copies", async || {
        old.run(clients).as_str().unwrap().contains("tracking_clients:0")
    })
    .await;
    new.client().set("k", "after").await.unwrap();
    copy_becomes(&cache, "k", "after").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn get_with_uses_the_entries_that_a_plain_get_misses_on_a_lagging_replica() {
    let mut peer = Peer::start("redis", &[]);
    let direct = peer.client();
    direct.set("menu", "tea").await.unwrap();
    direct.with_tags(["kept"]).set("valid", &1).await.unwrap();
    direct.with_tags(["dropped"]).set("invalid", &1).await.unwrap();
    direct.invalidate_tag("dropped").await.unwrap();
    let url = proxy(&mut peer);
    // Simulates a lagging replica: the proxy rewrites each `GET` to a key that does not exist.
    peer.run(r"peer.proxy.up.rewrite = (text) => text.replace(/(\nGET\r\n\$\d+\r\n)t/g, '$1T')");
    let client = || peer.builder().engine(&url).build().unwrap();
    let cache = client();
    assert_eq!(text(&cache, "menu").await, None);
    assert_eq!(cache.get_with("menu", async { "coffee".to_string() }).await.unwrap(), "tea");
    // A value of another type, an entry with valid tags, and an invalidated one.
    for (key, expected) in [("menu", 2), ("valid", 1), ("invalid", 2)] {
        let loaded = timeout(TIMEOUT, client().get_with(key, async { 2 })).await;
        assert_eq!(loaded, Ok(Ok(expected)), "{key}");
        assert_eq!(direct.get(key).await, Ok(Some(expected)), "{key}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn get_with_loads_on_a_server_that_forbids_scripts() {
    let peer = Peer::start("redis", &["user default on nopass ~* &* +@all -@scripting"]);
    assert_eq!(peer.client().get_with("k", async { 7 }).await, Ok(7));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connection_for_near_copies_that_is_always_closed_is_reopened_after_pauses() {
    let mut peer = Peer::start("redis", &[]);
    let url = proxy(&mut peer);
    peer.run("peer.closeAfter('TRACKING')");
    let (start, cache) =
        (Instant::now(), peer.builder().engine(url).near_cache(10).build().unwrap());
    cache.set("k", "v").await.unwrap();
    let mut closed = || peer.run("return peer.closed").as_u64().unwrap();
    until("it has tried five times", async || closed() >= 5).await;
    assert!(start.elapsed().as_millis() >= 4 * 250, "{:?}", start.elapsed());
}

/// The test runs itself in a child process, so that it can read the warnings on stderr.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn load_when_unavailable_warns_of_the_cause_without_showing_a_password() {
    if let Ok(url) = std::env::var("TIDECACHE_TEST_ENGINE") {
        let options = Client::builder().engine(url).timeout(TIMEOUT).load_when_unavailable(true);
        let cache = options.build().unwrap();
        for _ in 0..20 {
            assert_eq!(cache.get_with("k", async { 7 }).await, Ok(7));
        }
        return;
    }
    let mut peer = Peer::start("redis", &[]);
    peer.run(
        "await peer.server.ask('ACL', 'SETUSER', 'app', 'on', '>right-secret', '~*', '+@all')",
    );
    for (password, change, cause) in [
        ("wrong-secret", "'PING'", "Password authentication failed"),
        ("right-secret", "'ACL', 'SETUSER', 'app', '-@scripting'", "evalsha"),
        ("right-secret", "'CONFIG', 'SET', 'maxmemory', '1'", "maxmemory"),
    ] {
        peer.run(&format!("await peer.server.ask({change})"));
        let start = Instant::now();
        let output = Command::new(std::env::current_exe().unwrap())
            .arg("load_when_unavailable_warns_of_the_cause")
            .env("TIDECACHE_TEST_ENGINE", peer.url.replace("://", &format!("://app:{password}@")))
            .output()
            .unwrap();
        let log = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success() && log.contains(cause), "{cause}: {log}");
        assert!(log.lines().count() as u64 <= 1 + start.elapsed().as_secs() / 60, "{log}");
        assert!(!log.contains("secret"), "{log}");
    }
}
