//! Notifications about changed entries.
//!
//! A feed is complete while it reports every change. While it is not, any entry may have changed
//! unnoticed, so it repeatedly reports that all have.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use futures::future::join;
use tokio::sync::watch;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep_until};

use super::store::{EngineError, EngineResult};

/// Called with the key of a changed entry, or `None` if any entry may have changed.
pub(crate) type OnChange = Rc<dyn Fn(Option<&[u8]>)>;

/// The changes in an engine, watched from the first subscription on.
#[derive(Clone)]
pub(crate) struct ChangeFeed {
    publish: OnChange,
    has_started: Rc<Cell<bool>>,
    /// Whether every change is reported.
    state: watch::Sender<bool>,
}

impl ChangeFeed {
    pub(crate) fn new(publish: OnChange) -> Self {
        Self { publish, has_started: Rc::default(), state: watch::channel(false).0 }
    }

    /// Waits until every change is reported. The first call runs `listening` forever.
    pub(crate) async fn start(&self, listening: impl AsyncFnOnce() + 'static) -> EngineResult<()> {
        if !self.has_started.replace(true) {
            let warning = self.clone();
            spawn_local(async move { join(warning.publish_while_incomplete(), listening()).await });
        }
        let mut state = self.state.subscribe();
        let is_complete = state.wait_for(|is_complete| *is_complete).await;
        is_complete
            .map(drop)
            .map_err(|_| EngineError::failure("the engine does not report changes"))
    }

    /// Reports the key of a changed entry, or `None` if any entry may have changed.
    pub(crate) fn publish(&self, key: Option<&[u8]>) {
        (self.publish)(key);
    }

    /// Every change is reported from now on; earlier ones may have been missed.
    pub(crate) fn set_complete(&self) {
        if !*self.state.borrow() {
            self.publish(None);
            self.state.send_replace(true);
        }
    }

    /// Changes may be missed from now on.
    pub(crate) fn set_incomplete(&self) {
        if self.state.send_replace(false) {
            self.publish(None);
        }
    }

    /// Repeats the warning while the feed is incomplete, also while reconnecting takes long.
    async fn publish_while_incomplete(&self) {
        loop {
            sleep_until(Instant::now() + INCOMPLETE_INTERVAL).await;
            if !*self.state.borrow() {
                self.publish(None);
            }
        }
    }
}

/// How often an incomplete feed reports that any entry may have changed.
pub(crate) const INCOMPLETE_INTERVAL: Duration = Duration::from_millis(250);
