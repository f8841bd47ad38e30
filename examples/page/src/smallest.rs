//! A minimal browser test of a cache, as shown in the crate's documentation.

use tidecache::future::Cache;
use wasm_bindgen_test::{wasm_bindgen_test, wasm_bindgen_test_configure};

wasm_bindgen_test_configure!(run_in_browser);

#[wasm_bindgen_test]
async fn a_page_loads_through_the_cache() {
    let cache = Cache::<String, String>::new(100);
    assert_eq!(cache.get_or_load("/", async { "rendered".to_string() }).await, "rendered");
}
