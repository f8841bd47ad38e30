//! Pages, workers and JavaScript runtimes: milliseconds since the page or worker began.

use core::time::Duration;

use wasm_bindgen::prelude::wasm_bindgen;

use crate::time::Instant;

pub(super) const LAG: Duration = Duration::ZERO;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_namespace = performance)]
    fn now() -> f64;
}

/// Milliseconds with a fraction.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading(f64);

impl Reading {
    pub(super) fn exact() -> Self {
        Self(now())
    }

    pub(super) fn recent() -> Self {
        Self::exact()
    }

    /// Returns the time since `origin`, or zero if `origin` is later.
    pub(super) fn since(self, origin: Self) -> Instant {
        Instant::from_nanos(((self.0 - origin.0) * 1e6) as u64)
    }
}
