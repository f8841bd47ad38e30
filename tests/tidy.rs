//! Lints for the project's own rules, which a reviewer would otherwise have to remember.
//!
//! Each rule is a function from one file to a list of complaints, so that a unit test can show that
//! the rule fails on a sample that violates it.
#![cfg(not(target_arch = "wasm32"))]

#[path = "tidy/circles.rs"]
mod circles;
#[path = "tidy/imports.rs"]
mod imports;
#[path = "tidy/layers.rs"]
mod layers;
#[path = "tidy/rules.rs"]
mod rules;
#[path = "tidy/source.rs"]
mod source;
#[path = "tidy/support.rs"]
mod support;
#[path = "tidy/typescript.rs"]
mod typescript;

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use source::Source;

/// A rule returns its complaints about a file, each in the form `line: message`.
type Rule = fn(&Source) -> Vec<String>;

/// The folders with the project's own code.
const ROOTS: [&str; 6] = ["src", "tests", "examples", "benches", "xtask", "www"];

#[test]
fn modules_import_only_modules_of_lower_layers() {
    enforce(&[layers::imports_go_down]);
}

#[test]
fn typescript_files_have_no_import_cycles() {
    let mut sources = read(Path::new("src/ts"));
    sources.extend(read(Path::new("www/source")));
    let complaints = typescript::circles(&sources);
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn tests_and_benchmarks_share_code_only_through_tests_lib() {
    enforce(&[support::shared_code_is_in_lib]);
}

#[test]
fn comments_name_files_that_are_there() {
    enforce(&[typescript::named_files]);
}

#[test]
fn files_of_a_rust_module_have_no_import_cycles() {
    let mut sources = read(Path::new("src"));
    sources.extend(read(Path::new("xtask/src")));
    let complaints = circles::circles(&sources);
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn lower_layers_get_time_and_random_numbers_from_their_callers() {
    enforce(&[rules::purity]);
}

#[test]
fn files_functions_and_lines_are_short() {
    enforce(&[rules::file_length, rules::function_length, rules::line_length]);
}

#[test]
fn nothing_is_left_undone_skipped_or_unwrapped() {
    enforce(&[rules::leftovers, rules::unwraps]);
}

/// rustdoc cannot run this example from the manual, so the tests of `examples/page` do.
#[test]
fn manual_prints_the_test_that_runs_in_a_page() {
    let read = |path| fs::read_to_string(path).expect("the file is there");
    let file = read("examples/page/src/smallest.rs");
    let (_, test) = file.split_once("\n\n").expect("a comment comes first");
    assert!(read("docs/rust.md").contains(&format!("```rs\n{test}```")));
}

/// rustdoc cannot compile this example from the manual, because the crate does not depend on axum.
#[test]
fn manual_prints_the_smallest_service() {
    let read = |path| fs::read_to_string(path).expect("the file is there");
    let file = read("examples/axum/src/smallest.rs");
    let (_, code) = file.split_once("\n\n").expect("a comment comes first");
    let (service, _) = code.split_once("\n#[tokio::test]").expect("a test comes last");
    assert!(read("docs/rust.md").contains(&format!("```rs\n{service}```")));
}

/// rustdoc cannot compile this example either. `xtask/client-size` builds it to measure its size.
#[test]
fn manual_prints_the_smallest_page_with_a_client() {
    let read = |path| fs::read_to_string(path).expect("the file is there");
    let file = read("xtask/client-size/src/lib.rs");
    let (_, page) = file.split_once("\n\n").expect("a comment comes first");
    assert!(read("docs/rust-cluster.md").contains(&format!("```rs\n{page}```")));
}

/// The crate is not in a registry, and rustdoc does not support relative links, so its front page
/// names files by their paths.
#[test]
fn front_page_of_the_crate_names_files_that_the_crate_includes() {
    let read = |path| fs::read_to_string(path).expect("the file is there");
    let (front_page, included) = (read("src/lib.rs"), read("xtask/js/release.mjs"));
    let words =
        front_page.lines().filter(|line| line.starts_with("//!")).flat_map(str::split_whitespace);
    let paths: Vec<_> = words.filter(|word| word.contains(".md")).collect();
    assert_ne!(paths, [""; 0]);
    for path in paths {
        let file = path.trim_matches(['`', ',', '.']);
        assert!(included.contains(&format!("'{file}'")), "{path}");
    }
}

/// Runs `rules` on every source file of the project, and fails with a list of all complaints.
fn enforce(rules: &[Rule]) {
    static SOURCES: LazyLock<Vec<Source>> =
        LazyLock::new(|| ROOTS.iter().flat_map(|root| read(Path::new(root))).collect());
    assert!(SOURCES.len() > 20, "the sources were not found");
    let mut complaints = Vec::new();
    for source in SOURCES.iter() {
        let found = rules.iter().flat_map(|rule| rule(source));
        complaints.extend(found.map(|complaint| format!("{}:{complaint}", source.path)));
    }
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

/// Returns the sources under `path`, except generated and downloaded files.
fn read(path: &Path) -> Vec<Source> {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if matches!(name, "node_modules" | "target" | "pkg" | "dist") || name.starts_with('.') {
        return Vec::new();
    }
    if path.is_dir() {
        let entries = fs::read_dir(path).expect("a directory can be read");
        let mut paths: Vec<_> =
            entries.map(|entry| entry.expect("so can its entries").path()).collect();
        paths.sort();
        return paths.iter().flat_map(|path| read(path)).collect();
    }
    let Ok(text) = fs::read_to_string(path) else { return Vec::new() };
    Source::new(&path.to_string_lossy().replace('\\', "/"), &text).into_iter().collect()
}
