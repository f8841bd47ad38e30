//! `cargo xtask`: all development tasks of this repository, in one program that needs only cargo.
//!
//! [`USAGE`] lists the commands. `shell.rs` starts all child processes. A step that is up to date
//! takes milliseconds, because `stamp.rs` records the inputs of each output under `target/xtask/`.

mod build;
mod cpu;
mod demo;
mod failure;
mod fix;
mod fuzz;
mod hit_ratio;
mod modules;
mod numbers;
mod progress;
mod project;
mod release;
mod setup;
mod shell;
mod soak;
mod stall;
mod stamp;
mod test;

use std::env;
use std::process::ExitCode;

use crate::build::Flavour;
use crate::failure::Failure;
use crate::project::Project;
use crate::setup::{Packages, Prerequisite};
use crate::shell::Tool;

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let (command, rest) = match arguments.split_first() {
        Some((command, rest)) => (command.as_str(), rest),
        None => ("help", &[][..]),
    };
    run(command, rest).unwrap_or_else(|failure| {
        eprintln!("xtask {command}: {failure}");
        ExitCode::FAILURE
    })
}

/// Runs one command. An error means that it could not do its work; a failed test is an exit code.
fn run(command: &str, arguments: &[String]) -> Result<ExitCode, Failure> {
    let project = Project::locate();
    match command {
        "setup" | "fix" | "build" | "package" | "docs" | "numbers" if !arguments.is_empty() => {
            return Err(Failure::new(format!("no argument `{}`\n{USAGE}", arguments[0])));
        }
        "setup" => setup::everything(&project)?,
        "build" => build_release(&project, Packages::Basic)?,
        // For npm's `prepare`, which has installed the packages of the root's manifest.
        "package" => {
            setup::require_node(&project)?;
            build::package(&project, Flavour::Release, Packages::Installed)?;
        }
        "test" => return test::run(&project, arguments),
        "fix" => fix::run(&project)?,
        "hit-ratio" => return hit_ratio::run(&project, arguments),
        "demo" => demo::run(&project, arguments)?,
        "bench" => on_release(&project, "benches/js/main.mjs", arguments)?,
        "docs" => {
            Prerequisite::Site.install(&project)?;
            on_release(&project, "xtask/docs/build.mjs", arguments)?;
        }
        "release" => release::run(&project, arguments)?,
        "node-packages" => {
            shell::require_unix()?;
            setup::require_node(&project)?;
            let script = Tool::new(&project, "node").arg("xtask/js/node-packages.mjs");
            script.args(arguments).inherited()?;
        }
        "numbers" => numbers::run(&project)?,
        "sim" => soak::sim(&project, arguments)?,
        "soak" if arguments == ["matrix"] => {
            return test::run(&project, &["--only".into(), test::matrix()]);
        }
        "soak" if arguments == ["seeds"] => soak::seeds(&project)?,
        "soak" => soak::run(&project, arguments)?,
        "help" | "--help" | "-h" => println!("{USAGE}"),
        unknown => return Err(Failure::new(format!("no command `{unknown}`\n{USAGE}"))),
    }
    Ok(ExitCode::SUCCESS)
}

/// Builds the release and the playground.
fn build_release(project: &Project, packages: Packages) -> Result<(), Failure> {
    setup::require_node(project)?;
    build::with_playground(project, Flavour::Release, packages)
}

/// Builds the release, and runs a Node script that uses it.
fn on_release(project: &Project, script: &str, arguments: &[String]) -> Result<(), Failure> {
    build_release(project, Packages::All)?;
    Tool::new(project, "node").arg(script).args(arguments).inherited()
}

const USAGE: &str = "\
usage: cargo xtask COMMAND

demo [--once] [--trace FILE [--key COLUMN] [--header yes|no] | --engine NAME | --page | --board]
               builds, prints a transcript and serves the playground
test [--all] [--only NAME[,NAME] | --changed [COMMIT] | FILE ...] | --list
               runs `cargo test` and `npm test`; with --all all of CI, on the packed package
fix            formats the sources, and rewrites all files that are generated from them
setup          installs all that the tests need, system packages among it
build          builds the npm package as it is published, in pkg/, and the playground
package        the same for npm's `prepare`, without the playground
bench [ARGUMENTS OF benches/js/main.mjs]
sim [--seeds N] [--seed S] [--without RULE] [--swarm] | --states
soak http|persist [--kills N] [--seed S] | loads [--loads N] | node [--minutes N] [--seed S]
soak links [--only PATTERN] | deploy [--sequences N] [--seed S] | calls|shared [--seeds N]
soak outages [--rounds N] [--seed S] | tabs|fetch [--seeds N] [--seed S]
soak costs [--seeds N] [--seed S] [--only PATTERN] [--before FILE.tgz] [--after FILE.tgz]
soak coverage [--only PATTERN] | fuzz [--seconds N] [--only TARGET,...] | seeds | matrix
soak mutants [--count N] [--seed S] [--source PATTERN | --changed COMMIT | --keys FILE]
               [--tests PATTERN] [--list]
hit-ratio --traces DIR | --generate all | --uses | --help
numbers        writes the constants of Rust that TypeScript needs
docs           builds the site of the documentation in target/docs
node-packages [PLATFORM ...]
               packs release builds of the native server for npm
release [--dry-run]
               checks whether a version could be published, and prints the commands that do
release --keep puts the package of this version into packaging/releases";
