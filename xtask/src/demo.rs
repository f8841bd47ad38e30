//! `cargo xtask demo`: runs the demos. They use the package in `packaging/releases` if it was built
//! from this checkout's sources, and otherwise the development bundle.

use crate::build::{self, Flavour};
use crate::failure::Failure;
use crate::progress::run_step;
use crate::project::Project;
use crate::release;
use crate::setup::{self, Packages, Prerequisite};
use crate::shell::{Tool, last_lines};
use crate::stamp::Stamp;

/// Runs the Node demo, first of the caches and then of a cluster. Unless `--once` is passed, it
/// then serves the pages until interrupted. `--engine` runs the demo of an engine instead, `--page`
/// the Rust page, and `--board` the demo of Rust and JavaScript in one cluster.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let options = parse(arguments)?;
    if options.page {
        return page(project, options.once);
    }
    prepare(project, &options)?;
    if options.board {
        return board(project, options.once);
    }
    if let Some(script) = options.engine {
        Prerequisite::Engines.install(project)?;
        let once = options.once.then_some("--once");
        return Tool::new(project, "node").arg(script).args(once).inherited();
    }
    let mut script = Tool::new(project, "node").arg("examples/demo.mjs");
    if let Some(file) = options.trace {
        script = script.args(["--trace", file]).args(&options.log_flags);
    }
    script.inherited()?;
    Tool::new(project, "node").arg(CLUSTER).inherited()?;
    if options.once { Ok(()) } else { Tool::new(project, "node").arg(SERVER).inherited() }
}

/// Unpacks or builds the package, and builds the playground if the demonstration has one.
fn prepare(project: &Project, options: &Options<'_>) -> Result<(), Failure> {
    setup::require_node(project)?;
    let has_playground = !options.board && options.engine.is_none();
    // The engine examples need Redis clients.
    let packages = if options.engine.is_some() { Packages::All } else { Packages::Basic };
    if release::unpack_if_current(project)? {
        setup::node_packages(project, packages)?;
        if has_playground { playground(project) } else { Ok(()) }
    } else if has_playground {
        build::with_playground(project, Flavour::Development, packages)
    } else {
        build::package(project, Flavour::Development, packages)
    }
}

/// Builds the playground on the unpacked package.
fn playground(project: &Project) -> Result<(), Failure> {
    run_step(project, "build: playground", || {
        // Clear the stamp, so that a later build from source does not reuse this playground.
        Stamp::of(project, "playground").write("")?;
        let printed = Tool::new(project, "node").arg("xtask/js/www.mjs").logged(project, "www")?;
        Ok(last_lines(&printed, 1))
    })
}

/// Compiles the page in Rust, and serves it unless `once`. It needs nothing of the npm package.
fn page(project: &Project, once: bool) -> Result<(), Failure> {
    compile_page(project, "page", "examples/page/pkg")?;
    let server = Tool::new(project, "node").args([SERVER, "--page=examples/page/"]);
    if once { Ok(()) } else { server.inherited() }
}

/// Compiles the servers and the page of examples/board, and serves them unless `once`.
fn board(project: &Project, once: bool) -> Result<(), Failure> {
    run_step(project, "build: server", || {
        let cargo = Tool::new(project, "cargo").args(["build", "--package=tidecache-board"]);
        let cargo = cargo.args(["--package=tidecache", "--features=tidecache/node"]);
        cargo.logged(project, "board-server").map(|_| "compiled".into())
    })?;
    compile_page(project, "board", "examples/board/public/rust/pkg")?;
    let server = Tool::new(project, "node").arg("examples/board/main.mjs");
    if once { Ok(()) } else { server.inherited() }
}

/// Compiles the package `tidecache-NAME` for browsers, to `NAME.js` and its module in `folder`.
fn compile_page(project: &Project, name: &str, folder: &str) -> Result<(), Failure> {
    Prerequisite::Runner.install(project)?;
    setup::wasm_target(project)?;
    let cargo = setup::without_host_flags(Tool::new(project, "cargo"));
    run_step(project, "build: page", || {
        let package = format!("--package=tidecache-{name}");
        cargo.args(["build", &package, "--target=wasm32-unknown-unknown"]).logged(project, name)?;
        Tool::new(project, "wasm-bindgen")
            .args(["--target=web", "--no-typescript", "--out-dir", folder, "--out-name", name])
            .arg(format!("target/wasm32-unknown-unknown/debug/tidecache-{name}.wasm"))
            .logged(project, &format!("{name}-bindgen"))?;
        Ok("compiled".into())
    })
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Options<'a> {
    once: bool,
    page: bool,
    board: bool,
    trace: Option<&'a str>,
    /// `--key` and `--header` with their values, for the reader of the trace.
    log_flags: Vec<String>,
    /// The example that shows the engine.
    engine: Option<&'static str>,
}

fn parse(arguments: &[String]) -> Result<Options<'_>, Failure> {
    let mut options = Options::default();
    let mut rest = arguments.iter().map(String::as_str);
    while let Some(argument) = rest.next() {
        match argument {
            "--once" => options.once = true,
            "--page" => options.page = true,
            "--board" => options.board = true,
            "--trace" => {
                let file = rest.next().ok_or_else(|| Failure::new("--trace needs a file"))?;
                options.trace = Some(file);
            }
            "--key" | "--header" => {
                let missing = || Failure::new(format!("{argument} needs a value"));
                let value = rest.next().ok_or_else(missing)?;
                options.log_flags.push(format!("{argument}={value}"));
            }
            "--engine" => {
                let name = rest.next().unwrap_or_default();
                let found = ENGINES.iter().find(|(engine, _)| *engine == name);
                let names = ENGINES.map(|(engine, _)| engine).join(", ");
                let (_, script) =
                    found.ok_or_else(|| Failure::new(format!("--engine needs one of: {names}")))?;
                options.engine = Some(script);
            }
            unknown => {
                let known = "--once, --page, --board, --trace FILE, --key COLUMN, \
                             --header yes|no, --engine NAME";
                return Err(Failure::new(format!("demo: no argument `{unknown}` ({known})")));
            }
        }
    }
    Ok(options)
}

/// Engines and the examples that show them.
const ENGINES: [(&str, &str); 2] =
    [("nats", "examples/nats/main.mjs"), ("valkey", "examples/valkey-cluster/main.mjs")];

const CLUSTER: &str = "examples/three-nodes/main.mjs";
const SERVER: &str = "xtask/js/serve.mjs";

#[cfg(test)]
mod tests {
    use super::{ENGINES, Options, parse};

    #[test]
    fn demo_takes_a_trace_and_once_in_any_order() {
        let arguments = ["--trace", "a.zst", "--once"].map(String::from);
        let expected = Options { once: true, trace: Some("a.zst"), ..Options::default() };
        assert_eq!(parse(&arguments).ok(), Some(expected));
        assert!(parse(&["--trace".to_string()]).is_err());
        assert!(parse(&["--twice".to_string()]).is_err());
        assert!(parse(&["--engine".to_string()]).is_err());
        let engine = ["--engine", "nats"].map(String::from);
        assert_eq!(parse(&engine).ok().and_then(|options| options.engine), Some(ENGINES[0].1));
    }
}
