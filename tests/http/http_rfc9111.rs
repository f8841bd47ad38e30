//! Tests the HTTP caching rules in `src/http` against the RFCs, section by section.
#![cfg(not(target_arch = "wasm32"))]

mod http_rfc9111 {
    pub(crate) mod bytes;
    pub(crate) mod edges;
    pub(crate) mod fields;
    pub(crate) mod hostile;
    pub(crate) mod related_rfcs;
    pub(crate) mod reuse;
    pub(crate) mod samples;
    pub(crate) mod storing;
}
