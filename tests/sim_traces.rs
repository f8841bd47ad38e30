//! The tests of the simulator's traces in WebAssembly, in Node; natively `tests/cluster/sim.rs` has
//! them.
#![cfg(target_arch = "wasm32")]

#[path = "lib/search.rs"]
mod search;
#[path = "cluster/sim/mod.rs"]
mod sim;
#[path = "cluster/sim/traces.rs"]
mod traces;
