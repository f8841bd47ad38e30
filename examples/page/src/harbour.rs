//! Loads the tides of a harbour, and keeps them up to date while they are shown.

use std::rc::Rc;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use gloo_net::http::Request;
use gloo_timers::future::sleep;
use serde::Deserialize;
use tidecache::future::Cache;
use tidecache::{Clock, Instant, SystemClock};
use wasm_bindgen_futures::spawn_local;
use yew::{Html, Properties, component, html, use_effect_with, use_state};

const LIFETIME: Duration = Duration::from_secs(4);

static CLOCK: LazyLock<SystemClock> = LazyLock::new(SystemClock::new);

/// One cache for all components. Stale tides are returned immediately, while new ones are loaded.
static TIDES: LazyLock<Cache<&str, Tides>> = LazyLock::new(|| {
    Cache::builder()
        .max_entries(100)
        .default_ttl(LIFETIME)
        .stale_while_revalidate(Duration::from_secs(600))
        .spawner(spawn_local)
        .build()
        .expect("there is a spawner")
});

#[derive(Clone)]
struct Tides {
    harbour: Harbour,
    loaded: Instant,
}

#[derive(Clone, Deserialize)]
struct Harbour {
    name: String,
    about: String,
    high: Vec<String>,
}

async fn load(url: &str) -> Result<Tides, String> {
    // Simulates the latency of a distant server.
    sleep(Duration::from_millis(600)).await;
    let answer = Request::get(url).send().await;
    let answer = answer.map_err(|_| "The server cannot be reached.".to_string())?;
    if !answer.ok() {
        return Err(format!(
            "The server has no tides of this harbour (status {}).",
            answer.status()
        ));
    }
    let harbour = answer.json().await;
    let harbour =
        harbour.map_err(|error| format!("The server's answer is unreadable: {error}."))?;
    Ok(Tides { harbour, loaded: CLOCK.now() })
}

#[derive(PartialEq, Properties)]
pub(crate) struct TidesProps {
    pub(crate) url: &'static str,
}

/// Shows the tides at `url`, how old they are, or why there are none.
#[component]
pub(crate) fn TidesPanel(&TidesProps { url }: &TidesProps) -> Html {
    let shown = use_state(|| None::<Result<Tides, Arc<String>>>);
    let attempt = use_state(|| 0);
    let setter = shown.setter();
    use_effect_with((url, *attempt), move |_| {
        let mounted = Rc::new(());
        let watch = Rc::downgrade(&mounted);
        spawn_local(async move {
            // Poll the cache every second. It fetches from the server only once per `LIFETIME`.
            while watch.strong_count() > 0 {
                let tides = TIDES.try_get_with(url, load(url)).await;
                let failed = tides.is_err();
                setter.set(Some(tides));
                if failed {
                    break;
                }
                sleep(Duration::from_secs(1)).await;
            }
        });
        move || drop(mounted)
    });
    let retry = move |_| attempt.set(*attempt + 1);
    let content = match &*shown {
        None => html! { <p>{ "Loading" }</p> },
        Some(Err(error)) => html! {
            <>
                <p class="trouble">{ error }</p>
                <p><button type="button" onclick={retry}>{ "Try again" }</button></p>
            </>
        },
        Some(Ok(Tides { harbour, loaded })) => {
            let age = CLOCK.now().saturating_since(*loaded);
            let news = if age < LIFETIME { "" } else { ", loading new ones" };
            html! {
                <>
                    <h2>{ &harbour.name }</h2>
                    <p>{ &harbour.about }</p>
                    <p class="high">{ format!("High water {}", harbour.high.join(", ")) }</p>
                    <p class="note" aria-live="off">
                        { format!("Tides of {} s ago{news}", age.as_secs()) }
                    </p>
                </>
            }
        }
    };
    html! { <section class="panel" aria-live="polite">{ content }</section> }
}
