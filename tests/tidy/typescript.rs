//! Checks that `src/ts` and the playground have no import cycles. Type-only imports count too.

use std::collections::{HashMap, HashSet};

use super::source::Source;

/// Returns the files that a file imports, with their lines. Paths lack a leading `src/`.
pub(crate) fn imports(source: &Source) -> Vec<(usize, String)> {
    let path = source.path.trim_prefix("src/");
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

/// Resolves the import `name` in `folder` to a path, or `None` if it leaves the top folder.
fn resolve(folder: &str, name: &str) -> Option<String> {
    let mut parts: Vec<&str> = folder.split('/').filter(|part| !part.is_empty()).collect();
    for part in name.split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()?),
            _ => parts.push(part),
        }
    }
    let path = parts.join("/").replace(".js", ".ts");
    // The playground leaves out the extension of TypeScript files.
    Some(if parts.last()?.contains('.') { path } else { format!("{path}.ts") })
}

/// Returns each import cycle once.
pub(crate) fn circles(sources: &[Source]) -> Vec<String> {
    let files: HashMap<&str, Vec<String>> = sources
        .iter()
        .map(|source| (source.path.trim_prefix("src/"), source))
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

/// Searches depth first from `file`. `way` is the chain of imports that led to it.
fn follow<'a>(
    files: &'a HashMap<&str, Vec<String>>,
    file: &'a str,
    way: &mut Vec<&'a str>,
    done: &mut HashSet<&'a str>,
    found: &mut Vec<String>,
) {
    if let Some(start) = way.iter().position(|one| *one == file) {
        found.push(format!("{}: imported in a circle", way[start..].join(" -> ")));
    } else if done.insert(file) {
        way.push(file);
        for other in files.get(file).into_iter().flatten() {
            follow(files, other, way, done, found);
        }
        way.pop();
    }
}

/// Checks that every project path that a comment names in backticks exists.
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

/// Whether a text in backticks is a path in the project, without placeholders.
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
    fn an_import_cycle_is_reported_once() {
        let file = |name: &str, other: &str| {
            let text = format!("import type {{ A }} from './{other}.js';");
            source(&format!("src/ts/base/{name}.ts"), &text)
        };
        let all = [file("a", "b"), file("b", "c"), file("c", "b")];
        assert_eq!(circles(&all), ["ts/base/b.ts -> ts/base/c.ts: imported in a circle"]);
        assert_eq!(circles(&all[..2]), [""; 0]);
    }

    #[test]
    fn an_import_cycle_of_the_playground_is_reported() {
        let all = [
            source("www/source/a.ts", "import { b } from './b.mjs';"),
            source("www/source/b.mjs", "import { a } from './a';"),
        ];
        assert_eq!(circles(&all), ["www/source/a.ts -> www/source/b.mjs: imported in a circle"]);
    }

    #[test]
    fn a_file_that_is_not_there_is_caught_in_comments() {
        let named = |text| named_files(&source("src/a.rs", text)).len();
        assert_eq!(named("// see `src/ts/nowhere.ts`"), 1);
        assert_eq!(named("// see `src/lib.rs` and `src/ts/*.ts`, not `nowhere.rs`"), 0);
    }
}
