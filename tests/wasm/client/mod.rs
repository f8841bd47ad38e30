//! Tests of `cluster::Client` over `MessagePort`s, with nodes in the same WebAssembly module. They
//! run in Node, pages and workers.
//!
//! `tests/wasm_network.rs` tests the transports that need servers.

mod nodes;
mod values;

use std::assert_matches;
use std::cell::Cell;
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{join, join_all, select};
use gloo_timers::future::TimeoutFuture;
use js_sys::{JSON, Promise};
use nodes::{Nodes, until};
use tidecache::cluster::{Client, ClientError, NodeAddress};
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::JsFuture;
use wasm_bindgen_test::wasm_bindgen_test;

use super::clock::{HOUR, HOUR_MS, WallClock};

#[wasm_bindgen_test]
fn client_and_node_address_are_send_and_sync() {
    fn is_shared<T: Send + Sync>() {}
    is_shared::<Client>();
    is_shared::<NodeAddress>();
}

#[wasm_bindgen_test]
async fn one_client_reads_what_another_has_written() {
    let nodes = Nodes::new();
    let (writer, reader) = (nodes.client(), nodes.client());
    writer.set("tide", &("high", 410)).await.expect("it is stored");
    assert_eq!(reader.get("tide").await, Ok(Some(("high".to_string(), 410))));
    assert_eq!(reader.delete("tide").await, Ok(true));
    assert_eq!(writer.get::<u8>("tide").await, Ok(None));
}

#[wasm_bindgen_test]
async fn two_clients_load_a_key_once_with_loaders_that_are_not_send() {
    let (nodes, loads) = (Nodes::new(), Cell::new(0));
    let (one, other) = (nodes.client(), nodes.client());
    let load = || async {
        loads.set(loads.get() + 1);
        // The other client requests the key during this wait. If it is later, it finds the value.
        TimeoutFuture::new(20).await;
        7_u32
    };
    assert_eq!(join(one.get_with("k", load()), other.get_with("k", load())).await, (Ok(7), Ok(7)));
    assert_eq!(loads.get(), 1);
}

#[wasm_bindgen_test]
async fn clients_whose_loads_fail_do_not_all_load_in_turn() {
    let (nodes, running, most) = (Nodes::new(), Cell::new(0), Cell::new(0));
    let clients = [(); 7].map(|()| nodes.client());
    let load = || async {
        running.set(running.get() + 1);
        most.set(most.get().max(running.get()));
        TimeoutFuture::new(200).await;
        running.set(running.get() - 1);
        Err::<u8, _>("no such row")
    };
    join_all(clients.iter().map(|client| client.try_get_with("k", load()))).await;
    assert!(most.get() > 1);
}

#[wasm_bindgen_test]
async fn the_load_of_a_dropped_call_goes_on_for_one_that_waits() {
    let (nodes, (end, ended)) = (Nodes::new(), oneshot::channel());
    let client = nodes.client();
    let mut first = Box::pin(client.get_or_load("k", ended.map(|value| value.unwrap_or(0))));
    select(&mut first, Box::pin(until(|| client.stats().loads == 1))).await;
    let leave = async {
        drop(first);
        end.send(1).expect("the loader is alive");
    };
    assert_eq!(join(client.get_or_load("k", async { 2 }), leave).await.0, Ok(1));
}

#[wasm_bindgen_test]
async fn a_call_to_silent_nodes_ends_by_its_timeout() {
    let nodes = Nodes::new();
    let client = nodes.client();
    client.connect().await.expect("the nodes answer");
    nodes.silence();
    let hasty = client.with_timeout(Duration::from_millis(50));
    assert_matches!(hasty.get::<u8>("k").await, Err(ClientError::Quorum(_)));
}

/// The client detects that the device has slept from the difference between its two clocks.
#[wasm_bindgen_test]
async fn the_monotonic_clock_of_a_client_does_not_follow_the_wall_clock() {
    let (nodes, wall) = (Nodes::new(), WallClock::new());
    let client = nodes.client();
    client.connect().await.expect("the nodes answer");
    let mut call = Box::pin(client.set("k", &1));
    assert!((&mut call).now_or_never().is_none());
    // The client's task sends the request in a microtask, and the nodes get it in a later task.
    JsFuture::from(Promise::resolve(&JsValue::NULL)).await.expect("it is resolved");
    wall.shift(48.0 * HOUR_MS);
    let Err(ClientError::Quorum(failure)) = call.await else { panic!("its timeout has passed") };
    assert!(failure.causes[0].elapsed < 24 * HOUR, "{failure:?}");
}

#[wasm_bindgen_test]
async fn messages_of_the_application_on_the_same_port_are_ignored() {
    let nodes = Nodes::new();
    let client = nodes.client();
    client.set("k", &1).await.expect("it is stored");
    for message in [JsValue::NULL, "text".into(), json(r#"{"other":1}"#)] {
        nodes.post(&message);
    }
    assert_eq!(client.get("k").await, Ok(Some(1)));
}

#[wasm_bindgen_test]
async fn a_port_that_is_closed_or_carries_no_frame_is_not_used_again() {
    for frame in ["null", "7", r#""text""#, r#"{"byteLength":4,"length":4}"#] {
        let nodes = Nodes::new();
        let client = nodes.client();
        client.set("k", &1).await.expect("it is stored");
        nodes.post(&json(&format!(r#"{{"tidecache":{frame}}}"#)));
        until(|| nodes.connections() == 0).await;
        let error = client.get::<u8>("k").await.expect_err("no node is left");
        assert!(error.is_unavailable(), "{error}");

        client.reconfigure(nodes.addresses(), 1).expect("the ids are the same");
        assert_eq!(client.get("k").await, Ok(Some(1)), "{frame}");
    }
}

#[wasm_bindgen_test]
async fn a_client_that_is_closed_or_dropped_tells_its_nodes_and_stops_listening() {
    let nodes = Nodes::new();
    let (closed, dropped) = (nodes.client(), nodes.client());
    assert_eq!(join(closed.connect(), dropped.connect()).await, (Ok(()), Ok(())));
    closed.close().await;
    drop(dropped);
    until(|| nodes.connections() == 0).await;
    // A leftover listener would call a freed closure, which throws and terminates Node.
    nodes.post(&"late".into());
    nodes.client().connect().await.expect("later messages arrive");
}

fn json(text: &str) -> JsValue {
    JSON::parse(text).expect("it is JSON")
}
