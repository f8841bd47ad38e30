//! Runs the simulator's trace tests in WebAssembly, in Node. `tests/cluster/sim.rs` runs them
//! natively.
#![cfg(target_arch = "wasm32")]

#[path = "lib/search.rs"]
mod search;
#[path = "cluster/sim/mod.rs"]
mod sim;
#[path = "cluster/sim/traces.rs"]
mod traces;
