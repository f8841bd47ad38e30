//! Pages, workers and JavaScript runtimes: nanoseconds since the page or worker began.

use core::time::Duration;

use wasm_bindgen::prelude::wasm_bindgen;

pub(super) use exact as recent;

pub(super) const LAG: Duration = Duration::ZERO;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_namespace = performance)]
    fn now() -> f64;
}

pub(super) fn exact() -> u64 {
    (now() * 1e6) as u64
}
