//! What the transports share: events as a queue, bytes of any realm, and the texts of failures.

use core::cell::{Cell, RefCell};
use core::task::{Context, Poll, Waker};
use std::collections::VecDeque;
use std::rc::Rc;

use js_sys::{ArrayBuffer, Reflect, Uint8Array};
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{Event, EventTarget};

use crate::cluster::client::platform::{ANSWER_BYTES_MAX, LinkFailure, Received};

/// The events of a target, in their order. To drop it removes the listener before its closure is
/// freed, so no event can call a freed closure.
pub(super) struct Events {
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
    pub(super) fn listen(target: &EventTarget, names: &'static [&'static str]) -> Self {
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
    pub(super) fn poll_next(&self, context: &mut Context<'_>) -> Poll<Event> {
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
pub(super) fn received(data: &JsValue) -> Result<Received, LinkFailure> {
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
pub(super) fn property(of: &JsValue, name: &str) -> JsValue {
    Reflect::get(of, &name.into()).unwrap_or(JsValue::UNDEFINED)
}

/// Returns a failure with this reason.
pub(super) fn lost(reason: &str) -> LinkFailure {
    LinkFailure::Lost(Some(reason.into()))
}

/// Returns the failure to connect to `url`. Browsers hide its cause, so this names the likely ones.
pub(super) fn not_connected(url: &str) -> LinkFailure {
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
