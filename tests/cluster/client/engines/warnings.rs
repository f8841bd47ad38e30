//! A load whose claim or write fails is logged, also without `load_when_unavailable`.

use std::assert_matches;
use std::process::Command;
use std::time::{Duration, Instant};

use tidecache::cluster::{Client, ClientError};

use super::peer::Peer;
use crate::support::{Node, TIMEOUT, let_time_pass, options, until};

/// Each scenario, and a phrase that its warning must contain. `None` means no warning.
const SCENARIOS: [(&str, Option<&str>); 8] = [
    ("full at the claim", Some("maxmemory")),
    ("full at the tag marker", Some("maxmemory")),
    ("full at the claim of a refresh", Some("maxmemory")),
    ("forbidden write", Some("permission")),
    ("forbidden delete of an old type", Some("could not claim its key")),
    ("unencodable refresh in the background", Some("the value cannot be written")),
    ("too large for a node", Some("store it in parts")),
    ("lost to a newer write", None),
];

/// The test runs itself in child processes, so that it can read the warnings on stderr.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn get_with_warns_once_if_a_claim_or_write_fails() {
    if let Ok(scenario) = std::env::var("TIDECACHE_TEST_SCENARIO") {
        return run(&scenario).await;
    }
    let peer = Peer::start("redis", &[]);
    for (scenario, cause) in SCENARIOS {
        let start = Instant::now();
        let output = Command::new(std::env::current_exe().unwrap())
            .args(["get_with_warns_once_if_a_claim_or_write_fails", "--nocapture"])
            .envs([("TIDECACHE_TEST_SCENARIO", scenario), ("TIDECACHE_TEST_ENGINE", &peer.url)])
            .output()
            .unwrap();
        let log = String::from_utf8(output.stderr).unwrap();
        let is_expected = cause.map_or(log.is_empty(), |cause| log.contains(cause));
        assert!(output.status.success() && is_expected, "{scenario}: {log}");
        assert!(log.lines().count() as u64 <= 1 + start.elapsed().as_secs() / 60, "{log}");
    }
}

/// Runs a scenario, whose name is also its key. Afterwards, loads are stored again.
async fn run(key: &str) {
    let url = std::env::var("TIDECACHE_TEST_ENGINE").unwrap();
    let mut admin = redis::Client::open(url.as_str()).unwrap().get_connection().unwrap();
    let mut ask = |command: &str| {
        let words: Vec<&str> = command.split(' ').collect();
        redis::cmd(words[0]).arg(&words[1..]).exec(&mut admin).unwrap();
    };
    let builder = Client::builder().engine(&url).timeout(TIMEOUT);
    let cache = builder.stale_while_revalidate(Duration::from_secs(3600)).build().unwrap();
    if key.contains("refresh") {
        cache.set_with_ttl(key, &1, Duration::from_millis(1)).await.unwrap();
        let_time_pass(20).await;
    }
    if key.starts_with("full") {
        ask("CONFIG SET maxmemory 1");
    }
    match key {
        "full at the claim" => {
            for _ in 0..5 {
                load(&cache, key, async {}).await;
            }
        }
        "full at the tag marker" => load(&cache.with_tags(["tag"]), key, async {}).await,
        "full at the claim of a refresh" => {
            load(&cache, key, async { ask("CONFIG SET maxmemory 0") }).await;
        }
        "forbidden write" => {
            load(&cache, key, async { ask("ACL SETUSER default -@scripting") }).await;
        }
        "forbidden delete of an old type" => {
            cache.set(key, "text").await.unwrap();
            ask("ACL SETUSER default -@write");
            load(&cache, key, async {}).await;
        }
        "unencodable refresh in the background" => {
            let read = async || cache.get_or_load(key, async { Unencodable(7) }).await;
            assert_eq!(read().await.unwrap().0, 1);
            // A third refresh begins only after the first has ended.
            until("refreshes have failed", async || {
                // If a refresh ends while this call is reading, the call shares the refresh's
                // error.
                assert_matches!(read().await, Ok(Unencodable(1)) | Err(ClientError::Value { .. }));
                cache.stats().loads >= 3
            })
            .await;
        }
        "too large for a node" => {
            let nodes = [Node::start(&[])];
            let cache = options(&nodes).build().unwrap();
            cache.get_with(key, async { "x".repeat(1 << 21) }).await.unwrap();
        }
        "lost to a newer write" => {
            load(&cache, key, async { cache.set(key, &8).await.unwrap() }).await;
            assert_eq!(cache.stats().unstored, 1);
        }
        _ => panic!("no scenario {key}"),
    }
    ask("ACL SETUSER default +@all");
    ask("CONFIG SET maxmemory 0");
    let later = format!("after {key}");
    load(&cache, &later, async {}).await;
    assert_eq!(cache.get(&later).await, Ok(Some(7)));
}

/// Asserts that a call returns the value of its loader, which first awaits `meanwhile`.
async fn load(cache: &Client, key: &str, meanwhile: impl Future<Output = ()>) {
    let loader = async {
        meanwhile.await;
        7
    };
    assert_eq!(cache.get_with(key, loader).await, Ok(7));
}

#[derive(serde::Deserialize, Debug)]
struct Unencodable(u32);

impl serde::Serialize for Unencodable {
    fn serialize<S: serde::Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(serde::ser::Error::custom("it has no encoding"))
    }
}
