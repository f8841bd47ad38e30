//! The tests of the simulator's traces alone, for WebAssembly; natively `tests/sim.rs` has them.

#[path = "lib/search.rs"]
mod search;
#[path = "sim/mod.rs"]
mod sim;
#[path = "sim/traces.rs"]
mod traces;
