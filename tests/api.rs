//! Snapshot tests of the crate's public API, so that every removal or addition shows in a diff.
//!
//! - `tests/released/VERSION/crate-api.txt` is the API that a release promises (docs/rust.md):
//!   since 0.2.0, every public item. All of it has to stay, and these lists are never regenerated.
//! - `tests/golden/api.txt` is the whole current API, including internals.
//!   `BLESS=1 cargo test --test api` adds new items. Lines are only ever removed by hand.
//!
//! The lists are parsed from the sources, since rustdoc's JSON output needs nightly. They do not
//! include trait implementations, which `tests/released.rs` checks by using them.
#![cfg(not(target_arch = "wasm32"))]

#[path = "api/source.rs"]
mod source;
#[path = "api/surface.rs"]
mod surface;

use std::collections::BTreeSet;
use std::fs;

use source::name_of;
use surface::Surface;

const GOLDEN: &str = "tests/golden/api.txt";

#[test]
fn the_stable_api_of_every_release_still_exists() {
    let today = Surface::read().lines();
    let mut versions = 0;
    for entry in fs::read_dir("tests/released").expect("the released versions are there") {
        let folder = entry.expect("a folder can be read").path();
        let Ok(list) = fs::read_to_string(folder.join("crate-api.txt")) else { continue };
        let version = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        versions += 1;
        let gone = gone(&list, &today);
        assert!(
            gone.is_empty(),
            "Rust programs written against tidecache {version} no longer compile if they use \
             this; keep it, beside what is to replace it:\n{}",
            gone.join("\n")
        );
    }
    assert!(versions >= 3, "the list of a released version is missing");
}

#[test]
fn the_public_api_matches_the_golden_list() {
    let today = Surface::read().lines();
    assert!(today.len() > 300, "the library was not found");
    let mut golden = fs::read_to_string(GOLDEN).unwrap_or_default();
    if std::env::var_os("BLESS").is_some() {
        let all: BTreeSet<&str> = golden.lines().chain(today.iter().map(String::as_str)).collect();
        golden = all.into_iter().flat_map(|line| [line, "\n"]).collect();
        fs::write(GOLDEN, &golden).expect("the list can be written");
    }
    let gone = gone(&golden, &today);
    assert!(
        gone.is_empty(),
        "Rust programs that use this no longer compile:\n{}\nKeep it. Only what no released \
         version has may go: take its line out of {GOLDEN} by hand.",
        gone.join("\n")
    );
    let listed: BTreeSet<&str> = golden.lines().collect();
    let come: Vec<_> = today.iter().filter(|line| !listed.contains(line.as_str())).collect();
    assert!(
        come.is_empty(),
        "Rust programs may use this from now on, so it will have to stay. If that is meant: \
         BLESS=1 cargo test --test api\n{come:#?}"
    );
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

#[test]
fn a_type_may_gain_a_default_but_not_lose_or_change_one() {
    let (plain, with_default) = ("a::T: pub struct T<K, S>", "a::T: pub struct T<K, S = H>");
    let holds = |old: &str, now: &str| gone(old, &BTreeSet::from([now.to_string()])).is_empty();
    assert!(holds(plain, with_default));
    assert!(!holds(with_default, plain));
    assert!(!holds(with_default, "a::T: pub struct T<K, S = Other>"));
}

/// Returns the line of a struct without the default of its last type parameter, if it has one.
fn without_last_default(line: &str) -> Option<String> {
    let (start, _default) = line.strip_suffix('>')?.rsplit_once(" = ")?;
    start.contains(": pub struct ").then(|| format!("{start}>"))
}

/// Returns the lines of `list` that are no longer in the API, each with the item that now has its
/// name, if any.
fn gone(list: &str, today: &BTreeSet<String>) -> Vec<String> {
    let key = |line: &str| {
        let (path, item) = line.split_once(": ").unwrap_or((line, ""));
        (path.to_string(), name_of(item).to_string())
    };
    // Two changes are compatible: a function may become `const`, and a type parameter may gain a
    // default.
    let holds = |line: &str| {
        today.contains(line)
            || today.iter().any(|now| without_last_default(now).is_some_and(|it| it == line))
            || today.contains(&line.replacen("pub fn", "pub const fn", 1))
    };
    let missing = list.lines().filter(|line| !holds(line));
    let missing = missing.map(|line| match today.iter().find(|other| key(other) == key(line)) {
        Some(now) => format!("- {line}\n  is now: {now}"),
        None => format!("- {line}"),
    });
    missing.collect()
}
