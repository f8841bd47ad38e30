//! Soak tests: long runs, which read their length and seed from environment variables.
//!
//! `cargo xtask soak WHAT` runs one of [`SOAKS`]. `soak seeds` runs the randomized tests at full
//! length, `soak coverage` reports the coverage of `src/ts`, `soak mutants` runs mutation tests on
//! it, `soak fuzz` runs the targets of `fuzz/`, and `soak matrix` is a tier of the test steps.
//! `cargo xtask sim` runs seeds of the cluster simulator, or with `--states` explores every state
//! of the cluster model.

use crate::build::{self, Flavour};
use crate::failure::Failure;
use crate::fuzz;
use crate::progress::in_parallel;
use crate::project::Project;
use crate::setup::{self, Packages, Prerequisite};
use crate::shell::Tool;

/// An option and its default. `--kills 7` reaches the tests as the variable `KILLS=7`.
type Setting = (&'static str, &'static str);

const SEED: Setting = ("--seed", "1");

struct Soak {
    what: &'static str,
    /// Its options besides the seed. The first sets the length of the run.
    settings: &'static [Setting],
    /// Whether its tests need the npm package, which is then built first.
    has_package: bool,
    files: &'static [&'static str],
}

const SOAKS: &[Soak] = &[
    // Kills a worker in Chromium, and a process in Node, while they write.
    Soak {
        what: "http",
        settings: &[("--kills", "1000")],
        has_package: true,
        files: &[
            "tests/browser/http-kill-at-random.soak.test.mjs",
            "tests/js/http/crash-at-random.long.test.mjs",
        ],
    },
    // Kills a page in Chromium, and a process in Node, while they write. Writes files of 2 GiB.
    Soak {
        what: "persist",
        settings: &[("--kills", "200")],
        has_package: true,
        files: &[
            "tests/browser/persist.test.mjs",
            "tests/js/local/extend/persist-kills.long.test.mjs",
            "tests/js/local/extend/persist-size.soak.mjs",
        ],
    },
    // Deploys an app with a service worker while it is used, in Chromium and Firefox.
    Soak {
        what: "deploy",
        settings: &[("--sequences", "20")],
        has_package: true,
        files: &["tests/browser/http-deployments.test.mjs"],
    },
    // Makes random calls on persisted caches.
    Soak {
        what: "calls",
        settings: &[("--seeds", "40")],
        has_package: true,
        files: &[
            "tests/js/local/extend/persist-writes.long.test.mjs",
            "tests/browser/persist-writes.test.mjs",
            "tests/released/data/writes.test.mjs",
        ],
    },
    // Takes random actions in real tabs that share a cache, in Chromium and Firefox.
    Soak {
        what: "tabs",
        settings: &[("--seeds", "10")],
        has_package: true,
        files: &["tests/browser/walk.soak.test.mjs"],
    },
    // Makes random calls with tags and stale values on every backend of a distributed cache.
    Soak {
        what: "shared",
        settings: &[("--seeds", "40")],
        has_package: true,
        files: &[
            "tests/engines/all-backends/shared-answers.test.mjs",
            "tests/engines/all-backends/shared-model.test.mjs",
        ],
    },
    // Pauses, kills and restarts the Redis of an application on PostgreSQL.
    Soak {
        what: "outages",
        settings: &[("--rounds", "1")],
        has_package: true,
        files: &["tests/soak/outages.mjs"],
    },
    // Compares the costs of whole programs on the previous release and on this one.
    Soak {
        what: "costs",
        settings: &[("--seeds", "1"), ("--only", ""), ("--before", ""), ("--after", "")],
        has_package: true,
        files: &["tests/soak/costs/main.mjs"],
    },
    // Compares a cached `fetch` with `fetch` in Node, Deno and Bun, and under a real SDK; and with
    // other caches in front of real origins.
    Soak {
        what: "fetch",
        settings: &[("--seeds", "1000")],
        has_package: true,
        files: &[
            "tests/js/http/like-fetch.long.test.mjs",
            "tests/adapters/response-cache/like-the-app.soak.test.mjs",
            "tests/soak/sdk.mjs",
            "tests/origins/table.test.mjs",
        ],
    },
    // Checks memory usage during many loads.
    Soak {
        what: "loads",
        settings: &[("--loads", "10000000")],
        has_package: true,
        files: &["tests/js/local/cache/loads-memory.long.test.mjs"],
    },
    // Injects every kind of network fault into every kind of connection.
    Soak {
        what: "links",
        settings: &[("--only", ".")],
        has_package: true,
        files: &["tests/soak/links.mjs"],
    },
    // Checks the memory usage of a busy `tidecache-node`.
    Soak {
        what: "node",
        settings: &[("--minutes", "10")],
        has_package: false,
        files: &["tests/node/memory.soak.test.mjs"],
    },
];

