//! Parses the arguments of `cargo xtask test` into the steps to run and their options.

use std::env;

use super::changed;
use super::command::{for_file, is_packed};
use super::step::{Step, Tier, Wait};
use super::steps::STEPS;
use crate::failure::Failure;
use crate::project::Project;

/// The parsed arguments of a test run.
pub(super) struct Request {
    /// The steps to run, in the order of the step table.
    pub(super) steps: Vec<&'static Step>,
    /// `--all`: test the release build, with all seeds.
    pub(super) is_all: bool,
    /// Whether the steps are a whole tier instead of a selection.
    pub(super) is_whole: bool,
    /// Whether `--changed` selected the steps, in which case none of their files may be skipped.
    is_by_changes: bool,
    /// If not empty, only these Node test files of the steps run.
    files: Vec<String>,
}

impl Request {
    /// Parses `arguments`. Test files override `--only`, which `npm test` always passes.
    pub(super) fn parse(project: &Project, arguments: &[String]) -> Result<Self, Failure> {
        let is_all = arguments.iter().any(|word| word == "--all");
        let words = arguments.iter().map(String::as_str).filter(|word| *word != "--all");
        let (files, words): (Vec<&str>, Vec<&str>) =
            words.partition(|word| word.contains(".test."));
        let files: Vec<String> = files.iter().map(|file| relative(project, file)).collect();
        let is_whole = words.is_empty() && files.is_empty();
        let all = STEPS.iter();
        let steps = match words[..] {
            [] | ["--only", _] if !files.is_empty() => of_files(project, &files)?,
            [] if is_all => all.filter(|it| it.name != "npm" && it.tier != Tier::Matrix).collect(),
            [] => all.filter(|step| step.tier == Tier::Quick).collect(),
            ["--changed"] => changed::steps(project, "HEAD")?,
            ["--changed", base] => changed::steps(project, base)?,
            ["--only", names] => named(&names.split(',').collect::<Vec<_>>())?,
            _ => {
                return Err(Failure::new(
                    "test takes --all, and one of --only NAME[,NAME], --changed [COMMIT] and \
                     files like tests/js/local/store/keys.test.mjs; or --list",
                ));
            }
        };
        let is_by_changes = words.contains(&"--changed");
        Ok(Self { steps, is_all, is_whole, is_by_changes, files })
    }

    /// Returns whether the tests need the package as it is released.
    pub(super) fn needs_release(&self) -> bool {
        self.is_all
            || self.is_by_changes
            || self
                .steps
                .iter()
                .any(|step| step.tier.is_thorough() && step.needs.contains(&Wait::Package))
            || self.files.iter().any(|file| is_packed(file))
    }

    /// Returns a fingerprint of the inputs of `step`, if `--all` may reuse its result. `node` is
    /// the version of Node, which is an input of the steps of `npm test`.
    pub(super) fn state(&self, project: &Project, step: &Step, node: &str) -> Option<String> {
        let is_remembered =
            !step.tier.is_thorough() && !step.affected_by.is_empty() && self.files.is_empty();
        // Through shared helpers, `LONG_SEARCHES` also lengthens files that `--all` would skip.
        let is_remembered = is_remembered && env::var_os("LONG_SEARCHES").is_none();
        let mut settings = self.commands(project, step);
        settings.extend((step.tier == Tier::Npm).then(|| node.to_string()));
        is_remembered.then(|| changed::state(project, step, &settings))?
    }

    /// Returns the commands of `step` that this request runs.
    pub(super) fn commands(&self, project: &Project, step: &Step) -> Vec<String> {
        if self.files.is_empty() {
            // Clippy slows down `cargo test`, and a warning must not fail a user's first run.
            let lints =
                self.is_all || self.is_by_changes || env::var_os("TIDECACHE_LINT").is_some();
            let linted = if lints { "{linted}" } else { "" };
            return step.commands.iter().map(|it| it.replace("{linted-in-ci}", linted)).collect();
        }
        // The tests need the commands that come before them in the step, so keep those.
        let before = step.commands.iter().take_while(|line| !line.contains("{tests:"));
        let own = self.files.iter().filter_map(|file| command_for(project, step, file));
        before.map(ToString::to_string).chain(own).collect()
    }
}

fn named(names: &[&str]) -> Result<Vec<&'static Step>, Failure> {
    match names.iter().find(|name| !STEPS.iter().any(|step| step.name == **name)) {
        Some(name) => {
            Err(Failure::new(format!("no test step `{name}`; cargo xtask test --list shows them")))
        }
        None => Ok(STEPS.iter().filter(|step| names.contains(&step.name)).collect()),
    }
}

fn of_files(project: &Project, files: &[String]) -> Result<Vec<&'static Step>, Failure> {
    let name_of = |file: &String| {
        let step = STEPS.iter().find(|step| command_for(project, step, file).is_some());
        let unknown = || format!("no test file `{file}`; pass its path from the repository's root");
        step.map(|step| step.name).ok_or_else(|| Failure::new(unknown()))
    };
    named(&files.iter().map(name_of).collect::<Result<Vec<_>, _>>()?)
}

