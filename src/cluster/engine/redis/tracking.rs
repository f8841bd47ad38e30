//! Watches for changes, including those by other programs. Each master pushes the names of changed
//! keys with the prefix (`CLIENT TRACKING … BCAST`, RESP3) on a dedicated connection.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::{join, join_all};
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, ProtocolVersion, PushInfo, PushKind, Value, cmd};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{Instant, timeout, timeout_at};

use super::Redis;
use super::link::{RedisFailure, RedisResult, Server};
use crate::cluster::engine::PING_TIMEOUT;
use crate::cluster::engine::changes::{ChangeFeed, INCOMPLETE_INTERVAL, OnChange};

impl Redis {
    /// Watches all masters forever.
    pub(crate) async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        let (sender, mut pushes) = unbounded_channel();
        let mut connections = Connections::new();
        loop {
            let next_check = match self.track_masters(&mut connections, &sender, changes).await {
                Ok(()) => {
                    changes.set_complete();
                    Instant::now() + CHECK_INTERVAL
                }
                Err(failure) if is_refusal(&failure) => {
                    changes.set_refused("allow HELLO 3 and CLIENT TRACKING in Redis")
                }
                Err(_) => {
                    changes.set_incomplete();
                    Instant::now() + INCOMPLETE_INTERVAL
                }
            };
            while let Ok(Some((number, push))) = timeout_at(next_check, pushes.recv()).await {
                if push.kind == PushKind::Invalidate {
                    self.publish(&push.data, changes);
                } else if push.kind == PushKind::Disconnection
                    && connections.extract_if(|_, (own, _)| *own == number).count() > 0
                {
                    changes.set_incomplete();
                    break;
                }
            }
        }
    }

    /// Connects to new masters, and checks existing connections.
    async fn track_masters(
        &self,
        connections: &mut Connections,
        sender: &PushSender,
        changes: &ChangeFeed<impl OnChange>,
    ) -> RedisResult<()> {
        let ping =
            async |(server, (_, connection)): (&Server, &mut (u64, MultiplexedConnection))| {
                let answer = timeout(PING_TIMEOUT, cmd("PING").exec_async(connection)).await;
                matches!(answer, Ok(Ok(()))).then(|| server.clone())
            };
        let pings = join_all(connections.iter_mut().map(ping));
        let (alive, masters) = join(pings, timeout(PING_TIMEOUT, self.client.masters())).await;
        let masters = masters??;
        connections
            .retain(|it, _| masters.contains(it) && alive.iter().flatten().any(|up| up == it));
        for server in masters {
            if let Entry::Vacant(place) = connections.entry(server) {
                changes.set_incomplete();
                let opened = timeout(PING_TIMEOUT, self.track(place.key(), sender.clone())).await;
                place.insert(opened??);
            }
        }
        Ok(())
    }

    async fn track(
        &self,
        server: &Server,
        sender: PushSender,
    ) -> RedisResult<(u64, MultiplexedConnection)> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        let sender = move |push: PushInfo| sender.send((number, push)).map_err(drop);
        let config = AsyncConnectionConfig::new().set_push_sender(sender);
        let login = self.client.connector.login().set_protocol(ProtocolVersion::RESP3);
        let mut client = self.client.connector.open(server, login, config).await?;
        let mut tracking = cmd("CLIENT");
        tracking.arg("TRACKING").arg("ON").arg("BCAST").arg("PREFIX").arg(&self.prefix);
        tracking.query_async::<Value>(&mut client).await?;
        Ok((number, client))
    }

    /// Publishes the keys of a push: an array of names, or null if all keys are invalid.
    fn publish(&self, data: &[Value], changes: &ChangeFeed<impl OnChange>) {
        let Some(Value::Array(names)) = data.first() else { return changes.publish(None) };
        for name in names {
            let Value::BulkString(name) = name else { continue };
            // Skips leases, which begin with 0xFF.
            let key = name.strip_prefix(&self.prefix[..]).filter(|key| key.first() != Some(&0xff));
            if let Some(key) = key {
                changes.publish(Some(key));
            }
        }
    }
}

/// Whether the server forbids a command or lacks it.
fn is_refusal(failure: &RedisFailure) -> bool {
    ["NOPERM", "NOPROTO", "ERR"].iter().any(|code| failure.has_code(code))
        && !failure.text.contains("max number of clients")
}

/// Passes on a push with the number of its connection.
type PushSender = UnboundedSender<(u64, PushInfo)>;

/// The connections that receive pushes, each with a number of its own.
type Connections = HashMap<Server, (u64, MultiplexedConnection)>;

/// How often to look for new masters, and to check the connections.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
