//! The tests of `tests/wasm.rs` in a page, for `wasm-pack test --headless --chrome` or `--firefox`.
//!
//! wasm-pack runs a program either in Node or in browsers, as the program says; so there are two.
#![cfg(target_arch = "wasm32")]

#[path = "wasm.rs"]
mod wasm;

wasm_bindgen_test::wasm_bindgen_test_configure!(run_in_browser);
