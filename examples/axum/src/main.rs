//! A server whose handlers share one cache, so that its slow database is asked once.
//!
//! ```sh
//! cargo run --manifest-path examples/axum/Cargo.toml
//! curl localhost:3000/articles/1
//! curl -X PUT -d 'new text' localhost:3000/articles/1
//! curl localhost:3000/stats
//! ```

mod database;
#[cfg(test)]
#[expect(dead_code, reason = "its `main` is compiled, but needs a fixed port")]
mod smallest;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use tidecache::future::Cache;
use tokio::net::TcpListener;

use database::Database;

/// The state that all handlers share. Its clones refer to the same cache.
#[derive(Clone)]
struct App {
    /// A missing article is cached as `None`, so the database is not queried for it again either.
    articles: Cache<u32, Option<String>>,
    database: Arc<Database>,
}

async fn read(State(app): State<App>, Path(id): Path<u32>) -> Result<String, (StatusCode, String)> {
    let load = async move { app.database.read(id).await };
    match app.articles.try_get_with(id, load).await {
        Ok(Some(text)) => Ok(text),
        Ok(None) => Err((StatusCode::NOT_FOUND, format!("there is no article {id}\n"))),
        Err(error) => Err((StatusCode::BAD_GATEWAY, format!("{error}\n"))),
    }
}

async fn write(
    State(app): State<App>,
    Path(id): Path<u32>,
    text: String,
) -> Result<StatusCode, (StatusCode, String)> {
    // Spawn a task, because axum drops this handler when the client disconnects, and the old text
    // must still be removed from the cache.
    let write = tokio::spawn(async move {
        let written = app.database.write(id, text).await;
        // Remove the entry even after an error, because the write may have succeeded. A load that
        // started before the write does not store its result.
        app.articles.remove(&id);
        written.map_err(|error| error.to_string())
    });
    let written = write.await.unwrap_or_else(|panic| Err(panic.to_string()));
    written.map_err(|error| (StatusCode::BAD_GATEWAY, format!("{error}\n")))?;
    Ok(StatusCode::NO_CONTENT)
}

async fn stats(State(app): State<App>) -> String {
    let stats = app.articles.stats();
    format!("entries: {}, hits: {}, misses: {}\n", app.articles.len(), stats.hits, stats.misses)
}

fn routes(app: App) -> Router {
    Router::new()
        .route("/articles/{id}", get(read).put(write))
        .route("/stats", get(stats))
        .with_state(app)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let articles = Cache::builder()
        .max_entries(10_000)
        .default_ttl(Duration::from_secs(60))
        // For ten more minutes, readers get the stale text immediately while it is reloaded.
        .stale_while_revalidate(Duration::from_secs(600))
        .spawner(|load| drop(tokio::spawn(load)))
        .build()?;
    let listener = TcpListener::bind("127.0.0.1:3000").await?;
    println!("http://{}/articles/1", listener.local_addr()?);
    axum::serve(listener, routes(App { articles, database: Arc::default() })).await?;
    Ok(())
}
