//! Parses and expands a command of the step table.
//!
//! A command is space-separated words, without quoting. Leading `NAME=VALUE` words are environment
//! variables. Words in braces are replaced:
//!
//! - `{CHROMEDRIVER}`, `{GECKODRIVER}`: that program's path;
//! - `{tests:PATH}`: the files `*.test.mjs`, `*.test.cjs`, `*.test.js` and `*.test.ts` whose paths
//!   start with PATH. After a `!` come comma-separated prefixes of file names that are left to
//!   other steps. Files `*-packed.test.*` and `*.long.test.*` are left out of a run without a
//!   release, and `*.soak.test.*` out of a run without `LONG_SEARCHES`;
//! - `{plain-tests:PATH}`: the files among these that `npm test` runs in full, as they are neither
//!   packed nor long and have no further seeds; `{further-tests:PATH}`: the others;
//! - `{built:NAME}`: the path of that binary or example in cargo's target folder;
//! - the names of [`SHORTHANDS`].

use std::env::{self, consts::EXE_EXTENSION};
use std::path::{Path, PathBuf};

use super::steps::SHORTHANDS;
use crate::failure::Failure;
use crate::project::Project;
use crate::setup::{browser_environment, without_host_flags};
use crate::shell::Tool;
use crate::stamp::files_below;

/// A command with all its placeholders expanded.
#[derive(Debug)]
pub(super) struct Invocation {
    variables: Vec<(String, String)>,
    words: Vec<String>,
    shown: String,
}

impl Invocation {
    /// Expands a `line` of the step table for this machine. `has_release` is whether `pkg/` holds
    /// a release build.
    ///
    /// # Errors
    /// When a browser driver or the test files that it needs are missing.
    pub(super) fn parse(project: &Project, line: &str, has_release: bool) -> Result<Self, Failure> {
        let line = SHORTHANDS
            .iter()
            .fold(line.to_string(), |line, (name, words)| line.replace(name, words));
        let mut variables: Vec<(String, String)> = Vec::new();
        let mut words = Vec::new();
        for word in line.split_whitespace() {
            match word.split_once('=') {
                Some((name, value)) if words.is_empty() => {
                    variables.push((name.into(), program(project, value)?));
                }
                _ => words.extend(expand(project, word, has_release)?),
            }
        }
        let shown: Vec<String> = variables
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .chain(words.iter().map(|word| quoted(word)))
            .collect();
        Ok(Self { variables, words, shown: shown.join(" ") })
    }

    /// Returns the command as a person can type it, with node_modules/.bin and our tools in PATH.
    pub(super) fn shown(&self) -> &str {
        &self.shown
    }

    /// Returns the command ready to run. Every step gets the paths of the browsers and of our own
    /// programs in its environment.
    pub(super) fn tool(&self, project: &Project) -> Tool {
        let tool = Tool::new(project, &self.words[0]).args(&self.words[1..]);
        // `NODE_ENV` changes what npm installs, and how bundlers and frameworks behave.
        let tool = tool.without_env("NODE_ENV");
        let tool = if self.compiles_for_wasm() { without_host_flags(tool) } else { tool };
        let tool = own_programs(project)
            .filter(|(name, _)| env::var_os(name).is_none())
            .fold(tool, |tool, (name, path)| tool.env(name, path));
        let tool = browser_environment(project)
            .into_iter()
            // wasm-bindgen's test runner starts the first driver in its environment, so hide them
            // all. Each of its steps sets the one that it needs.
            .fold(tool, |tool, (name, path)| {
                let is_hidden = name.ends_with("DRIVER") && self.compiles_for_wasm();
                if is_hidden { tool.without_env(name) } else { tool.env(name, path) }
            });
        self.variables.iter().fold(tool, |tool, (name, value)| tool.env(name, value))
    }

    /// Returns whether the command needs the wasm32 target.
    pub(super) fn compiles_for_wasm(&self) -> bool {
        self.shown.contains("wasm32-unknown-unknown") || self.shown.contains("wasm-pack ")
    }
}

/// Returns the word or words that `word` stands for.
fn expand(project: &Project, word: &str, has_release: bool) -> Result<Vec<String>, Failure> {
    for (kind, wanted) in [("{plain-tests:", true), ("{further-tests:", false)] {
        if let Some(which) = word.strip_circumfix(kind, '}') {
            let files = test_files(project, which)?.into_iter();
            return Ok(files.filter(|file| is_plain(project, file) == wanted).collect());
        }
    }
    let Some(which) = tests_of(word) else { return Ok(vec![program(project, word)?]) };
    let is_soak = env::var_os("LONG_SEARCHES").is_some();
    Ok(test_files(project, which)?
        .into_iter()
        .filter(|file| has_release || !(is_packed(file) || is_long(file)))
        .filter(|file| is_soak || !is_for_soak(file))
        .collect())
}

/// Returns the PATH of a word `{tests:PATH}`.
fn tests_of(word: &str) -> Option<&str> {
    word.strip_circumfix("{tests:", '}')
}

