//! Runs the tests of `tests/wasm.rs` in a page, for `wasm-pack test --headless --chrome` or
//! `--firefox`.
//!
//! A test program declares whether wasm-pack runs it in Node or in a browser, so each needs its
//! own.
#![cfg(target_arch = "wasm32")]

#[path = "wasm.rs"]
mod wasm;

wasm_bindgen_test::wasm_bindgen_test_configure!(run_in_browser);
