//! Metrics in the text format of Prometheus.

use std::fmt::Write;

use futures::future::join_all;

use crate::cluster::session::Host;
use crate::node::shards::worker::Worker;

/// Returns all metrics.
pub(crate) async fn text(worker: &Worker) -> String {
    let figures = |host: &mut Host| {
        (host.totals(), host.replica_mut().usage().weight, host.replica_mut().evictions())
    };
    let (mut totals, mut weight, mut evictions) = worker.with(figures);
    if let Some(shards) = &worker.shards {
        let calls = shards.other_threads().map(|to| shards.call(to, move |it| it.with(figures)));
        for other in join_all(calls).await.into_iter().flatten() {
            totals.add(other.0);
            (weight, evictions) = (weight + other.1, evictions + other.2);
        }
    }
    let stats = totals.stats;
    let (hits, misses) = match &worker.engine {
        Some(engine) => (engine.hits.get(), engine.misses.get()),
        None => (stats.hits, stats.misses),
    };
    let config = worker.config();
    let rejected = worker.shared.turned_away() + stats.turned_away;
    let mut all = vec![
        ("sockets", "Open connections.", worker.shared.sockets() as u64),
        ("sessions", "Open sessions.", stats.sessions),
        ("entries", "Entries with a value.", totals.held),
        ("gone_keys", "Removed keys whose version is still known.", totals.gone),
        ("max_entries", "Capacity in entries.", u64::from(config.max_entries)),
        ("weight_bytes", "Bytes of the capacity that are in use.", weight),
        ("max_weight_bytes", "Capacity in bytes.", config.max_weight),
        ("epoch", "Number of the cluster's configuration.", config.epoch),
        ("commands_total", "Commands that were answered.", stats.commands),
        ("hits_total", "Reads that found an entry.", hits),
        ("misses_total", "Reads that found none.", misses),
        ("evictions_total", "Values that were dropped for lack of room.", evictions),
        ("sessions_opened_total", "Sessions that were opened.", stats.opened),
        ("turned_away_total", "Connections and sessions beyond the limit.", rejected),
        ("wrong_logins_total", "Logins with a wrong token.", stats.wrong_logins),
        ("pushes_total", "Invalidations that were queued.", stats.pushes),
        ("pushes_skipped_total", "Invalidations dropped for slow clients.", stats.skipped),
    ];
    if let Some(engine) = &worker.engine {
        all.push(("engine_calls_total", "Calls to the engine.", engine.calls.get()));
        all.push(("engine_failures_total", "Calls that have failed.", engine.failures.get()));
    }
    let mut text = String::new();
    for (name, help, value) in all {
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        // Writing to a string cannot fail.
        let _ = writeln!(text, "# HELP tidecache_{name} {help}");
        let _ = writeln!(text, "# TYPE tidecache_{name} {kind}");
        let _ = writeln!(text, "tidecache_{name} {value}");
    }
    text
}
