//! Watches for changes, including those by other programs. Each master pushes the names of changed
//! keys with the prefix (`CLIENT TRACKING … BCAST`, RESP3) on a dedicated connection.
//!
//! That connection is replaced whenever the one for commands is. After a failover behind one
//! address it would otherwise stay on the old master.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::{Either, join, join_all, select};
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, ProtocolVersion, PushInfo, PushKind, Value, cmd};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::Redis;
use super::link::{Link, RedisFailure, RedisResult, Server};
use crate::cluster::engine::PING_TIMEOUT;
use crate::cluster::engine::changes::{ChangeFeed, INCOMPLETE_INTERVAL, OnChange};

impl Redis {
    /// Watches all masters forever.
    pub(crate) async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        let (sender, mut pushes) = unbounded_channel();
        let mut connections = Connections::new();
        loop {
            let start = Instant::now();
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
            let forwarding = self.forward(&mut pushes, &mut connections, changes);
            if timeout_at(next_check, forwarding).await.is_ok() {
                changes.set_incomplete();
                // A proxy may close each connection as soon as it is open.
                sleep_until(start + INCOMPLETE_INTERVAL).await;
            }
        }
    }

    /// Publishes pushes until a connection is lost or has to move, and removes that connection.
    async fn forward(
        &self,
        pushes: &mut UnboundedReceiver<(u64, PushInfo)>,
        connections: &mut Connections,
        changes: &ChangeFeed<impl OnChange>,
    ) {
        let (count, opened) = (connections.len(), &self.client.connector.opened);
        while connections.len() == count {
            match select(pin!(opened.notified()), pin!(pushes.recv())).await {
                Either::Left(_) => {
                    connections.retain(|to, it| it.openings == self.client.link(to).openings());
                }
                Either::Right((Some((number, push)), _)) => match push.kind {
                    PushKind::Invalidate => self.publish(&push.data, changes),
                    PushKind::Disconnection => connections.retain(|_, it| it.number != number),
                    _ => {}
                },
                Either::Right((None, _)) => return,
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
        let ping = async |(server, tracking): (&Server, &mut Tracking)| {
            let answer = timeout(PING_TIMEOUT, cmd("PING").exec_async(&mut tracking.socket)).await;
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
                let link = self.client.link(place.key());
                link.connection().await?;
                place.insert(timeout(PING_TIMEOUT, self.track(&link, sender.clone())).await??);
            }
        }
        Ok(())
    }

    async fn track(&self, link: &Link, sender: PushSender) -> RedisResult<Tracking> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let (number, openings) = (NEXT.fetch_add(1, Ordering::Relaxed), link.openings());
        let sender = move |push: PushInfo| sender.send((number, push)).map_err(drop);
        let config = AsyncConnectionConfig::new().set_push_sender(sender);
        let login = self.client.connector.login().set_protocol(ProtocolVersion::RESP3);
        let mut socket = self.client.connector.open_master(&link.server, login, config).await?;
        let mut tracking = cmd("CLIENT");
        tracking.arg("TRACKING").arg("ON").arg("BCAST").arg("PREFIX").arg(&self.prefix);
        tracking.query_async::<Value>(&mut socket).await?;
        Ok(Tracking { socket, number, openings })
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

/// The connection to each master.
type Connections = HashMap<Server, Tracking>;

/// A connection that receives pushes.
struct Tracking {
    socket: MultiplexedConnection,
    /// Identifies its pushes.
    number: u64,
    /// How many connections for commands had been opened to its server before it.
    openings: u64,
}

/// How often to look for new masters, and to check the connections.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
