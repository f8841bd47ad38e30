//! Finds import cycles between the files of a Rust module. Files in a cycle cannot be read in
//! order, or moved or tested separately. Imports between a module and its own submodules are
//! allowed.

use std::collections::{BTreeMap, BTreeSet};

use super::imports;
use super::layers::layer;
use super::source::{Language, Source};

/// Returns a complaint for each file in an import cycle, naming the files in cycles that it
/// imports.
pub(crate) fn circles(sources: &[Source]) -> Vec<String> {
    imports::CRATES.into_iter().flat_map(|folder| circles_in(folder, sources)).collect()
}

/// Like [`circles`], for the crate in this folder.
fn circles_in(folder: &str, sources: &[Source]) -> Vec<String> {
    let mut files = BTreeMap::new();
    for source in sources {
        if imports::crate_of(&source.path) == Some(folder) && source.language == Language::Rust {
            files.insert(imports::module(&source.path).join("::"), source);
        }
    }
    let mut imports: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (module, source) in &files {
        let of_file = imports::named(source).into_iter().filter_map(|(_, path)| {
            let path = path.join("::");
            let own = enclosing(&path, |prefix| files.contains_key(prefix))?;
            let (found, _) = files.get_key_value(own)?;
            let is_apart = !is_within(found, module) && !is_within(module, found);
            (is_apart && layer_of(found) == layer_of(module)).then_some(found.as_str())
        });
        imports.insert(module, of_file.collect());
    }
    // Repeatedly remove the modules that import none of the rest, or that none of the rest imports.
    // They cannot be in a cycle.
    loop {
        let used: BTreeSet<&str> = imports.values().flatten().copied().collect();
        let free = |module: &&str| imports[module].is_empty() || !used.contains(module);
        let free: Vec<&str> = imports.keys().copied().filter(free).collect();
        if free.is_empty() {
            break;
        }
        for module in free {
            imports.remove(module);
            for others in imports.values_mut() {
                others.remove(module);
            }
        }
    }
    let complaint = |(module, others): (&str, BTreeSet<&str>)| {
        let others: Vec<&str> = others.into_iter().collect();
        format!("{}: in a circle with {}", files[module].path, others.join(", "))
    };
    imports.into_iter().map(complaint).collect()
}

/// Whether `module` is `outer` or one of its submodules.
fn is_within(module: &str, outer: &str) -> bool {
    module.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// Returns the entry of the layer table that a module belongs to.
fn layer_of(module: &str) -> Option<(&'static str, u32)> {
    layer(&module.replace("::", "/"))
}

/// Returns the longest prefix of `path` that is a module.
fn enclosing(mut path: &str, is_module: impl Fn(&str) -> bool) -> Option<&str> {
    while !is_module(path) {
        path = path.rsplit_once("::")?.0;
    }
    Some(path)
}

#[test]
fn circular_imports_are_caught() {
    let complaints = |files: &[(&str, &str)]| {
        let sources = files.iter().map(|(path, text)| Source::new(path, text).expect("Rust"));
        circles(&sources.collect::<Vec<_>>())
    };
    let low = ("src/local/store/a.rs", "use crate::index::Slab;\n#[cfg(test)]\nuse super::b::B;");
    let high = ("src/local/store/b.rs", "use super::{a::A, c};");
    assert_eq!(complaints(&[low, high]), [""; 0]);
    let back = ("src/local/store/a.rs", "fn a(b: crate::local::store::b::B) {}");
    assert_eq!(
        complaints(&[back, high]),
        [
            "src/local/store/a.rs: in a circle with local::store::b",
            "src/local/store/b.rs: in a circle with local::store::a"
        ]
    );
    let parent = ("src/local/store/mod.rs", "mod a;\npub use a::A;");
    let child = ("src/local/store/a.rs", "use super::Store;");
    assert_eq!(complaints(&[parent, child]), [""; 0], "a module and what is in it");
    for folder in ["xtask/src", "xtask/src/hit_ratio"] {
        let [a, b] = ["a", "b"].map(|name| format!("{folder}/{name}.rs"));
        let circle = [(&*a, "use crate::b::B;"), (&*b, "use crate::a::A;")];
        assert_eq!(complaints(&circle).len(), 2, "{folder}");
        let other_crate = ("src/b.rs", "use crate::a::A;");
        assert_eq!(complaints(&[circle[0], other_crate]), [""; 0], "{folder}");
    }
}
