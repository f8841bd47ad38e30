//! A page and a server that share a note with a page in JavaScript, through three nodes. Compiled
//! to WebAssembly this program is the page, and otherwise the server.
//!
//! `cargo xtask demo --board` builds and serves it.

#[cfg(target_arch = "wasm32")]
mod page;
#[cfg(not(target_arch = "wasm32"))]
mod server;

use serde::{Deserialize, Serialize};

#[cfg(target_arch = "wasm32")]
use page::main;
#[cfg(not(target_arch = "wasm32"))]
use server::main;

/// The key of the note.
const NOTE: &str = "note";

/// In JavaScript, a note is the object `{ text, author }`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Note {
    text: String,
    author: String,
}
