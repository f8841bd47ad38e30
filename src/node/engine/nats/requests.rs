//! Requests to `JetStream` over one connection, which the library reopens.
//!
//! While a stream has no leader, as for some seconds after a server has died, requests get no
//! reply. Reads are repeated until the caller gives up, and writes only if no server can have
//! received them.
//!
//! Replies are matched here, since the library's own requests never free the state of unanswered
//! ones.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::future::ready;
use std::rc::Rc;
use std::time::Duration;

use async_nats::connection::State;
use async_nats::{Client, ConnectOptions, Event, HeaderMap, Message, StatusCode, Subscriber};
use bytes::Bytes;
use futures::StreamExt;
use futures::future::{Either, select};
use serde_json::Value;
use tokio::sync::{oneshot, watch};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep_until, timeout};

use crate::node::config::address::Address;
use crate::node::engine::store::{EngineError, EngineResult, PING_TIMEOUT};

/// A connection to `JetStream`.
pub(crate) struct JetStream {
    client: Client,
    /// The subject of replies, without their numbers.
    inbox: String,
    waiting: PendingReplies,
    last_number: Cell<u64>,
    /// How often the connection was lost.
    losses: watch::Receiver<u64>,
    /// The task that delivers replies.
    listening: JoinHandle<()>,
}

/// The receivers of replies by number.
type PendingReplies = Rc<RefCell<HashMap<u64, oneshot::Sender<Message>>>>;

/// A request.
#[derive(Default)]
pub(crate) struct JetStreamRequest {
    pub(crate) subject: String,
    pub(crate) headers: HeaderMap,
    pub(crate) payload: Bytes,
    /// Whether it can be repeated without harm.
    pub(crate) may_repeat: bool,
}

/// Why there is no reply.
enum NoReply {
    /// No server has received the request.
    NoResponders,
    /// A server may have executed the request.
    Unknown(&'static str),
    /// The request could not be sent.
    NotSent(String),
}

impl JetStream {
    /// Connects to any of the servers.
    pub(crate) async fn open(address: &Address) -> EngineResult<Self> {
        let (lost, losses) = watch::channel(0);
        let mut options = ConnectOptions::new()
            .name("tidecache-node")
            .require_tls(address.is_tls)
            .connection_timeout(PING_TIMEOUT)
            .ping_interval(PING_TIMEOUT)
            .reconnect_delay_callback(|attempts| RECONNECT_MAX.min(RECONNECT * attempts as u32))
            .event_callback(move |event| {
                if event == Event::Disconnected {
                    lost.send_modify(|count| *count += 1);
                }
                ready(())
            });
        options = match (address.user.clone(), address.password.clone()) {
            (Some(user), Some(password)) => options.user_and_password(user, password),
            (None, Some(token)) => options.token(token),
            _ => options,
        };
        let hosts: Vec<String> = address.hosts.iter().map(url_of).collect();
        let failed = |error: &dyn std::error::Error| {
            EngineError::failure(format!("no connection to NATS: {error}"))
        };
        let client = options.connect(hosts).await.map_err(|error| failed(&error))?;
        let inbox = client.new_inbox();
        let answers = client.subscribe(format!("{inbox}.*")).await;
        let waiting = PendingReplies::default();
        let deliver = deliver(answers.map_err(|error| failed(&error))?, Rc::clone(&waiting));
        let listening = spawn_local(deliver);
        Ok(Self { client, inbox, waiting, last_number: Cell::new(0), losses, listening })
    }

    pub(crate) const fn client(&self) -> &Client {
        &self.client
    }

    /// Returns a counter of lost connections that can be awaited.
    pub(crate) fn losses(&self) -> watch::Receiver<u64> {
        let mut losses = self.losses.clone();
        losses.mark_unchanged();
        losses
    }

    /// Whether there is a connection. The library would send requests after reconnecting, when
    /// nobody waits for them.
    pub(crate) fn is_up(&self) -> bool {
        self.client.connection_state() == State::Connected
    }

    /// Sends an API request. The reply may contain an error.
    pub(crate) async fn api(&self, name: &str, body: &Value) -> EngineResult<Value> {
        let payload = if body.is_null() { Bytes::new() } else { body.to_string().into() };
        let subject = format!("$JS.API.{name}");
        self.send(&JetStreamRequest {
            subject,
            payload,
            may_repeat: true,
            ..JetStreamRequest::default()
        })
        .await
    }

