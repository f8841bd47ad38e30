//! Progress output: a line for each finished step, and a status that shows which steps are running
//! and for how long.
//!
//! On a terminal, the status is one line that is redrawn every second. In a log, it is printed
//! occasionally, and less often the longer the command runs.

use std::io::{IsTerminal as _, Write as _, stdout};
use std::panic::resume_unwind;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::failure::Failure;
use crate::project::Project;

/// Runs a step of the set-up or the build, and prints its name, result and duration.
///
/// A lock keeps a step from running twice concurrently in a checkout, even in different processes,
/// because both runs would write the same files.
pub(crate) fn run_step(
    project: &Project,
    name: &str,
    work: impl FnOnce() -> Result<String, Failure>,
) -> Result<(), Failure> {
    let started = Instant::now();
    let outcome = running(name, || project.lock(name).and_then(|_lock| work()));
    let result = outcome.as_deref().unwrap_or("failed");
    say(&format!("{name}: {result} ({:.1} s)", started.elapsed().as_secs_f64()));
    // Print the failure now, since other steps may run for minutes before the command exits.
    outcome.map(drop).inspect_err(|failure| say(&format!("  {failure}")))
}

/// Runs `work` for all `items` in parallel, and returns the first failure once all have ended.
pub(crate) fn in_parallel<T: Sync>(
    items: &[T],
    work: impl Fn(&T) -> Result<(), Failure> + Sync,
) -> Result<(), Failure> {
    thread::scope(|scope| {
        let threads: Vec<_> = items.iter().map(|item| scope.spawn(|| work(item))).collect();
        let ended =
            threads.into_iter().map(|one| one.join().unwrap_or_else(|it| resume_unwind(it)));
        ended.collect::<Vec<_>>().into_iter().collect()
    })
}

/// Runs `work` while the status shows `name`.
pub(crate) fn running<T>(name: &str, work: impl FnOnce() -> T) -> T {
    let entry = (name.to_string(), Instant::now());
    status().running.push(entry.clone());
    let outcome = work();
    let mut status = status();
    status.running.retain(|other| *other != entry);
    status.erase();
    outcome
}

/// Prints a line above the status.
pub(crate) fn say(line: &str) {
    status().print(line);
}

struct Status {
    running: Vec<(String, Instant)>,
    printed: Instant,
    is_drawn: bool,
}

impl Status {
    fn print(&mut self, line: &str) {
        self.erase();
        println!("{line}");
        self.printed = Instant::now();
    }

    fn erase(&mut self) {
        if std::mem::take(&mut self.is_drawn) {
            print!("\r\u{1b}[K");
            let _ = stdout().flush();
        }
    }

    /// Shows the running steps, if an update is due.
    fn show(&mut self, started: Instant) {
        if self.running.is_empty() {
            return;
        }
        let describe =
            |(name, since): &(String, Instant)| format!("{name} {} s", since.elapsed().as_secs());
        let parts: Vec<String> = self.running.iter().map(describe).collect();
        let line = format!("  running: {}", parts.join(", "));
        // The classic Windows console would print the escape sequences literally.
        if cfg!(unix) && stdout().is_terminal() {
            // Turn off line wrapping, so that the status stays one line on a narrow terminal.
            print!("\r\u{1b}[K\u{1b}[?7l{line}\u{1b}[?7h");
            let _ = stdout().flush();
            self.is_drawn = true;
        } else if self.printed.elapsed() >= (started.elapsed() / 3).clamp(LEAST_GAP, MOST_GAP) {
            self.print(&line);
        }
    }
}

/// Returns the status; the first call starts the thread that shows it.
fn status() -> MutexGuard<'static, Status> {
    static STATUS: LazyLock<Mutex<Status>> = LazyLock::new(|| {
        let started = Instant::now();
        thread::spawn(move || {
            loop {
                thread::sleep(Duration::from_secs(1));
                status().show(started);
            }
        });
        Mutex::new(Status { running: Vec::new(), printed: started, is_drawn: false })
    });
    STATUS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The shortest and the longest silence in a log before the status is printed.
const LEAST_GAP: Duration = Duration::from_secs(10);
const MOST_GAP: Duration = Duration::from_mins(1);
