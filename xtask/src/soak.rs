//! `cargo xtask soak WHAT`: what the test run does a few times, many times. `http` and `persist`
//! kill workers, pages and processes while they write; `loads` loads, and `node` keeps
//! `tidecache-node` busy, and both look at the memory. `links` gives every link every fault.
//! `deploy` deploys an app with a service worker while it is used. `calls` draws calls on persisted
//! caches. `seeds` runs the searches at their full length. `matrix` is a tier of the test steps.

use crate::build::{self, Flavour};
use crate::progress::at_once;
use crate::project::Project;
use crate::setup::{self, Need, Packages};
use crate::shell::{Failure, Tool};

/// One soak: tests that are told by an environment variable how often.
#[derive(Debug, PartialEq, Eq)]
struct Soak {
    what: &'static str,
    /// Its argument, and the variable.
    argument: &'static str,
    variable: &'static str,
    times: &'static str,
    /// Whether its tests are of the package, which is built before.
    has_package: bool,
    files: &'static [&'static str],
}

const SOAKS: &[Soak] = &[
    // A worker in Chromium, and a process in Node.
    Soak {
        what: "http",
        argument: "--kills",
        variable: "KILLS",
        times: "1000",
        has_package: true,
        files: &["tests/browser/http-kills.test.mjs", "tests/js/http/crashes.test.mjs"],
    },
    // A page in Chromium, and a process in Node.
    Soak {
        what: "persist",
        argument: "--kills",
        variable: "KILLS",
        times: "200",
        has_package: true,
        files: &["tests/browser/persist.test.mjs", "tests/js/local/extend/persist-kills.test.mjs"],
    },
    // An app's deployments, in Chromium and Firefox.
    Soak {
        what: "deploy",
        argument: "--sequences",
        variable: "SEQUENCES",
        times: "20",
        has_package: true,
        files: &["tests/browser/http-deployments.test.mjs"],
    },
    Soak {
        what: "calls",
        argument: "--seeds",
        variable: "SEEDS",
        times: "40",
        has_package: true,
        files: &[
            "tests/js/local/extend/persist-writes.test.mjs",
            "tests/browser/persist-writes.test.mjs",
            "tests/released/data/writes.test.mjs",
        ],
    },
    Soak {
        what: "loads",
        argument: "--loads",
        variable: "LOADS",
        times: "10000000",
        has_package: true,
        files: &["tests/js/local/cache/loads-memory.test.mjs"],
    },
    Soak {
        what: "links",
        argument: "--only",
        variable: "ONLY",
        times: ".",
        has_package: true,
        files: &["benches/js/links.mjs"],
    },
    Soak {
        what: "node",
        argument: "--minutes",
        variable: "MINUTES",
        times: "10",
        has_package: false,
        files: &["tests/node/soak.test.mjs"],
    },
];

/// Runs what `arguments` ask for.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let options = parse(arguments)?;
    at_once(&[Need::Npm, Need::Browsers, Need::Engines], |need| need.bring(project))?;
    if options.soak.has_package {
        build::package(project, Flavour::Release, Packages::All)?;
    }
    for file in options.soak.files {
        setup::browser_environment(project)
            .into_iter()
            .fold(Tool::new(project, "node"), |tool, (name, path)| tool.env(name, path))
            .args(["--test", "--test-reporter=spec", file])
            .env(options.soak.variable, options.times)
            .env("SEED", options.seed)
            .inherited()?;
    }
    Ok(())
}

/// Runs the steps that search, at the length that CI has no time for.
pub(crate) fn seeds(project: &Project) -> Result<(), Failure> {
    let steps = ["xtask", "test", "--all", "--only", "searches,js,js-twins,js-http"];
    Tool::new(project, "cargo").args(steps).env("LONG_SEARCHES", "1").inherited()
}

#[derive(Debug, PartialEq, Eq)]
struct Options<'a> {
    soak: &'static Soak,
    times: &'a str,
    seed: &'a str,
}

fn parse(arguments: &[String]) -> Result<Options<'_>, Failure> {
    let mut rest = arguments.iter().map(String::as_str);
    let what = rest.next();
    let Some(soak) = SOAKS.iter().find(|soak| Some(soak.what) == what) else {
        let all: Vec<&str> = SOAKS.iter().map(|soak| soak.what).collect();
        return Err(Failure::new(format!("soak: say what: {}, seeds, matrix", all.join(", "))));
    };
    let mut options = Options { soak, times: soak.times, seed: "1" };
    while let Some(argument) = rest.next() {
        let place = match argument {
            times if times == soak.argument => &mut options.times,
            "--seed" => &mut options.seed,
            unknown => {
                let known = soak.argument;
                let message = format!("soak: no argument `{unknown}` ({known} N, --seed S)");
                return Err(Failure::new(message));
            }
        };
        *place = rest.next().ok_or_else(|| Failure::new(format!("{argument} needs a value")))?;
    }
    Ok(options)
}

#[cfg(test)]
mod tests {
    use super::{Options, SOAKS, parse};

    #[test]
    fn soak_takes_what_how_often_and_a_seed() {
        let arguments = ["http", "--kills", "7", "--seed", "3"].map(String::from);
        let named = |what| SOAKS.iter().find(|soak| soak.what == what).expect("it is listed");
        let [http, loads, node] = ["http", "loads", "node"].map(named);
        assert_eq!(parse(&arguments).ok(), Some(Options { soak: http, times: "7", seed: "3" }));
        let arguments = ["loads", "--loads", "9"].map(String::from);
        assert_eq!(parse(&arguments).ok(), Some(Options { soak: loads, times: "9", seed: "1" }));
        let arguments = ["node", "--minutes", "1"].map(String::from);
        assert_eq!(parse(&arguments).ok(), Some(Options { soak: node, times: "1", seed: "1" }));
        assert!(parse(&["loads", "--kills", "9"].map(String::from)).is_err());
        assert!(parse(&[]).is_err());
        assert!(parse(&["http", "--kills"].map(String::from)).is_err());
    }
}
