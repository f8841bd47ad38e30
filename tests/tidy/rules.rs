//! The style rules for single files. Each has a test with a sample that violates it.

use super::layers::{PLATFORM, layer};
use super::source::{Language, Source};

const FILE_LINES_MAX: usize = 800;
const FUNCTION_LINES_MAX: usize = 70;
const COLUMNS_MAX: usize = 100;

/// The lower layers get time and random numbers from their callers, and no Rust code sleeps.
pub(crate) fn purity(source: &Source) -> Vec<String> {
    if source.language != Language::Rust {
        return Vec::new();
    }
    let layer = source.path.strip_prefix("src/").and_then(layer);
    let is_ours = layer.is_some();
    let mut banned = vec![];
    if layer.is_some_and(|(_, level)| level < PLATFORM) {
        banned.extend(["std::time", "rand::", "getrandom"]);
    }
    if is_ours || source.path.starts_with("tests/") {
        banned.push("sleep(");
    }
    forbid(source, &banned)
}

/// Limits the length of a file, so that it has one job. Doc comments do not count, so that none is
/// cut to meet the limit.
pub(crate) fn file_length(source: &Source) -> Vec<String> {
    let lines = source.lines.len() - source.doc_comment_lines();
    if lines <= FILE_LINES_MAX {
        return Vec::new();
    }
    vec![format!("{lines}: more than {FILE_LINES_MAX} lines without doc comments")]
}

/// Limits the length of a Rust function, so that it fits on a screen. Its end is found by
/// indentation, which rustfmt enforces.
pub(crate) fn function_length(source: &Source) -> Vec<String> {
    let mut complaints = Vec::new();
    let mut open: Option<(usize, &str)> = None;
    for (number, line) in source.numbered().filter(|_| source.language == Language::Rust) {
        let indent = &line[..line.len() - line.trim_start().len()];
        if open.is_none() && line.contains("fn ") && !line.trim_end().ends_with(';') {
            open = Some((number, indent));
        }
        let Some((start, outer)) = open else { continue };
        let at_outer = line.strip_prefix(outer).unwrap_or_default();
        let ends = at_outer.starts_with('}')
            || (at_outer.starts_with(')') && line.ends_with(';'))
            || (number == start && line.trim_end().ends_with('}'));
        if ends {
            open = None;
            if number - start >= FUNCTION_LINES_MAX {
                complaints
                    .push(format!("{start}: a function of more than {FUNCTION_LINES_MAX} lines"));
            }
        }
    }
    complaints
}

/// Limits the length of a line, so that two files fit side by side.
pub(crate) fn line_length(source: &Source) -> Vec<String> {
    let lines = (1..).zip(&source.lines).filter(|_| source.language != Language::JavaScript);
    lines
        .filter(|(_, line)| line.chars().count() > COLUMNS_MAX)
        .map(|(number, _)| format!("{number}: more than {COLUMNS_MAX} columns"))
        .collect()
}

/// Forbids unfinished code, debugging leftovers, and skipped tests, which leave rules unchecked.
pub(crate) fn leftovers(source: &Source) -> Vec<String> {
    match source.language {
        Language::Rust => forbid(source, &["#[ignore", "todo!", "unimplemented!", "dbg!"]),
        _ => forbid(source, &[".skip(", ".only(", "it.todo(", "test.todo("]),
    }
}

/// Forbids `unwrap` in the library, which uses `expect` to say why a failure cannot happen.
pub(crate) fn unwraps(source: &Source) -> Vec<String> {
    if source.language != Language::Rust || !source.path.starts_with("src/") {
        return Vec::new();
    }
    let mut complaints = Vec::new();
    for (number, line) in source.numbered().take(source.tests_from) {
        if line.contains(".unwrap()") {
            complaints.push(format!("{number}: `.unwrap()` outside tests"));
        }
    }
    complaints
}

