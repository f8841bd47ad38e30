//! What a loader returns beside the value.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

/// A loaded value with its own TTL or tags, returned by the loader of [`Cache::get_or_load_entry`].
///
/// ```
/// use std::time::Duration;
/// use tidecache::sync::{Cache, Loaded};
///
/// let tokens = Cache::<String, String>::new(100);
/// let fetch = || ("s3cret".to_string(), 3600);
/// let token = tokens.get_or_load_entry("ada", || {
///     let (token, expires_in) = fetch();
///     Loaded::new(token).ttl(Duration::from_secs(expires_in)).tags(["auth"])
/// });
/// assert_eq!(token, "s3cret");
/// assert!(tokens.time_to_live("ada").unwrap() <= Duration::from_secs(3600));
/// assert_eq!(tokens.invalidate_tag("auth"), 1);
/// ```
///
/// [`Cache::get_or_load_entry`]: super::Cache::get_or_load_entry
#[derive(Debug, Clone)]
#[must_use = "a loader returns it"]
pub struct Loaded<V> {
    pub(crate) value: V,
    pub(super) ttl: Option<Duration>,
    pub(super) tags: Vec<Box<str>>,
}

impl<V> Loaded<V> {
    /// Wraps `value` with the cache's default TTL and no tags.
    pub const fn new(value: V) -> Self {
        Self { value, ttl: None, tags: Vec::new() }
    }

    /// Sets the TTL. With zero the value is returned to the waiting callers but not stored; with
    /// [`Duration::MAX`] the entry never expires.
    pub const fn ttl(mut self, ttl: Duration) -> Self {
        self.ttl = Some(ttl);
        self
    }

    /// Adds tags, by which [`Cache::invalidate_tag`](super::Cache::invalidate_tag) finds the entry.
    /// If one of them is invalidated during the load, the value is returned, not stored.
    pub fn tags<T: Into<Box<str>>>(mut self, tags: impl IntoIterator<Item = T>) -> Self {
        self.tags.extend(tags.into_iter().map(Into::into));
        self
    }
}
