//! The table of test steps. To add a step, add a row. `test/command.rs` explains the placeholders
//! in commands, and `test/count.rs` how tests are counted.

use super::count::Counting::{ExitCode, Libtest, NodeTest, Xtask};
use super::sources::{INSTALL, JS_TESTS, PACKAGE, RUST};
use super::step::Step;
use super::step::Tier::{Matrix, Npm, Quick, Wide};
use super::step::Wait::{self, Cargo, Package, Programs};
use crate::fix::FORMAT_CHECKS;
use crate::setup::Prerequisite;

const BROWSERS: Wait = Wait::Setup(Prerequisite::Browsers);
const ENGINES: Wait = Wait::Setup(Prerequisite::Engines);
const FRAMEWORKS: Wait = Wait::Setup(Prerequisite::Frameworks);
const NPM: Wait = Wait::Setup(Prerequisite::Npm);
const RUNNER: Wait = Wait::Setup(Prerequisite::Runner);
const SITE: Wait = Wait::Setup(Prerequisite::Site);
const TOOLS: Wait = Wait::Setup(Prerequisite::Tools);

/// The pages whose code runs in browsers.
const BROWSER_GUIDES: &[&str] = &["docs/http/browser-cache.md", "docs/http/browser-sessions.md"];

/// Every step, in starting order: first the steps that take turns with cargo, then the longest, so
/// that no step runs alone at the end.
///
/// No step of the matrix depends on [`PACKAGE`]: after an edit in src/ts, `--changed` runs no more
/// than CI does.
#[rustfmt::skip] // One step, one paragraph.
pub(super) const STEPS: &[Step] = &[
    Step {
        name: "rust", about: "the native tests and the doc examples",
        tier: Quick, counting: Libtest, needs: &[Cargo],
        // tests/tidy reads the sources of every language.
        affected_by: &[&["*"]],
        commands: &["{linted-in-ci} cargo test"],
    },
    Step {
        name: "npm", about: "`npm test`: the steps that are marked so",
        tier: Quick, counting: Xtask, needs: &[Package],
        affected_by: &[],
        commands: &["npm test"],
    },
    Step {
        name: "clippy", about: "clippy is silent about what no other step compiles",
        tier: Wide, counting: ExitCode, needs: &[Programs, Cargo],
        affected_by: &[RUST, &["*.rs"]],
        commands: &[
            // Clippy also compiles, and so lints, `rust`, `rust-features` and the native programs.
            "{linted} cargo build --quiet {programs} --test client --bench *",
        ],
    },
    Step {
        name: "rust-features", about: "the Rust tests that features change; xtask, axum, fuzz/",
        tier: Wide, counting: Libtest, needs: &[Programs, Cargo],
        affected_by: &[
            RUST, &["*.rs", "tests/golden"],
            &["docs/rust.md", "docs/rust-cluster.md", "docs/from-moka.md"],
        ],
        commands: &[
            // Only the targets that features change. For example, `node` adds commands to `wire`.
            "{linted} cargo test --quiet --no-fail-fast {programs} --lib \
             --test wire --test user_node --bin xtask --bin hit-ratio --bin tidecache-axum",
            "{linted} cargo test --quiet {programs} --doc",
            "{linted} cargo test --quiet {programs} --test fuzz",
            // The other tests of this file are slow without optimisation, so `searches` runs them.
            "{linted} cargo test --quiet {programs} --test policies_adaptive -- it_follows fame",
        ],
    },
    Step {
        name: "wasm-chrome-page", about: "tests/wasm.rs in a Chromium page, by wasm-pack",
        tier: Wide, counting: Libtest, needs: &[Cargo, RUNNER, TOOLS, BROWSERS],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &[
            // wasm-pack compiles all test targets. The others and the doctests have no test here.
            "{linted} wasm-pack test --headless --chrome --chromedriver {CHROMEDRIVER} \
             {runner-by-name} --test wasm_page",
        ],
    },
    Step {
        name: "clippy-wasm", about: "clippy is silent without std, and about WebAssembly",
        tier: Wide, counting: ExitCode, needs: &[Cargo],
        affected_by: &[RUST, &["*.rs"]],
        commands: &[
            "cargo clippy --quiet --lib --no-default-features -- -D warnings",
            "{linted} cargo build --quiet {wasm} --lib --test wasm --test wasm_page \
             --test wasm_network --test sim_traces",
            "cargo clippy --quiet {wasm} --lib --no-default-features \
             --features js-core,js-bytes,js-http,js-slots,js-cluster,js-digits,bare -- -D warnings",
        ],
    },
    Step {
        name: "wasm-network", about: "the Rust client in a Chromium page, with real nodes",
        tier: Wide, counting: Libtest, needs: &[Package, Programs, Cargo, RUNNER, TOOLS, BROWSERS],
        affected_by: &[PACKAGE, RUST, &["tests/wasm_network.rs", "tests/wasm_network"]],
        commands: &["WASM_BINDGEN_USE_BROWSER=1 {chromium} {network}"],
    },
    Step {
        name: "board", about: "a Rust page, a JavaScript page and axum share a cluster; clippy",
        tier: Wide, counting: ExitCode, needs: &[Package, Programs, Cargo, RUNNER, BROWSERS],
        affected_by: &[PACKAGE, RUST, &["examples", "tests/browser"]],
        commands: &[
            "{linted} cargo build --quiet {pages} --all-targets",
            "wasm-bindgen --target web --no-typescript --out-dir examples/board/public/rust/pkg \
             --out-name board target/wasm32-unknown-unknown/debug/tidecache-board.wasm",
            "{node-test} {tests:tests/browser/rust-}",
        ],
    },
    Step {
        name: "docs", about: "the site of the documentation builds, links and reads well",
        tier: Wide, counting: NodeTest, needs: &[Package, Cargo, BROWSERS, SITE],
        affected_by: &[
            PACKAGE, RUST, &["*.md", "xtask/docs", "tests/docs", "benches/js", "packaging"],
        ],
        commands: &["{node-test} {tests:tests/docs} {tests:benches/js/tests}"],
    },
    Step {
        name: "release", about: "a release could be made; the crate packs",
        tier: Wide, counting: ExitCode, needs: &[Package, Cargo],
        affected_by: &[
            PACKAGE, RUST, &["packaging", "CHANGELOG.md", "xtask/js", "xtask/src/release.rs"],
        ],
        commands: &[
            "cargo xtask release --dry-run",
            "cargo package --quiet --offline --allow-dirty --package tidecache",
        ],
    },
    Step {
        name: "no-std", about: "the crate links without std (xtask/no-std)",
        tier: Wide, counting: ExitCode, needs: &[Cargo],
        affected_by: &[RUST, &["xtask/no-std"]],
        commands: &[
            "cargo build --quiet --manifest-path xtask/no-std/Cargo.toml --target-dir target \
             --target wasm32-unknown-unknown",
        ],
    },
    Step {
        name: "package", about: "the packed package in each runtime and bundler",
        tier: Wide, counting: NodeTest, needs: &[Package, Programs, BROWSERS],
        affected_by: &[PACKAGE, &["tests/package", "examples", "xtask/src/hit_ratio"], INSTALL],
        commands: &[
            "{node-test} --test-concurrency=2 {tests:tests/package!git-,install.,install-}",
            // npm queries its registry for the optional peers.
            "{node-test} {tests:tests/package/install.}",
        ],
    },
    Step {
        name: "engines", about: "engines behind the cache: real servers, ended by kill -9",
        tier: Wide, counting: NodeTest, needs: &[Package, Programs, ENGINES, BROWSERS],
        affected_by: &[PACKAGE, RUST, &["tests/engines", "examples"]],
        commands: &[
            "{node-test} --test-concurrency=3 \
             {tests:tests/engines!gateway,pgbouncer}",
        ],
    },
    Step {
        name: "node", about: "tidecache-node: real clients, strangers, threads",
        tier: Wide, counting: NodeTest, needs: &[Package, Programs, ENGINES, BROWSERS],
        affected_by: &[PACKAGE, RUST, &["tests/node", "tests/golden/node.txt"]],
        commands: &[
            "{node-test} --test-force-exit --test-concurrency=3 \
             {tests:tests/node!haproxy,alerts}",
        ],
    },
    Step {
        name: "gateways", about: "clients of tidecache-node before real engines",
        tier: Wide, counting: NodeTest, needs: &[Package, Programs, ENGINES, BROWSERS],
        affected_by: &[PACKAGE, RUST, &["tests/engines", "examples"]],
        commands: &[
            "{node-test} --test-concurrency=3 \
             {tests:tests/engines/gateway}",
        ],
    },
    Step {
        name: "cluster", about: "three nodes and 32 clients in processes of their own, and faults",
        tier: Wide, counting: NodeTest, needs: &[Package, Programs],
        affected_by: &[PACKAGE, RUST, &["tests/cluster-e2e", "tests/cluster"]],
        commands: &["{node-test} --test-concurrency=3 {tests:tests/cluster-e2e}"],
    },
    Step {
        name: "browser", about: "the packed package in Chromium and Firefox",
        tier: Wide, counting: NodeTest,
        needs: &[Package, Programs, BROWSERS, ENGINES, FRAMEWORKS],
        affected_by: &[PACKAGE, &["tests/browser", "examples"], BROWSER_GUIDES],
        commands: &["{node-test} --test-concurrency=2 {tests:tests/browser!http-,rust-,more-}"],
    },
    Step {
        name: "www", about: "the playground in Chromium: each panel opens, also offline",
        tier: Wide, counting: NodeTest, needs: &[Package, Programs, BROWSERS],
        affected_by: &[PACKAGE, RUST, &["tests/www", "www", "xtask/js"]],
        commands: &[
            "{node-test} --test-concurrency=2 {tests:tests/www/shell} \
             {tests:tests/www/offline} {tests:tests/www/stampede}",
        ],
    },
    Step {
        name: "adapters", about: "Keyv, unstorage, Apollo, Hono, Fastify, Next.js over our caches",
        tier: Wide, counting: NodeTest,
        needs: &[Package, Programs, ENGINES, BROWSERS, FRAMEWORKS],
        affected_by: &[PACKAGE, &["tests/adapters", "examples/react"]],
        commands: &[
            "{node-test} --test-concurrency=3 {tests:tests/adapters!next-webpack,next-bundles}",
        ],
    },
    Step {
        name: "released", about: "the data of each release opens; a rolling upgrade from the last",
        tier: Wide, counting: NodeTest,
        needs: &[Package, Programs, ENGINES, BROWSERS, FRAMEWORKS],
        affected_by: &[PACKAGE, RUST, &["tests/released", "packaging/releases"]],
        commands: &["{node-test} --test-concurrency=2 {tests:tests/released}"],
    },
    Step {
        name: "rust-client", about: "cluster::Client with real nodes, engines and the package",
        tier: Wide, counting: Libtest, needs: &[Package, Programs, ENGINES],
        affected_by: &[PACKAGE, RUST, &["tests/cluster", "docs/rust-cluster.md"]],
        commands: &["{linted} cargo test --quiet {programs} --test client"],
    },
    Step {
        name: "browser-http", about: "the response cache in Chromium and Firefox",
        tier: Wide, counting: NodeTest, needs: &[Package, BROWSERS],
        affected_by: &[PACKAGE, &["tests/browser", "examples"]],
        commands: &["{node-test} --test-concurrency=2 {tests:tests/browser/http-}"],
    },
    Step {
        name: "lint-ts", about: "eslint with the strict, type-aware rules",
        tier: Wide, counting: ExitCode, needs: &[Package],
        affected_by: &[PACKAGE, &["*.mjs", "*.ts", "*.js"]],
        commands: &["eslint --max-warnings 0 ."],
    },
    Step {
        name: "http-conformance", about: "the outside suite of HTTP caches: fetch and proxy",
        tier: Wide, counting: NodeTest, needs: &[Package, BROWSERS],
        affected_by: &[PACKAGE, &["tests/http-conformance", "examples/proxy"]],
        commands: &["{node-test} --test-concurrency=1 {tests:tests/http-conformance}"],
    },
    Step {
        name: "origins", about: "revalidation with Express, Hono and nginx, beside other caches",
        tier: Wide, counting: NodeTest, needs: &[Package, BROWSERS, ENGINES, FRAMEWORKS],
        affected_by: &[PACKAGE, &["tests/origins", "tests/adapters/apps"]],
        commands: &["{node-test} --test-concurrency=1 {tests:tests/origins}"],
    },
    Step {
        name: "webkit", about: "the packed package in WebKit; real navigations, also in Chromium",
        tier: Wide, counting: NodeTest, needs: &[Package, BROWSERS],
        affected_by: &[PACKAGE, &["tests/webkit"]],
        commands: &[if cfg!(target_os = "linux") {
            "{node-test} --test-concurrency=2 {tests:tests/webkit}"
        } else {
            "{node-test} tests/webkit/navigations.test.mjs"
        }],
    },
    Step {
        name: "js", about: "the JavaScript API in Node",
        tier: Npm, counting: NodeTest, needs: &[Package],
        affected_by: &[PACKAGE, JS_TESTS],
        commands: &[
            "{node-test} --test-concurrency=3 \
             {tests:tests/js/base} {tests:tests/js/wasm} {tests:tests/js/local/slots} \
             {tests:tests/js/local/store} {tests:tests/js/local/cache} \
             {tests:tests/js/local/extend}",
        ],
    },
    Step {
        name: "js-twins", about: "random operations on the JavaScript API and its models",
        tier: Npm, counting: NodeTest, needs: &[Package],
        affected_by: &[PACKAGE, JS_TESTS],
        commands: &[
            "{node-test} --test-concurrency=3 \
             {tests:tests/js/local/model} {tests:tests/js/local/bytes} \
             {tests:tests/js/local/lru}",
        ],
    },
    Step {
        name: "types", about: "the published types under each module resolution; the playground's",
        tier: Wide, counting: ExitCode, needs: &[Package],
        affected_by: &[PACKAGE, &["tests/package", "www"]],
        commands: &[
            "node tests/package/types.mjs",
            "node node_modules/typescript-next/bin/tsc --project www/tsconfig.json",
        ],
    },
    Step {
        name: "js-http", about: "the response cache in Node",
        tier: Npm, counting: NodeTest, needs: &[Package],
        affected_by: &[PACKAGE, JS_TESTS],
        commands: &["{node-test} --test-concurrency=3 {tests:tests/js/http}"],
    },
    Step {
        name: "js-cluster", about: "the distributed cache in Node; in --all also `routeCache`",
        tier: Npm, counting: NodeTest, needs: &[Package],
        affected_by: &[PACKAGE, JS_TESTS],
        commands: &[
            "{node-test} --test-concurrency=3 \
             {tests:tests/js/cluster} {tests:tests/js/adapters}",
        ],
    },
    Step {
        name: "tsc", about: "src/ts has no type error",
        tier: Npm, counting: ExitCode, needs: &[Package],
        affected_by: &[PACKAGE],
        commands: &["node node_modules/typescript-next/bin/tsc --project tsconfig.json"],
    },
    Step {
        name: "demo", about: "the transcript of the demo: caches, then three nodes in processes",
        tier: Npm, counting: ExitCode, needs: &[Package],
        affected_by: &[PACKAGE, &["examples"]],
        commands: &[
            "node examples/demo.mjs",
            "node examples/three-nodes/main.mjs",
        ],
    },
    Step {
        name: "examples", about: "the example in Rust runs to its end",
        tier: Wide, counting: ExitCode, needs: &[Programs],
        affected_by: &[RUST, &["examples"]],
        commands: &["{built:examples/native}"],
    },
    Step {
        name: "readme", about: "the examples of this manual and of the previous release's run",
        tier: Wide, counting: ExitCode, needs: &[Package],
        affected_by: &[PACKAGE, &["*README.md", "docs", "*manual.md", "tests/package/readme.mjs"]],
        commands: &["node tests/package/readme.mjs"],
    },
    Step {
        name: "mutants", about: "`soak mutants` tells a killed mutant from a surviving one",
        tier: if cfg!(target_os = "linux") { Wide } else { Matrix },
        counting: NodeTest, needs: &[Package],
        affected_by: &[PACKAGE, &["xtask/js", "tests/soak/mutants"]],
        commands: &["{node-test} {tests:tests/soak/mutants}"],
    },
    Step {
        name: "costs", about: "`soak costs` tells a worse count from noise and from a listed price",
        tier: Wide, counting: NodeTest, needs: &[],
        affected_by: &[&["tests/soak/costs", "CHANGELOG.md"]],
        commands: &["{node-test} {tests:tests/soak/costs}"],
    },
    Step {
        name: "fmt", about: "rustfmt and prettier leave every file as it is",
        tier: Wide, counting: ExitCode, needs: &[NPM],
        affected_by: &[&["*.rs", "*.mjs", "*.ts", "*.js", "*.cjs", "*.json", "rustfmt.toml"]],
        commands: FORMAT_CHECKS,
    },
    Step {
        name: "deny", about: "what the crate stands on has licences that go with ours",
        tier: Wide, counting: ExitCode, needs: &[TOOLS],
        affected_by: &[&["*Cargo.lock", "deny.toml"]],
        commands: &["cargo deny --locked --workspace check licenses bans sources"],
    },
    Step {
        name: "searches", about: "the simulator, the cluster's model and hit ratios with all seeds",
        tier: Matrix, counting: Libtest, needs: &[Cargo],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &["{optimised-test} --test sim --test cluster_model --test policies_adaptive"],
    },
    Step {
        name: "schedules", about: "threads share a Rust cache under many schedules",
        tier: Matrix, counting: Libtest, needs: &[Cargo],
        affected_by: &[RUST, &["tests/local"]],
        commands: &["cargo test --quiet --features shuttle --test sync_schedules"],
    },
    Step {
        name: "sleep", about: "the crate's clock counts a sleep, which a time namespace imitates",
        tier: Matrix, counting: Libtest, needs: &[Cargo],
        affected_by: &[&["src/local/native"]],
        commands: &[if cfg!(target_os = "linux") {
            "unshare --map-root-user --time --boottime 28800 cargo test --quiet --lib clock::"
        } else {
            "cargo test --quiet --lib clock::"
        }],
    },
    Step {
        name: "rustdoc", about: "the crate's documentation with the client; `docs` has the rest",
        tier: Matrix, counting: ExitCode, needs: &[Cargo],
        affected_by: &[RUST],
        commands: &["RUSTDOCFLAGS=-Dwarnings cargo doc --quiet --no-deps --lib --features client"],
    },
    Step {
        name: "offline-site", about: "a VitePress site survives outages and a deployment",
        tier: Matrix, counting: NodeTest, needs: &[Package, BROWSERS, SITE],
        affected_by: &[&["tests/frameworks", "docs/http"]],
        commands: &["{node-test} {tests:tests/frameworks!newest,leptos,routes}"],
    },
    Step {
        name: "recipes-more", about: "the guide's recipes for pages: Vue, and both in Firefox",
        tier: Matrix, counting: NodeTest,
        needs: &[Package, BROWSERS, FRAMEWORKS],
        affected_by: &[&["tests/browser"], BROWSER_GUIDES],
        commands: &["{node-test} {tests:tests/browser/more-}"],
    },
    Step {
        name: "www-more", about: "each panel of the playground: its figures, keyboard and colours",
        tier: Matrix, counting: NodeTest, needs: &[Package, Programs, BROWSERS],
        affected_by: &[RUST, &["tests/www", "www", "xtask/js"]],
        commands: &["{node-test} --test-concurrency=2 {tests:tests/www!shell,offline,stampede}"],
    },
    Step {
        name: "js-release", about: "the files of `npm test` that have no seeds, on the release",
        tier: Matrix, counting: NodeTest, needs: &[Package],
        affected_by: &[JS_TESTS],
        commands: &["{node-test} --test-concurrency=3 {plain-tests:tests/js}"],
    },
    Step {
        name: "node-threads", about: "tests of `node` once more, with three threads",
        tier: Matrix, counting: NodeTest, needs: &[Package, Programs, ENGINES, BROWSERS],
        affected_by: &[RUST, &["tests/node"]],
        commands: &[
            "TIDECACHE_THREADS=3 {node-test} --test-force-exit --test-concurrency=3 \
             tests/node/clients.test.mjs tests/node/cluster.test.mjs \
             tests/node/http.test.mjs tests/node/process.test.mjs tests/node/scan.test.mjs",
        ],
    },
    Step {
        name: "pgbouncer", about: "the engine for PostgreSQL behind PgBouncer in transaction mode",
        tier: Matrix, counting: NodeTest,
        needs: &[Package, Programs, ENGINES, Wait::Setup(Prerequisite::PgBouncer)],
        affected_by: &[&["tests/engines"]],
        commands: &["{node-test} {tests:tests/engines/sql/pgbouncer}"],
    },
    Step {
        name: "haproxy", about: "a cluster behind HAProxy, which answers 503 for a dead node",
        tier: Matrix, counting: NodeTest,
        needs: &[Package, Programs, Wait::Setup(Prerequisite::Haproxy)],
        affected_by: &[&["tests/node"]],
        commands: &["{node-test} {tests:tests/node/haproxy}"],
    },
    Step {
        name: "alerts", about: "promtool on the manual's alerts and query, with real scrapes",
        tier: Matrix, counting: NodeTest,
        needs: &[Package, Programs, Wait::Setup(Prerequisite::Promtool)],
        affected_by: &[&["tests/node", "docs/nodes/production.md"]],
        commands: &["{node-test} {tests:tests/node/alerts}"],
    },
    Step {
        name: "examples-more", about: "the demo on the release; the engines' examples with --once",
        tier: Matrix, counting: ExitCode, needs: &[Package, Programs, ENGINES],
        affected_by: &[RUST, &["examples"]],
        commands: &[
            "node examples/demo.mjs",
            "node examples/nats/main.mjs --once",
            "node examples/valkey-cluster/main.mjs --once",
        ],
    },
    Step {
        name: "clippy-features", about: "clippy is silent about all targets with all features",
        tier: Matrix, counting: ExitCode, needs: &[Programs, Cargo],
        affected_by: &[RUST, &["*.rs"]],
        commands: &["{linted} cargo build --quiet {programs} --all-targets"],
    },
    Step {
        name: "searches-more", about: "the other random tests of Rust with all seeds",
        tier: Matrix, counting: Libtest, needs: &[Cargo],
        affected_by: &[RUST, &["*.rs", "tests/golden", "docs/from-moka.md"]],
        commands: &[
            "{optimised-test} --test cluster --test wire --test store --test policies_twins \
             --test http_oracle --test from_moka --test sync_cache --test future_cache",
        ],
    },
    Step {
        name: "wasm-network-more", about: "the Rust client in workers and in Firefox",
        tier: Matrix, counting: Libtest,
        needs: &[Package, Programs, Cargo, RUNNER, TOOLS, BROWSERS],
        // `--changed` must not run it concurrently with `wasm-network`, whose files it uses.
        affected_by: &[],
        commands: &[
            "WASM_BINDGEN_USE_DEDICATED_WORKER=1 {chromium} {network}",
            "WASM_BINDGEN_USE_SERVICE_WORKER=1 {chromium} {network} -- --skip nodes_in_workers",
            "WASM_BINDGEN_USE_BROWSER=1 {firefox} {network}",
        ],
    },
    Step {
        name: "sim-wasm", about: "the simulator's traces in WebAssembly are the native ones",
        tier: Matrix, counting: Libtest, needs: &[Cargo, RUNNER],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &["{test-wasm} --test sim_traces"],
    },
    Step {
        name: "wasm-chrome-service-worker", about: "tests/wasm.rs in a Chromium service worker",
        tier: Matrix, counting: Libtest, needs: &[Cargo, RUNNER, BROWSERS],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &["WASM_BINDGEN_USE_SERVICE_WORKER=1 {chromium} {test-wasm} --test wasm"],
    },
    Step {
        name: "wasm-firefox-page", about: "all of `wasm-pack test`, in a Firefox page",
        tier: Matrix, counting: Libtest, needs: &[Cargo, RUNNER, TOOLS, BROWSERS],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &[
            "{linted} wasm-pack test --headless --firefox --geckodriver {GECKODRIVER} \
             {runner-by-name}",
        ],
    },
    Step {
        name: "wasm-node", about: "tests/wasm.rs in Node",
        tier: Matrix, counting: Libtest, needs: &[Cargo, RUNNER],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &["{test-wasm} --test wasm"],
    },
    Step {
        name: "wasm-chrome-worker", about: "tests/wasm.rs in a Chromium worker",
        tier: Matrix, counting: Libtest, needs: &[Cargo, RUNNER, BROWSERS],
        affected_by: &[RUST, &["*.rs", "tests/golden"]],
        commands: &["WASM_BINDGEN_USE_DEDICATED_WORKER=1 {chromium} {test-wasm} --test wasm"],
    },
    Step {
        name: "rust-examples", about: "the page in Rust, in Chromium and Firefox; clippy",
        tier: Matrix, counting: Libtest, needs: &[Cargo, RUNNER, TOOLS, BROWSERS],
        affected_by: &[RUST, &["examples"]],
        commands: &[
            "{chromium} {test-pages}",
            "{firefox} {test-pages}",
        ],
    },
    Step {
        name: "client-size", about: "a page with the Rust client is within its limit",
        tier: Matrix, counting: ExitCode, needs: &[Cargo, RUNNER, NPM],
        affected_by: &[RUST, &["xtask/client-size"]],
        commands: &[
            "cargo build --quiet --package tidecache-client-size --profile page {wasm}",
            "node xtask/client-size/measure.mjs",
        ],
    },
    Step {
        name: "features", about: "each engine compiles without the other, and without the server",
        tier: Matrix, counting: ExitCode, needs: &[Cargo],
        affected_by: &[RUST],
        commands: &[
            "cargo clippy --quiet --lib --features redis -- -D warnings",
            "cargo clippy --quiet --lib --features nats -- -D warnings",
        ],
    },
    Step {
        name: "systems", about: "xtask and the crate type-check for Windows and macOS",
        tier: Matrix, counting: ExitCode, needs: &[Cargo],
        affected_by: &[RUST, &["*.rs"]],
        commands: &[
            "rustup target add x86_64-pc-windows-msvc aarch64-apple-darwin",
            // `--config` replaces ring's build script, which needs the target system's C compiler.
            "cargo clippy --quiet -p tidecache -p xtask --target x86_64-pc-windows-msvc \
             --config target.x86_64-pc-windows-msvc.ring_core_0_17_14_.rustc-link-lib=[] \
             --features redis,nats --lib --bins --tests --examples -- -D warnings",
            "cargo clippy --quiet -p tidecache -p xtask --target aarch64-apple-darwin \
             --config target.aarch64-apple-darwin.ring_core_0_17_14_.rustc-link-lib=[] \
             --features redis,nats,node -- -D warnings",
        ],
    },
    Step {
        name: "git-features", about: "from git: the package, the server, the crate's features",
        tier: Matrix, counting: NodeTest, needs: &[Package, Programs],
        affected_by: &[RUST, &["tests/package", "README.md", "docs/start.md"]],
        commands: &["{node-test} {tests:tests/package/git-}"],
    },
    Step {
        name: "installs", about: "the README's install by pnpm, Yarn and Bun, without Rust",
        tier: Matrix, counting: NodeTest, needs: &[NPM],
        affected_by: &[INSTALL, &["tests/package/install-others.test.mjs", "tests/package/lib"]],
        commands: &["{node-test} {tests:tests/package/install-others}"],
    },
    Step {
        name: "yarn", about: "`file` and `directory` under Yarn's Plug'n'Play",
        tier: Matrix, counting: NodeTest, needs: &[Package],
        affected_by: &[&["tests/package/install-yarn.test.mjs"]],
        commands: &["{node-test} {tests:tests/package/install-yarn}"],
    },
    Step {
        name: "overflows", about: "a stack overflow breaks no cache, in each runtime and browser",
        tier: Matrix, counting: NodeTest, needs: &[Package, BROWSERS],
        affected_by: &[&["*overflows.soak.mjs"]],
        commands: &["{node-test} tests/package/overflows.soak.mjs tests/webkit/overflows.soak.mjs"],
    },
    Step {
        name: "machines", about: "the README's commands in a new clone, as on other machines",
        tier: Matrix, counting: NodeTest, needs: &[Package],
        affected_by: &[&["tests/soak/machines.test.mjs", "xtask/src", "xtask/js/serve.mjs"]],
        commands: &["{node-test} {tests:tests/soak/machines}"],
    },
    Step {
        name: "workflows", about: "actionlint is silent about the workflows of GitHub",
        tier: Matrix, counting: ExitCode, needs: &[Wait::Setup(Prerequisite::Actionlint)],
        affected_by: &[&[".github"]],
        commands: &["actionlint"],
    },
    Step {
        name: "offline-sites", about: "outages and a deployment with the newest of six frameworks",
        tier: Matrix, counting: NodeTest, needs: &[Package, BROWSERS],
        affected_by: &[],
        commands: &["{node-test} {tests:tests/frameworks/newest}"],
    },
    Step {
        name: "route-recipes", about: "cached routes in the newest of four server frameworks",
        tier: Matrix, counting: NodeTest, needs: &[Package],
        affected_by: &[&["tests/frameworks/routes.test.mjs", "tests/frameworks/lib/shops.mjs"]],
        commands: &["{node-test} {tests:tests/frameworks/routes}"],
    },
    Step {
        name: "leptos", about: "the guide's Leptos app, built by Trunk: outages and a deployment",
        tier: Matrix, counting: NodeTest,
        needs: &[Package, Cargo, RUNNER, BROWSERS, Wait::Setup(Prerequisite::Trunk)],
        affected_by: &[
            &["tests/frameworks/leptos", "tests/frameworks/leptos.test.mjs", "docs/rust.md"],
        ],
        commands: &[
            // Naming the target in the command makes xtask install it.
            "CARGO_BUILD_TARGET=wasm32-unknown-unknown {node-test} {tests:tests/frameworks/leptos}",
        ],
    },
    Step {
        name: "next-webpack", about: "the Next.js app of `adapters`, built by webpack",
        tier: Matrix, counting: NodeTest, needs: &[Package, ENGINES, FRAMEWORKS],
        // `--changed` must not run it concurrently with `adapters`, whose folder it uses.
        affected_by: &[],
        commands: &["{node-test} {tests:tests/adapters/stores/next-webpack}"],
    },
    Step {
        name: "next-bundles", about: "a page and a route of Next.js share a cache on globalThis",
        tier: Matrix, counting: NodeTest, needs: &[Package, FRAMEWORKS],
        affected_by: &[&["tests/adapters/stores/next-bundles.test.mjs"]],
        commands: &["{node-test} {tests:tests/adapters/stores/next-bundles}"],
    },
];

