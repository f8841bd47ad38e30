//! Brings what the other commands need, and nothing twice: every part first looks, cheaply, whether
//! its work is done.
//!
//! As root on a machine with apt it installs what is missing. Anywhere else it installs only below
//! `target/` and `node_modules/`, and prints the one command that brings the rest.

mod browsers;
mod conda;
mod crates;
mod debian;
mod engines;
mod node;
mod redis;
mod tools;
mod wasm_target;

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::lock::Lock;
use crate::project::Project;
use crate::shell::{Failure, Tool, find, is_root};

pub(crate) use wasm_target::WasmCompiler;

/// How much is brought: whoever only builds should not wait for browsers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    /// The wasm32 target and wasm-bindgen; npm has brought the Node packages.
    Package,
    /// Those, and the Node packages.
    Build,
    /// Those, the tools of the tests, the browsers with their drivers, and the engines.
    Everything,
}

/// Runs every part, one line each, and returns the compiler that has the wasm32 target. The parts
/// run at once: most of them wait for a server, and one compiles.
pub(crate) fn run(project: &Project, depth: Depth) -> Result<WasmCompiler, Failure> {
    let _alone = Lock::acquire(project)?;
    let compiler = OnceLock::new();
    let target = || {
        part("setup: wasm32 target", || {
            let (found, how) = wasm_target::ensure(project, depth != Depth::Package)?;
            compiler.get_or_init(|| found);
            Ok(how)
        })
    };
    let bindgen = || part("setup: wasm-bindgen", || crates::wasm_bindgen(project));
    let node = || part("setup: Node packages", || node::ensure(project));
    let tools = || part("setup: tools", || tools::ensure(project));
    let chromium = || part("setup: Chromium", || Ok(browsers::chromium(project)));
    let firefox = || part("setup: Firefox", || Ok(browsers::firefox(project)));
    let redis = || part("setup: redis-tools", || Ok(redis::tools(project)));
    let engines = || engines(project);
    let all: [&Part<'_>; 8] =
        [&target, &bindgen, &node, &tools, &chromium, &firefox, &redis, &engines];
    at_once(match depth {
        Depth::Package => &all[..2],
        Depth::Build => &all[..3],
        Depth::Everything => &all,
    })?;
    Ok(compiler.into_inner().expect("the first part has succeeded"))
}

/// One part of a set-up or a build.
pub(crate) type Part<'a> = dyn Fn() -> Result<(), Failure> + Sync + 'a;

/// Runs all of `parts` at once and returns the first failure once they have ended.
pub(crate) fn at_once(parts: &[&Part<'_>]) -> Result<(), Failure> {
    thread::scope(|scope| {
        let running: Vec<_> = parts.iter().map(|part| scope.spawn(part)).collect();
        let ended = running
            .into_iter()
            .map(|part| part.join().unwrap_or_else(|panic| resume_unwind(panic)));
        ended.collect::<Vec<_>>().into_iter().collect()
    })
}

/// Brings the engines, which the demonstration wants too.
pub(crate) fn engines(project: &Project) -> Result<(), Failure> {
    part("setup: engines", || Ok(engines::ensure(project)))
}

/// Runs `work` and prints one line: its name, what came of it, and the seconds it took.
pub(crate) fn part<F>(name: &str, work: F) -> Result<(), Failure>
where
    F: FnOnce() -> Result<String, Failure>,
{
    let started = Instant::now();
    // Said at once: other parts may go on for minutes.
    let outcome = work().inspect_err(|failure| println!("{name}: failed: {failure}"))?;
    println!("{name}: {outcome} ({:.1} s)", started.elapsed().as_secs_f64());
    Ok(())
}

/// Returns the programs the browser tests use, as environment variables for every test step: what
/// the caller has set already, otherwise what is on this machine.
pub(crate) fn browser_environment(project: &Project) -> Vec<(&'static str, PathBuf)> {
    browsers::environment(project)
}

/// Installs Debian packages, or says how a person can.
fn apt_install(project: &Project, packages: &[&str]) -> Result<(), Failure> {
    let command = format!("apt-get install --no-install-recommends {}", packages.join(" "));
    if find(project, "apt-get").is_none() || !is_root(project) {
        let advice = format!("missing here; as root on Debian: {command}");
        return Err(Failure::new(advice));
    }
    let apt = || Tool::new(project, "apt-get").env("DEBIAN_FRONTEND", "noninteractive");
    // Held until the end: apt-get waits for nobody.
    let mut lists_are_fresh = LISTS_ARE_FRESH.lock().unwrap_or_else(PoisonError::into_inner);
    if !*lists_are_fresh {
        apt().arg("update").logged(project, "apt-update", Duration::from_mins(5))?;
        *lists_are_fresh = true;
    }
    println!("    {command}");
    apt().args(["install", "--yes", "--no-install-recommends"]).args(packages).logged(
        project,
        "apt-install",
        Duration::from_mins(20),
    )
}

/// Set by the first `apt-get update` of this process: one is enough.
static LISTS_ARE_FRESH: Mutex<bool> = Mutex::new(false);
