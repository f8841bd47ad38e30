//! The bounds on futures for wasm32, where values from JavaScript are bound to their thread.

use alloc::boxed::Box;
use alloc::sync::Arc;
use core::any::Any;
use core::cell::RefCell;
use core::marker::PhantomData;
use core::pin::Pin;
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// `Send` on native platforms; every type on wasm32, where the platform's futures are not.
pub trait MaybeSend {}
impl<T: ?Sized> MaybeSend for T {}

/// `Sync` on native platforms; every type on wasm32.
pub trait MaybeSync {}
impl<T: ?Sized> MaybeSync for T {}

/// A future on the heap: `Send` on native platforms, any on wasm32.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T>>>;

/// An error of any type.
pub(super) type AnyError = Arc<dyn Any>;

/// A value shared by all tasks that can poll each other's futures. On wasm32 each thread has its
/// own instance, so a cache is `Send + Sync` although its loads are not.
pub(super) struct Shared<T> {
    /// The key of its value in [`VALUES`].
    id: usize,
    value: PhantomData<fn() -> T>,
}

thread_local! {
    static VALUES: RefCell<HashMap<usize, Box<dyn Any>>> = RefCell::default();
}

impl<T> Default for Shared<T> {
    fn default() -> Self {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        Self { id: NEXT.fetch_add(1, Relaxed), value: PhantomData }
    }
}

impl<T: Default + 'static> Shared<T> {
    pub(super) fn get(&self) -> Arc<T> {
        let found = VALUES.with_borrow_mut(|values| {
            let value = values.entry(self.id).or_insert_with(|| Box::new(Arc::<T>::default()));
            value.downcast_ref().cloned()
        });
        found.unwrap_or_else(|| unreachable!("an id stands for one type"))
    }
}

impl<T> Drop for Shared<T> {
    fn drop(&mut self) {
        // During thread shutdown, `VALUES` may be destroyed before the thread's loads.
        drop(VALUES.try_with(|values| values.borrow_mut().remove(&self.id)));
    }
}
