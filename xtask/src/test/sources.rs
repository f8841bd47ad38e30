//! Groups of files that steps depend on, for `--changed`. Of the paths of a group the last that
//! fits a file decides: `!` says no, `*` stands for any beginning.

/// The Rust of the crate, and what decides how it compiles.
pub(super) const RUST: &[&str] =
    &["src", "!src/ts", "Cargo.toml", "Cargo.lock", "rust-toolchain.toml"];

/// What the npm package is made from.
pub(super) const PACKAGE: &[&str] = &[
    "src",
    "!src/cluster/engine",
    "!src/node",
    "!src/local/native",
    "!src/local/sync",
    "!src/local/future",
    "!src/cluster/client",
    "!src/bin",
    "Cargo.toml",
    "Cargo.lock",
    "rust-toolchain.toml",
    "pkg.json",
    "package.json",
    "tsconfig.json",
    "packaging/README.md",
    "packaging/cli.mjs",
    "packaging/llms.txt",
    "xtask/js/build.mjs",
    "xtask/js/manifest.mjs",
    "xtask/js/module-text.mjs",
    "xtask/js/plugins.mjs",
    "xtask/js/stack-check.mjs",
    "xtask/js/glue.mjs",
    "xtask/js/without-wasm.mjs",
    "xtask/bindgen",
    "xtask/src/build.rs",
    "xtask/src/modules.rs",
];

/// The tests of `npm test`, and what they import from elsewhere.
pub(super) const JS_TESTS: &[&str] =
    &["tests/js", "tests/golden", "tests/released", "packaging/releases", "examples/demo"];

/// The packages that users install, and the pages that say how.
pub(super) const INSTALL: &[&str] = &["packaging/releases", "README.md", "docs/start.md"];

/// What every step depends on: how steps are run, and the helpers that the tests share.
pub(super) const SHARED: &[&str] = &[
    ".cargo",
    ".ci",
    ".gitattributes",
    ".npmrc",
    "xtask/npm",
    "examples/three-nodes/ports.mjs",
    "tests/lib",
    "webdriver.json",
    "xtask/Cargo.toml",
    "xtask/features",
    "xtask/src/setup",
    "xtask/src/test",
];
