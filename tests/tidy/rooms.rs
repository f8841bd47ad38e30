//! The rooms of src/ts: a room imports rooms of lower rank only, and no files import one another in
//! a circle. Types count as values do: who reads a file needs them, too.

use std::collections::{HashMap, HashSet};

use super::source::Source;

/// The rooms and their ranks, by the beginnings of their paths.
const RANKS: [(&str, u32); 20] = [
    ("base/", 0),
    ("wasm/", 1),
    ("register/", 1),
    ("slots/", 2),
    ("store/", 3),
    ("cache/", 4),
    ("bytes/", 4),
    ("lru/", 4),
    ("adapters/", 5),
    ("extend/", 5),
    ("http/rules/", 5),
    ("http/storage/", 6),
    ("http/flow/", 7),
    ("cluster/links/", 5),
    ("cluster/client/", 6),
    ("cluster/node/", 6),
    ("cluster/main.ts", 7),
    ("engines/", 8),
    ("vite/", 8),
    ("entry/", 9),
];

fn room(path: &str) -> Option<(&'static str, u32)> {
    RANKS.iter().find(|(start, _)| path.starts_with(start)).copied()
}

/// Imports go down.
pub(crate) fn typescript_ranks(source: &Source) -> Vec<String> {
    let Some(path) = source.path.strip_prefix("src/ts/") else { return Vec::new() };
    let Some((own, rank)) = room(path) else { return vec!["1: no room with a rank".to_string()] };
    let is_above = |other: &str| room(other).is_some_and(|(name, at)| name != own && at >= rank);
    let complaint =
        |(number, other)| format!("{number}: `{own}` knows `{other}`, which is not below it");
    imports(source).into_iter().filter(|(_, other)| is_above(other)).map(complaint).collect()
}

/// Returns the files of src/ts that a file imports, with their lines.
fn imports(source: &Source) -> Vec<(usize, String)> {
    let path = source.path.strip_prefix("src/ts/").unwrap_or(&source.path);
    let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
    let mut found = Vec::new();
    for (number, (line, code)) in (1..).zip(source.lines.iter().zip(&source.code)) {
        let is_import = code.trim_start().starts_with("import ") || code.contains(" from ");
        let quoted = line.split('\'').nth(1).filter(|name| is_import && name.starts_with('.'));
        if let Some(file) = quoted.and_then(|name| resolve(folder, name)) {
            found.push((number, file));
        }
    }
    found
}

/// Returns the path below src/ts of what `folder` calls `name`; `None` if it lies outside.
fn resolve(folder: &str, name: &str) -> Option<String> {
    let mut parts: Vec<&str> = folder.split('/').filter(|part| !part.is_empty()).collect();
    for part in name.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()?),
            _ => parts.push(part),
        }
    }
    Some(parts.join("/").replace(".js", ".ts"))
}

/// Returns each circle of files that import one another, once.
pub(crate) fn circles(sources: &[Source]) -> Vec<String> {
    let files: HashMap<&str, Vec<String>> = sources
        .iter()
        .filter_map(|source| Some((source.path.strip_prefix("src/ts/")?, source)))
        .map(|(path, source)| (path, imports(source).into_iter().map(|(_, file)| file).collect()))
        .collect();
    let mut names: Vec<&str> = files.keys().copied().collect();
    names.sort_unstable();
    let mut done = HashSet::new();
    let mut found = Vec::new();
    for name in names {
        follow(&files, name, &mut Vec::new(), &mut done, &mut found);
    }
    found
}

/// Follows the imports of `file`, which `way` has led to.
fn follow<'a>(
    files: &'a HashMap<&str, Vec<String>>,
    file: &'a str,
    way: &mut Vec<&'a str>,
    done: &mut HashSet<&'a str>,
    found: &mut Vec<String>,
) {
    if let Some(start) = way.iter().position(|one| *one == file) {
        found.push(format!("src/ts/{}: imported in a circle", way[start..].join(" -> ")));
    } else if done.insert(file) {
        way.push(file);
        for other in files.get(file).into_iter().flatten() {
            follow(files, other, way, done, found);
        }
        way.pop();
    }
}

/// A comment that sends its reader to a file names one that is there.
pub(crate) fn named_files(source: &Source) -> Vec<String> {
    let mut complaints = Vec::new();
    for (number, line) in (1..).zip(&source.lines).take(source.tests_from) {
        for name in line.split('`').skip(1).step_by(2).filter(|name| names_a_file(name)) {
            if !std::path::Path::new(name).exists() {
                complaints.push(format!("{number}: there is no `{name}`"));
            }
        }
    }
    complaints
}

/// Whether a text in backticks is the path of a file of the house, without placeholders.
fn names_a_file(name: &str) -> bool {
    let is_plain = |char: char| char.is_alphanumeric() || "/._-".contains(char);
    let is_placeholder = |part: &str| part.len() > 1 && part.chars().all(char::is_uppercase);
    ["src/", "tests/", "xtask/", "docs/"].iter().any(|root| name.starts_with(root))
        && name.chars().all(is_plain)
        && !name.split('/').any(is_placeholder)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(path: &str, text: &str) -> Source {
        Source::new(path, text).expect("a known language")
    }

    #[test]
    fn an_import_from_a_higher_room_is_caught() {
        let store = |text| typescript_ranks(&source("src/ts/store/a.ts", text)).len();
        assert_eq!(store("import { a } from '../base/b.js';\nimport { c } from './d.js';"), 0);
        assert_eq!(store("import type { Cache } from '../cache/cache.js';"), 1);
        assert_eq!(store("export {\n  a,\n} from '../http/flow/main.js';"), 1);
        assert_eq!(store("// from '../cache/cache.js'"), 0);
        assert_eq!(store("import { a } from '../../../target/wasm/core/core.js';"), 0);
        let beside = "import { a } from '../client/calls.js';";
        assert_eq!(typescript_ranks(&source("src/ts/cluster/node/a.ts", beside)).len(), 1);
        assert_eq!(typescript_ranks(&source("src/ts/a.ts", "")).len(), 1);
    }

    #[test]
    fn a_circle_is_caught_once() {
        let file = |name: &str, other: &str| {
            let text = format!("import type {{ A }} from './{other}.js';");
            source(&format!("src/ts/base/{name}.ts"), &text)
        };
        let all = [file("a", "b"), file("b", "c"), file("c", "b")];
        assert_eq!(circles(&all), ["src/ts/base/b.ts -> base/c.ts: imported in a circle"]);
        assert!(circles(&all[..2]).is_empty());
    }

    #[test]
    fn a_file_that_is_not_there_is_caught_in_comments() {
        let named = |text| named_files(&source("src/a.rs", text)).len();
        assert_eq!(named("// see `src/ts/nowhere.ts`"), 1);
        assert_eq!(named("// see `src/lib.rs` and `src/ts/*.ts`, not `nowhere.rs`"), 0);
    }
}
