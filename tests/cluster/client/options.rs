//! Validation of options and arguments, which happens before anything is sent.

use std::assert_matches;
use std::net::SocketAddr;
use std::time::Duration;

use tidecache::cluster::{Client, ClientBuilder, ClientError, NodeAddress};

use crate::support::javascript;

fn three() -> ClientBuilder {
    Client::builder().nodes(["ws://a:1", "ws://b:1", "ws://c:1"])
}

fn refusal(options: ClientBuilder) -> String {
    let error = options.build().unwrap_err();
    assert_eq!(error.code(), "ERR_CACHE_INVALID_ARGUMENT");
    error.to_string()
}

#[tokio::test]
async fn a_url_gives_a_node_the_id_that_javascript_gives_it() {
    let urls = [
        "ws://localhost:5000",
        " WSS://Cache.Example/ ",
        "http://a_b.example.:080/Path/to%20node//",
        "https://10.0.0.1",
        "ws://[2001:DB8:0:0:1:0:0:1]:5000",
        "ws://[::ffff:10.0.0.1]",
        "ws://[::1]/a",
    ];
    let ids: Vec<String> = Client::new(urls).unwrap().nodes().into_iter().map(|n| n.id).collect();
    // Neither client connects before its first call.
    let script = format!(
        "const {{ nodes }} = new DistributedCache({{ nodes: {urls:?}, WebSocket }});
        console.log(nodes.map(({{ id }}) => id).join(' '));"
    );
    assert_eq!(ids.join(" "), javascript(&[], &script).await.trim());
}

#[test]
fn new_accepts_addresses_as_strings_tuples_and_socket_addresses() {
    let id = |client: Result<Client, _>| client.unwrap().nodes().remove(0).id;
    let address: SocketAddr = "[::1]:5000".parse().unwrap();
    assert_eq!(id(Client::new([address])), "[::1]:5000");
    assert_eq!(id(Client::new([("::1", 5000)])), "[::1]:5000");
    assert_eq!(id(Client::new(" a:1, b:1".split(','))), "a:1");
    let urls = vec!["ws://a:1".to_string()];
    assert_eq!(id(Client::new(&urls)), "a:1");
    assert_eq!(id(Client::new([NodeAddress::new("a:1").id("x").weight(2).zone("z")])), "x");
}

#[test]
fn an_invalid_address_is_refused_without_showing_it() {
    for (url, remedy) in [
        ("redis://:hunter2@a:6379", "engine(url)"),
        ("ws://user:hunter2@a:1", "as token"),
        ("ws://a:1?token=hunter2", "as token"),
        ("a:1,b:1", "each node by itself"),
        ("hunter2", "ws://host:5000"),
        ("ws://a:70000", "1 to 65535"),
        ("ws://:1", "invalid host"),
        ("ws://127.1:1", "four decimal numbers"),
        ("ws://bücher:1", "ASCII"),
        ("ws://a:1/../b", "path"),
    ] {
        let options = Client::builder().nodes(["ws://first:1", url]);
        let text = format!("{options:?} {}", refusal(options.clone()));
        assert!(text.contains("node 2") && text.contains(remedy), "{url}: {text}");
        assert!(!text.contains("hunter2"), "{text}");
    }
}

#[test]
fn the_error_for_an_invalid_option_names_the_remedy() {
    for (options, remedy) in [
        (Client::builder(), "pass 1 to 32"),
        (three().nodes(["http://A:1/"]), "two nodes have the id a:1"),
        (three().nodes([NodeAddress::new("d:1").weight(0)]), "weight"),
        (three().nodes([NodeAddress::new("d:1").id("")]), "1 to 255 bytes"),
        (three().replication_factor(4), "replication_factor is 4; use 1 to 3"),
        (three().read_quorum(0), "read_quorum is 0; use 1 to 3"),
        (three().read_quorum(1).write_quorum(2), "write_quorum is 2; use 3 to 3"),
        (three().read_quorum(3).write_quorum(1), "write_quorum is 1; use 2 to 3"),
        (three().epoch(0), "epoch"),
        (three().timeout(Duration::MAX), "timeout"),
        (three().default_ttl(Duration::ZERO), "TTL is zero"),
        (three().default_ttl(Duration::MAX), "raise max_ttl"),
        (three().token("two words"), "printable ASCII"),
        (three().root_certificates("ca.pem"), "content of a PEM file"),
        (three().prefix("app"), "prefix"),
        (three().engine("redis://a"), "only one"),
    ] {
        let text = refusal(options);
        assert!(text.contains(remedy), "{text}");
    }
}

#[test]
fn an_invalid_argument_fails_before_a_connection_is_needed() {
    // There is no runtime here, so a call that passed validation would fail with `NoRuntime`.
    futures::executor::block_on(async {
        let (cache, reserved) = (three().build().unwrap(), "\u{ffff}tidecache:k");
        assert_eq!(cache.get::<u8>(reserved).await, Err(ClientError::ReservedKey));
        assert_eq!(cache.get_with(reserved, async { 1 }).await, Err(ClientError::ReservedKey));
        for ttl in [Duration::ZERO, Duration::MAX] {
            let errors =
                [cache.set_with_ttl("k", &1, ttl).await, cache.touch("k", ttl).await.map(drop)];
            assert_eq!(
                errors.map(|one| one.unwrap_err().code()),
                ["ERR_CACHE_INVALID_ARGUMENT"; 2]
            );
        }
        let hasty = cache.with_timeout(Duration::ZERO).delete("k").await;
        assert_matches!(hasty, Err(ClientError::InvalidArgument(_)));
    });
}
