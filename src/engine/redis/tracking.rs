//! Watches changes, including those by other programs: each master pushes the keys below the prefix
//! (`CLIENT TRACKING … BCAST`, RESP3) on a connection of its own.

use std::cell::Cell;
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{ProtocolVersion, PushInfo, PushKind, Value, cmd};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, timeout, timeout_at};

use super::connection::{RedisClient, RedisFailure, RedisResult, Server, timeouts};
use crate::engine::changes::{ChangeFeed, INCOMPLETE_INTERVAL, OnChange};
use crate::engine::store::{EngineResult, PING_TIMEOUT};

/// Watches all masters.
pub(crate) struct RedisTracking {
    client: Rc<RedisClient>,
    prefix: Vec<u8>,
    changes: ChangeFeed,
}

impl RedisTracking {
    pub(crate) fn new(client: Rc<RedisClient>, prefix: Vec<u8>, publish: OnChange) -> Self {
        Self { client, prefix, changes: ChangeFeed::new(publish) }
    }

    /// Waits until every change is reported.
    pub(crate) async fn listen(self: &Rc<Self>) -> EngineResult<()> {
        let tracking = Rc::clone(self);
        self.changes.start(async move || tracking.track().await).await
    }

    /// Watches all masters forever.
    async fn track(&self) {
        let (changes, mut pushes) = unbounded_channel();
        let mut connections: HashMap<Server, TrackingConnection> = HashMap::new();
        loop {
            let is_complete = self.connect_to_masters(&mut connections, &changes).await.is_ok();
            if is_complete {
                self.changes.set_complete();
            } else {
                self.changes.set_incomplete();
            }
            self.forward(
                &mut connections,
                &mut pushes,
                if is_complete { CHECK_INTERVAL } else { INCOMPLETE_INTERVAL },
            )
            .await;
        }
    }

    /// Connects to new masters, and checks existing connections.
    async fn connect_to_masters(
        &self,
        connections: &mut HashMap<Server, TrackingConnection>,
        changes: &UnboundedSender<(u64, PushInfo)>,
    ) -> RedisResult<()> {
        let limit = |_| RedisFailure::of("no answer");
        let masters = timeout(PING_TIMEOUT, self.client.masters()).await.map_err(limit)??;
        connections.retain(|server, _| masters.contains(server));
        for server in masters {
            if let Some(connection) = connections.get_mut(&server) {
                if connection.checked_at.elapsed() < PING_INTERVAL {
                    continue;
                }
                connection.checked_at = Instant::now();
                let ping = cmd("PING");
                let answer =
                    timeout(PING_TIMEOUT, ping.query_async::<Value>(&mut connection.client)).await;
                if matches!(answer, Ok(Ok(_))) {
                    continue;
                }
                connections.remove(&server);
            }
            self.changes.set_incomplete();
            let connection = timeout(PING_TIMEOUT, self.open(&server, changes.clone()))
                .await
                .map_err(limit)??;
            connections.insert(server, connection);
        }
        Ok(())
    }

    async fn open(
        &self,
        server: &Server,
        changes: UnboundedSender<(u64, PushInfo)>,
    ) -> RedisResult<TrackingConnection> {
        thread_local!(static LAST: Cell<u64> = const { Cell::new(0) });
        let number = LAST.get() + 1;
        LAST.set(number);
        let sender = move |push: PushInfo| changes.send((number, push)).map_err(drop);
        let config = timeouts(PING_TIMEOUT).set_push_sender(sender);
        let mut client = self.client.open_with(server, ProtocolVersion::RESP3, config).await?;
        let mut tracking = cmd("CLIENT");
        tracking.arg("TRACKING").arg("ON").arg("BCAST").arg("PREFIX").arg(&self.prefix);
        tracking.query_async::<Value>(&mut client).await?;
        Ok(TrackingConnection { number, client, checked_at: Instant::now() })
    }

    /// Reports pushed changes for the duration `span`, or until a connection is lost.
    async fn forward(
        &self,
        connections: &mut HashMap<Server, TrackingConnection>,
        pushes: &mut UnboundedReceiver<(u64, PushInfo)>,
        span: Duration,
    ) {
        let end = Instant::now() + span;
        while let Ok(Some((number, push))) = timeout_at(end, pushes.recv()).await {
            if push.kind == PushKind::Disconnection {
                let count = connections.len();
                connections.retain(|_, connection| connection.number != number);
                if connections.len() < count {
                    self.changes.set_incomplete();
                    return;
                }
            }
            if push.kind == PushKind::Invalidate {
                self.publish(&push.data);
            }
        }
    }

    /// Reports the keys of a push: an array of names, or null for all.
    fn publish(&self, data: &[Value]) {
        let Some(Value::Array(names)) = data.first() else { return self.changes.publish(None) };
        for name in names {
            let Value::BulkString(name) = name else { continue };
            // Skips leases, which begin with 0xFF.
            let key = name.strip_prefix(&self.prefix[..]).filter(|key| key.first() != Some(&0xff));
            if let Some(key) = key {
                self.changes.publish(Some(key));
            }
        }
    }
}

/// A connection that receives pushes.
struct TrackingConnection {
    number: u64,
    client: MultiplexedConnection,
    /// When it last responded.
    checked_at: Instant,
}

/// How often to look for new masters.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often to check a connection.
const PING_INTERVAL: Duration = Duration::from_secs(5);
