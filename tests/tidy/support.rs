//! The import rule for tests and benchmarks: helpers that two folders share belong in `tests/lib`.

use super::source::{Language, Source};

const SHARED: &str = "tests/lib";

/// The code that precedes the path of a script that is imported, or started as a program.
const IMPORTS: [&str; 5] = ["from", "import", "import(", "require(", "new URL("];

/// A script imports nothing from a folder of `tests` but its own and `tests/lib`, and a test
/// imports nothing from `benches`.
pub(crate) fn shared_code_is_in_lib(source: &Source) -> Vec<String> {
    if source.language == Language::Rust {
        return Vec::new();
    }
    let own = folder(&source.path);
    let mut complaints = Vec::new();
    for (number, specifier) in scripts_named(source) {
        let file = resolve(&source.path, &specifier);
        let other = folder(&file);
        let is_private = match other {
            SHARED => false,
            "benches" => own.starts_with("tests/"),
            _ => other.starts_with("tests/"),
        };
        if is_private && other != own {
            complaints.push(format!("{number}: {file} belongs to {other}; move it to {SHARED}"));
        }
    }
    complaints
}

/// Returns the folder that a file belongs to, such as `tests/js` or `benches`, if any.
fn folder(path: &str) -> &str {
    let depth = usize::from(path.starts_with("tests/"));
    path.match_indices('/').nth(depth).map_or("", |(end, _)| &path[..end])
}

/// Returns the relative paths of the scripts that a file imports, each with its line.
fn scripts_named(source: &Source) -> Vec<(usize, String)> {
    let text = source.lines.join("\n");
    let quotes = ['\'', '"', '`'];
    let mut all = Vec::new();
    for (at, _) in text.match_indices(quotes) {
        let before = text[..at].trim_end();
        let specifier = text[at + 1..].split(quotes).next().unwrap_or_default();
        let is_import = IMPORTS.iter().any(|word| before.ends_with(word));
        let is_script = [".mjs", ".cjs", ".js", ".ts"].iter().any(|end| specifier.ends_with(end));
        if is_import && is_script && specifier.starts_with('.') {
            all.push((text[..at].matches('\n').count() + 1, specifier.to_owned()));
        }
    }
    all
}

/// Resolves the import `specifier` in `file` to a path from the project's root.
fn resolve(file: &str, specifier: &str) -> String {
    let mut names: Vec<&str> = file.split('/').collect();
    names.pop();
    for name in specifier.split('/') {
        match name {
            "." => {}
            ".." => {
                names.pop();
            }
            _ => names.push(name),
        }
    }
    names.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complaints(path: &str, text: &str) -> Vec<String> {
        shared_code_is_in_lib(&Source::new(path, text).expect("a known language"))
    }

    fn is_allowed(path: &str, specifier: &str) -> bool {
        complaints(path, &format!("import {{ a }} from '{specifier}';")).is_empty()
    }

    #[test]
    fn an_import_from_another_folder_is_caught() {
        assert!(!is_allowed("tests/node/a.test.mjs", "../js/lib/b.mjs"));
        assert!(!is_allowed("tests/http/a.test.mjs", "../http-conformance/b.mjs"));
        assert!(!is_allowed("tests/js/http/a.test.mjs", "../../released/data/lib/b.mjs"));
        assert!(!is_allowed("tests/lib/servers/a.mjs", "../../engines/lib/b.mjs"));
        assert!(!is_allowed("tests/engines/a.test.mjs", "../../benches/js/b.mjs"));
        assert!(!is_allowed("tests/lib/a.mjs", "../../benches/js/b.mjs"));
        assert!(!is_allowed("benches/js/a.mjs", "../../tests/engines/lib/b.mjs"));
        assert!(!is_allowed("xtask/js/a.mjs", "../../tests/js/lib/b.mjs"));
    }

    #[test]
    fn own_and_shared_files_may_be_imported() {
        assert!(is_allowed("tests/js/http/a.test.mjs", "../lib/b.mjs"));
        assert!(is_allowed("tests/js/http/a.test.mjs", "../../lib/time/b.mjs"));
        assert!(is_allowed("tests/lib/a.mjs", "../../examples/b.mjs"));
        assert!(is_allowed("benches/js/sql/a.mjs", "../lib/b.mjs"));
        assert!(is_allowed("benches/js/a.mjs", "../../tests/lib/b.mjs"));
    }

    #[test]
    fn every_form_of_import_is_caught_and_data_is_not() {
        for text in [
            "a();\nimport '../js/lib/b.mjs';",
            "export {\n} from \"../js/lib/b.mjs\";",
            "await import(\n  `../js/lib/b.mjs`\n);",
            "a();\nrequire('../js/lib/b.mjs');",
            "a();\nfork(new URL('../js/lib/b.mjs', import.meta.url));",
        ] {
            let expected = "2: tests/js/lib/b.mjs belongs to tests/js; move it to tests/lib";
            assert_eq!(complaints("tests/node/a.mjs", text), [expected], "{text}");
        }
        let data = "read(new URL('../golden/b.json', import.meta.url));";
        assert_eq!(complaints("tests/node/a.mjs", data), [""; 0]);
    }
}
