//! Differential test of `src/http` against the crate `http-cache-semantics` (the oracle), with
//! random headers.
//!
//! Every disagreement must be a named exception that states what the oracle does, what Tidecache
//! does, and which RFC section decides. An exception that is never the sole explanation of a case
//! fails the test too, since it could hide bugs.
//!
//! `SEED=…` repeats a run.
#![cfg(not(target_arch = "wasm32"))]

mod http_oracle {
    pub(crate) mod case;
    pub(crate) mod exceptions;
    pub(crate) mod verdicts;
}
#[path = "../lib/search.rs"]
mod search;

use std::collections::BTreeMap;

use http_oracle::case::{Case, Dice};
use http_oracle::exceptions::EXCEPTIONS;
use http_oracle::verdicts::{ours, theirs};
use search::{amount, chosen_seed};

#[test]
fn every_disagreement_with_the_oracle_is_decided_by_an_rfc() {
    let (seed, cases): (u64, u32) = (chosen_seed().unwrap_or(9111), amount(8_000, 120_000));
    let mut dice = Dice::new(seed);
    let mut explained = BTreeMap::<&str, u32>::new();
    let (mut disagreements, mut storable, mut fresh) = (0, 0, 0);
    for number in 0..cases {
        let case = Case::random(&mut dice);
        let (ours, theirs) = (ours(&case), theirs(&case));
        storable += u32::from(ours.storable);
        fresh += u32::from(ours.is_served);
        if ours == theirs {
            continue;
        }
        disagreements += 1;
        let mut names = EXCEPTIONS.iter().filter(|exception| (exception.applies)(&case));
        let first = names.next();
        if let (Some(exception), None) = (first, names.next()) {
            *explained.entry(exception.name).or_default() += 1;
        }
        assert!(
            first.is_some(),
            "seed {seed}, case {number}: {case:#?}\nours {ours:?}\ntheirs {theirs:?}"
        );
    }
    println!("{cases} cases, {disagreements} disagreements; explained by one name: {explained:#?}");
    // The generator must produce enough storable and fresh cases.
    assert!(storable > cases / 10 && fresh > cases / 50, "{storable} storable, {fresh} fresh");
    assert!(disagreements < cases * 3 / 4, "{disagreements}: the exceptions swallow the test");
    // Some exceptions are rare, so only a long run checks that each one is needed.
    for exception in EXCEPTIONS.iter().take(amount(0, usize::MAX)) {
        assert!(explained.contains_key(exception.name), "{} explains nothing", exception.name);
    }
}

/// In the cases to which no exception applies, both implementations must agree.
#[test]
fn cases_without_a_known_exception_agree_with_the_oracle() {
    let mut dice = Dice::new(5861);
    let mut compared = 0;
    while compared < amount(500, 20_000) {
        let case = Case::random(&mut dice);
        if EXCEPTIONS.iter().any(|exception| (exception.applies)(&case)) {
            continue;
        }
        compared += 1;
        assert_eq!(ours(&case), theirs(&case), "{case:#?}");
    }
}
