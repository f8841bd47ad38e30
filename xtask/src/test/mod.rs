//! `cargo xtask test`: runs the test steps concurrently, and continues after a failure.
//!
//! The last line sums up the tests of all steps: `N passed, N failed`. Unlike in other runners, a
//! skipped test is a failure, and so is a step that should count tests but ran none. Each step
//! prints one line. Its full output is in `target/xtask/logs/test-NAME.log`, and its failures are
//! printed at the end.

mod changed;
mod command;
mod count;
mod extract;
mod request;
mod schedule;
mod sources;
mod step;
mod steps;

use std::collections::HashMap;
use std::num::NonZero;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::thread::available_parallelism;
use std::time::Instant;

use self::command::{Invocation, for_file};
use self::count::{Counting, Tally};
use self::request::{Request, relative};
use self::step::{Step, Tier, Wait};
use self::steps::{PROGRAMS, STEPS};
use crate::build::{self, Flavour};
use crate::cpu;
use crate::failure::Failure;
use crate::progress::{running, say};
use crate::project::Project;
use crate::release::TESTS_LOCK;
use crate::setup::{self, Packages};
use crate::shell::{Printed, require_unix};
use crate::stamp::Stamp;

/// Runs the steps that `arguments` choose, with what they need, and fails unless all pass.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<ExitCode, Failure> {
    if arguments == ["--list"] {
        for Step { name, tier, about, .. } in STEPS {
            let command = ["test", "npm test", "test --all", "soak matrix"][*tier as usize];
            println!("{name:<28}{command:<12}{about}");
        }
        return Ok(ExitCode::SUCCESS);
    }
    let started = Instant::now();
    let request = Request::parse(project, arguments)?;
    if request.is_all || request.steps.iter().any(|step| step.needs.contains(&Wait::Programs)) {
        require_unix()?;
    }
    if request.steps.iter().any(|step| step.needs.contains(&Wait::Package)) {
        setup::require_node(project)?;
    }
    let node = setup::node_version(project);
    let _testing = project.lock_shared(TESTS_LOCK)?;
    // Read before anything is built, so that an edit during the run counts as untested.
    let state = |step: &Step| request.state(project, step, node.as_deref().unwrap_or_default());
    let states = request.steps.iter().filter_map(|step| Some((step.name, state(step)?)));
    let run = Run { project, states: states.collect(), request, outcome: Mutex::default() };
    // Run more steps than there are cores: many wait for servers, browsers or cargo's lock.
    let most = available_parallelism().map_or(1, NonZero::get) + 2;
    let left =
        schedule::run(&run.request.steps, most, |wait| run.bring(wait), |step| run.step(step));
    if !left.is_empty() {
        let lines =
            vec![format!("for that reason these did not run: {}", names(left.iter().copied()))];
        run.record(Tally { passed: 0, failed: left.len() as u64 }, lines);
    }
    let (total, failures) = run.outcome.into_inner().unwrap_or_else(PoisonError::into_inner);
    for line in &failures {
        say(line);
    }
    if run.request.is_whole && run.request.is_all {
        say(&format!("not run here, but by `cargo xtask soak matrix`: {}", matrix()));
    }
    let minutes = started.elapsed().as_secs_f64() / 60.0;
    let cpu = cpu::own_seconds().map(|seconds| format!(", and {:.1} of CPU time", seconds / 60.0));
    let node = node.map_or_default(|version| format!(" with Node {version}"));
    say(&format!("all of it took {minutes:.1} minutes{node}{}", cpu.unwrap_or_default()));
    say(&format!("{} passed, {} failed", total.passed, total.failed));
    if run.request.is_whole && !run.request.is_all {
        let wide = names(STEPS.iter().filter(|step| step.tier == Tier::Wide));
        say("not run here, but by `cargo xtask test --all`: the release, long tests, more seeds,");
        say(&wide);
    }
    Ok(ExitCode::from(u8::from(total.failed > 0)))
}

/// Returns the steps of `cargo xtask soak matrix`, as a list for `--only`.
pub(crate) fn matrix() -> String {
    names(STEPS.iter().filter(|step| step.tier == Tier::Matrix)).replace(' ', "")
}

fn names<'a>(steps: impl Iterator<Item = &'a Step>) -> String {
    steps.map(|step| step.name).collect::<Vec<_>>().join(", ")
}

struct Run<'a> {
    project: &'a Project,
    request: Request,
    /// The fingerprint of each step's inputs, by name, for the steps whose result is remembered.
    states: HashMap<&'static str, String>,
    /// The tests so far, and the lines that describe their failures.
    outcome: Mutex<(Tally, Vec<String>)>,
}

