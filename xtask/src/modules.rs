//! The WebAssembly modules of the package, and how each is compiled. Each is a part of the crate
//! with its own glue code, so that users download only what they import.

/// One WebAssembly module.
pub(crate) struct Module {
    /// Its folder below `target/wasm` and the name of its files.
    pub(crate) name: &'static str,
    /// The crate feature that it is built with, in addition to `bare`.
    pub(crate) feature: &'static str,
    /// The `opt-level` of rustc, in the syntax of Cargo.toml.
    pub(crate) opt_level: &'static str,
    /// Extra flags for rustc.
    pub(crate) flags: &'static str,
    /// The wasm-opt passes for a release.
    pub(crate) passes: &'static [&'static str],
    /// The form in which the package uses it.
    pub(crate) form: Form,
}

/// The form in which an entry uses a module.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// With the glue of wasm-bindgen.
    Glued,
    /// Without glue code. Its functions take and return only numbers.
    Bare,
    /// Translated to JavaScript and embedded in its glue code. Only a release has this form.
    Script,
}

/// Every module.
#[rustfmt::skip] // One module, one row.
pub(crate) const MODULES: &[Module] = &[
    module("core",   "js-core",   "'s'", LESS_INLINING, &[ALONE, SMALL, CONVERGED], Form::Glued),
    // Everything except string encoding runs in this module, so optimise for speed.
    module("bytes",  "js-bytes",  "3",   "",            &["-O3"],            Form::Glued),
    // Every page with a service worker downloads this module, so optimise for size.
    module("http",   "js-http",   "'z'", LESS_INLINING, &[SMALL, CONVERGED], Form::Glued),
    module("slots",  "js-slots",  "'z'", LESS_INLINING, &[SMALL, CONVERGED], Form::Glued),
    // These two mostly wait for the network. `s` keeps most of the speed and saves some size.
    module("client", "js-client", "'s'", LESS_INLINING, &[SMALL, FLATTENED], Form::Glued),
    module("node",   "js-node",   "'s'", LESS_INLINING, &[SMALL],            Form::Glued),
    // Decodes the other modules, which the entries embed as text.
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

/// Inlines less than plain `-Oz`, which makes the gzipped module smaller.
const SMALL: &str =
    "-Oz --always-inline-max-function-size=6 --one-caller-inline-max-function-size=20 --dealign";

/// Removes the core's two imports: one reports a misuse of the glue before a trap, and one fills an
/// unused table. Any import makes V8 start its optimising compiler, which costs 3 MB and 2 ms.
const ALONE: &str = "--remove-exports=__wbindgen_* --remove-imports";

/// Shrinks the small modules further, but makes the large ones larger.
const CONVERGED: &str = "--converge --reorder-functions";

/// Flattens the control flow and optimises again, which shrinks deeply nested code.
const FLATTENED: &str = "--flatten --rereloop -Oz -Oz";

/// Lowers newer instructions. wasm2js supports only the first version of WebAssembly, but the
/// standard library is compiled for a later one.
const LOWERED: &str =
    "--llvm-memory-copy-fill-lowering --signext-lowering --llvm-nontrapping-fptoint-lowering";

/// The wasm-opt flags for every module. Rust keeps no data in the first kilobyte of memory, where
/// the stack ends. The features are the ones that rustc uses for this target, which a stripped
/// module no longer declares.
pub(crate) const WASM_OPT: &str = "--low-memory-unused --enable-bulk-memory \
    --enable-bulk-memory-opt --enable-multivalue --enable-mutable-globals \
    --enable-nontrapping-float-to-int --enable-reference-types --enable-sign-ext \
    --strip-target-features";
