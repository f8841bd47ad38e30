//! Runs the simulator of the cluster with many seeds. `sim/history.rs` defines the guarantees G1 to
//! G5 that a failure names.
//!
//! `cargo xtask sim --seeds 10000` runs more seeds, by setting `SEED`, `SEEDS`, `SWARM` and
//! `WITHOUT`. A failure prints the command that replays it.
#![cfg(not(target_arch = "wasm32"))]

#[path = "../lib/search.rs"]
mod search;
#[path = "sim/mod.rs"]
mod sim;
#[path = "sim/traces.rs"]
mod traces;

use std::env;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use search::{amount, longer, seeds};
use sim::cost::{Cost, Load, at_capacity};
use sim::markers::{entries_without_markers, late_invalidation, markers_under_faults};
use sim::mutants::scenario;
use sim::network::MS;
use sim::plan::Dating;
use sim::plan::Plan;
use sim::replace::{closest_races, races_at_an_old_entry};
use sim::run::{Report, run};
use sim::world::World;
use tidecache::PolicyKind;
use tidecache::internals::cluster::{Action, Quorum, ReplicaConfig, Rule, Rules};

#[test]
fn no_seed_of_the_simulation_violates_a_guarantee() {
    let first = number("SEED").unwrap_or(1);
    let usual = if number("SEED").is_some() { 1 } else { amount(3, longer(50, 300)) };
    let seeds = number("SEEDS").unwrap_or(usual);
    let started = Instant::now();
    let (next, virtual_ms) = (AtomicU64::new(first), AtomicU64::new(0));
    let failures = std::sync::Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, |count| count.get().min(8)) {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + seeds {
                        return;
                    }
                    let report = report_of(seed, left_out());
                    virtual_ms.fetch_add(report.virtual_ms, Ordering::Relaxed);
                    if seeds == 1 {
                        println!("seed {seed}: trace {:016x} {:?}", report.trace, report.counts);
                    }
                    if !report.violations.is_empty() {
                        failures.lock().expect("no thread panics").push((seed, report));
                    }
                }
            });
        }
    });
    let failures = failures.into_inner().expect("no thread panics");
    let seconds = started.elapsed().as_secs_f64();
    let virtual_seconds = virtual_ms.into_inner() as f64 / 1_000.0;
    println!(
        "{seeds} seeds in {seconds:.1} s, {:.0} virtual seconds a second, {} with violations",
        virtual_seconds / seconds,
        failures.len()
    );
    for (seed, report) in failures.iter().take(5) {
        print_failure(*seed, report);
    }
    assert!(failures.is_empty(), "{} of {seeds} seeds break a promise", failures.len());
}

/// These seeds have a read that waits through a stall, clock samples during a stall, and a link
/// that stays silent.
#[test]
fn guarantees_hold_for_seeds_that_once_found_faults() {
    for seed in [416, 2738, 3009, 6047, 8532, 9153] {
        assert_eq!(run(Plan::of_seed(seed, Rules::ALL)).violations, [""; 0], "seed {seed}");
    }
}

/// A few frequent faults find defects that a mixture of all faults hides.
#[test]
fn guarantees_hold_in_swarm_simulations() {
    for seed in 1..=amount(3, longer(25, 200)) {
        let mut plan = Plan::of_swarm(seed, Rules::ALL);
        plan.faults.warm_restart_ppm = 0;
        let violations = run(plan).violations;
        assert!(violations.is_empty(), "swarm {seed} without warm restarts: {violations:#?}");
    }
}

/// Checks G4 for all kinds of requests, while the nodes also evict and reject values.
#[test]
fn no_call_fails_while_the_tolerated_number_of_nodes_is_unresponsive() {
    for seed in 1..=amount(3, longer(25, 200)) {
        let violations = run(Plan::of_silence(seed, Rules::ALL)).violations;
        assert!(violations.is_empty(), "seed {seed}: {violations:#?}");
    }
}

/// Each of these seeds has found a defect in the core or in the final checks.
#[test]
fn guarantees_hold_for_swarm_seeds_that_once_failed() {
    for seed in BROKEN_ONCE {
        let violations = run(Plan::of_swarm(seed, Rules::ALL)).violations;
        assert!(violations.is_empty(), "cargo xtask sim --swarm --seed {seed}: {violations:#?}");
    }
}

