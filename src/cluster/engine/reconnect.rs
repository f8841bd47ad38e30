//! A connection that is opened when it is first used, and again after it was lost.

use std::sync::Arc;

use tokio::sync::SetOnce;
use tokio::task::{JoinHandle, spawn};

use super::Shared;

/// A connection that all callers share, or the error of the last attempt to open it.
pub(crate) struct Reconnecting<T, E>(Shared<Option<Attempt<T, E>>>);

/// An attempt to connect. It runs in its own task, since it may outlast any single caller.
struct Attempt<T, E> {
    result: Arc<SetOnce<Result<T, E>>>,
    task: JoinHandle<()>,
}

impl<T: Clone + Send + Sync + 'static, E: Clone + Send + Sync + 'static> Reconnecting<T, E> {
    /// Returns the connection while `is_usable`. Otherwise opens one, which all callers share.
    pub(crate) async fn get<F: Future<Output = Result<T, E>> + Send + 'static>(
        &self,
        is_usable: impl Fn(&T) -> bool,
        open: impl FnOnce() -> F,
    ) -> Result<T, E> {
        let result = match &mut *self.0.lock() {
            Some(Attempt { result, task }) if !task.is_finished() && !result.initialized() => {
                Arc::clone(result)
            }
            current => {
                let last = current.as_ref().and_then(|it| it.result.get()?.as_ref().ok());
                if let Some(connection) = last.filter(|it| is_usable(it)) {
                    return Ok(connection.clone());
                }
                let (result, opening) = (Arc::new(SetOnce::new()), open());
                let shared = Arc::clone(&result);
                let task = spawn(async move { drop(shared.set(opening.await)) });
                Arc::clone(&current.insert(Attempt { result, task }).result)
            }
        };
        result.wait().await.clone()
    }

    /// Returns the connection that was opened last, usable or not.
    pub(crate) fn last(&self) -> Option<T> {
        self.0.lock().as_ref()?.result.get()?.clone().ok()
    }
}

impl<T, E> Default for Reconnecting<T, E> {
    fn default() -> Self {
        Self(Shared::default())
    }
}

impl<T, E> Drop for Attempt<T, E> {
    fn drop(&mut self) {
        self.task.abort();
    }
}
