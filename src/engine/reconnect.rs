//! A connection that is opened when it is first used, and again after it was lost.

use std::sync::Arc;

use tokio::sync::OnceCell;

use super::shared::Shared;

/// A connection that all callers share, or the error of the last attempt to open it.
pub(crate) struct Reconnecting<T, E>(Shared<Arc<OnceCell<Result<T, E>>>>);

impl<T: Clone, E: Clone> Reconnecting<T, E> {
    pub(crate) fn new() -> Self {
        Self(Shared::default())
    }

    /// Returns the connection while `is_usable`. Otherwise one caller opens it, and those who wait
    /// for that get the same result.
    pub(crate) async fn get(
        &self,
        is_usable: impl Fn(&T) -> bool,
        open: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let is_lost = |last: &Result<T, E>| !last.as_ref().is_ok_and(&is_usable);
        let connection = {
            let mut current = self.0.lock();
            if current.get().is_some_and(is_lost) {
                *current = Arc::default();
            }
            Arc::clone(&current)
        };
        connection.get_or_init(|| open).await.clone()
    }

    /// Has the next caller open a new connection.
    pub(crate) fn reset(&self) {
        self.0.set(Arc::default());
    }
}
