//! `cargo xtask fix`: formats the sources, and rewrites every file that is generated from them.
//!
//! Figures that need a benchmark or other runtimes are not rewritten.

use crate::build::{self, Flavour};
use crate::failure::Failure;
use crate::numbers;
use crate::progress::{run_step, say};
use crate::project::Project;
use crate::setup::{self, Packages};
use crate::shell::Tool;

/// The commands of the test step `fmt`. [`run`] has the same programs write.
pub(crate) const FORMAT_CHECKS: &[&str] = &[
    "cargo fmt --all --check",
    "cargo fmt --check --manifest-path xtask/no-std/Cargo.toml",
    "cargo fmt --check --manifest-path xtask/bindgen/Cargo.toml",
    "prettier --check **/*.{ts,mts,cts,js,mjs,cjs} package.json webdriver.json",
];

const CACHE: &str = "target/xtask/prettier-cache.json";

/// The lists of the crate's public items and of the package's files.
const LISTS: [&str; 2] = ["tests/golden/api.txt", "packaging/npm-files.txt"];

/// Rewrites the files. Formatting comes first, because the generators copy text from the sources.
/// What needs a compiler comes last, so that code with a type error is still formatted.
pub(crate) fn run(project: &Project) -> Result<(), Failure> {
    setup::node_packages(project, Packages::Basic)?;
    let step = |name: &str, work: &dyn Fn() -> Result<(), Failure>| {
        run_step(project, &format!("fix: {name}"), || work().map(|()| "done".into()))
    };
    let node = |words: &[&str]| Tool::new(project, "node").args(words).logged(project, "fix");
    step("formatting", &|| format(project))?;
    step("shared constants", &|| numbers::run(project))?;
    step("package.json", &|| node(&["xtask/js/manifest.mjs"]).map(drop))?;
    step("reference", &|| node(&["xtask/docs/reference.mjs"]).map(drop))?;
    build::package(project, Flavour::Release, Packages::Basic)?;
    step("lists", &|| rewrite_lists(project))?;
    step("sizes", &|| node(&["xtask/js/size.mjs", "--docs"]).map(drop))
}

fn format(project: &Project) -> Result<(), Failure> {
    for check in FORMAT_CHECKS {
        let words = writing(check);
        Tool::new(project, words[0]).args(&words[1..]).logged(project, "fix")?;
    }
    Ok(())
}

/// Returns the words of the command that makes a format check pass.
fn writing(check: &str) -> Vec<&str> {
    let mut words: Vec<&str> = check.split(' ').filter(|word| *word != "--check").collect();
    if words[0] == "prettier" {
        // With the cache, it skips the files that have not changed since the last run.
        words.extend(["--write", "--log-level=warn", "--cache", "--cache-location", CACHE]);
    }
    words
}

/// Rewrites [`LISTS`], and prints what has left them, since no test notices that afterwards.
fn rewrite_lists(project: &Project) -> Result<(), Failure> {
    let before = LISTS.map(|list| project.read(list).unwrap_or_default());
    let api = Tool::new(project, "cargo").args(["test", "--quiet", "--test", "api"]);
    api.env("BLESS", "1").logged(project, "fix")?;
    Tool::new(project, "node").args(["xtask/js/release.mjs", "--list"]).logged(project, "fix")?;
    for (list, before) in LISTS.iter().zip(before) {
        for line in removed(&before, &project.read(list)?) {
            say(&format!("{list} has lost `{line}`: give that an upgrade step in CHANGELOG.md"));
        }
    }
    Ok(())
}

/// Returns the lines of `before` that `after` lacks.
fn removed<'a>(before: &'a str, after: &str) -> Vec<&'a str> {
    before.lines().filter(|line| !after.lines().any(|kept| kept == *line)).collect()
}

#[cfg(test)]
mod tests {
    use super::{removed, writing};

    #[test]
    fn format_check_becomes_a_command_that_writes() {
        assert_eq!(writing("cargo fmt --all --check"), ["cargo", "fmt", "--all"]);
        assert_eq!(writing("prettier --check a.js")[..3], ["prettier", "a.js", "--write"]);
    }

    #[test]
    fn only_lines_that_have_left_a_list_are_reported() {
        assert_eq!(removed("get\nset\n", "get_or_load\nset\ntake\n"), ["get"]);
    }
}
