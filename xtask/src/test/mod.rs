//! `cargo xtask test`: the steps of the table, several at once, on after a failure.
//!
//! A step is worth the tests it counts, so the last line can be one sum: `N passed, N failed`. Two
//! things that other runners let through are failures here: a skipped test, and a step that should
//! count tests and ran none. What a step says stands in `target/xtask/logs/test-NAME.log` while it
//! runs, and is printed whole when it ends; a step that is alone prints as it goes.

mod changed;
mod command;
mod count;
mod extract;
mod output;
mod report;
mod schedule;
mod sources;
mod step;
mod steps;

use std::num::NonZero;
use std::panic::resume_unwind;
use std::thread::{self, available_parallelism};
use std::time::{Duration, Instant};

use self::command::Invocation;
use self::count::{Counting, Tally};
use self::output::Output;
use self::report::{Failed, Report};
use self::schedule::Event;
use self::step::{Cargo, Step};
use self::steps::STEPS;
use crate::build;
use crate::project::Project;
use crate::setup::{self, Depth, WasmCompiler};
use crate::shell::Failure;

/// Sets up, builds, runs the steps that `arguments` choose and returns whether all passed.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<bool, Failure> {
    let chosen = match parse(arguments)? {
        Request::List => {
            for step in STEPS {
                println!("{:<28}{}", step.name, step.about);
            }
            return Ok(true);
        }
        Request::Run(chosen) => chosen,
        Request::Changed(base) => changed::steps(project, base)?,
    };
    let started = Instant::now();
    let prepared = thread::scope(|scope| {
        // Set-up waits for servers, and the last part of the build takes one core.
        let programs = wants_programs(&chosen).then(|| scope.spawn(|| compile_programs(project)));
        let compiler = setup::run(project, Depth::Everything)?;
        let set_up = timed("set-up", started, Tally::default(), vec![]);
        let (chosen, build) = build_for(project, compiler, chosen.clone());
        let programs = programs.map(|thread| thread.join().unwrap_or_else(|it| resume_unwind(it)));
        Ok((compiler, chosen, vec![set_up, build], programs))
    });
    let (compiler, mut chosen, mut reports, programs) = prepared?;
    if let Some((mut programs, output)) = programs {
        output.print();
        if programs.tally.failed > 0 {
            // What was built before is no longer what the sources say; `rust` tells what is wrong.
            let count = chosen.len();
            chosen.retain(|step| step.cargo != Cargo::Programs || step.name == "rust");
            programs.tally.failed += (count - chosen.len()) as u64;
        }
        reports.push(programs);
    }
    let cores = available_parallelism().map_or(1, NonZero::get);
    let is_alone = chosen.len() == 1;
    let work = |step: &'static Step| {
        let mut output = if is_alone { Output::Terminal } else { Output::log(project, step.name) };
        (run_step(project, compiler, step, &mut output), output)
    };
    schedule::run(&chosen, cores, work, |event| match event {
        Event::Started(step) => println!("-> {}: {}", step.name, step.about),
        Event::Running(steps) => {
            let names: Vec<&str> = steps.iter().map(|step| step.name).collect();
            println!("   {:.0} s: {}", started.elapsed().as_secs_f64(), names.join(", "));
        }
        Event::Ended((report, output)) => {
            output.print();
            reports.push(report);
        }
    });
    Ok(report::print(reports, started.elapsed()))
}

fn wants_programs(steps: &[&Step]) -> bool {
    steps.iter().any(|step| step.cargo == Cargo::Programs)
}

/// Compiles what all steps of [`Cargo::Programs`] share. What that prints is kept: set-up and build
/// print meanwhile.
fn compile_programs(project: &Project) -> (Report, Output) {
    let mut output = Output::log(project, "programs");
    // The command is a native one.
    let compiler = WasmCompiler::Pinned;
    (run_step(project, compiler, &PROGRAMS, &mut output), output)
}

/// Builds the package and returns the steps that can run, with a report of the build.
///
/// A build that fails is one failed test: the Rust steps still say why, and those that use the
/// package count as failed without each having its patience.
fn build_for(
    project: &Project,
    compiler: WasmCompiler,
    chosen: Vec<&'static Step>,
) -> (Vec<&'static Step>, Report) {
    let started = Instant::now();
    let Err(failure) = build::run(project, compiler) else {
        let failures: Vec<Failed> = build::warned(project).into_iter().map(warned).collect();
        let tally = Tally { passed: 0, failed: failures.len() as u64 };
        return (chosen, timed("build", started, tally, failures));
    };
    println!("build: {failure}");
    let (lost, left): (Vec<_>, Vec<_>) = chosen.into_iter().partition(|step| step.uses_package());
    let failed = 1 + lost.len() as u64;
    let names: Vec<&str> = lost.iter().map(|step| step.name).collect();
    let lines = vec![format!("without a package these did not run: {}", names.join(", "))];
    let failure = Failed { repeat: "build: cargo xtask build".to_string(), lines };
    (left, timed("build", started, Tally { passed: 0, failed }, vec![failure]))
}