#[test]
fn a_dead_link_is_replaced_although_an_older_reply_comes_after_its_last_call_has_ended() {
    let quorum = Quorum { replicas: 1, read: 1, write: 1 };
    let mut world = World::settled(Plan::calm(1, 1, quorum, Rules::ALL));
    let clear = || Action::Clear { namespace: Vec::new() };
    world.nodes[0].paused_until = world.now + 2_000 * MS;
    world.request(0, clear());
    world.wire(0, 0).is_dead = (true, false);
    world.request(0, clear());
    world.run_for(2_000 + 3_100);
    assert!(!world.wire(0, 0).loses_requests(), "it is still the dead link");
}

/// Shows that each rule is needed, and that the simulator would notice its absence.
#[test]
fn disabling_any_protocol_rule_causes_a_violation_within_200_seeds() {
    for (name, rule) in Rule::NAMES {
        let fails = |seed| scenario(rule, seed, Rules::without(rule)).into_iter().next();
        let caught = (1..=200).find_map(|seed| Some((seed, fails(seed)?)));
        let (seed, violation) = caught.unwrap_or_else(|| panic!("nobody misses `{name}`"));
        println!("{name}: seed {seed}: {violation}");
    }
}

#[test]
fn the_scenario_for_each_rule_passes_with_all_rules_enabled() {
    for (name, rule) in Rule::NAMES {
        for seed in 1..=amount(1, longer(5, 20)) {
            let violations = scenario(rule, seed, Rules::ALL);
            assert!(violations.is_empty(), "{name}, seed {seed}: {violations:#?}");
        }
    }
}

#[test]
fn replacements_undo_no_later_write_under_random_faults() {
    for seed in seeds(1..=amount(2, longer(50, 2_000))) {
        let violations = run(Plan::of_replacements(seed, Dating::Right)).violations;
        assert_eq!(violations, [""; 0], "SEED={seed}");
    }
}

/// In seed 2365 a late greeting puts the clocks of two clients more than the drift apart.
#[test]
fn replacements_lose_their_races_against_later_writes() {
    for seed in seeds((1..=amount(5, longer(100, 5_000))).chain([2365])) {
        assert_eq!(closest_races(seed, Dating::Right), [""; 0], "SEED={seed}");
        assert_eq!(races_at_an_old_entry(seed, Dating::Right), [""; 0], "SEED={seed}");
    }
}

#[test]
fn every_mistake_in_the_version_of_a_replacement_is_noticed_within_20_seeds() {
    for (dating, expected) in [
        (Dating::FromWrite, "undid a later write"),
        (Dating::NotBackdated, "undid a later write"),
        (Dating::ExpireAsLoad, "undid an expire"),
        (Dating::MarkerAsLoad, "restored a deleted marker"),
    ] {
        let mut violations = (1..=20).flat_map(|seed| closest_races(seed, dating));
        assert!(violations.any(|violation| violation.ends_with(expected)), "{dating:?}");
    }
}

#[test]
fn markers_let_an_entry_survive_wherever_a_plain_key_does_with_one_node_away() {
    for seed in seeds(1..=amount(6, longer(30, 2_000))) {
        assert_eq!(entries_without_markers(seed, true), [""; 0], "SEED={seed}");
    }
    let lost = entries_without_markers(3, false);
    assert!(lost.iter().any(|what| what.contains("has no marker")), "without renewals: {lost:?}");
}

#[test]
fn markers_stay_invalidated_however_late_the_invalidation_arrives() {
    for seed in seeds(1..=amount(40, longer(200, 10_000))) {
        assert_eq!(late_invalidation(seed), [""; 0], "SEED={seed}");
    }
}

#[test]
fn markers_stay_invalidated_under_random_faults() {
    let mut renewed = 0;
    for seed in seeds(1..=amount(4, longer(20, 2_000))) {
        let (violations, count) = markers_under_faults(seed);
        assert_eq!(violations, [""; 0], "SEED={seed}");
        renewed += count;
    }
    println!("{renewed} reads found a renewed marker");
    assert!(renewed > 0 || number("SEED").is_some());
}

