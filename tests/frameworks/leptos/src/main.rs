//! The guide's app, in the two pages that `tests/frameworks/lib/life.mjs` visits.

use wasm_bindgen::prelude::wasm_bindgen;

include!("guide.rs");

// Trunk gives this snippet the same name in both versions of the app.
#[wasm_bindgen(module = "/src/snippet.js")]
extern "C" {
    fn version() -> String;
    fn started(page: &str);
}

/// Keeps the `.wasm` above the default of `maxFileBytes`, however small Leptos is.
static PADDING: [u8; 1 << 21] = [1; 1 << 21];

fn main() {
    std::hint::black_box(&PADDING);
    let is_home = location().pathname().is_ok_and(|path| path == "/");
    let (page, other) = if is_home { ("home", "/about") } else { ("about", "/") };
    mount_to_body(move || {
        let has_second = RwSignal::new(false);
        view! {
            <h1>{format!("{page} {} {}", env!("APP_VERSION"), version())}</h1>
            <a href=other>"more"</a>
            <App />
            <button on:click=move |_| has_second.set(true)>"Read again"</button>
            <Show when=move || has_second.get()>
                <Name id=7 />
            </Show>
        }
    });
    started(page);
}
