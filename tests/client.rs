//! `cluster::Client` on tokio, with real nodes, real engines and the npm package.
//!
//! `cargo xtask test --only rust-client` builds what these tests start.

#[path = "client/calls.rs"]
mod calls;
#[path = "client/support.rs"]
mod support;
#[path = "client/values.rs"]
mod values;
