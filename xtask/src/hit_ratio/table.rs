//! Prints the results next to the results of other caches, and writes them as JSON.

use tidecache::PolicyKind::{self, Fifo, Lru, Sieve};

use crate::belady;
use crate::json::json_string;
use crate::measure::{Cell, Job, Row, replay};
use crate::reference::Reference;

/// The columns of reference.csv that are printed next to our results.
const OTHERS: [&str; 6] = ["lru", "sieve", "s3-fifo", "caffeine", "best", "opt"];

/// The policies that have no parameters, and so must equal their columns in reference.csv.
const EXACT: [PolicyKind; 3] = [Fifo, Lru, Sieve];

/// Prints the tables and the summary; false if a policy that must equal the reference does not.
pub(crate) fn print(policies: &[PolicyKind], rows: &[&Row<'_>], reference: &Reference) -> bool {
    let names = columns(11, policies.iter().map(|policy| format!("{} ", policy.name())));
    print_hits(&names, rows, reference);
    if rows.iter().any(|row| row.trace.weights.is_some()) {
        println!("\nbytes: per cent of the requests' weight that was hit\n{:<27}{names}", "trace");
    }
    for row in rows.iter().filter(|row| row.trace.weights.is_some()) {
        let ours = row.cells.iter().map(|cell| percent(cell.byte_hit_ratio) + " ");
        println!("{}{}", label(row), columns(11, ours));
    }
    if rows.iter().any(|row| known(reference, row, "best").is_some()) {
        println!();
    }
    for at in 0..policies.len() {
        print_gap(at, rows, reference);
    }
    let unequal = (0..policies.len()).filter(|&at| !print_equality(at, rows, reference));
    unequal.count() == 0
}

fn known(reference: &Reference, row: &Row<'_>, column: &str) -> Option<f64> {
    reference.value(&row.trace.name, row.size, column)
}

/// Returns the hit ratio of one of [`OTHERS`]. LRU and Belady are computed if the file lacks them.
fn other(reference: &Reference, row: &Row<'_>, column: &str) -> Option<f64> {
    let Row { trace, size, .. } = *row;
    known(reference, row, column).or_else(|| {
        let hits = match column {
            "lru" => replay(trace, &Job { size, policy: Lru, seed: 0 }).0,
            "opt" if trace.weights.is_none() => belady::hits(&trace.requests, size),
            _ => return None,
        };
        Some(hits as f64 / trace.requests.len() as f64)
    })
}

/// Whether the cell equals reference.csv to the last digit. `None` if it is not required to.
fn equals(reference: &Reference, row: &Row<'_>, cell: &Cell) -> Option<bool> {
    let wanted = known(reference, row, cell.policy.name())?;
    // The file has six decimals, and an exact half may have been rounded either way.
    EXACT.contains(&cell.policy).then_some((wanted - cell.hit_ratio).abs() < 0.500_001e-6)
}

fn print_hits(names: &str, rows: &[&Row<'_>], reference: &Reference) {
    let values = |column| rows.iter().map(|row| other(reference, row, column)).collect();
    let mut others: Vec<(&str, Vec<_>)> = OTHERS.map(|column| (column, values(column))).into();
    others.retain(|(_, values)| values.iter().any(Option::is_some));
    println!("hits, per cent of the requests; right of the bar what others reach");
    let heads = others.iter().map(|&(column, _)| column.to_string());
    println!("{:<27}{names} |{}", "trace", columns(10, heads));
    for (at, row) in rows.iter().enumerate() {
        let ours = row.cells.iter().map(|cell| {
            let mark = match equals(reference, row, cell) {
                Some(true) => "=",
                Some(false) => "!",
                None => " ",
            };
            percent(Some(cell.hit_ratio)) + mark
        });
        let theirs = others.iter().map(|(_, values)| percent(values[at]));
        println!("{}{} |{}", label(row), columns(11, ours), columns(10, theirs));
    }
    let mean = |sum: Option<f64>| percent(sum.map(|sum| sum / rows.len() as f64));
    let ours = (0..rows[0].cells.len())
        .map(|at| mean(Some(rows.iter().map(|row| row.cells[at].hit_ratio).sum())) + " ");
    let theirs = others.iter().map(|(_, values)| mean(values.iter().copied().sum()));
    println!("mean of {:<19}{} |{}", rows.len(), columns(11, ours), columns(10, theirs));
}

/// Prints how near the policy in column `at` is to the best of the others.
fn print_gap(at: usize, rows: &[&Row<'_>], reference: &Reference) {
    let gap = |row| Some(100.0 * (known(reference, row, "best")? - row.cells[at].hit_ratio));
    let gaps: Vec<_> = rows.iter().filter_map(|&row| Some((gap(row)?, row))).collect();
    let Some((worst, row)) = gaps.iter().max_by(|one, two| one.0.total_cmp(&two.0)) else { return };
    let near = gaps.iter().filter(|(gap, _)| *gap <= 0.5).count();
    println!(
        "{:<10} within 0.5 points of the best in {near} of {} cells ({:.0} %), at worst \
         {worst:.2} below it ({} {})",
        row.cells[at].policy.name(),
        gaps.len(),
        100.0 * near as f64 / gaps.len() as f64,
        row.trace.name,
        row.size,
    );
}

/// Prints and returns whether the policy in column `at` equals the reference wherever it must.
fn print_equality(at: usize, rows: &[&Row<'_>], reference: &Reference) -> bool {
    let compare = |row: &Row<'_>| equals(reference, row, &row.cells[at]);
    let count = rows.iter().filter_map(|row| compare(row)).count();
    let different = rows.iter().filter(|row| compare(row) == Some(false));
    let different: Vec<_> =
        different.map(|row| format!("{} {}", row.trace.name, row.size)).collect();
    let name = rows[0].cells[at].policy.name();
    if !different.is_empty() {
        println!("{name:<10} DIFFERS from reference.csv in {}", different.join(", "));
    } else if count > 0 {
        println!("{name:<10} equals reference.csv in all {count} cells, to the last digit (=)");
    }
    different.is_empty()
}

fn columns(width: usize, texts: impl Iterator<Item = String>) -> String {
    texts.map(|text| format!("{text:>width$}")).collect::<Vec<_>>().concat()
}

fn label(row: &Row<'_>) -> String {
    format!("{:<18}{:>9}", row.trace.name, row.size)
}

fn percent(ratio: Option<f64>) -> String {
    ratio.map_or("-".to_string(), |ratio| format!("{:.2}", 100.0 * ratio))
}

/// Returns all cells of the table: `{"cells":[{"trace","size","policy","hitRatio","requests"}]}`,
/// each with `byteHitRatio` where the trace has weights.
pub(crate) fn json(rows: &[&Row<'_>]) -> String {
    let mut lines = Vec::new();
    for Row { trace, size, cells, .. } in rows {
        let (name, requests) = (json_string(&trace.name), trace.requests.len());
        for Cell { policy, hit_ratio, byte_hit_ratio } in cells {
            let bytes = byte_hit_ratio.map(|ratio| format!(",\"byteHitRatio\":{ratio}"));
            let (policy, bytes) = (policy.name(), bytes.unwrap_or_default());
            lines.push(format!(
                "{{\"trace\":{name},\"size\":{size},\"policy\":\"{policy}\",\
                 \"hitRatio\":{hit_ratio},\"requests\":{requests}{bytes}}}"
            ));
        }
    }
    format!("{{\"cells\":[\n{}\n]}}\n", lines.join(",\n"))
}
