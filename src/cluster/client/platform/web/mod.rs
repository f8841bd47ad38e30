//! Pages, workers and service workers: only what all their global scopes have, so no `window`.
//!
//! Objects of JavaScript are bound to their thread. They live in the client's task, and the client
//! itself holds none, so it is `Send` and `Sync` also in a module with threads.

mod fetch;
mod port;
mod socket;

use core::cell::{Cell, RefCell};
use core::task::{Context, Poll, Waker};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::LazyLock;

use gloo_timers::callback::Timeout;
use js_sys::{ArrayBuffer, Date, Math, Reflect, Uint8Array, Uint32Array};
use wasm_bindgen::closure::Closure;
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{Event, EventTarget};

use super::{ANSWER_BYTES_MAX, Connection, LinkFailure, Received};
use crate::cluster::Now;
use crate::cluster::client::address::{Endpoint, NodeAddress};
use crate::cluster::client::error::ClientError;
use crate::local::native::SystemClock;
use crate::time::{Clock, Instant, Timer};

pub(in crate::cluster::client) use port::Port;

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
pub(in crate::cluster::client) struct Connector;

impl Connector {
    #[expect(clippy::unnecessary_wraps, reason = "servers check the certificates")]
    pub(in crate::cluster::client) fn new(_roots: &[Vec<u8>]) -> Result<Self, ClientError> {
        Ok(Self)
    }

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

/// `setTimeout` fires at once if it is given more.
const DELAY_MS_MAX: u64 = i32::MAX as u64;

/// Wakes a task at a deadline.
///
/// A busy client moves its deadline with every reply. The timeout is replaced only if the deadline
/// becomes earlier; one that fires too early is set again.
#[derive(Default)]
pub(in crate::cluster::client) struct Alarm {
    deadline: Option<Instant>,
    /// The timeout, and the deadline that it was set for. To drop it clears it.
    timeout: Option<(Timeout, Instant)>,
    shared: Rc<Shared>,
}

/// What the callback of the timeout reaches.
#[derive(Default)]
struct Shared {
    has_fired: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

impl Alarm {
    /// Is ready once when the deadline has passed.
    pub(in crate::cluster::client) fn poll_due(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.shared.waker.set(Some(context.waker().clone()));
        // The clock decides, since a hidden page gets its timeouts up to a minute late.
        if self.deadline.take_if(|deadline| *deadline <= instant()).is_some() {
            return Poll::Ready(());
        }
        self.arm(self.deadline);
        Poll::Pending
    }
}

impl Timer for Alarm {
    fn arm(&mut self, deadline: Option<Instant>) {
        self.deadline = deadline;
        if self.shared.has_fired.take() || deadline.is_none() {
            self.timeout = None;
        }
        let Some(deadline) = deadline else { return };
        if self.timeout.as_ref().is_some_and(|(_, set_for)| *set_for <= deadline) {
            return;
        }
        let nanos = deadline.as_nanos().saturating_sub(instant().as_nanos());
        let delay_ms = nanos.div_ceil(1_000_000).min(DELAY_MS_MAX);
        let shared = Rc::clone(&self.shared);
        let timeout = Timeout::new(delay_ms as u32, move || {
            shared.has_fired.set(true);
            if let Some(waker) = shared.waker.take() {
                waker.wake();
            }
        });
        self.timeout = Some((timeout, deadline));
    }
}

/// Reads the monotonic clock.
fn instant() -> Instant {
    static CLOCK: LazyLock<SystemClock> = LazyLock::new(SystemClock::new);
    CLOCK.now()
}

/// The events of a target, in their order. To drop it removes the listener before its closure is
/// freed, so no event can call a freed closure.
struct Events {
    target: EventTarget,
    names: &'static [&'static str],
    listener: Closure<dyn Fn(Event)>,
    queue: Rc<Queue>,
}

/// The task empties it in a microtask, so before the next event.
#[derive(Default)]
struct Queue {
    events: RefCell<VecDeque<Event>>,
    waker: Cell<Option<Waker>>,
}

impl Events {
    /// Listens to the events of these names.
    fn listen(target: &EventTarget, names: &'static [&'static str]) -> Self {
        let queue = Rc::<Queue>::default();
        let shared = Rc::clone(&queue);
        let listener = Closure::<dyn Fn(Event)>::new(move |event| {
            shared.events.borrow_mut().push_back(event);
            if let Some(waker) = shared.waker.take() {
                waker.wake();
            }
        });
        for name in names {
            // What cannot be listened to never answers, and its calls time out.
            _ = target.add_event_listener_with_callback(name, listener.as_ref().unchecked_ref());
        }
        Self { target: target.clone(), names, listener, queue }
    }

    /// Returns the next event.
    fn poll_next(&self, context: &mut Context<'_>) -> Poll<Event> {
        let event = self.queue.events.borrow_mut().pop_front();
        event.map_or_else(
            || {
                self.queue.waker.set(Some(context.waker().clone()));
                Poll::Pending
            },
            Poll::Ready,
        )
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        let listener = self.listener.as_ref().unchecked_ref();
        for name in self.names {
            _ = self.target.remove_event_listener_with_callback(name, listener);
        }
    }
}

/// Returns the bytes of a message, which must be binary, not empty and not too long.
fn received(data: &JsValue) -> Result<Received, LinkFailure> {
    let bytes = bytes_of(data)
        .filter(|bytes| (1..=ANSWER_BYTES_MAX).contains(&(bytes.length() as usize)))
        .ok_or_else(|| lost("it sent a message that is no frame; see that it is a node"))?;
    Ok(Received::Bytes(bytes.to_vec()))
}

/// Returns a view of a buffer, or of the bytes of another view. Both may be of any realm.
fn bytes_of(data: &JsValue) -> Option<Uint8Array> {
    let number = |name| property(data, name).as_f64().map(|number| number as u32);
    let length = number("byteLength")?;
    if ArrayBuffer::is_view(data) {
        let (buffer, offset) = (property(data, "buffer"), number("byteOffset")?);
        return Some(Uint8Array::new_with_byte_offset_and_length(&buffer, offset, length));
    }
    // A message cannot carry a function, so no plain object passes for a buffer.
    let is_buffer = property(data, "slice").is_function();
    (is_buffer && length > 0).then(|| Uint8Array::new(data))
}

/// Returns a property; `undefined` if the value has none, or is no object.
fn property(of: &JsValue, name: &str) -> JsValue {
    Reflect::get(of, &name.into()).unwrap_or(JsValue::UNDEFINED)
}

/// Returns a failure with this reason.
fn lost(reason: &str) -> LinkFailure {
    LinkFailure::Lost(Some(reason.into()))
}

/// Returns the failure to connect to `url`. Browsers hide its cause, so this names the likely ones.
fn not_connected(url: &str) -> LinkFailure {
    let Some(origin) = property(&js_sys::global(), "origin").as_string() else {
        return LinkFailure::Lost(None);
    };
    let is_plain = url.starts_with("ws:") || url.starts_with("http:");
    let mixed = if is_plain && origin.starts_with("https:") { MIXED_CONTENT } else { "" };
    LinkFailure::Lost(Some(format!(
        "see that it runs at this address, and that its option origins lists {origin}{mixed}"
    )))
}

const MIXED_CONTENT: &str = "; a page from https needs a node at wss or https";