impl Run<'_> {
    /// Provides a prerequisite of steps, and returns whether that succeeded.
    fn bring(&self, wait: Wait) -> bool {
        let brought = match wait {
            Wait::Cargo => Ok(()),
            Wait::Programs => return self.commands(&PROGRAMS, PROGRAMS.commands).failed == 0,
            Wait::Setup(need) => need.install(self.project),
            Wait::Package => self.build(),
        };
        brought.inspect_err(|failure| self.fail(&failure.to_string())).is_ok()
    }

    fn build(&self) -> Result<(), Failure> {
        let mut needs = self.request.steps.iter().flat_map(|step| step.needs);
        if self.request.needs_release() {
            build::with_playground(self.project, Flavour::Release, Packages::All)?;
        } else if needs.any(|need| *need == Wait::Setup(setup::Prerequisite::Npm)) {
            // Install all packages now. A later install would replace node_modules during tests.
            build::package(self.project, Flavour::Development, Packages::All)?;
        } else {
            build::package(self.project, Flavour::Development, Packages::Basic)?;
        }
        for log in build::warnings(self.project) {
            self.fail(&format!("rustc warns: {}", log.display()));
        }
        Ok(())
    }

    /// Runs a step. `--all` leaves out what has just passed on the same files and the same Node.
    fn step(&self, step: &Step) {
        let mut lines = self.request.commands(self.project, step);
        let stamp = Stamp::of(self.project, &format!("passed-{}", step.name));
        let state = self.states.get(step.name).cloned();
        if self.request.is_all && state.as_ref().is_some_and(|state| stamp.is(state)) {
            lines.retain(|line| line.contains("{tests:"));
            if lines.is_empty() {
                return say(&format!("{}: has passed on the same files", step.name));
            }
            lines = lines.iter().map(|line| line.replace("{tests:", "{further-tests:")).collect();
        }
        let tally = self.commands(step, &lines);
        // If the stamp cannot be written, the step merely runs again next time.
        let _ = stamp.write(&state.filter(|_| tally.failed == 0).unwrap_or_default());
    }

    /// Runs every one of `lines`, also after one has failed, and prints the step's line.
    fn commands(&self, step: &Step, lines: &[impl AsRef<str>]) -> Tally {
        let started = Instant::now();
        let (mut tally, mut failures) = (Tally::default(), Vec::new());
        let mut cpu_seconds = Some(0.0);
        for (at, line) in lines.iter().enumerate() {
            let number = if at == 0 { String::new() } else { format!("-{}", at + 1) };
            let log = format!("test-{}{number}", step.name);
            let ended = running(step.name, || self.command(step, line.as_ref(), &log));
            let cpu = ended.as_ref().ok().and_then(|(_, printed)| printed.cpu_seconds);
            cpu_seconds = cpu_seconds.zip(cpu).map(|(sum, more)| sum + more);
            let (counted, said) = match ended {
                Ok((invocation, printed)) => {
                    self.judge(step, line.as_ref(), &log, &invocation, &printed)
                }
                Err(failure) => {
                    (Tally::of_one(false), vec![format!("FAILED {}: {failure}", step.name)])
                }
            };
            tally.add(counted);
            failures.extend(said);
        }
        if step.counting == Counting::ExitCode {
            // A step without a test summary counts as one test, even with several commands.
            tally = Tally::of_one(tally.failed == 0);
        }
        let (Tally { passed, failed }, seconds) = (tally, started.elapsed().as_secs_f64());
        let cpu = cpu_seconds.map_or_default(|cpu| format!(", {cpu:.1} s of CPU time"));
        say(&format!("{}: {passed} passed, {failed} failed ({seconds:.1} s{cpu})", step.name));
        // Print the command to repeat it now, since the full failure may be minutes away.
        failures.iter().filter(|line| line.starts_with("  to repeat")).for_each(|line| say(line));
        self.record(tally, failures);
        tally
    }

    /// Runs one command.
    fn command(
        &self,
        step: &Step,
        line: &str,
        log: &str,
    ) -> Result<(Invocation, Printed), Failure> {
        let (project, is_all) = (self.project, self.request.is_all);
        let has_all_seeds = step.tier.is_thorough() || (step.tier == Tier::Npm && is_all);
        // The line itself can override `ALL_SEEDS`, since the later variable wins.
        let seeded = if has_all_seeds { format!("ALL_SEEDS=1 {line}") } else { line.to_string() };
        let invocation = Invocation::parse(project, &seeded, self.request.needs_release())?;
        if invocation.compiles_for_wasm() {
            setup::wasm_target(project)?;
        }
        let printed = invocation.tool(project).printing_to(&project.log(log))?;
        Ok((invocation, printed))
    }

    /// Returns the test counts of a finished command, and the lines that describe its failures.
    fn judge(
        &self,
        step: &Step,
        line: &str,
        log: &str,
        invocation: &Invocation,
        printed: &Printed,
    ) -> (Tally, Vec<String>) {
        let (project, is_all) = (self.project, self.request.is_all);
        let tally = count::tally(step.counting, &printed.text, printed.success);
        if tally.failed == 0 {
            return (tally, Vec::new());
        }
        let said = extract::failures(step.counting, &printed.text);
        if said.first().is_some_and(|line| line.starts_with("FAILED")) {
            // A nested xtask has described the failure already.
            return (tally, said);
        }
        let files = extract::files(&said).into_iter().map(|file| relative(project, file));
        let files: Vec<String> = files
            .filter(|file| for_file(project, &line.replace("further-", ""), file).is_some())
            .collect();
        let which = match (step.name == PROGRAMS.name, files.is_empty()) {
            (true, _) => "--only clippy".to_string(),
            (false, true) => format!("--only {}", step.name),
            (false, false) => files.join(" "),
        };
        let all = if step.tier == Tier::Npm && is_all { " --all" } else { "" };
        let shown: String = invocation.shown().chars().take(200).collect();
        let mut lines = vec![format!("FAILED {}: {shown}", step.name)];
        lines.extend(said.iter().map(|line| format!("    {line}")));
        lines.push(format!("  its whole output: target/xtask/logs/{log}.log"));
        lines.push(format!("  to repeat: cargo xtask test{all} {which}"));
        (tally, lines)
    }

    fn fail(&self, why: &str) {
        self.record(Tally::of_one(false), vec![format!("FAILED {why}")]);
    }

    fn record(&self, tally: Tally, failures: Vec<String>) {
        let mut outcome = self.outcome.lock().unwrap_or_else(PoisonError::into_inner);
        outcome.0.add(tally);
        outcome.1.extend(failures);
    }
}
