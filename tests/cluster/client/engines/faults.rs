//! Engine failures: servers that die, hang or reject commands, and unsupported options.

use std::assert_matches;
use std::time::{Duration, Instant};

use futures::future::join;
use tidecache::cluster::{Client, ClientBuilder, ClientError, Consistency, NodeState};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::peer::Peer;
use super::{copy_becomes, text};
use crate::leases::{LeaseTimer, Pauses};
use crate::support::{let_time_pass, until};

const SHORT: Duration = Duration::from_millis(200);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_server_is_an_error_and_serves_again_after_its_restart() {
    for kind in ["redis", "nats"] {
        let mut peer = Peer::start(kind, &[]);
        let cache = peer.builder().near_cache(10).consistency(Consistency::One).build().unwrap();
        cache.set("k", "before").await.unwrap();
        copy_becomes(&cache, "k", "before").await;
        peer.run("await peer.server.stop('SIGKILL')");
        until("the copy is dropped", async || {
            let found = cache.with_timeout(SHORT).get::<String>("k").await;
            assert_ne!(found, Ok(None), "a failure is no miss");
            matches!(found, Err(ClientError::Engine(_)))
        })
        .await;
        until("the server is down", async || cache.nodes()[0].state == NodeState::Down).await;
        peer.run("await peer.restart()");
        until("a write", async || cache.set("k", "after").await.is_ok()).await;
        copy_becomes(&cache, "k", "after").await;
        until("the server is up", async || cache.nodes()[0].state == NodeState::Up).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_call_after_redis_has_closed_the_connection_succeeds() {
    let mut peer = Peer::start("redis", &[]);
    let cache = peer.client();
    for value in ["1", "2", "3"] {
        cache.set("k", value).await.unwrap();
        peer.run("await peer.server.ask('CLIENT', 'KILL', 'TYPE', 'normal')");
    }
    assert_eq!(text(&cache, "k").await.as_deref(), Some("3"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conditional_write_is_not_sent_again_after_a_lost_connection() {
    let mut peer = Peer::start("redis", &[]);
    let port = peer.run("return peer.startProxy()");
    let cache = peer.builder().engine(format!("redis://127.0.0.1:{port}")).build().unwrap();
    peer.run(
        r"peer.claims = 0;
        peer.proxy.up.rewrite = (text, { client }) => {
          if (/lease:[^]*\r\nNX\r\n/.test(text) && peer.claims++ === 0) client.destroy();
          return text;
        };",
    );
    assert_eq!(cache.get_with("k", async { 7 }).await, Ok(7));
    assert_eq!(peer.run("return peer.claims"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_follow_the_master_that_sentinel_names() {
    let mut peer = Peer::start("sentinel", &[]);
    let cache = peer.client();
    cache.set("k", "before").await.unwrap();
    peer.run("await peer.server.stop('SIGKILL')");
    until("a write", async || cache.set("k", "after").await.is_ok()).await;
    assert_eq!(text(&cache, "k").await.as_deref(), Some("after"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_connection_is_replaced() {
    let silenced = |kind: &str| {
        let mut peer = Peer::start(kind, &[]);
        let port = peer.run("return peer.startProxy()");
        let cache = peer.builder().engine(format!("{kind}://127.0.0.1:{port}")).build().unwrap();
        async move {
            cache.set("k", "v").await.unwrap();
            peer.run("peer.proxy.silenceExisting('down')");
            let short = cache.with_timeout(SHORT);
            until("a read", async || short.get::<String>("k").await.is_ok()).await;
        }
    };
    join(silenced("redis"), silenced("nats")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sentinels_have_a_password_of_their_own() {
    let master = Peer::start("redis", &[]);
    let monitor = format!("sentinel monitor main {} 1", master.url[8..].replace(':', " "));
    let sentinel = Peer::start("redis", &[&monitor, "requirepass secret"]);
    let options = master.builder().engine(sentinel.url.replace("://", "+sentinel://") + "/main");
    let error = options.clone().build().unwrap().connect().await.unwrap_err();
    assert!(error.to_string().contains("sentinel_password"), "{error}");
    options.sentinel_password("secret").build().unwrap().set("k", "v").await.unwrap();
    assert!(master.builder().sentinel_password("secret").build().is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_call_to_a_server_that_hangs_ends_by_its_timeout_by_drop_or_by_close() {
    for kind in ["redis", "nats"] {
        let mut peer = Peer::start(kind, &[]);
        let (cache, closing) = (peer.client(), peer.client());
        cache.set("a", "A").await.unwrap();
        cache.set("b", "B").await.unwrap();
        peer.run("await peer.freeze(peer.server.child)");
        let error = cache.with_timeout(SHORT).get::<String>("a").await.unwrap_err();
        assert!(error.is_unavailable() && error.to_string().contains("200 ms"), "{error}");
        assert!(timeout(SHORT, cache.get::<String>("a")).await.is_err());
        let mut waiting = Box::pin(closing.get::<String>("a"));
        assert!(timeout(SHORT, &mut waiting).await.is_err());
        assert_eq!(join(waiting, closing.close()).await.0, Err(ClientError::Closed));
        assert_eq!(closing.set("a", "A").await, Err(ClientError::Closed));
        peer.run("peer.server.child.kill('SIGCONT')");
        assert_eq!(text(&cache, "b").await.as_deref(), Some("B"), "late answers go to nobody");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_load_releases_its_lease_and_guard_and_close_ends_the_connections() {
    let mut peer = Peer::start("redis", &[]);
    let cache = peer.builder().near_cache(10).build().unwrap();
    cache.connect().await.unwrap();
    let watching = peer.client();
    let calls = "return peer.server.ask('INFO', 'commandstats')";
    let has_both = |stats: &str| stats.contains("cmdstat_del:calls=2");
    Pauses::during(&watching, async |pauses| {
        let lease = LeaseTimer::start();
        let loader = async {
            // Redis now has two keys: the lease and the guard of this load.
            let keys = peer.run("return peer.server.ask('DBSIZE')");
            lease.assert_eq(&keys.as_str(), &Some("2"), &Some("1"));
            Err::<u32, _>("no origin")
        };
        assert!(cache.try_get_with("k", loader).await.is_err());
        cache.close().await;
        // A lease that expires is not deleted.
        until("the return", async || {
            has_both(peer.run(calls).as_str().unwrap()) || pauses.may_have_ended_lease()
        })
        .await;
    })
    .await;
    watching.close().await;
    let clients = "return (await peer.server.ask('CLIENT', 'LIST')).split('\\n').length";
    until("only redis-cli is connected", async || peer.run(clients) == 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_password_is_an_error_that_does_not_show_it() {
    let nats = "authorization { user: default, password: right-secret }";
    for (kind, login) in [("redis", "requirepass right-secret"), ("nats", nats)] {
        let peer = Peer::start(kind, &[login]);
        let with = |password: &str| {
            peer.builder().engine(peer.url.replace("://", &format!("://default:{password}@")))
        };
        with("right-secret").build().unwrap().set("k", "v").await.unwrap();
        let (options, cache) = (with("wrong-secret"), with("wrong-secret").build().unwrap());
        for error in [cache.connect().await.unwrap_err(), cache.set("k", "v").await.unwrap_err()] {
            assert!(error.to_string().to_lowercase().contains("auth"), "{error}");
            assert!(!format!("{error} {error:?} {cache:?} {options:?}").contains("secret"));
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_needs_a_certificate_that_is_trusted() {
    for kind in ["redis", "nats"] {
        let mut peer = Peer::new();
        let secure = peer.run(&format!("return peer.startSecure('{kind}')"));
        let options = peer.builder().engine(secure[0].as_str().unwrap());
        let error = options.clone().build().unwrap().set("k", "v").await.unwrap_err();
        assert!(error.to_string().contains("certificate"), "{error}");
        let cache = options.root_certificates(secure[1].as_str().unwrap()).build().unwrap();
        cache.set("k", "v").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_value_of_another_program_is_an_error_and_no_miss() {
    let mut peer = Peer::start("redis", &[]);
    peer.run(
        "await peer.server.ask('SET', 'tidecache:text', 'longer than a header of 20 bytes');
         await peer.server.ask('LPUSH', 'tidecache:list', 'a');
         const script = `redis.call('SET', 'tidecache:newer', '\\\\255\\\\2')`;
         await peer.server.ask('EVAL', script, '0')",
    );
    let cache = peer.builder().near_cache(10).build().unwrap();
    cache.connect().await.unwrap();
    for (key, why) in [("text", "another program"), ("list", "another"), ("newer", "version 2")] {
        for consistency in [Consistency::One, Consistency::Quorum] {
            let error = cache.with_consistency(consistency).get::<String>(key).await.unwrap_err();
            assert_eq!(error.code(), "ERR_CACHE_SERIALIZATION");
            let message = error.to_string();
            assert!(message.contains(why) && message.ends_with("prefix of its own"), "{error}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn get_with_still_loads_if_redis_is_out_of_memory() {
    let peer = Peer::start("redis", &["maxmemory 1", "maxmemory-policy noeviction"]);
    let cache = peer.client();
    assert!(cache.set("k", &1).await.is_err_and(|error| error.is_unavailable()));
    assert_eq!((cache.get_with("k", async { 7 }).await, cache.stats().unstored), (Ok(7), 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_bucket_keeps_the_markers_of_its_latest_entries_and_reports_all_removals() {
    let mut peer = Peer::start("nats", &[]);
    peer.url += "/full?storage=memory&max_bytes=400000";
    let (cache, large) = (peer.client(), "x".repeat(10_000));
    let near = peer.builder().near_cache(10).consistency(Consistency::One).build().unwrap();
    cache.set("plain", "old").await.unwrap();
    copy_becomes(&near, "plain", "old").await;
    for id in 0..60_u32 {
        cache.with_tags(["shop"]).set(&id.to_string(), &large).await.unwrap();
        assert!(text(&cache, &id.saturating_sub(10).to_string()).await.is_some(), "after {id}");
    }
    cache.set("last", "before").await.unwrap();
    copy_becomes(&near, "last", "before").await;
    assert_eq!(cache.delete("plain").await, Ok(false));
    // Invalidations arrive in order, so the one for `plain` arrives before this one.
    cache.set("last", "after").await.unwrap();
    copy_becomes(&near, "last", "after").await;
    assert_eq!(text(&near, "plain").await, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_is_denied_tracking_works_without_a_near_cache_and_backs_off() {
    let mut peer = Peer::start("redis", &["user default on nopass ~* &* +@all -client|tracking"]);
    let cache = peer.builder().near_cache(10).consistency(Consistency::One).build().unwrap();
    cache.set("k", "v").await.unwrap();
    let mut attempts = || {
        let counts = peer.run("return peer.server.ask('INFO', 'errorstats')");
        let (_, rest) = counts.as_str().unwrap().split_once("NOPERM:count=")?;
        rest.lines().next()?.trim().parse::<u64>().ok()
    };
    until("it has asked", async || attempts().is_some()).await;
    let start = Instant::now();
    let_time_pass(600).await;
    assert!(attempts() <= Some(2 + start.elapsed().as_secs() / 30));
    assert_eq!((text(&cache, "k").await, cache.stats().near_hits), (Some("v".into()), 0));
}

#[test]
fn a_client_outlives_the_runtime_of_its_first_call() {
    for kind in ["redis", "nats"] {
        let peer = Peer::start(kind, &[]);
        let cache = peer.builder().near_cache(10).consistency(Consistency::One).build().unwrap();
        assert_eq!(futures::executor::block_on(cache.set("k", "")), Err(ClientError::NoRuntime));
        for value in ["1", "2"] {
            Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
                cache.set("k", value).await.unwrap();
                copy_becomes(&cache, "k", value).await;
            });
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn options_that_an_engine_does_not_support_are_errors() {
    let peer = Peer::start("nats", &[]);
    let code = |options: ClientBuilder| options.build().unwrap_err().code();
    let options = || peer.builder();
    for options in [options().read_quorum(1), options().token("t"), options().epoch(2)] {
        assert_eq!(code(options), "ERR_CACHE_UNSUPPORTED");
    }
    for options in [options().root_certificates("none"), Client::builder().engine("redis://")] {
        assert_eq!(code(options), "ERR_CACHE_INVALID_ARGUMENT");
    }
    let cache = peer.client();
    let all = cache.with_consistency(Consistency::All).get::<u32>("k").await;
    assert_matches!(all, Err(ClientError::Unsupported(_)));
    assert_matches!(cache.reconfigure(["ws://127.0.0.1:1"], 2), Err(ClientError::Unsupported(_)));
    let short = cache.set_with_ttl("k", &1, SHORT).await.unwrap_err();
    assert!(short.to_string().contains("1000 ms at least"), "{short}");
    cache.connect().await.unwrap();
    let other = options().engine(format!("{}/?storage=memory", peer.url)).build().unwrap();
    assert_matches!(other.connect().await, Err(ClientError::Unsupported(_)));
}
