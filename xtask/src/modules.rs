//! The WebAssembly modules that the package is made of, and how each is compiled.

use crate::levels::{FAST, FLATTENED, LEAST, LESS_INLINING, LOWERED, SMALL};

/// One WebAssembly module: a part of the crate with glue of its own.
pub(crate) struct Module {
    /// Its folder below `target/wasm` and the name of its files.
    pub(crate) name: &'static str,
    /// The features of the crate that it is built with.
    pub(crate) feature: &'static str,
    /// How rustc optimises, as Cargo.toml writes it.
    pub(crate) opt_level: &'static str,
    /// How wasm-opt optimises.
    pub(crate) level: &'static [&'static str],
    /// What rustc is told beside the profile.
    pub(crate) flags: &'static str,
    /// What follows.
    pub(crate) way: Way,
}

/// How a module goes from the compiler to its entry.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Way {
    /// With glue, as it is.
    Plain,
    /// With glue, packed.
    Packed,
    /// Without glue: numbers go in and out.
    Bare,
    /// As JavaScript, in the glue.
    Script,
}

/// Every module, in the order in which they are built.
pub(crate) const MODULES: &[Module] = &[
    // All seven policies: a byte more than 15,000 after gzip would be a goal missed.
    Module {
        name: "core",
        feature: "js-core,bare",
        opt_level: "\"s\"",
        level: LEAST,
        flags: LESS_INLINING,
        way: Way::Plain,
    },
    // All of an operation but the coding of strings happens here: speed before size.
    Module {
        name: "bytes",
        feature: "js-bytes,bare",
        opt_level: "3",
        level: FAST,
        flags: "",
        way: Way::Plain,
    },
    // Every page with a service worker downloads it: size before speed.
    Module {
        name: "http",
        feature: "js-http,bare",
        opt_level: "\"z\"",
        level: LEAST,
        flags: LESS_INLINING,
        way: Way::Plain,
    },
    Module {
        name: "slots",
        feature: "js-slots,bare",
        opt_level: "\"z\"",
        level: LEAST,
        flags: LESS_INLINING,
        way: Way::Plain,
    },
    // These two wait for networks: most of the speed for some of the size.
    Module {
        name: "client",
        feature: "js-client,bare",
        opt_level: "\"s\"",
        level: FLATTENED,
        flags: LESS_INLINING,
        way: Way::Packed,
    },
    Module {
        name: "node",
        feature: "js-node,bare",
        opt_level: "\"s\"",
        level: SMALL,
        flags: LESS_INLINING,
        way: Way::Packed,
    },
    // The core again, for runtimes without WebAssembly: what its first version lacks is lowered.
    Module {
        name: "js",
        feature: "js-core,bare",
        opt_level: "\"s\"",
        level: LOWERED,
        flags: "-Ctarget-cpu=mvp",
        way: Way::Script,
    },
    // Unpacks `client` and `node`. They are packed so as to be small, so this has to be.
    Module {
        name: "unpack",
        feature: "js-unpack,bare",
        opt_level: "\"z\"",
        level: FLATTENED,
        flags: "-Cllvm-args=-inline-threshold=10 -Clink-arg=-zstack-size=32768",
        way: Way::Bare,
    },
    // Every entry that carries a module has it.
    Module {
        name: "digits",
        feature: "js-digits,bare",
        opt_level: "\"z\"",
        level: FLATTENED,
        flags: "-Clink-arg=-zstack-size=32768",
        way: Way::Bare,
    },
];
