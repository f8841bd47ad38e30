//! `cargo xtask hit-ratio`: measures the hit ratio of each policy on traces.
//!
//! xtask itself depends only on std, so it works on a fresh machine and when the library does not
//! compile. The replay needs the library and must be fast, so it is a separate binary (`replay.rs`,
//! feature `replay` of this package). It is built in release mode and receives all arguments.

use std::process::ExitCode;

use crate::build::{self, Flavour};
use crate::failure::Failure;
use crate::project::Project;
use crate::setup::{self, Packages};
use crate::shell::Tool;

/// Runs the replay with `arguments` and returns its exit code: 0 on success, 1 if a policy that
/// must equal the reference does not, and 2 for invalid arguments or input.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<ExitCode, Failure> {
    let through_npm = arguments.windows(2).any(|pair| pair == ["--through", "npm"]);
    if through_npm {
        build::package(project, Flavour::Release, Packages::Basic)?;
    } else if arguments.iter().any(|one| one == "--traces")
        && !project.path("node_modules/papaparse").exists()
    {
        // Only CSV logs need these packages. Numeric traces need no Node, so a failure is ignored.
        let _ = setup::node_packages(project, Packages::Basic);
    }
    let built = ["build", "--quiet", "--release", "--package=xtask", "--features=replay"];
    Tool::new(project, "cargo").args(built).arg("--bin=hit-ratio").inherited()?;
    let replay = project.path("target/release/hit-ratio");
    let code = Tool::new(project, &replay.to_string_lossy()).args(arguments).code()?;
    Ok(ExitCode::from(code))
}