/// The step that builds the prerequisite [`Programs`].
pub(super) static PROGRAMS: Step = Step {
    name: "native programs",
    about: "the server, the examples and the checker of histories, compiled by clippy",
    tier: Wide,
    counting: ExitCode,
    needs: &[],
    affected_by: &[],
    commands: &["{linted} cargo build --quiet {programs} --bins --examples --test history"],
};

/// Placeholders that several steps share. An expansion may use placeholders from later in the list.
pub(super) const SHORTHANDS: &[(&str, &str)] = &[
    ("{node-test}", "node --test --test-reporter=spec"),
    // Optimises only our crate, so the dependencies that `cargo test` has built are reused.
    (
        "{optimised-test}",
        "cargo test --quiet --no-fail-fast --config profile.test.package.tidecache.opt-level=1",
    ),
    ("{test-wasm}", "{runner} cargo test {wasm}"),
    (
        "{network}",
        "{runner} node tests/wasm_network/servers.mjs cargo test {wasm} --test wasm_network",
    ),
    (
        "{test-pages}",
        "WASM_BINDGEN_TEST_WEBDRIVER_JSON=../../webdriver.json {runner} cargo test {pages}",
    ),
    ("{runner}", "CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_RUNNER=wasm-bindgen-test-runner {linted}"),
    // wasm-pack passes cargo the runner's full path, which cargo would split at a space.
    (
        "{runner-by-name}",
        ". --config=target.wasm32-unknown-unknown.runner='wasm-bindgen-test-runner'",
    ),
    ("{chromium}", "CHROMEDRIVER={CHROMEDRIVER}"),
    ("{firefox}", "GECKODRIVER={GECKODRIVER}"),
    // Uses clippy as the compiler, because `cargo clippy` would check all dependencies again.
    ("{linted}", "RUSTC_WORKSPACE_WRAPPER=clippy-driver CLIPPY_ARGS=-Dwarnings"),
    // Each set of packages and features recompiles the dependencies, so there are only a few sets.
    (
        "{programs}",
        "-p tidecache -p xtask -p tidecache-axum -p tidecache-board \
         --features xtask/replay,node,client,redis,nats",
    ),
    ("{pages}", "-p tidecache-page -p tidecache-board {wasm}"),
    ("{wasm}", "--target wasm32-unknown-unknown"),
];
