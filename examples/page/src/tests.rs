//! Browser tests of the text that `TidesPanel` shows, and of a cache that uses browser timers.

use std::future::pending;
use std::time::Duration;

use gloo_timers::future::sleep;
use gloo_utils::{body, document};
use tidecache::future::Cache;
use wasm_bindgen_futures::spawn_local;
use wasm_bindgen_test::{wasm_bindgen_test, wasm_bindgen_test_configure};
use yew::{AppHandle, Renderer};

use super::harbour::{TidesPanel, TidesProps};

wasm_bindgen_test_configure!(run_in_browser);

/// A mounted `TidesPanel` for one harbour. Dropping it removes the panel from the page.
struct Visit {
    panel: Option<AppHandle<TidesPanel>>,
    root: web_sys::Element,
}

impl Visit {
    fn begin(url: &'static str) -> Self {
        let root = document().create_element("div").expect("a name of an element");
        body().append_child(&root).expect("the body takes it");
        let panel = Renderer::with_root_and_props(root.clone(), TidesProps { url }).render();
        Self { panel: Some(panel), root }
    }

    /// Waits until the page shows `text`.
    async fn sees(&self, text: &str) {
        while !self.root.text_content().unwrap_or_default().contains(text) {
            sleep(Duration::from_millis(10)).await;
        }
    }
}

impl Drop for Visit {
    fn drop(&mut self) {
        if let Some(panel) = self.panel.take() {
            panel.destroy();
        }
        self.root.remove();
    }
}

#[wasm_bindgen_test]
async fn second_visit_shows_cached_tides_immediately_and_then_refreshes_them() {
    const URL: &str = r#"data:application/json,{"name":"Here","about":"","high":["08:20"]}"#;
    let visit = Visit::begin(URL);
    visit.sees("Loading").await;
    visit.sees("Here").await;
    drop(visit);
    let visit = Visit::begin(URL);
    visit.sees("08:20").await;
    visit.sees("loading new ones").await;
    visit.sees("Tides of 0 s ago").await;
}

#[wasm_bindgen_test]
async fn visitor_is_told_why_there_are_no_tides() {
    Visit::begin("missing.json").sees("status 404").await;
    Visit::begin("data:application/json,{}").sees("unreadable: ").await;
    Visit::begin("blob:null/missing").sees("cannot be reached").await;
}

#[wasm_bindgen_test]
async fn soft_timeout_serves_the_stale_value_using_a_browser_timer() {
    let cache = Cache::builder()
        .default_ttl(Duration::from_millis(10))
        .stale_if_error(Duration::from_secs(60))
        .soft_timeout(Duration::from_millis(20), sleep)
        .spawner(spawn_local)
        .build()
        .expect("there is a spawner");
    cache.insert("key", 1);
    while cache.contains("key") {
        sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(cache.get_with("key", pending()).await, 1);
}