/// Returns whether a test file needs the package as it is released.
pub(super) fn is_packed(file: &str) -> bool {
    file.contains("-packed.test.")
}

/// Returns whether a test file is too long for `npm test`: a long random search, or a test of load,
/// limits, memory or kills.
fn is_long(file: &str) -> bool {
    file.contains(".long.test.")
}

/// Returns whether a test file runs only in `soak seeds`, or if it is named. It injects faults,
/// runs examples, or repeats a test of CI with another version, runtime or library.
fn is_for_soak(file: &str) -> bool {
    file.contains(".soak.test.")
}

/// Returns whether `npm test` runs a file in full. A file that calls one of these functions of
/// tests/lib/random.mjs does more with `--all`.
fn is_plain(project: &Project, file: &str) -> bool {
    let calls = ["amount(", "longer(", "atScale("];
    let goes_further = |text: String| calls.iter().any(|call| text.contains(call));
    !(is_packed(file) || is_long(file) || project.read(file).is_ok_and(goes_further))
}

/// Narrows the command `line` to the test file `file`. Returns `None` if it does not run that file.
pub(super) fn for_file(project: &Project, line: &str, file: &str) -> Option<String> {
    let (lists, others): (Vec<&str>, _) =
        line.split(' ').partition(|word| tests_of(word).is_some());
    let mut files =
        lists.iter().filter_map(|word| test_files(project, tests_of(word)?).ok()).flatten();
    files.any(|one| one == file).then(|| format!("{} {file}", others.join(" ")))
}

/// Returns the path of a program for its name in braces, and any other word as it is.
fn program(project: &Project, word: &str) -> Result<String, Failure> {
    let name = word.strip_circumfix('{', '}');
    let Some(name) = name else { return Ok(word.to_string()) };
    if let Some(name) = name.strip_prefix("built:") {
        return Ok(built(project, name).display().to_string());
    }
    browser_environment(project)
        .into_iter()
        .find(|(variable, _)| *variable == name)
        .map(|(_, path)| path.display().to_string())
        .ok_or_else(|| Failure::new(format!("{name} is not here; cargo xtask setup says more")))
}

/// Returns the path of a binary that cargo builds in the test profile.
fn built(project: &Project, name: &str) -> PathBuf {
    let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    project.root().join(target).join("debug").join(name)
}

/// Returns our binaries that tests start, with their environment variables. Without the variable, a
/// test calls cargo, and has to wait for any other compilation.
fn own_programs(project: &Project) -> impl Iterator<Item = (&'static str, PathBuf)> {
    // The newest one was built from the current sources.
    let checkers = test_binaries(project, "tidecache", "history");
    let checker = checkers.max_by_key(|file| file.metadata().and_then(|it| it.modified()).ok());
    let programs = [
        ("TIDECACHE_NODE", built(project, "tidecache-node")),
        ("TIDECACHE_HIT_RATIO", built(project, "hit-ratio")),
        ("TIDECACHE_HISTORY", checker.unwrap_or_default()),
    ];
    programs.into_iter().filter(|(_, path)| path.is_file())
}

/// Returns every build of the test target `name` of `package`. Each has a hash in its file name.
fn test_binaries(project: &Project, package: &str, name: &str) -> impl Iterator<Item = PathBuf> {
    let prefix = format!("{name}-");
    let is_binary = move |file: &PathBuf| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with(&prefix) && file.extension().unwrap_or_default() == EXE_EXTENSION
    };
    files_below(&built(project, "build").join(package)).into_iter().filter(is_binary)
}

/// Returns the test files that `which` selects, relative to the root.
fn test_files(project: &Project, which: &str) -> Result<Vec<String>, Failure> {
    let (start, others) = which.split_once('!').unwrap_or((which, ""));
    let others: Vec<&str> = others.split(',').filter(|name| !name.is_empty()).collect();
    let is_for_others = |file: &Path| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        others.iter().any(|other| name.starts_with(other))
    };
    // Search the parent, since `start` may be both a folder and a prefix of file names.
    let path = project.path(start);
    let files: Vec<String> = files_below(path.parent().unwrap_or(&path))
        .iter()
        .filter(|file| is_test_file(file) && !is_for_others(file))
        .filter_map(|file| project.relative(file))
        .filter(|file| file.starts_with(start))
        .collect();
    if files.is_empty() {
        return Err(Failure::new(format!("no test files (*.test.mjs) for {which}")));
    }
    Ok(files)
}