/// Returns the failure of a module that compiles with warnings.
fn warned(module: &'static str) -> Failed {
    let lines = vec![format!("rustc warns: target/xtask/logs/{module}-cargo.log")];
    Failed { repeat: "build: cargo xtask build".to_string(), lines }
}

fn timed(name: &str, started: Instant, tally: Tally, failures: Vec<Failed>) -> Report {
    Report { name: name.to_string(), tally, took: started.elapsed(), failures }
}

/// Runs every command of `step`, also after one has failed.
fn run_step(
    project: &Project,
    compiler: WasmCompiler,
    step: &'static Step,
    output: &mut Output,
) -> Report {
    let started = Instant::now();
    output.line(&format!("\n== {}: {}", step.name, step.about));
    let mut tally = Tally::default();
    let mut failures = Vec::new();
    for line in step.commands {
        let (counted, repeat, lines) = match Invocation::parse(project, compiler, line) {
            Ok(invocation) => {
                output.line(&format!("-- {}", invocation.shown()));
                let streamed = invocation.tool(project).streamed(LIMIT, |line| output.line(line));
                let counted = count::tally(step.counting, &streamed.text, streamed.success);
                let lines = match counted.failed {
                    0 => Vec::new(),
                    _ => extract::failures(step.counting, &streamed.text),
                };
                (counted, invocation.shown().to_string(), lines)
            }
            Err(failure) => {
                output.line(&format!("-- {line}: {failure}"));
                (Tally { passed: 0, failed: 1 }, line.to_string(), vec![failure.to_string()])
            }
        };
        if counted.failed > 0 {
            failures.push(Failed { repeat: format!("{}: {repeat}", step.name), lines });
        }
        tally.add(counted);
    }
    if step.counting == Counting::ExitCode {
        // Several commands of one step that counts no tests are one test.
        tally = Tally::of_one(tally.failed == 0);
    }
    let (Tally { passed, failed }, seconds) = (tally, started.elapsed().as_secs_f64());
    output.line(&format!("== {}: {passed} passed, {failed} failed, {seconds:.1} s", step.name));
    timed(step.name, started, tally, failures)
}

enum Request<'a> {
    List,
    Run(Vec<&'static Step>),
    /// What has changed since this commit can break.
    Changed(&'a str),
}

/// Returns what the arguments ask for; names keep the order of the table.
fn parse(arguments: &[String]) -> Result<Request<'_>, Failure> {
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let names: Vec<&str> = match words[..] {
        [] => return Ok(Request::Run(STEPS.iter().collect())),
        ["--list"] => return Ok(Request::List),
        ["--changed"] => return Ok(Request::Changed("HEAD")),
        ["--changed", base] => return Ok(Request::Changed(base)),
        ["--only", names] => names.split(',').collect(),
        _ => {
            return Err(Failure::new("test takes --list, --only NAME[,NAME], or --changed [BASE]"));
        }
    };
    for name in &names {
        if !STEPS.iter().any(|step| step.name == *name) {
            let message = format!("no test step `{name}`; cargo xtask test --list shows them");
            return Err(Failure::new(message));
        }
    }
    Ok(Request::Run(STEPS.iter().filter(|step| names.contains(&step.name)).collect()))
}

/// Comes before all steps that want the native programs, which do not run if it fails.
static PROGRAMS: Step = Step {
    name: "native programs",
    about: "the server, the tests and the examples, compiled",
    counting: Counting::ExitCode,
    cargo: Cargo::Compiles,
    from: &[],
    commands: &["cargo test --quiet --no-run {programs}"],
};

/// No command of a step takes longer than this, on any machine, unless it hangs.
const LIMIT: Duration = Duration::from_mins(15);

#[cfg(test)]
mod tests {
    use super::{Request, STEPS, parse};

    #[test]
    fn only_chooses_steps_by_name_and_refuses_unknown_ones() {
        let arguments = ["--only".to_string(), "rust,fmt".to_string()];
        let Ok(Request::Run(steps)) = parse(&arguments) else { panic!("two known steps") };
        let mut names: Vec<_> = steps.iter().map(|step| step.name).collect();
        names.sort_unstable();
        assert_eq!(names, ["fmt", "rust"]);
        assert!(parse(&["--only".to_string(), "no-such-step".to_string()]).is_err());
        assert!(parse(&["--only".to_string()]).is_err());
    }

    #[test]
    fn changed_takes_a_commit_or_the_last_one() {
        let words = ["--changed".to_string(), "main~3".to_string()];
        assert!(matches!(parse(&words[..1]), Ok(Request::Changed("HEAD"))));
        assert!(matches!(parse(&words), Ok(Request::Changed("main~3"))));
    }

    #[test]
    fn steps_have_names_of_their_own_and_a_command() {
        for (position, step) in STEPS.iter().enumerate() {
            assert!(STEPS[..position].iter().all(|other| other.name != step.name));
            assert!(!step.commands.is_empty());
        }
    }
}
