//! Waits for a program, and kills it if it hangs.
//!
//! There is no wall-clock limit, because work only takes longer on a busy machine. A program counts
//! as hanging if for minutes it has printed nothing and none of xtask's child processes has used
//! the CPU. All of them count, because one may wait for cargo's lock while another compiles. An
//! endless loop is detected by its CPU time, which does not depend on the machine's load.

use std::fs;
use std::path::Path;
use std::process::{self, Child, Command};
use std::thread;
use std::time::{Duration, Instant};

use crate::cpu::{self, Ended};

/// How long a program may go without output or CPU use.
pub(crate) const PATIENCE: Duration = Duration::from_mins(4);

/// The CPU limit of a process: ten times the longest compilation or randomized test.
const MOST_CPU_SECONDS: f64 = 1_200.0;

/// Waits for `child` to exit. If it hangs for `patience`, kills it and its descendants, and returns
/// their command lines as the error.
pub(crate) fn wait(
    child: &mut Child,
    log: &Path,
    patience: Duration,
) -> Result<Ended, Vec<String>> {
    let started = Instant::now();
    let mut next_look = started + patience / 4;
    let mut last: Option<(Activity, Instant)> = None;
    loop {
        if let Some(ended) = cpu::try_wait(child) {
            return Ok(ended);
        }
        thread::sleep(poll_interval(started.elapsed()));
        if Instant::now() < next_look {
            continue;
        }
        next_look = Instant::now() + patience / 4;
        // Without `ps`, hangs cannot be detected, so nothing is killed.
        let Some(all) = processes() else { continue };
        let mut own =
            all.iter().filter(|one| one.pid == child.id()).chain(descendants(&all, child.id()));
        if own.any(|process| process.cpu_seconds > MOST_CPU_SECONDS) {
            return Err(kill(child, &all));
        }
        let now = Activity::of(log, &descendants(&all, process::id()));
        match &last {
            Some((before, since)) if now.is_idle_since(before) => {
                if since.elapsed() >= patience {
                    return Err(kill(child, &all));
                }
            }
            _ => last = Some((now, Instant::now())),
        }
    }
}

/// Returns how long to sleep before asking again whether a program has ended. The interval grows
/// with the program's age, since polling every 10 ms takes over 1 % of a core for each program.
fn poll_interval(age: Duration) -> Duration {
    (age / 50).clamp(Duration::from_millis(10), Duration::from_millis(250))
}

/// A snapshot of the signs of progress: output, process ids and CPU time.
struct Activity {
    printed_bytes: u64,
    pids: Vec<u32>,
    cpu_seconds: f64,
}

impl Activity {
    fn of(log: &Path, processes: &[&Process]) -> Self {
        Self {
            printed_bytes: fs::metadata(log).map_or(0, |file| file.len()),
            pids: processes.iter().map(|process| process.pid).collect(),
            cpu_seconds: processes.iter().map(|process| process.cpu_seconds).sum(),
        }
    }

    fn is_idle_since(&self, before: &Self) -> bool {
        // Even idle servers and browsers use a little CPU.
        let has_computed = self.cpu_seconds - before.cpu_seconds > 5.0;
        self.printed_bytes == before.printed_bytes && self.pids == before.pids && !has_computed
    }
}

struct Process {
    pid: u32,
    parent: u32,
    cpu_seconds: f64,
    command: String,
}

impl Process {
    /// Reads a line of `ps`, whose times are `01:02:03` on Linux and `2:03.45` on macOS.
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace();
        let (pid, parent) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        let add = |sum: f64, part: &str| Some(sum * 60.0 + part.parse::<f64>().ok()?);
        let cpu_seconds = words.next()?.split(':').try_fold(0.0, add)?;
        Some(Self { pid, parent, cpu_seconds, command: words.collect::<Vec<_>>().join(" ") })
    }
}

/// Returns the machine's processes, except the `ps` calls that list them.
fn processes() -> Option<Vec<Process>> {
    let columns = ["pid=", "ppid=", "time=", "args="].map(|column| ["-o", column]);
    let listed = Command::new("ps").arg("-A").args(columns.as_flattened()).output().ok()?;
    let text = String::from_utf8_lossy(&listed.stdout);
    let all = text.lines().filter_map(Process::parse);
    listed.status.success().then(|| all.filter(|one| !one.command.starts_with("ps -A")).collect())
}

fn descendants(all: &[Process], pid: u32) -> Vec<&Process> {
    let children = all.iter().filter(|process| process.parent == pid);
    children.flat_map(|child| [vec![child], descendants(all, child.pid)].concat()).collect()
}

/// Kills `child` and its descendants, and returns the command lines of the descendants.
fn kill(child: &mut Child, all: &[Process]) -> Vec<String> {
    let started = descendants(all, child.id());
    let _ = child.kill();
    let _ = child.wait();
    let pids = started.iter().map(|process| process.pid.to_string());
    // This may fail, since some of them have exited with their parent.
    let _ = Command::new("kill").arg("-9").args(pids).output();
    started.iter().map(|process| process.command.chars().take(160).collect()).collect()
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Read as _};
    use std::path::Path;
    use std::process::{Command, Stdio};
    use std::time::Duration;

    use super::{Activity, Process, wait};

    #[test]
    fn program_that_neither_prints_nor_computes_is_killed_with_what_it_has_started() {
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 3600 & echo started; wait"]).stdout(Stdio::piped());
        let mut child = command.spawn().expect("there is a shell");
        let mut output = BufReader::new(child.stdout.take().expect("it is piped"));
        output.read_line(&mut String::new()).expect("it starts");
        let killed = wait(&mut child, Path::new("no log"), Duration::from_millis(100));
        assert_eq!(killed.err().map(|commands| commands.len()), Some(1));
        // The pipe stays open for as long as `sleep` lives.
        assert_eq!(output.read_to_end(&mut Vec::new()).ok(), Some(0));
    }

    #[test]
    fn output_cpu_time_and_new_processes_count_as_activity() {
        let at = |printed_bytes, pid, cpu_seconds| Activity {
            printed_bytes,
            pids: vec![pid],
            cpu_seconds,
        };
        let before = at(10, 7, 100.0);
        assert!(at(10, 7, 101.0).is_idle_since(&before));
        assert!(!at(11, 7, 100.0).is_idle_since(&before));
        assert!(!at(10, 8, 100.0).is_idle_since(&before));
        assert!(!at(10, 7, 110.0).is_idle_since(&before));
    }

    #[test]
    fn ps_times_are_parsed_in_the_linux_and_macos_formats() {
        let seconds = |line| Process::parse(line).map(|process| process.cpu_seconds);
        assert_eq!(seconds("  7   1 01:02:03 rustc --edition 2024"), Some(3723.0));
        assert_eq!(seconds("7 1 2:03.50 rustc"), Some(123.5));
    }
}
