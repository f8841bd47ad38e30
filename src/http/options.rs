//! The settings of the HTTP rules.

use alloc::string::String;
use alloc::vec::Vec;

/// The kind of cache, and its defaults for responses without directives.
#[derive(Debug, Clone)]
pub struct Options {
    /// Whether several users share the cache.
    pub is_shared: bool,
    /// Whether a shared cache stores everything that RFC 9111 allows. If not, it excludes two kinds
    /// of responses unless they are `public`: responses that set a cookie (7.3), and responses that
    /// have no lifetime and answer a request with credentials.
    pub is_permissive: bool,
    /// The heuristic lifetime, as a fraction of the time since the last modification.
    pub heuristic_fraction: f64,
    /// The lifetime if the origin sets none and heuristics are allowed.
    pub default_ttl_ms: i64,
    /// The window for stale-while-revalidate if the origin sets none.
    pub stale_while_revalidate_ms: i64,
    /// The window for stale-if-error if the origin sets none.
    pub stale_if_error_ms: i64,
    /// Whether a response with both `pre-check` and `post-check` may be cached despite its other
    /// directives. Sites copy that header as boilerplate and do not intend to forbid caching.
    pub ignores_cargo_cult: bool,
    /// The targeted fields that this cache obeys (RFC 9213, 2.2), in lower case, the most specific
    /// first.
    pub targets: Vec<String>,
}

impl Options {
    /// Whether personal responses are kept out of the cache, although the standard allows them.
    pub(super) const fn is_careful(&self) -> bool {
        self.is_shared && !self.is_permissive
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            is_shared: true,
            is_permissive: false,
            heuristic_fraction: 0.1,
            default_ttl_ms: 0,
            stale_while_revalidate_ms: 0,
            stale_if_error_ms: 0,
            ignores_cargo_cult: false,
            targets: Vec::new(),
        }
    }
}
