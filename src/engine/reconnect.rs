//! A connection that is opened when it is first used, and again after it was lost.

use std::cell::RefCell;
use std::rc::Rc;

use tokio::sync::OnceCell;

/// A connection that all callers share, or the error of the last attempt to open it.
pub(crate) struct Reconnecting<T, E>(RefCell<Rc<OnceCell<Result<T, E>>>>);

impl<T: Clone, E: Clone> Reconnecting<T, E> {
    pub(crate) fn new() -> Self {
        Self(RefCell::default())
    }

    /// Returns the connection while `is_usable`. Otherwise one caller opens it, and those who wait
    /// for that get the same result.
    pub(crate) async fn get(
        &self,
        is_usable: impl Fn(&T) -> bool,
        open: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let is_lost = |last: &Result<T, E>| !last.as_ref().is_ok_and(&is_usable);
        if self.0.borrow().get().is_some_and(is_lost) {
            self.reset();
        }
        let connection = Rc::clone(&self.0.borrow());
        connection.get_or_init(|| open).await.clone()
    }

    /// Has the next caller open a new connection.
    pub(crate) fn reset(&self) {
        self.0.take();
    }
}