    /// Sends a request until there is a reply, or until repeating might execute it twice.
    pub(crate) async fn send(&self, request: &JetStreamRequest) -> EngineResult<Value> {
        let mut since = None;
        loop {
            if self.is_up() {
                since = None;
                match self.send_once(request).await {
                    Ok(answer) if !request.may_repeat || answer["error"]["code"] != NO_LEADER => {
                        return Ok(answer);
                    }
                    Ok(_) | Err(NoReply::NoResponders) => {}
                    Err(NoReply::Unknown(_)) if request.may_repeat => {}
                    Err(NoReply::Unknown(why)) => return Err(EngineError::failure(why)),
                    Err(NoReply::NotSent(why)) => return Err(EngineError::failure(why)),
                }
            } else if since.get_or_insert_with(Instant::now).elapsed() > PING_TIMEOUT / 2 {
                return Err(EngineError::failure("no connection to NATS"));
            }
            // A random delay spreads the retries of many clients.
            let jitter =
                Duration::from_millis(getrandom::u32().map_or(50, |random| random % 100).into());
            sleep_until(Instant::now() + RETRY_DELAY + jitter).await;
        }
    }

    async fn send_once(&self, request: &JetStreamRequest) -> Result<Value, NoReply> {
        let number = self.last_number.get() + 1;
        self.last_number.set(number);
        let (sender, answer) = oneshot::channel();
        self.waiting.borrow_mut().insert(number, sender);
        let _place = PendingGuard { waiting: &self.waiting, number };
        let mut losses = self.losses();
        let JetStreamRequest { subject, headers, payload, may_repeat } = request;
        let reply = format!("{}.{number}", self.inbox);
        let sent = self.client.publish_with_reply_and_headers(
            subject.clone(),
            reply,
            headers.clone(),
            payload.clone(),
        );
        sent.await.map_err(|error| NoReply::NotSent(error.to_string()))?;
        let limit = if *may_repeat { READ_TIMEOUT } else { WRITE_TIMEOUT };
        let lost = std::pin::pin!(losses.changed());
        let message = match timeout(limit, select(answer, lost)).await {
            Ok(Either::Left((Ok(message), _))) => message,
            Ok(_) => return Err(NoReply::Unknown("the connection to NATS was lost")),
            Err(_) => return Err(NoReply::Unknown("NATS does not respond")),
        };
        if message.status == Some(StatusCode::NO_RESPONDERS) {
            return Err(NoReply::NoResponders);
        }
        serde_json::from_slice(&message.payload)
            .map_err(|_| NoReply::Unknown("NATS has sent invalid JSON"))
    }
}

impl Drop for JetStream {
    fn drop(&mut self) {
        // The task holds a clone of the client.
        self.listening.abort();
    }
}

/// Removes the receiver when its request ends.
struct PendingGuard<'a> {
    waiting: &'a PendingReplies,
    number: u64,
}

impl Drop for PendingGuard<'_> {
    fn drop(&mut self) {
        self.waiting.borrow_mut().remove(&self.number);
    }
}

async fn deliver(mut answers: Subscriber, waiting: PendingReplies) {
    while let Some(message) = answers.next().await {
        let number = message.subject.rsplit('.').next().and_then(|number| number.parse().ok());
        let sender = number.and_then(|number: u64| waiting.borrow_mut().remove(&number));
        if let Some(sender) = sender {
            // The caller may have given up.
            let _ = sender.send(message);
        }
    }
}

fn url_of((host, port): &(String, u16)) -> String {
    if host.contains(':') {
        format!("nats://[{host}]:{port}")
    } else {
        format!("nats://{host}:{port}")
    }
}

/// The time to wait for a reply before a read is repeated.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// The time to wait for the reply to a write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The shortest delay before a request is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// The delay before reconnecting grows by the first and is limited by the second.
const RECONNECT: Duration = Duration::from_millis(50);
const RECONNECT_MAX: Duration = Duration::from_secs(1);
/// The error code of a stream without a leader.
const NO_LEADER: u64 = 503;