/// Returns the command with which `step` runs `file`, if it does.
fn command_for(project: &Project, step: &Step, file: &str) -> Option<String> {
    step.commands.iter().find_map(|line| for_file(project, line, file))
}

/// Converts a path or a `file://` URL to a path relative to the root.
pub(super) fn relative(project: &Project, file: &str) -> String {
    let whole = std::path::absolute(file.trim_start_matches("file://")).unwrap_or_default();
    project.relative(&whole).filter(|_| whole.exists()).unwrap_or_else(|| file.to_string())
}

#[cfg(test)]
mod tests {
    use super::{Project, Request, STEPS, Tier, Wait};

    fn parse(line: &str) -> Option<Request> {
        let words: Vec<String> = line.split_whitespace().map(String::from).collect();
        Request::parse(&Project::locate(), &words).ok()
    }

    fn names(line: &str) -> Option<Vec<&'static str>> {
        let mut names: Vec<_> = parse(line)?.steps.iter().map(|step| step.name).collect();
        names.sort_unstable();
        Some(names)
    }

    #[test]
    fn only_chooses_steps_of_any_tier_and_refuses_unknown_ones() {
        assert_eq!(names("--only rust,fmt"), Some(vec!["fmt", "rust"]));
        assert_eq!([names("--only no-such-step"), names("--only")], [None, None]);
    }

    #[test]
    fn changed_takes_a_commit_and_defaults_to_head() {
        assert_eq!(names("--changed").expect("a checkout"), names("--changed HEAD").expect("too"));
        assert_eq!(names("--changed no-such-commit"), None);
    }

    #[test]
    fn a_file_chooses_its_step_and_its_package() {
        assert_eq!(names("--only demo tests/js/local/store/keys.test.mjs"), Some(vec!["js"]));
        assert_eq!(names("tests/js/local/store/none.test.mjs"), None);
        let is_release = |line| parse(line).expect("there is such a file").needs_release();
        assert!(!is_release("tests/js/local/store/keys.test.mjs"));
        assert!(is_release("tests/js/local/store/keys.test.mjs --all"));
        assert!(is_release("tests/package/node.test.mjs"));
    }

    #[test]
    fn the_plain_command_needs_rust_and_node_only_and_all_leaves_out_the_matrix() {
        assert_eq!(names(""), Some(vec!["npm", "rust"]));
        let quick = STEPS.iter().filter(|step| matches!(step.tier, Tier::Quick | Tier::Npm));
        let mut needs = quick.flat_map(|step| step.needs);
        assert!(needs.all(|need| matches!(need, Wait::Package | Wait::Cargo)));
        assert_eq!(
            names("--all").map(|names| names.len()),
            Some(STEPS.len() - 1 - super::super::matrix().split(',').count())
        );
    }

    #[test]
    fn all_repeats_the_steps_of_npm_test_on_another_node_but_not_the_rust_tests() {
        let state = |name: &str, node| {
            let request = parse(&format!("--only {name}")).expect("there is such a step");
            request.state(&Project::locate(), request.steps[0], node).expect("it is remembered")
        };
        assert_eq!(state("demo", "v20.19.0"), state("demo", "v20.19.0"));
        assert_ne!(state("demo", "v20.19.0"), state("demo", "v26.0.0"));
        assert_eq!(state("rust", "v20.19.0"), state("rust", "v26.0.0"));
    }

    #[test]
    fn npm_test_runs_the_steps_of_its_tier() {
        let own = STEPS.iter().filter(|step| step.tier == Tier::Npm).map(|step| step.name);
        let script = format!("\"cargo xtask test --only {}\"", own.collect::<Vec<_>>().join(","));
        let manifest = Project::locate().read("package.json").expect("it is there");
        assert!(manifest.contains(&script), "xtask/js/manifest.mjs has to say {script}");
    }

    #[test]
    fn every_search_in_rust_runs_with_all_seeds() {
        let searches = |name: &str| name.starts_with("searches") || name == "schedules";
        let steps = STEPS.iter().filter(|step| searches(step.name));
        let words: Vec<&str> =
            steps.flat_map(|step| step.commands).flat_map(|line| line.split(' ')).collect();
        let project = Project::locate();
        let manifest = project.read("Cargo.toml").expect("it is there");
        for table in manifest.split("[[test]]").skip(1) {
            let [_, name, "\npath = ", path, ..] = table.split('"').collect::<Vec<_>>()[..] else {
                continue;
            };
            let is_search = project.read(path).expect("a source").contains("lib/search.rs");
            assert!(!is_search || words.contains(&name), "the steps lack {name}");
        }
    }

    #[test]
    fn steps_have_unique_names_and_a_command() {
        for (position, step) in STEPS.iter().enumerate() {
            assert!(STEPS[..position].iter().all(|other| other.name != step.name));
            assert_ne!(step.commands, [""; 0]);
        }
    }
}
