//! Watches changes, including those by other programs: each master pushes the keys below the prefix
//! (`CLIENT TRACKING … BCAST`, RESP3) on a connection of its own.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::{join, join_all};
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, PushInfo, PushKind, Value, cmd};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, timeout, timeout_at};

use super::client::{RedisClient, RedisResult, Server};
use crate::cluster::engine::PING_TIMEOUT;
use crate::cluster::engine::changes::{ChangeFeed, INCOMPLETE_INTERVAL, OnChange};

/// Watches all masters.
pub(crate) struct RedisTracking<'a, P> {
    pub(crate) client: &'a RedisClient,
    pub(crate) prefix: &'a [u8],
    pub(crate) changes: &'a ChangeFeed<P>,
}

impl<P: OnChange> RedisTracking<'_, P> {
    /// Watches all masters forever.
    pub(crate) async fn track(&self) {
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
        let ping = async |(server, connection): (&Server, &mut TrackingConnection)| {
            let answer =
                timeout(PING_TIMEOUT, cmd("PING").exec_async(&mut connection.client)).await;
            matches!(answer, Ok(Ok(()))).then(|| server.clone())
        };
        let pings = join_all(connections.iter_mut().map(ping));
        let (alive, masters) = join(pings, timeout(PING_TIMEOUT, self.client.masters())).await;
        let masters = masters??;
        connections
            .retain(|it, _| masters.contains(it) && alive.iter().flatten().any(|up| up == it));
        for server in masters {
            if let Entry::Vacant(place) = connections.entry(server) {
                self.changes.set_incomplete();
                let opened = timeout(PING_TIMEOUT, self.open(place.key(), changes.clone())).await;
                place.insert(opened??);
            }
        }
        Ok(())
    }

    async fn open(
        &self,
        server: &Server,
        changes: UnboundedSender<(u64, PushInfo)>,
    ) -> RedisResult<TrackingConnection> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let sender = move |push: PushInfo| changes.send((number, push)).map_err(drop);
        let config = AsyncConnectionConfig::new().set_push_sender(sender);
        let mut client = self.client.open_for_pushes(server, config).await?;
        let mut tracking = cmd("CLIENT");
        tracking.arg("TRACKING").arg("ON").arg("BCAST").arg("PREFIX").arg(self.prefix);
        tracking.query_async::<Value>(&mut client).await?;
        Ok(TrackingConnection { number, client })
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
            let key = name.strip_prefix(self.prefix).filter(|key| key.first() != Some(&0xff));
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
}

/// How often to look for new masters, and to check the connections.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
