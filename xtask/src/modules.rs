//! The WebAssembly modules that the package is made of, and how each is compiled. Each is a part of
//! the crate with glue of its own, so that nobody downloads what they do not import.

/// One WebAssembly module.
pub(crate) struct Module {
    /// Its folder below `target/wasm` and the name of its files.
    pub(crate) name: &'static str,
    /// The feature of the crate that it is built with, beside `bare`.
    pub(crate) feature: &'static str,
    /// How rustc optimises, as Cargo.toml writes it.
    pub(crate) opt_level: &'static str,
    /// What else rustc is told.
    pub(crate) flags: &'static str,
    /// How wasm-opt optimises it for a release.
    pub(crate) passes: &'static [&'static str],
    /// What it becomes.
    pub(crate) form: Form,
}

/// The form in which an entry uses a module.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// With the glue of wasm-bindgen.
    Glued,
    /// Without glue: numbers go in and out.
    Bare,
    /// Translated to JavaScript, inside its glue; only a release has it.
    Script,
}

/// Every module.
#[rustfmt::skip] // One module, one row.
pub(crate) const MODULES: &[Module] = &[
    module("core",   "js-core",   "'s'", LESS_INLINING, &[ALONE, SMALL, CONVERGED], Form::Glued),
    // All of an operation but the coding of strings happens here: speed before size.
    module("bytes",  "js-bytes",  "3",   "",            &["-O3"],            Form::Glued),
    // Every page with a service worker downloads it: size before speed.
    module("http",   "js-http",   "'z'", LESS_INLINING, &[SMALL, CONVERGED], Form::Glued),
    module("slots",  "js-slots",  "'z'", LESS_INLINING, &[SMALL, CONVERGED], Form::Glued),
    // These two wait for networks: most of the speed for some of the size.
    module("client", "js-client", "'s'", LESS_INLINING, &[SMALL, FLATTENED], Form::Glued),
    module("node",   "js-node",   "'s'", LESS_INLINING, &[SMALL],            Form::Glued),
    // Decodes the text in which entries carry the others.
    module("digits", "js-digits", "'z'", SMALL_STACK,   &[SMALL, FLATTENED], Form::Bare),
    // The core again, for runtimes without WebAssembly.
    module("js",     "js-core",   "'s'", "-Ctarget-cpu=mvp", &[LOWERED, "-O3"], Form::Script),
];

const fn module(
    name: &'static str,
    feature: &'static str,
    opt_level: &'static str,
    flags: &'static str,
    passes: &'static [&'static str],
    form: Form,
) -> Module {
    Module { name, feature, opt_level, flags, passes, form }
}

/// Saves a twentieth of the size of `core.wasm`.
const LESS_INLINING: &str = "-Cllvm-args=-inline-threshold=10";
const SMALL_STACK: &str = "-Clink-arg=-zstack-size=32768";

/// Inlines less than `-Oz` alone, which is what gzip likes.
const SMALL: &str =
    "-Oz --always-inline-max-function-size=6 --one-caller-inline-max-function-size=20 --dealign";

/// Removes the imports. The core has one that reports a misuse of its glue before it traps, and one
/// that fills an unused table. For an import V8 starts its optimising compiler: 3 MB and 2 ms.
const ALONE: &str = "--remove-exports=__wbindgen_* --remove-imports";

/// Makes the small modules smaller still; the large ones grow by it.
const CONVERGED: &str = "--converge --reorder-functions";

/// Flat in between: what was nested by hand folds into less.
const FLATTENED: &str = "--flatten --rereloop -Oz -Oz";

/// wasm2js knows the first version of WebAssembly alone, and the standard library is compiled for a
/// later one.
const LOWERED: &str =
    "--llvm-memory-copy-fill-lowering --signext-lowering --llvm-nontrapping-fptoint-lowering";

/// What wasm-opt is told of every module. Nothing of Rust's lies in the first kilobyte of memory,
/// where the stack ends. The features are those that rustc compiles with for this target; once
/// stripped, a module does not say so itself.
pub(crate) const WASM_OPT: &str = "--low-memory-unused --enable-bulk-memory \
    --enable-bulk-memory-opt --enable-multivalue --enable-mutable-globals \
    --enable-nontrapping-float-to-int --enable-reference-types --enable-sign-ext \
    --strip-target-features";
