//! Leases to load a key, and what keeps a loaded value from undoing a write of this client.

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until, timeout};

use super::connection::EngineConnection;
use crate::client::error::ClientError;
use crate::client::platform::random;
use crate::engine::shared::Shared;
use crate::engine::store::EntryStore;

/// The loads of one client.
pub(super) struct Loads {
    by_key: Shared<HashMap<String, Vec<VoidFlag>>>,
    /// Each lease that is being returned holds a receiver.
    returns: watch::Sender<()>,
}

/// Whether this client has written the key since a load began. It is locked while the loaded value
/// is stored, so that a write cannot overtake that.
type VoidFlag = Arc<Mutex<bool>>;

impl Loads {
    pub(super) fn new() -> Self {
        Self { by_key: Shared::default(), returns: watch::channel(()).0 }
    }

    /// Keeps the loads of a key, or of all, from being stored; waits for those that are.
    pub(super) async fn void(&self, key: Option<&str>) {
        let flags: Vec<VoidFlag> = match key {
            Some(key) => self.by_key.lock().get(key).cloned().unwrap_or_default(),
            None => self.by_key.lock().values().flatten().cloned().collect(),
        };
        for flag in flags {
            *flag.lock().await = true;
        }
    }

    /// Waits until the leases that were dropped have been returned, or for a short time.
    pub(super) async fn returned(&self) {
        if Handle::try_current().is_ok() {
            let _ = timeout(RETURN_TIMEOUT, self.returns.closed()).await;
        }
    }
}

/// The load of a key, with or without its lease. To drop it returns the lease.
pub(super) struct Load {
    pub(super) key: String,
    pub(super) is_void: VoidFlag,
    connection: Arc<EngineConnection>,
    loads: Arc<Loads>,
    token: String,
    /// Whether the engine may have granted the lease, even if no answer has come.
    may_hold: bool,
    renewing: Option<JoinHandle<()>>,
}

impl Load {
    pub(super) fn new(connection: &Arc<EngineConnection>, loads: &Arc<Loads>, key: &str) -> Self {
        let is_void = VoidFlag::default();
        loads.by_key.lock().entry(key.into()).or_default().push(Arc::clone(&is_void));
        Self {
            key: key.into(),
            is_void,
            connection: Arc::clone(connection),
            loads: Arc::clone(loads),
            token: format!("{:016x}{:016x}", random(), random()),
            may_hold: false,
            renewing: None,
        }
    }

    /// Takes the lease and keeps renewing it; returns `false` while another client holds it.
    pub(super) async fn claim(&mut self, limit: Duration) -> Result<bool, ClientError> {
        let store = self.connection.store()?;
        self.may_hold = true;
        let claim = || store.claim(self.key.as_bytes(), self.token.as_bytes(), LEASE_MS);
        self.may_hold = self.connection.call(limit, claim).await?;
        if self.may_hold {
            let (key, token) = (self.key.clone(), self.token.clone());
            self.renewing = Some(tokio::spawn(renew(Arc::clone(&self.connection), key, token)));
        }
        Ok(self.may_hold)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        let mut by_key = self.loads.by_key.lock();
        if let Some(flags) = by_key.get_mut(&self.key) {
            flags.retain(|flag| !Arc::ptr_eq(flag, &self.is_void));
            if flags.is_empty() {
                by_key.remove(&self.key);
            }
        }
        drop(by_key);
        if let Some(renewing) = &self.renewing {
            renewing.abort();
        }
        // A lease that is not returned ends by itself.
        if self.may_hold
            && let Ok(store) = self.connection.store()
        {
            let (key, token) = (std::mem::take(&mut self.key), std::mem::take(&mut self.token));
            let returning = self.loads.returns.subscribe();
            tokio::spawn(async move {
                let _ = timeout(LEASE, store.release(key.as_bytes(), token.as_bytes())).await;
                drop(returning);
            });
        }
    }
}

/// Renews a lease until it is lost, the client is closed, or [`LOAD_MAX`] has passed.
async fn renew(connection: Arc<EngineConnection>, key: String, token: String) {
    let start = Instant::now();
    while start.elapsed() + LEASE < LOAD_MAX {
        sleep_until(Instant::now() + LEASE / 4).await;
        let Ok(store) = connection.store() else { return };
        let renew = || store.renew(key.as_bytes(), token.as_bytes(), LEASE_MS);
        if connection.call(LEASE / 2, renew).await == Ok(false) {
            return;
        }
    }
}

/// Waits before the engine is asked again for a key that another client loads. The pauses grow with
/// the time that has been waited.
pub(super) async fn pause(
    connection: &EngineConnection,
    waited: Duration,
) -> Result<(), ClientError> {
    let jitter = 0.5 + (random() % 1024) as f64 / 1024.0;
    let pause = (waited / 8).clamp(POLL_MIN, POLL_MAX).mul_f64(jitter);
    connection.unless_closed(pin!(sleep_until(Instant::now() + pause))).await
}

/// How long a client that has died keeps a lease, as on nodes.
const LEASE_MS: u64 = 2000;
const LEASE: Duration = Duration::from_millis(LEASE_MS);
/// The longest time that a lease is renewed, and that another client is waited for.
pub(super) const LOAD_MAX: Duration = Duration::from_secs(60);
const POLL_MIN: Duration = Duration::from_millis(25);
const POLL_MAX: Duration = Duration::from_millis(250);
/// How long `close` waits for leases to be returned.
const RETURN_TIMEOUT: Duration = Duration::from_millis(250);
