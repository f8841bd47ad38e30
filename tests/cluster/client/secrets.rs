//! Authentication with tokens, TLS, and the keys that errors keep to themselves.

use std::assert_matches;
use std::collections::HashMap;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::time::Duration;

use futures::future::join;
use tidecache::cluster::{Cause, Client, ClientBuilder, ClientError, NodeAddress, TokenTarget};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::engines::peer::Peer;
use crate::faults::quorum_failure;
use crate::support::{Node, TIMEOUT, connected, options, until};

const TOKEN: &str = "the-right-token-0123456789";

fn file(name: &str) -> String {
    let name = format!("client-{}-{name}", std::process::id());
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name).display().to_string()
}

fn guarded_node(name: &str) -> [Node; 1] {
    std::fs::write(file(name), TOKEN).unwrap();
    let node = Node::start(&["--tokens-file", &file(name)]);
    std::fs::remove_file(file(name)).unwrap();
    [node]
}

#[tokio::test]
async fn a_node_accepts_only_the_right_token_and_no_error_message_shows_a_token() {
    let nodes = guarded_node("fixed");
    let cache = connected(options(&nodes).token(format!("{TOKEN}\r\n"))).await;
    cache.set("k", &1).await.unwrap();
    for options in [options(&nodes), options(&nodes).token("a-wrong-token-0123456789")] {
        let cache = options.clone().build().unwrap();
        let failures =
            [quorum_failure(cache.get::<u8>("k").await), quorum_failure(cache.connect().await)];
        assert!(failures.iter().all(|failure| failure.causes[0].cause == Cause::Auth));
        assert!(!format!("{failures:?} {options:?} {cache:?}").contains("0123456789"));
    }
}

#[tokio::test]
async fn token_with_is_called_again_until_the_node_accepts_the_token() {
    static ASKED: AtomicU32 = AtomicU32::new(0);
    let nodes = guarded_node("asked");
    let ask = || async {
        match ASKED.fetch_add(1, SeqCst) {
            0 => Err("the vault is down"),
            1 => Ok("an-expired-token-0123456789".into()),
            2 => panic!("a fault of the application"),
            _ => Ok(TOKEN.into()),
        }
    };
    let cache = options(&nodes).token_with(ask).build().unwrap();
    until("a write succeeds", async || cache.set("k", &1).await.is_ok()).await;
    assert_eq!(ASKED.load(SeqCst), 4);
}

/// Requests a ticket from the node at `HOST:PORT`, as an application server would.
async fn ticket_of(host: String) -> std::io::Result<String> {
    let (mut stream, mut reply) = (TcpStream::connect(&host).await?, String::new());
    let head = format!("POST /v1/tickets HTTP/1.0\r\nhost: {host}\r\n");
    stream.write_all(format!("{head}authorization: Bearer {TOKEN}\r\n\r\n").as_bytes()).await?;
    stream.read_to_string(&mut reply).await?;
    let body: serde_json::Value = serde_json::from_str(reply.lines().last().unwrap())?;
    Ok(body["ticket"].as_str().unwrap().into())
}

#[tokio::test]
async fn token_for_gets_the_id_and_address_of_each_node() {
    let nodes = ["a", "b", "c"].map(guarded_node);
    let [a, b, c] = nodes.each_ref().map(|[node]| node.address.clone());
    let given = [NodeAddress::new(format!("ws://{a}/")).id("a"), format!("http://{b}").into()];
    let options = Client::builder().nodes(given).nodes([&c]).write_quorum(3).timeout(TIMEOUT);
    let hosts = HashMap::from([
        (("a".into(), format!("ws://{a}/")), a),
        ((b.clone(), format!("http://{b}")), b),
        ((c.clone(), format!("ws://{c}")), c),
    ]);
    let ask = move |TokenTarget { id, address, .. }| ticket_of(hosts[&(id, address)].clone());
    let cache = connected(options.token_for(ask)).await;
    cache.set("k", &1).await.unwrap();
    assert_eq!(cache.get("k").await, Ok(Some(1)));
}

/// Starts a node with a self-signed certificate for 127.0.0.1. Returns the node and the
/// certificate.
fn node_with_tls(name: &str, more: &[&str]) -> (Node, Vec<u8>) {
    let (cert, key) = (file(&format!("{name}.pem")), file(&format!("{name}.key")));
    let made = Command::new("openssl")
        .args("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes".split(' '))
        .args("-days 2 -subj /CN=node -addext subjectAltName=IP:127.0.0.1".split(' '))
        .args(more)
        .args(["-keyout", &key, "-out", &cert])
        .stderr(Stdio::null())
        .status();
    assert!(made.unwrap().success());
    let started = (Node::start(&["--tls-cert", &cert, "--tls-key", &key]), std::fs::read(&cert));
    for path in [cert, key] {
        std::fs::remove_file(path).unwrap();
    }
    (started.0, started.1.unwrap())
}

async fn assert_refused(options: ClientBuilder, words: &str) {
    let cache = options.build().unwrap().with_timeout(Duration::from_millis(300));
    until(words, async || cache.connect().await.unwrap_err().to_string().contains(words)).await;
}

#[tokio::test]
async fn tls_needs_a_trusted_certificate_with_the_name_of_the_node() {
    let at = |url: String| Client::builder().nodes([url]).timeout(TIMEOUT);
    let (_, other) = node_with_tls("other", &[]);
    let plain = ["-addext", "basicConstraints=critical,CA:FALSE"];
    for (node, pem) in [node_with_tls("authority", &[]), node_with_tls("plain", &plain)] {
        let url = format!("wss://{}", node.address);
        let cache = connected(at(url.replace("wss", "https")).root_certificates(&*pem)).await;
        cache.set("k", "secret").await.unwrap();
        assert_eq!(cache.get("k").await, Ok(Some("secret".to_string())));
        assert_refused(at(url.clone()).root_certificates(&*other), "as root_certificates").await;
        let misnamed = at(url.replace("127.0.0.1", "localhost")).root_certificates(pem);
        assert_refused(misnamed, "not valid for name").await;
        assert_refused(at(node.url()), "with wss if it has TLS").await;
    }
    let plain = Node::start(&[]);
    let mistaken = at(format!("wss://{}", plain.address)).root_certificates(other);
    assert_refused(mistaken, "use wss if the node has TLS, else ws").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_error_shows_its_key() {
    let peer = Peer::start("redis", &[r#"rename-command PEXPIRE """#]);
    let cache = peer.client();
    cache.set("session:hush", "text").await.unwrap();
    let (read, touch) =
        join(cache.get::<u8>("session:hush"), cache.touch("session:hush", TIMEOUT)).await;
    assert_matches!(&read, Err(ClientError::Value { key, .. }) if key == "session:hush");
    for error in [read.unwrap_err(), touch.unwrap_err()] {
        assert!(!format!("{error} {error:?} {error:#?}").contains("hush"), "{error}");
    }
}
