//! The bounds on futures for native platforms, where tasks move between threads. `web.rs` replaces
//! this file on wasm32.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::any::Any;
use core::pin::Pin;

/// `Send` on native platforms; every type on wasm32, where the platform's futures are not.
pub trait MaybeSend: Send {}
impl<T: Send + ?Sized> MaybeSend for T {}

/// `Sync` on native platforms; every type on wasm32.
pub trait MaybeSync: Sync {}
impl<T: Sync + ?Sized> MaybeSync for T {}

/// A future on the heap: `Send` on native platforms, any on wasm32.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// An error of any type.
pub(super) type AnyError = Arc<dyn Any + Send + Sync>;

/// A value shared by all tasks that can poll each other's futures: here the tasks of all threads.
#[derive(Default)]
pub(super) struct Shared<T>(Arc<T>);

impl<T> Shared<T> {
    pub(super) fn get(&self) -> Arc<T> {
        self.0.clone()
    }
}
