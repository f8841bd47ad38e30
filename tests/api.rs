//! A snapshot test of the crate's public API, so that every removal or addition shows in a diff.
//!
//! `tests/golden/api.txt` lists the API, and `cargo xtask fix` rewrites it, by `BLESS=1`. A line
//! that leaves the list breaks applications, so it needs an upgrade step in the changelog.
//!
//! The list is parsed from the sources, since rustdoc's JSON output needs nightly. It does not
//! include trait implementations, which `tests/local/store/api` checks by using them.
#![cfg(not(target_arch = "wasm32"))]

#[path = "api/source.rs"]
mod source;
#[path = "api/surface.rs"]
mod surface;

use std::collections::BTreeSet;
use std::fs;

use surface::Surface;

const GOLDEN: &str = "tests/golden/api.txt";

#[test]
fn the_public_api_matches_the_golden_list() {
    let today = Surface::read().lines();
    assert!(today.len() > 300, "the library was not found");
    if std::env::var_os("BLESS").is_some() {
        let list: String = today.iter().flat_map(|line| [line, "\n"]).collect();
        fs::write(GOLDEN, list).expect("the list can be written");
    }
    let golden = fs::read_to_string(GOLDEN).expect("the list can be read");
    let listed: BTreeSet<String> = golden.lines().map(String::from).collect();
    let removed: Vec<_> = listed.difference(&today).collect();
    let added: Vec<_> = today.difference(&listed).collect();
    assert!(
        removed.is_empty() && added.is_empty(),
        "The public API has changed. If that is meant, run `cargo xtask fix`, and \
         give each removal an upgrade step in the changelog.\n\
         Removed: {removed:#?}\nAdded: {added:#?}"
    );
}

#[test]
fn the_documented_features_and_the_minimum_rust_version_stay() {
    let manifest = fs::read_to_string("Cargo.toml").expect("the manifest is there");
    let (_, features) = manifest.split_once("[features]").expect("there are features");
    let features = features.split("\n[").next().unwrap_or_default();
    for name in ["default", "std", "node", "web", "tokio", "client", "redis", "nats"] {
        assert!(
            features.lines().any(|line| line.starts_with(&format!("{name} = "))),
            "applications that enable the feature `{name}` no longer build"
        );
    }
    assert_eq!(env!("CARGO_PKG_RUST_VERSION"), "1.100", "raising it needs an upgrade step");
}

#[test]
fn the_api_list_has_each_reachable_item_under_its_shortest_path() {
    let lib = "
pub mod room;
mod closed;
pub use room::Thing;
";
    let room = "
mod inner;
pub use inner::{Thing, Kind as Sort};
#[doc(hidden)]
pub fn undocumented() {}
#[cfg(test)]
mod tests;
pub trait Named {
    /// Its name.
    fn name(&self) -> &str;
}
";
    let inner = "
pub struct Thing {
    pub field: Vec<u8>,
    closed: u8,
}
impl<T: Fn() -> u8> Thing {
    /// pub fn in_words()
    pub const fn long(
        mut self,
        (one, two): (u32, u32),
    ) -> Option<u32>
    where
        T: Copy,
    {
        pub(crate) fn hidden() {}
    }
}
impl Named for Thing {
    fn name(&self) -> &str { \"\" }
}
pub enum Kind {
    One = 1,
    Other {
        /// What is inside.
        inside: u8,
    },
}
pub(crate) struct Hidden { pub inside: u8 }
pub struct Unreachable;
";
    let files = [("lib.rs", lib), ("room/mod.rs", room), ("room/inner.rs", inner)];
    let others = [("closed.rs", CLOSED), ("other.rs", "pub struct Thing;")];
    let lines = Surface::new(files.into_iter().chain(others)).lines();
    let expected = [
        "tidecache::Thing: pub const fn long(self, (u32, u32)) -> Option<u32> where T: Copy",
        "tidecache::Thing: pub field: Vec<u8>",
        "tidecache::Thing: pub fn more(&self)",
        "tidecache::Thing: pub struct Thing",
        "tidecache::room::Named: fn name(&self) -> &str",
        "tidecache::room::Named: pub trait Named",
        "tidecache::room::Sort: One = 1",
        "tidecache::room::Sort: Other { inside: u8 }",
        "tidecache::room::Sort: pub enum Kind",
        "tidecache::room::Thing: is tidecache::Thing",
        "tidecache::room::undocumented: pub fn undocumented()",
    ];
    assert_eq!(lines.iter().map(String::as_str).collect::<Vec<_>>(), expected);
}

/// A sample private module that adds a method to a type from another file.
const CLOSED: &str = "
use crate::room::Thing;
impl<T> Thing
where
    T: Copy,
{
    pub fn more(&self) {}
}
pub fn f() {}
";
