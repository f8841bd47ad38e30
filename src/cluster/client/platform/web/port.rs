//! Frames over a `MessagePort`, a `Worker`, or any other object with `postMessage`.
//!
//! A message is `{ tidecache: Uint8Array }`, its buffer transferred. `{ tidecache: null }` closes
//! the link, and other messages are ignored. Unlike the JavaScript client, this one sends no
//! connection ids. So it cannot share a port, and does not use a lost port again.

use core::cell::RefCell;
use core::task::{Context, Poll, ready};
use std::sync::{Arc, Weak};

use js_sys::{Array, Object, Reflect, Uint8Array};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::EventTarget;

use super::{Events, property, received};
use crate::cluster::client::platform::{Connection, LinkFailure, Received, lost};

/// The property of a message that holds the frame.
const FRAME: &str = "tidecache";

const CLOSED: &str = "its port is closed; call reconfigure with a new port";

#[wasm_bindgen]
extern "C" {
    /// A port, a worker, or the global scope of a worker.
    type Poster;

    #[wasm_bindgen(method, catch, js_name = postMessage)]
    fn post(this: &Poster, message: &Object, transfer: &Array) -> Result<(), JsValue>;

    #[wasm_bindgen(method, catch)]
    fn start(this: &Poster) -> Result<(), JsValue>;
}

/// The handle of a port, which stays in [`PORTS`] of its thread. Equal for the same port.
#[derive(Debug, Clone)]
pub(in crate::cluster::client) struct Port(Arc<Handle>);

#[derive(Debug)]
struct Handle;

/// A port for which there is a [`Port`].
struct Registered {
    handle: Weak<Handle>,
    target: EventTarget,
    was_opened: bool,
}

thread_local! {
    static PORTS: RefCell<Vec<Registered>> = const { RefCell::new(Vec::new()) };
}

impl Port {
    /// Returns the handle of `target`.
    pub(in crate::cluster::client) fn new(target: &EventTarget) -> Self {
        PORTS.with_borrow_mut(|ports| {
            let mut same = ports.iter().filter(|port| port.target == *target);
            Self(same.find_map(|port| port.handle.upgrade()).unwrap_or_else(|| {
                let handle = Arc::new(Handle);
                let (weak, target) = (Arc::downgrade(&handle), target.clone());
                ports.push(Registered { handle: weak, target, was_opened: false });
                handle
            }))
        })
    }

    /// Starts to listen to the port, the first time it is called.
    pub(super) fn open(&self) -> Result<Channel, LinkFailure> {
        let target = PORTS.with_borrow_mut(|ports| {
            let port = ports.iter_mut().find(|port| port.handle.as_ptr() == Arc::as_ptr(&self.0));
            match port {
                None => Err(lost("its port belongs to another thread; make the first call there")),
                Some(Registered { was_opened: true, .. }) => Err(lost(CLOSED)),
                Some(port) => {
                    port.was_opened = true;
                    Ok(port.target.clone())
                }
            }
        })?;
        let events = Events::listen(&target, &["message", "messageerror", "close"]);
        let poster: Poster = target.unchecked_into();
        // A `MessagePort` holds messages back until it is started; a `Worker` has no such method.
        _ = poster.start();
        Ok(Channel { poster, events })
    }
}

impl PartialEq for Port {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        // On another thread this does nothing; the next drop on the port's thread removes it.
        _ = PORTS.try_with(|all| all.borrow_mut().retain(|port| port.handle.strong_count() > 0));
    }
}

/// The connection over a port.
pub(super) struct Channel {
    poster: Poster,
    events: Events,
}

impl Channel {
    fn post(&self, frame: &JsValue, transfer: &Array) -> Result<(), JsValue> {
        let message = Object::new();
        Reflect::set(&message, &FRAME.into(), frame)?;
        self.poster.post(&message, transfer)
    }
}

impl Connection for Channel {
    /// Always ready, because a port does not report its unsent bytes.
    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        Poll::Ready(Ok(()))
    }

    fn send(&mut self, frame: Vec<u8>) -> Result<(), LinkFailure> {
        let bytes = Uint8Array::from(frame.as_slice());
        self.post(&bytes, &Array::of1(&bytes.buffer()))
            .map_err(|_| lost("postMessage on its port failed; pass a MessagePort or a Worker"))
    }

    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Result<Received, LinkFailure>> {
        loop {
            let event = ready!(self.events.queue.poll_next(context));
            let frame = property(&property(&event, "data"), FRAME);
            if event.type_() != "message" || frame.is_null() {
                return Poll::Ready(Err(lost(CLOSED)));
            }
            if !frame.is_undefined() {
                return Poll::Ready(received(&frame));
            }
        }
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        // The application owns the port, so only the link is closed.
        _ = self.post(&JsValue::NULL, &Array::new());
    }
}
