//! Finds the imports of a Rust file from the paths in its source.

use super::source::{Language, Source};

/// A path from the crate's root, such as `["node", "net", "tcp"]`.
type Path = Vec<String>;

/// The folders of the crates whose imports are checked. `hit_ratio` is a separate program.
pub(crate) const CRATES: [&str; 3] = ["src/", "xtask/src/", "xtask/src/hit_ratio/"];

/// Returns the folder of the crate that a file belongs to. A `mod.rs` is no crate's root, so it
/// belongs to the crate around its folder.
pub(crate) fn crate_of(file: &str) -> Option<&'static str> {
    let is_in = |folder: &&str| file.strip_prefix(*folder).is_some_and(|rest| rest != "mod.rs");
    CRATES.into_iter().rfind(is_in)
}

/// Returns the paths that a file uses outside its unit tests, each with its line number.
pub(crate) fn named(source: &Source) -> Vec<(usize, Path)> {
    if source.language != Language::Rust {
        return Vec::new();
    }
    let code = source.code[..source.tests_from.min(source.code.len())].join("\n");
    let own = module(&source.path);
    let mut all = Vec::new();
    for (at, _) in code.match_indices(|char: char| char.is_ascii_lowercase()) {
        let (before, rest) = code.split_at(at);
        if before.ends_with(|char: char| is_word(char) || char == ':') || before.ends_with("(in ") {
            continue;
        }
        let is_import = before.ends_with("use ") && !rest.starts_with("crate::");
        if is_import || ["crate::", "super::", "self::"].iter().any(|root| rest.starts_with(root)) {
            let line = before.matches('\n').count() + 1;
            let mut paths = Vec::new();
            leaves(rest, &own, &mut paths);
            all.extend(paths.into_iter().map(|path| (line, path)));
        }
    }
    all
}

/// Expands a use tree such as `a::{b, c::d}`, relative to the module `base`, and adds its paths to
/// `paths`. Returns the text after the tree.
fn leaves<'a>(text: &'a str, base: &[String], paths: &mut Vec<Path>) -> &'a str {
    let text = text.trim_start();
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            rest = leaves(rest, base, paths);
            let end = rest.find([',', '}']).unwrap_or(rest.len());
            match rest[end..].strip_prefix(',') {
                Some(more) => rest = more,
                None => return rest.get(end + 1..).unwrap_or_default(),
            }
        }
    }
    let (name, rest) = text.split_at(text.find(|char| !is_word(char)).unwrap_or(text.len()));
    let path = match name {
        "crate" => Vec::new(),
        "super" => base[..base.len().saturating_sub(1)].to_vec(),
        "self" | "" => base.to_vec(),
        name => [base, &[name.to_owned()]].concat(),
    };
    if let Some(rest) = rest.strip_prefix("::") {
        return leaves(rest, &path, paths);
    }
    if !name.is_empty() || rest.starts_with('*') {
        paths.push(path);
    }
    rest
}

fn is_word(char: char) -> bool {
    char.is_alphanumeric() || char == '_'
}

/// Returns the module path of a file.
pub(crate) fn module(file: &str) -> Path {
    let file = file[crate_of(file).map_or(0, str::len)..].trim_end_matches(".rs");
    let names = file.split('/').filter(|name| !matches!(*name, "mod" | "lib"));
    names.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imports_are_found_in_use_trees_and_in_inline_paths() {
        let text = "use crate::{a::B, c};\npub use d::{\n    E as F,\n};\n\
            fn g() { super::h::i() }\n// crate::comment\n\
            #[cfg(test)]\nmod tests { use super::*; }";
        let source = Source::new("src/x/y.rs", text).expect("Rust");
        let paths: Vec<_> =
            named(&source).into_iter().map(|(line, path)| (line, path.join("::"))).collect();
        let expected = [(1, "a::B"), (1, "c"), (2, "x::y::d::E"), (5, "x::h::i")];
        assert_eq!(paths, expected.map(|(line, path)| (line, path.to_owned())));
    }
}
