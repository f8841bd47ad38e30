//! The Rust page, written with Yew. It connects directly to the nodes over WebSocket.

use std::error::Error;
use std::sync::OnceLock;
use std::time::Duration;

use gloo_net::http::Request;
use gloo_timers::future::sleep;
use serde::Deserialize;
use tidecache::cluster::{Client, NodeAddress, TokenTarget};
use wasm_bindgen_futures::spawn_local;
use web_sys::{HtmlInputElement, SubmitEvent};
use yew::{Html, Renderer, component, html, use_effect_with, use_node_ref, use_state_eq};

use crate::{NOTE, Note};

/// One client for all components.
static CLIENT: OnceLock<Client> = OnceLock::new();

#[derive(Deserialize)]
struct Node {
    id: String,
    address: String,
}

pub(crate) fn main() {
    spawn_local(async {
        let client = build_client().await.expect("the cluster is described");
        CLIENT.get_or_init(|| client);
        Renderer::<Board>::new().render();
    });
}

async fn build_client() -> Result<Client, Box<dyn Error>> {
    let nodes: Vec<Node> = Request::get("/nodes").send().await?.json().await?;
    let nodes = nodes.into_iter().map(|node| NodeAddress::new(node.address).id(node.id));
    Ok(Client::builder().nodes(nodes).token_for(ticket).build()?)
}

/// Requests a ticket for one node from the site. The browser adds the session cookie.
async fn ticket(node: TokenTarget) -> Result<String, Box<dyn Error>> {
    let response = Request::post(&format!("/tickets/{}", node.id)).send().await?;
    if response.ok() { Ok(response.json().await?) } else { Err(response.text().await?.into()) }
}

/// Shows the note, and a form to replace it.
#[component]
fn Board() -> Html {
    let client = CLIENT.get().expect("it is built before the page is rendered");
    let (read, written) = (use_state_eq(|| Ok(None)), use_state_eq(|| Ok(())));
    let input = use_node_ref();

    let show = read.setter();
    use_effect_with((), move |()| {
        spawn_local(async move {
            loop {
                show.set(client.get::<Note>(NOTE).await.map_err(|error| error.to_string()));
                sleep(Duration::from_millis(250)).await;
            }
        });
    });

    let (field, report) = (input.clone(), written.setter());
    let write = move |event: SubmitEvent| {
        event.prevent_default();
        let text = field.cast::<HtmlInputElement>().expect("it is rendered").value();
        let (note, report) = (Note { text, author: "the Rust page".into() }, report.clone());
        spawn_local(async move {
            report.set(client.set(NOTE, &note).await.map_err(|error| error.to_string()));
        });
    };

    let (text, author) = match &*read {
        Ok(Some(note)) => (note.text.as_str(), format!("Written by {}", note.author)),
        Ok(None) => ("No note yet", String::new()),
        Err(_) => ("", String::new()),
    };
    html! {
        <>
            <form onsubmit={write}>
                <input ref={input} aria-label="Note" placeholder="A new note" required=true />
                <button>{ "Write" }</button>
            </form>
            <p id="text" aria-live="polite">{ text }</p>
            <p id="author">{ author }</p>
            <p id="error">{ read.as_ref().err().or(written.as_ref().err()).cloned() }</p>
        </>
    }
}
