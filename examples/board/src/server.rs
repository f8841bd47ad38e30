//! The server: `GET /note` reads the note, and `PUT /note` writes it.

use std::env;
use std::error::Error;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use tidecache::cluster::{Client, ClientError, NodeAddress};
use tokio::net::TcpListener;

use crate::{NOTE, Note};

type Failure = (StatusCode, String);

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn main() -> Result<(), Box<dyn Error>> {
    let (nodes, token) = (env::var("CACHE_NODES")?, env::var("CACHE_TOKEN")?);
    // Each node is listed as `ID=URL`, because all clients of a cluster must use the same ids.
    let nodes = nodes.split(',').filter_map(|node| node.split_once('='));
    let nodes = nodes.map(|(id, url)| NodeAddress::new(url).id(id));
    let client = Client::builder().nodes(nodes).token(token).build()?;
    let app = Router::new().route("/note", get(read).put(write)).with_state(client);

    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, app).await?)
}

async fn read(State(client): State<Client>) -> Result<Json<Option<Note>>, Failure> {
    client.get(NOTE).await.map(Json).map_err(failure)
}

async fn write(State(client): State<Client>, text: String) -> Result<(), Failure> {
    client.set(NOTE, &Note { text, author: "the axum server".into() }).await.map_err(failure)
}

fn failure(error: ClientError) -> Failure {
    let status = if error.is_unavailable() {
        StatusCode::SERVICE_UNAVAILABLE
    } else {
        StatusCode::INTERNAL_SERVER_ERROR
    };
    (status, error.to_string())
}