/// Measures the default policy of the nodes on five workloads, and LRU on one.
#[test]
fn version_floors_for_evicted_keys_cost_few_hits_and_extra_messages() {
    let policy = ReplicaConfig::default().policy;
    let zipf = [0.7, 0.9, 1.1].map(|exponent| (policy, Load::Zipf(exponent)));
    let others = [(policy, Load::Drift), (policy, Load::Scan), (PolicyKind::Lru, Load::Zipf(0.9))];
    let reads = amount(4_000, longer(12_000, 60_000));
    for case in zipf.into_iter().chain(others).take(amount(1, usize::MAX)) {
        for (down, points) in [(None, 0.3), (Some(2), 0.5)] {
            let Cost { hit_rate, requests, stats } = at_capacity(case, Rules::ALL, reads, down);
            let free = at_capacity(case, Rules::without(Rule::Memory), reads, down);
            let third = stats.widened as f64 / stats.reads as f64;
            let waiting = stats.blocking_repairs as f64 / requests as f64;
            println!(
                "{case:?}, down {down:?}: hits {hit_rate:.4} (without floors {:.4}), third reads \
                 {third:.4}, blocking repairs {waiting:.5}",
                free.hit_rate
            );
            assert!(third <= 0.02, "{case:?}: {third} of the reads ask a third replica");
            assert!(waiting <= 0.002, "{case:?}: {waiting} of the requests wait for a repair");
            let least = free.hit_rate - points / 100.0;
            assert!(hit_rate >= least, "{case:?}: {hit_rate} of {}", free.hit_rate);
        }
    }
}

/// Justifies the default policy. With `LONG_SEARCHES=1`, it prints the data for a table in
/// docs/benchmarks-details.md.
#[test]
fn no_policy_for_popular_keys_causes_fewer_replica_disagreements_than_the_default() {
    use PolicyKind::{Adaptive, Lru, Sieve, WTinyLfu};
    let reads = longer(12_000, 60_000);
    let disagreements = |policy| {
        let run = |down| at_capacity((policy, Load::Zipf(0.9)), Rules::ALL, reads, down);
        let Cost { hit_rate, requests, stats } = run(None);
        let third = stats.widened as f64 / stats.reads as f64;
        let waiting = stats.blocking_repairs as f64 / requests as f64;
        if longer(false, true) {
            let row = [hit_rate, run(Some(2)).hit_rate, third, waiting].map(|share| 100.0 * share);
            println!("{policy:?}: {row:.2?}");
        }
        third + waiting
    };
    let default = disagreements(ReplicaConfig::default().policy);
    for policy in [WTinyLfu, Adaptive, Sieve, Lru].into_iter().take(longer(1, usize::MAX)) {
        assert_eq!(disagreements(policy) > default, policy != Lru, "{policy:?}");
    }
}

/// In seed 3324, a reply to a load's first read can be mistaken for another replica's reply to its
/// second read. In seed 41, a link is replaced seven seconds after the last fault.
const BROKEN_ONCE: [u64; 3] = [41, 1_059, 3_324];

fn print_failure(seed: u64, report: &Report) {
    let without = left_out().map_or_else(String::new, |rule| {
        let name =
            Rule::NAMES.iter().find(|(_, other)| *other == rule).map_or("", |(name, _)| name);
        format!(" --without {name}")
    });
    let swarm = if is_swarm() { " --swarm" } else { "" };
    println!("seed {seed}: cargo xtask sim --seeds 1 --seed {seed}{swarm}{without}");
    println!("    {:?}", plan_of(seed, Rules::ALL));
    for violation in report.violations.iter().take(4) {
        println!("    {violation}");
    }
}

/// Runs a seed. A random plan seldom needs certain rules, so the scenario for a disabled rule runs
/// too.
fn report_of(seed: u64, left_out: Option<Rule>) -> Report {
    let rules = left_out.map_or(Rules::ALL, Rules::without);
    let mut report = run(plan_of(seed, rules));
    if let Some(rule) = left_out.filter(|_| report.violations.is_empty()) {
        report.violations = scenario(rule, seed, rules);
    }
    report
}

/// Returns the plan of a seed; with `--swarm`, its swarm plan.
fn plan_of(seed: u64, rules: Rules) -> Plan {
    if is_swarm() { Plan::of_swarm(seed, rules) } else { Plan::of_seed(seed, rules) }
}

fn is_swarm() -> bool {
    env::var("SWARM").is_ok_and(|swarm| !swarm.is_empty())
}

fn number(name: &str) -> Option<u64> {
    env::var(name).ok()?.parse().ok()
}

fn left_out() -> Option<Rule> {
    let name = env::var("WITHOUT").ok().filter(|name| !name.is_empty())?;
    let rule = Rule::NAMES.iter().find(|(other, _)| *other == name);
    Some(rule.unwrap_or_else(|| panic!("no rule `{name}`")).1)
}
