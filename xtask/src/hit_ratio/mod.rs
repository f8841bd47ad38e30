//! `cargo xtask hit-ratio`: the hit ratio of each policy on traces.
//!
//! xtask itself depends on std alone, so that a fresh machine and a library that does not compile
//! cannot stop it. The replay needs the library and speed: it is a program of its own
//! (`replay.rs`, feature `replay` of this package), built in release and given all arguments.

use std::process::ExitCode;

use crate::build::{self, Flavour};
use crate::failure::Failure;
use crate::project::Project;
use crate::setup::{self, Packages};
use crate::shell::Tool;

/// Runs the replay with `arguments` as they are and returns its exit code: 0, 1 if a policy that
/// must equal the reference does not, 2 if it was asked for what it cannot do.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<ExitCode, Failure> {
    let through_npm = arguments.windows(2).any(|pair| pair == ["--through", "npm"]);
    if through_npm {
        build::package(project, Flavour::Release, Packages::Basic)?;
    } else if arguments.iter().any(|one| one == "--traces")
        && !project.path("node_modules/papaparse").exists()
    {
        // For logs in CSV. Traces of numbers need no Node, so they go on without it.
        let _ = setup::node_packages(project, Packages::Basic);
    }
    let built = ["build", "--quiet", "--release", "--package=xtask", "--features=replay"];
    Tool::new(project, "cargo").args(built).arg("--bin=hit-ratio").inherited()?;
    let replay = project.path("target/release/hit-ratio");
    let code = Tool::new(project, &replay.to_string_lossy()).args(arguments).code()?;
    Ok(ExitCode::from(code))
}
