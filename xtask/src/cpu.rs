//! Measures the CPU time of programs, which depends far less on machine load than elapsed time.
//!
//! It is read from Linux's `/proc`, and is unknown elsewhere. A program's time includes the
//! children that it has waited for, so a process that outlives its parent is not counted.

use std::fs;
use std::process::{Child, ExitStatus};

/// The exit status and CPU time of a finished program.
pub(crate) struct Ended {
    pub(crate) status: ExitStatus,
    pub(crate) cpu_seconds: Option<f64>,
}

/// Returns the result of `child`, or `None` while it is still running.
pub(crate) fn try_wait(child: &mut Child) -> Option<Ended> {
    // Waiting removes the entry in `/proc`, so read it first.
    let record = Record::of(&child.id().to_string());
    if record.as_ref().is_some_and(|record| !record.has_ended) {
        return None;
    }
    let status = child.try_wait().ok()??;
    Some(Ended { status, cpu_seconds: record.map(|record| record.cpu_seconds) })
}

/// Returns the CPU time of xtask and its finished child processes.
pub(crate) fn own_seconds() -> Option<f64> {
    Record::of("self").map(|record| record.cpu_seconds)
}

/// The fields of `/proc/PID/stat` that xtask uses.
#[derive(Debug, PartialEq)]
struct Record {
    has_ended: bool,
    cpu_seconds: f64,
}

impl Record {
    fn of(pid: &str) -> Option<Self> {
        Self::parse(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
    }

    fn parse(line: &str) -> Option<Self> {
        // The name before the last parenthesis may hold spaces.
        let fields: Vec<&str> = line.rsplit_once(") ")?.1.split(' ').collect();
        // utime, stime, cutime and cstime, in hundredths of a second.
        let times = fields.get(11..15)?.iter().map(|field| field.parse::<f64>().ok());
        Some(Self { has_ended: fields[0] == "Z", cpu_seconds: times.sum::<Option<f64>>()? / 100.0 })
    }
}

#[test]
fn cpu_time_includes_the_children_that_a_program_has_waited_for() {
    let line = "7 (a) b) Z 1 7 7 0 -1 4194560 90 80 0 0 100 20 300 5 20 0 1 0";
    assert_eq!(Record::parse(line), Some(Record { has_ended: true, cpu_seconds: 4.25 }));
    assert_eq!(Record::parse("7 (a) S 1"), None);
}