fn is_test_file(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let inside_packages = path.components().any(|part| part.as_os_str() == "node_modules");
    !inside_packages && TEST_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

/// Quotes a word for a shell, if necessary.
fn quoted(word: &str) -> String {
    let plain = |letter: char| !"*{}$'\" ".contains(letter);
    if word.chars().all(plain) { word.to_string() } else { format!("'{word}'") }
}

const TEST_ENDINGS: &[&str] = &[".test.mjs", ".test.cjs", ".test.js", ".test.ts"];

#[cfg(test)]
mod tests {
    use super::super::steps::STEPS;
    use super::{Invocation, for_file, is_test_file, test_files};
    use crate::project::Project;
    use crate::soak::SEARCHING_STEPS;
    use crate::stamp::files_below;

    fn parsed(line: &str) -> Invocation {
        Invocation::parse(&Project::locate(), line, false).expect("nothing to look up")
    }

    #[test]
    fn only_commands_for_wasm32_need_that_target() {
        assert!(parsed("A=1 cargo build {wasm}").compiles_for_wasm());
        assert!(parsed("wasm-pack test").compiles_for_wasm());
        assert!(!parsed("cargo test").compiles_for_wasm());
    }

    #[test]
    fn word_with_an_equals_sign_is_a_variable_only_before_the_program() {
        let line = "node --test-reporter=spec *.mjs";
        assert_eq!(parsed(line).shown(), "node --test-reporter=spec '*.mjs'");
    }

    #[test]
    fn test_binaries_are_found_where_cargo_puts_them() {
        let own = std::env::current_exe().expect("it runs");
        let project = Project::locate();
        let mut found = super::test_binaries(&project, "xtask", "xtask");
        assert!(found.any(|file| file.file_name() == own.file_name()), "{}", own.display());
    }

    #[test]
    fn helpers_and_files_in_node_modules_are_not_test_files() {
        assert!(is_test_file("tests/js/ttl.test.mjs".as_ref()));
        assert!(!is_test_file("tests/js/clock.mjs".as_ref()));
        assert!(!is_test_file("tests/package/node_modules/x/x.test.js".as_ref()));
    }

    #[test]
    fn files_are_chosen_by_the_beginnings_of_their_names() {
        let project = Project::locate();
        let chosen = |which| test_files(&project, which).expect("there are such files");
        let (all, http) = (chosen("tests/browser"), chosen("tests/browser/http-"));
        assert!(http.iter().all(|file| file.starts_with("tests/browser/http-")));
        assert_eq!(chosen("tests/browser!http-").len(), all.len() - http.len());
    }

    #[test]
    fn every_test_file_of_node_is_run_by_a_step() {
        let project = Project::locate();
        let lines = STEPS.iter().flat_map(|step| step.commands);
        let lists = lines.flat_map(|line| line.split(' ')).filter_map(super::tests_of);
        let run: Vec<String> =
            lists.flat_map(|which| test_files(&project, which).expect("it has files")).collect();
        let idle = files_below(&project.path("tests"))
            .into_iter()
            .filter(|file| is_test_file(file))
            .map(|file| project.relative(&file).expect("below it"))
            .filter(|file| !run.contains(file));
        assert_eq!(idle.collect::<Vec<_>>(), Vec::<String>::new());
    }

    #[test]
    fn long_files_run_only_on_a_release() {
        let long = |has_release| {
            let files = super::expand(&Project::locate(), "{tests:tests/js}", has_release);
            files.expect("it has files").iter().filter(|file| super::is_long(file)).count()
        };
        assert_eq!(long(false), 0);
        assert!(long(true) > 0);
    }

    #[test]
    fn soak_seeds_runs_all_soak_files() {
        let project = Project::locate();
        let steps = STEPS.iter().filter(|step| SEARCHING_STEPS.contains(&step.name));
        let lines: Vec<&str> = steps.flat_map(|step| step.commands).copied().collect();
        let mut files = test_files(&project, "tests").expect("it has files");
        files.retain(|file| super::is_for_soak(file));
        assert_ne!(files.len(), 0);
        for file in files {
            assert!(lines.iter().any(|line| for_file(&project, line, &file).is_some()), "{file}");
        }
    }

    #[test]
    fn each_file_is_in_either_plain_tests_or_further_tests() {
        let files = |word| super::expand(&Project::locate(), word, true).expect("it has files");
        let (plain, further) = (files("{plain-tests:tests/js}"), files("{further-tests:tests/js}"));
        assert_eq!(plain.len() + further.len(), files("{tests:tests/js}").len());
        let has = |files: &[String], name: &str| files.iter().any(|file| file.contains(name));
        assert!(has(&plain, "local/store/keys."));
        for name in ["local/model/cache.", "http/crash-at-random.", "-packed."] {
            assert!(has(&further, name) && !has(&plain, name), "{name}");
        }
    }

    #[test]
    fn command_for_one_file_keeps_its_options() {
        let (project, file) = (Project::locate(), "tests/js/local/store/keys.test.mjs");
        let line = "node --test {tests:tests/js/base} {tests:tests/js/local/store}";
        assert_eq!(for_file(&project, line, file), Some(format!("node --test {file}")));
        assert_eq!(for_file(&project, "node --test {tests:tests/js/base}", file), None);
    }

    #[test]
    fn folder_without_test_files_is_an_error() {
        let line = "node --test {tests:xtask/js}";
        assert!(Invocation::parse(&Project::locate(), line, false).is_err());
    }
}