/// Runs the soak test that `arguments` select.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let what = arguments.first().map(String::as_str);
    if what == Some("coverage") {
        return coverage(project, &arguments[1..]);
    }
    if what == Some("mutants") {
        return mutants(project, &arguments[1..]);
    }
    if what == Some("fuzz") {
        let values = variables(&arguments[1..], &[("--seconds", "600"), ("--only", "")])?;
        return fuzz::run(project, values[0].1, values[1].1);
    }
    let Some(soak) = SOAKS.iter().find(|soak| Some(soak.what) == what) else {
        let all: Vec<&str> = SOAKS.iter().map(|soak| soak.what).collect();
        let all = all.join(", ");
        return Err(Failure::new(format!(
            "say what to soak: {all}, coverage, mutants, fuzz, seeds, matrix"
        )));
    };
    let variables = variables(&arguments[1..], &[soak.settings, &[SEED]].concat())?;
    let needs = [
        Prerequisite::Npm,
        Prerequisite::Frameworks,
        Prerequisite::Browsers,
        Prerequisite::Engines,
    ];
    in_parallel(&needs, |need| need.install(project))?;
    if soak.has_package {
        build::package(project, Flavour::Release, Packages::All)?;
    }
    for file in soak.files {
        Tool::new(project, "node")
            .args(["--test", "--test-reporter=spec", file])
            .envs(setup::browser_environment(project))
            .env("LONG_SEARCHES", "1")
            .envs(variables.clone())
            .inherited()?;
    }
    Ok(())
}

/// Reports the branches of `src/ts` that the tests in Node reach.
fn coverage(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let variables = variables(arguments, &[("--only", ".")])?;
    in_parallel(&[Prerequisite::Npm, Prerequisite::Browsers, Prerequisite::Engines], |need| {
        need.install(project)
    })?;
    build::package(project, Flavour::Development, Packages::All)?;
    Tool::new(project, "node")
        .arg("xtask/js/coverage.mjs")
        .envs(setup::browser_environment(project))
        .envs(variables)
        .inherited()
}

/// Lists the mutants of `src/ts` that no test kills. xtask/js/mutants/README.md has the options.
fn mutants(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let needs = [Prerequisite::Npm, Prerequisite::Frameworks, Prerequisite::Engines];
    in_parallel(&needs, |need| need.install(project))?;
    build::package(project, Flavour::Development, Packages::All)?;
    let server = ["build", "--quiet", "--bin", "tidecache-node", "--features", "node"];
    Tool::new(project, "cargo").args(server).inherited()?;
    Tool::new(project, "node").arg("xtask/js/mutants/main.mjs").args(arguments).inherited()
}

/// The test steps that do more with `LONG_SEARCHES`.
#[rustfmt::skip]
pub(crate) const SEARCHING_STEPS: &[&str] = &[
    "searches", "searches-more", "js", "js-twins", "js-http", "js-cluster", "engines", "gateways",
    "node", "cluster", "browser", "browser-http", "package", "adapters", "released", "types", "www",
    "http-conformance", "docs", "webkit",
];

/// Runs [`SEARCHING_STEPS`] with the lengths, files and combinations that CI has no time for.
pub(crate) fn seeds(project: &Project) -> Result<(), Failure> {
    let steps = SEARCHING_STEPS.join(",");
    let test = Tool::new(project, "cargo").args(["xtask", "test", "--all", "--only", &steps]);
    test.env("LONG_SEARCHES", "1").inherited()
}

/// Runs the simulator or the model in a release build.
pub(crate) fn sim(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let test = Tool::new(project, "cargo").args(["test", "--release"]);
    if arguments == ["--states"] {
        let test = test.args(["--test", "cluster_model", "--", "--nocapture"]);
        return test.env("ALL_STATES", "1").inherited();
    }
    let settings = [("--seeds", "10000"), SEED, ("--without", ""), ("--swarm", "")];
    test.args(["--quiet", "--test", "sim", "no_seed", "--", "--nocapture"])
        .envs(variables(arguments, &settings)?)
        // The seed and its log explain a failure; a backtrace only hides them.
        .env("RUST_BACKTRACE", "0")
        .inherited()
}

/// Returns a variable for each of `settings`, with the value in `arguments` or the default.
fn variables<'a>(
    arguments: &'a [String],
    settings: &[Setting],
) -> Result<Vec<(String, &'a str)>, Failure> {
    let mut values = settings.to_vec();
    let mut rest = arguments.iter().map(String::as_str);
    while let Some(argument) = rest.next() {
        let Some((_, value)) = values.iter_mut().find(|(option, _)| *option == argument) else {
            return Err(Failure::new(format!("no argument `{argument}`; see cargo xtask help")));
        };
        let given = if argument == "--swarm" { Some("1") } else { rest.next() };
        *value = given.ok_or_else(|| Failure::new(format!("{argument} needs a value")))?;
    }
    Ok(values.into_iter().map(|(option, value)| (option[2..].to_uppercase(), value)).collect())
}

#[test]
fn options_become_variables_and_have_defaults() {
    let parsed = |line: &str| {
        let arguments: Vec<String> = line.split(' ').map(String::from).collect();
        let all = variables(&arguments, &[("--kills", "9"), ("--swarm", ""), SEED]).ok()?;
        Some(
            all.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" "),
        )
    };
    assert_eq!(parsed("--swarm --seed 3").as_deref(), Some("KILLS=9 SWARM=1 SEED=3"));
    assert_eq!([parsed("--kills"), parsed("--loads 9")], [None, None]);
}
