//! Pages, workers and service workers: only what all their global scopes have, so no `window`.
//!
//! Objects of JavaScript are bound to their thread. They live in the client's task, and the client
//! itself holds none, so it is `Send` and `Sync` also in a module with threads.

mod alarm;
mod events;
mod fetch;
mod port;
mod socket;

use js_sys::{Date, Math, Uint32Array};
use wasm_bindgen::JsValue;
use wasm_bindgen::prelude::wasm_bindgen;
use web_sys::EventTarget;

pub(in crate::cluster::client) use self::alarm::Alarm;
pub(in crate::cluster::client) use self::port::Port;
use super::{Connection, LinkFailure};
use crate::cluster::Now;
use crate::cluster::client::address::{Endpoint, NodeAddress};
use crate::cluster::client::error::ClientError;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(catch, js_namespace = crypto, js_name = getRandomValues)]
    fn fill_randomly(words: &Uint32Array) -> Result<(), JsValue>;

    /// Writes a line to the console.
    #[wasm_bindgen(js_namespace = console)]
    pub(in crate::cluster::client) fn warn(text: &str);
}

impl NodeAddress {
    /// Returns the address of the node `id` behind a `MessagePort` or a `Worker`, whose other end
    /// was given to `CacheNode.attach` of the npm package.
    ///
    /// Each client needs a port of its own, and its first call must be made on the port's thread.
    /// A port serves one connection: give `reconfigure` a new one if it was closed, and for a new
    /// epoch.
    pub fn port(id: &str, port: &EventTarget) -> Self {
        Self::of_port(id, Port::new(port))
    }
}

/// Opens connections. TLS and certificates are the browser's.
#[derive(Debug, Default)]
pub(in crate::cluster::client) struct Connector {}

impl Connector {
    /// Connects to a node. A port needs no token.
    pub(in crate::cluster::client) async fn open(
        &self,
        endpoint: &Endpoint,
        token: Option<&str>,
    ) -> Result<Box<dyn Connection>, LinkFailure> {
        Ok(match endpoint {
            Endpoint::Socket(url) => Box::new(socket::Socket::open(url, token).await?),
            Endpoint::Http(url) => Box::new(fetch::Requests::new(url, token)?),
            Endpoint::Port(port) => Box::new(port.open()?),
        })
    }
}

/// Runs a task on this thread, from the next microtask on.
#[expect(clippy::unnecessary_wraps, reason = "tokio may have no runtime")]
pub(in crate::cluster::client) fn spawn(
    task: impl Future<Output = ()> + 'static,
) -> Result<(), ClientError> {
    wasm_bindgen_futures::spawn_local(task);
    Ok(())
}

/// Reads both clocks.
pub(in crate::cluster::client) fn now() -> Now {
    Now { instant: alarm::instant(), wall_ms: Date::now() as u64 }
}

/// Returns random bits: those of `crypto`, or of `Math.random` in a runtime without it.
pub(in crate::cluster::client) fn random() -> u64 {
    let words = Uint32Array::new_with_length(2);
    let is_filled = fill_randomly(&words).is_ok();
    let word = |at| {
        if is_filled { words.get_index(at) } else { (Math::random() * u32::MAX as f64) as u32 }
    };
    u64::from(word(0)) << 32 | u64::from(word(1))
}
