//! Notifications about changed entries.
//!
//! A feed is *complete* while it reports every change. An incomplete feed may miss any change, so
//! it periodically reports that all entries have changed.

use std::time::Duration;

use futures::future::join;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Called with the key of a changed entry, or `None` if any entry may have changed.
pub(crate) trait OnChange: Fn(Option<&[u8]>) {}

impl<F: Fn(Option<&[u8]>)> OnChange for F {}

/// The changes in an engine.
pub(crate) struct ChangeFeed<P> {
    publish: P,
    /// Whether every change is reported.
    state: watch::Sender<bool>,
    /// The remedy while the engine refuses to report changes.
    refusal: watch::Sender<Option<&'static str>>,
}

impl<P: OnChange> ChangeFeed<P> {
    pub(crate) fn new(publish: P) -> Self {
        Self { publish, state: watch::channel(false).0, refusal: watch::channel(None).0 }
    }

    /// Runs `watching`, which reports to this feed, forever.
    pub(crate) async fn run(&self, watching: impl Future<Output = ()>) {
        join(self.publish_while_incomplete(), watching).await;
    }

    /// Whether every change is reported.
    pub(crate) fn is_complete(&self) -> bool {
        *self.state.borrow()
    }

    /// Waits until every change is reported.
    pub(crate) async fn completed(&self) {
        // It cannot fail, since this feed holds the sender.
        let _ = self.state.subscribe().wait_for(|is_complete| *is_complete).await;
    }

    /// Waits until the engine refuses to report changes, and returns the remedy.
    pub(crate) async fn refused(&self) -> &'static str {
        let mut refusal = self.refusal.subscribe();
        refusal.wait_for(Option::is_some).await.ok().and_then(|remedy| *remedy).unwrap_or_default()
    }

    /// Notes that the engine has refused to report changes. Returns when to ask it again.
    pub(crate) fn set_refused(&self, remedy: &'static str) -> Instant {
        self.set_incomplete();
        self.refusal.send_replace(Some(remedy));
        Instant::now() + REFUSED_INTERVAL
    }

    /// Reports the key of a changed entry, or `None` if any entry may have changed.
    pub(crate) fn publish(&self, key: Option<&[u8]>) {
        (self.publish)(key);
    }

    /// Every change is reported from now on; earlier ones may have been missed.
    pub(crate) fn set_complete(&self) {
        if !self.is_complete() {
            self.publish(None);
            self.refusal.send_replace(None);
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
            if !self.is_complete() {
                self.publish(None);
            }
        }
    }
}

/// How often an incomplete feed reports that any entry may have changed.
pub(crate) const INCOMPLETE_INTERVAL: Duration = Duration::from_millis(250);
/// The pause after an engine has refused to report changes.
const REFUSED_INTERVAL: Duration = Duration::from_secs(30);
