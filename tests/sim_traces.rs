//! The tests of the simulator's traces in WebAssembly, in Node; natively `tests/sim.rs` has them.
#![cfg(target_arch = "wasm32")]

#[path = "lib/search.rs"]
mod search;
#[path = "sim/mod.rs"]
mod sim;
#[path = "sim/traces.rs"]
mod traces;