/// Reports every line of code that contains one of `words`.
fn forbid(source: &Source, words: &[&str]) -> Vec<String> {
    let mut complaints = Vec::new();
    for (number, line) in source.numbered() {
        for word in words.iter().filter(|word| line.contains(**word)) {
            complaints.push(format!("{number}: `{word}`"));
        }
    }
    complaints
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of complaints that `rule` has about `text`.
    fn complaints(rule: fn(&Source) -> Vec<String>, path: &str, text: &str) -> usize {
        rule(&Source::new(path, text).expect("a known language")).len()
    }

    #[test]
    fn system_clocks_random_numbers_and_sleeps_are_caught() {
        let store = |text| complaints(purity, "src/local/store/a.rs", text);
        assert_eq!(store("use std::time::Instant;"), 1);
        assert_eq!(store("let a = rand::random();"), 1);
        assert_eq!(store("std::thread::sleep(a);"), 1);
        assert_eq!(store("use core::time::Duration;"), 0);
        assert_eq!(complaints(purity, "src/local/native/a.rs", "use std::time::Instant;"), 0);
        assert_eq!(complaints(purity, "tests/a.rs", "sleep(a)"), 1);
        assert_eq!(complaints(purity, "tests/a.rs", "use std::time::Duration;"), 0);
    }

    #[test]
    fn long_files_lines_and_functions_are_caught() {
        assert_eq!(complaints(file_length, "tests/a.mjs", &"a\n".repeat(800)), 0);
        assert_eq!(complaints(file_length, "tests/a.mjs", &"a\n".repeat(801)), 1);
        assert_eq!(complaints(line_length, "src/ts/a.ts", &"ä".repeat(100)), 0);
        assert_eq!(complaints(line_length, "src/ts/a.ts", &"a".repeat(101)), 1);
        let function = |lines| format!("    fn a() {{\n{}    }}\n", "        b();\n".repeat(lines));
        assert_eq!(complaints(function_length, "src/a.rs", &function(68)), 0);
        assert_eq!(complaints(function_length, "src/a.rs", &function(69)), 1);
        let bodiless = "fn a(\n    b: c,\n) -> d;\n".repeat(100);
        assert_eq!(complaints(function_length, "src/a.rs", &bodiless), 0);
        let short = "fn a() {}\n".repeat(100);
        assert_eq!(complaints(function_length, "src/a.rs", &short), 0);
    }

    #[test]
    fn only_doc_comments_do_not_count_towards_the_length_of_a_file() {
        let after = |path, text| complaints(file_length, path, &("a\n".repeat(800) + text));
        assert_eq!(after("src/ts/a.ts", "/** b */\n  /**\n   * c\n   *\n   */\n"), 0);
        assert_eq!(after("src/a.rs", "//! b\n    /// c\n///\n"), 0);
        assert_eq!(after("src/ts/a.ts", "/** b */\n\n"), 1);
        assert_eq!(after("src/ts/a.ts", "/** b */ c();\n"), 1);
        assert_eq!(after("src/ts/a.ts", "/* b */\n"), 1);
        assert_eq!(after("src/ts/a.ts", "/// <reference lib='dom' />\n"), 1);
        assert_eq!(after("src/a.rs", "// b\n"), 1);
    }

    #[test]
    fn unfinished_code_and_skipped_tests_are_caught() {
        assert_eq!(complaints(leftovers, "src/a.rs", "#[ignore]\nfn a() { todo!() }"), 2);
        assert_eq!(complaints(leftovers, "src/a.rs", "unimplemented!()"), 1);
        assert_eq!(complaints(leftovers, "tests/js/a.mjs", "test.skip('a', b)"), 1);
        assert_eq!(complaints(leftovers, "tests/js/a.ts", "describe.only('a', b)"), 1);
        assert_eq!(complaints(leftovers, "tests/js/a.mjs", "test('.skip(', b)"), 0);
    }

    #[test]
    fn an_unwrap_is_caught_unless_a_test_makes_it() {
        assert_eq!(complaints(unwraps, "src/a.rs", "a.unwrap();"), 1);
        assert_eq!(complaints(unwraps, "src/a.rs", "#[cfg(test)]\nmod tests { a.unwrap(); }"), 0);
        assert_eq!(complaints(unwraps, "src/a.rs", "/// a.unwrap()\nb.unwrap_or(c)"), 0);
        assert_eq!(complaints(unwraps, "tests/a.rs", "a.unwrap();"), 0);
    }
}
