//! The commands that show something: the demonstration and the benchmarks, on the package as built.

use crate::build;
use crate::project::Project;
use crate::setup::{self, Depth, WasmCompiler};
use crate::shell::{Failure, Tool};

/// Runs the demonstration in Node, caches first and then a cluster, and serves the pages until
/// interrupted, unless `--once`. With `--engine` it is that of an existing engine, with `--page` it
/// is the page in Rust, with `--board` that of Rust and JavaScript in one cluster.
pub(crate) fn demo(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let options = parse(arguments)?;
    if options.page {
        return page(project, options.once);
    }
    let compiler = setup::run(project, Depth::Build)?;
    build::run(project, compiler)?;
    if options.board {
        return board(project, compiler, options.once);
    }
    if let Some(script) = options.engine {
        setup::engines(project)?;
        let once = options.once.then_some("--once");
        return Tool::new(project, "node").arg(script).args(once).inherited();
    }
    let mut script = Tool::new(project, "node").arg("examples/demo.mjs");
    if let Some(file) = options.trace {
        script = script.args(["--trace", file]);
    }
    script.inherited()?;
    Tool::new(project, "node").arg(CLUSTER).inherited()?;
    if options.once { Ok(()) } else { Tool::new(project, "node").arg(SERVER).inherited() }
}

/// Compiles the page in Rust, and serves it unless `once`. It needs nothing of the npm package.
fn page(project: &Project, once: bool) -> Result<(), Failure> {
    let compiler = setup::run(project, Depth::Package)?;
    compiler.cargo(project).args(PAGE.split(' ')).inherited()?;
    Tool::new(project, "wasm-bindgen").args(PAGE_BINDGEN.split(' ')).inherited()?;
    let server = Tool::new(project, "node").args([SERVER, "8080", "examples/page/"]);
    if once { Ok(()) } else { server.inherited() }
}

/// Compiles the server and the page of examples/board, and serves them unless `once`.
fn board(project: &Project, compiler: WasmCompiler, once: bool) -> Result<(), Failure> {
    Tool::new(project, "cargo").args(BOARD.split(' ')).inherited()?;
    let page = compiler.cargo(project).args(BOARD.split(' '));
    page.args(["--target", "wasm32-unknown-unknown"]).inherited()?;
    Tool::new(project, "wasm-bindgen").args(BOARD_BINDGEN.split(' ')).inherited()?;
    let server = Tool::new(project, "node").arg("examples/board/main.mjs");
    if once { Ok(()) } else { server.inherited() }
}

/// Runs the benchmarks in Node with `arguments` as they are.
pub(crate) fn bench(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let compiler = setup::run(project, Depth::Build)?;
    build::run(project, compiler)?;
    Tool::new(project, "node").arg("benches/js/main.mjs").args(arguments).inherited()
}

/// Makes the site of the documentation.
pub(crate) fn docs(project: &Project) -> Result<(), Failure> {
    let compiler = setup::run(project, Depth::Build)?;
    build::run(project, compiler)?;
    Tool::new(project, "node").arg("xtask/docs/build.mjs").inherited()
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Options<'a> {
    once: bool,
    page: bool,
    board: bool,
    trace: Option<&'a str>,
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
            "--engine" => {
                let name = rest.next().unwrap_or_default();
                let found = ENGINES.iter().find(|(engine, _)| *engine == name);
                let names = ENGINES.map(|(engine, _)| engine).join(", ");
                let (_, script) =
                    found.ok_or_else(|| Failure::new(format!("--engine needs one of: {names}")))?;
                options.engine = Some(script);
            }
            unknown => {
                let known = "--once, --page, --board, --trace FILE, --engine NAME";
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

/// What has cargo compile the page in Rust.
const PAGE: &str = "build --manifest-path examples/page/Cargo.toml --target-dir target \
                    --target wasm32-unknown-unknown";
const PAGE_BINDGEN: &str = "--target web --no-typescript --out-dir examples/page/pkg \
     --out-name page target/wasm32-unknown-unknown/debug/tidecache-page.wasm";

/// What has cargo compile the server of the board, and with a target its page.
const BOARD: &str = "build --manifest-path examples/board/Cargo.toml --target-dir target";
const BOARD_BINDGEN: &str = "--target web --no-typescript --out-dir examples/board/public/rust/pkg \
     --out-name board target/wasm32-unknown-unknown/debug/tidecache-board.wasm";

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
