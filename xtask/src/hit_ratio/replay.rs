//! The program behind `cargo xtask hit-ratio`: replays traces through policies and compares them.
//!
//! ```text
//! options    the command line              trace, generate  requests, read or generated
//! measure    the replays, on every core    belady           the optimal hit ratio
//! reference  hit ratios of other caches    table, curve     the output
//! selection  the traces to replay          json             strings in JSON
//! ```
//!
//! A request is a read, and a miss is followed by an insert of the key. There is no warm-up, so
//! the first requests count too. Policies that hash keys are replayed with several seeds, the
//! others once, and every figure is the mean. The crate and the package give the same hits for the
//! same keys and seed, because `measure.rs` hashes keys as the package does. Under `adaptive` that
//! holds for keys of up to five characters, since the package hashes only part of longer ones.
//!
//! An error is a message for the user, which says what is wrong and what to do.

mod belady;
mod curve;
mod generate;
mod json;
mod measure;
mod options;
mod reference;
mod selection;
mod table;
mod trace;
#[path = "../../../tests/policy/uses.rs"]
mod uses;

use std::path::Path;
use std::process::ExitCode;
use std::{env, fs};

use tidecache::PolicyKind;

use options::{Options, Size};

fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    match run(&arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(message) => {
            eprintln!("hit-ratio: {message}");
            ExitCode::from(2)
        }
    }
}

/// Runs the command. Returns false if a policy that must equal the reference does not.
fn run(arguments: &[String]) -> Result<bool, String> {
    let Some(options) = options::parse(arguments)? else {
        println!("{}", options::USAGE);
        return Ok(true);
    };
    if options.uses {
        return print_uses(&options).map(|()| true);
    }
    let (traces, reference) = selection::load(&options)?;
    let by_trace = traces.iter().map(|trace| measure::rows(&options, trace, &reference));
    let by_trace = by_trace.collect::<Result<Vec<_>, _>>()?;
    let shown: Vec<_> = by_trace.iter().flatten().filter(|row| row.is_in_table).collect();
    let is_equal = table::print(&options.policies, &shown, &reference);
    if let Some(path) = &options.json {
        write(path, &table::json(&shown))?;
    }
    if let Some(path) = &options.curve {
        let panels: Vec<_> = by_trace.iter().map(|rows| curve::Panel::of(rows)).collect();
        let is_svg = path.extension().is_some_and(|ending| ending == "svg");
        write(path, &if is_svg { curve::svg(&panels) } else { curve::csv(&panels) })?;
    }
    Ok(is_equal)
}

/// Prints a table for each size: each workload's hit ratio under each policy and in `sync::Cache`.
fn print_uses(options: &Options) -> Result<(), String> {
    let policies: Vec<_> = options.policies.iter().copied().map(Some).chain([None]).collect();
    let sizes = if options.sizes.is_empty() { &[Size::Entries(2000)] } else { &options.sizes[..] };
    for &size in sizes {
        let Size::Entries(size) = size else {
            return Err("with --uses, pass --sizes in entries, as in --sizes 200,2000".into());
        };
        print!("{:36}", format!("hits in % at {size} entries"));
        for policy in &policies {
            print!("{:>12}", policy.map_or("sync::Cache", PolicyKind::name));
        }
        for one in uses::USES {
            let mean = |&policy: &Option<PolicyKind>| {
                let run = |seed: u32| uses::hit_ratio(one, policy, size, seed.into());
                (0..options.seeds).map(run).sum::<f64>() / f64::from(options.seeds)
            };
            print!("\n{:36}", one.0);
            for ratio in measure::in_parallel(&policies, mean) {
                print!("{ratio:12.1}");
            }
        }
        println!();
    }
    Ok(())
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    let shown = path.display();
    fs::write(path, text)
        .map_err(|error| format!("cannot write {shown}: {error}; is its folder there?"))?;
    println!("written: {shown}");
    Ok(())
}
