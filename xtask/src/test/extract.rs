//! Finds the lines about failures in the output of a command. The rest stays in its log.

use std::collections::BTreeSet;

use super::count::{Counting, without_colour};

/// Returns the lines of `text` that name the failed tests and say why, at most [`MOST_LINES`].
pub(super) fn failures(counting: Counting, text: &str) -> Vec<String> {
    let lines: Vec<String> = text.lines().map(without_colour).collect();
    let kept: Vec<&String> = match counting {
        Counting::NodeTest => {
            lines.iter().skip_while(|line| !line.contains("failing tests:")).collect()
        }
        Counting::Libtest => libtest(&lines),
        Counting::Xtask => {
            let failures = lines.iter().skip_while(|line| !line.starts_with("FAILED"));
            failures.take_while(|line| !line.starts_with("all of it took")).collect()
        }
        Counting::ExitCode => Vec::new(),
    };
    if kept.is_empty() {
        // It did not compile, it crashed, or it counts no tests: show its last lines.
        let from = lines.len().saturating_sub(LAST_LINES);
        return lines[from..].to_vec();
    }
    kept.into_iter().take(MOST_LINES).cloned().collect()
}

/// Returns each section from `failures:` to the summary below it, and each summary with ignored
/// tests, which count as failures too.
fn libtest(lines: &[String]) -> Vec<&String> {
    let mut inside = false;
    let mut kept = Vec::new();
    for line in lines {
        inside |= line == "failures:";
        let is_summary = line.starts_with("test result: ");
        let is_hint = line.starts_with("error: test failed, to rerun");
        if inside || is_hint || (is_summary && !line.contains(" 0 ignored")) {
            kept.push(line);
        }
        inside &= !is_summary;
    }
    kept
}

/// Returns the Node test files that `failures` mention, in lines like `test at FILE:1:1`.
pub(super) fn files(failures: &[String]) -> BTreeSet<&str> {
    let places = failures.iter().filter_map(|line| line.strip_prefix("test at "));
    places.filter_map(|place| place.split(':').next()).collect()
}

const MOST_LINES: usize = 120;
const LAST_LINES: usize = 40;

#[cfg(test)]
mod tests {
    use super::{Counting, failures, files};

    #[test]
    fn node_failures_are_taken_from_its_final_list() {
        let text = "✖ one (1 ms)\nℹ fail 1\n\n\u{1b}[31m✖ failing tests:\u{1b}[39m\n\n\
            test at a:1\n✖ one\n";
        let shown = failures(Counting::NodeTest, text);
        assert_eq!(shown, ["✖ failing tests:", "", "test at a:1", "✖ one"]);
        assert_eq!(Vec::from_iter(files(&shown)), ["a"]);
    }

    #[test]
    fn libtest_failures_are_taken_only_from_the_failed_binary() {
        let text = "running 2 tests\nfailures:\n    a::b\ntest result: FAILED. 1 passed\n\
            running 1 test\ntest result: ok. 1 passed; 0 ignored\n";
        let shown = failures(Counting::Libtest, text);
        assert_eq!(shown, ["failures:", "    a::b", "test result: FAILED. 1 passed"]);
    }

    #[test]
    fn summary_with_ignored_tests_is_shown() {
        let text = "test result: ok. 1 passed; 0 ignored\ntest result: ok. 1 passed; 2 ignored\n";
        assert_eq!(failures(Counting::Libtest, text), ["test result: ok. 1 passed; 2 ignored"]);
    }

    #[test]
    fn command_without_named_failures_shows_its_last_lines() {
        let text = (0..50).map(|number| format!("line {number}")).collect::<Vec<_>>().join("\n");
        let shown = failures(Counting::Libtest, &text);
        assert_eq!((shown.len(), shown[0].as_str()), (40, "line 10"));
    }
}
