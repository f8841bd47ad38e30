//! Tests of the default clock with the real `performance.now()`. A device's sleep is simulated by
//! advancing only `Date.now()`.

use std::time::Duration;

use js_sys::{Date, Function, Reflect};
use tidecache::{Clock, SystemClock};
use wasm_bindgen::JsValue;
use wasm_bindgen_test::wasm_bindgen_test;

pub(crate) const HOUR: Duration = Duration::from_secs(3_600);
pub(crate) const HOUR_MS: f64 = 3_600_000.0;
const YEAR_9999_MS: f64 = 253_370_764_800_000.0;

/// Replaces `Date.now` until it is dropped.
pub(crate) struct WallClock {
    date: JsValue,
    real_now: JsValue,
}

impl WallClock {
    pub(crate) fn new() -> Self {
        let date = Reflect::get(&js_sys::global(), &"Date".into()).unwrap();
        Self { real_now: Reflect::get(&date, &"now".into()).unwrap(), date }
    }

    pub(crate) fn shift(&self, ms: f64) {
        let source = format!("const {{ now }} = date; date.now = () => now() + {ms};");
        Function::new_with_args("date", &source).call1(&JsValue::NULL, &self.date).unwrap();
    }
}

impl Drop for WallClock {
    fn drop(&mut self) {
        Reflect::set(&self.date, &"now".into(), &self.real_now).unwrap();
    }
}

/// Asserts that an entry of each kind of cache outlasts a short sleep, and not a longer one.
fn assert_sleep_counts(wall: &WallClock) {
    let mut single = tidecache::Cache::builder().default_ttl(2 * HOUR).build().unwrap();
    let shared = tidecache::sync::Cache::builder().default_ttl(2 * HOUR).build().unwrap();
    single.insert(7, 250);
    shared.insert(7, 250);
    wall.shift(HOUR_MS);
    assert_eq!((single.get(&7).copied(), shared.get(&7)), (Some(250), Some(250)));
    wall.shift(1.1 * HOUR_MS);
    assert_eq!((single.get(&7).copied(), shared.get(&7)), (None, None));
}

#[wasm_bindgen_test]
fn a_ttl_ends_while_the_device_sleeps() {
    assert_sleep_counts(&WallClock::new());
}

#[wasm_bindgen_test]
fn time_goes_on_and_sleep_counts_after_the_wall_clock_was_set_back() {
    let (wall, clock) = (WallClock::new(), SystemClock::new());
    wall.shift(HOUR_MS);
    let before = clock.now();
    wall.shift(-24.0 * HOUR_MS);
    assert!(clock.now() >= before);
    assert_sleep_counts(&wall);
}

#[wasm_bindgen_test]
fn ttls_end_in_the_year_9999_and_after_it() {
    let wall = WallClock::new();
    let cache = tidecache::sync::Cache::builder().default_ttl(HOUR).build().unwrap();
    let distance_ms = YEAR_9999_MS - Date::now();
    for shift_ms in [distance_ms, -distance_ms] {
        wall.shift(shift_ms);
        assert_sleep_counts(&wall);
        cache.insert(7, 250);
        assert_eq!(cache.get(&7), Some(250));
        wall.shift(2.0 * HOUR_MS);
        assert_eq!(cache.get(&7), None);
    }
}
