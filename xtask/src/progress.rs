//! What a person sees while a command works: a line for each part that has ended, and in between
//! which parts run and for how long.
//!
//! On a terminal that status is one line, drawn again each second. In a log it is a line now and
//! then, less often as the command goes on.

use std::io::{IsTerminal as _, Write as _, stdout};
use std::panic::resume_unwind;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::failure::Failure;
use crate::project::Project;

/// Runs a part of the set-up or the build, and prints its name, its result and its seconds.
///
/// A part runs once at a time in a checkout, also across processes: two would write the same files.
pub(crate) fn run_step(
    project: &Project,
    name: &str,
    work: impl FnOnce() -> Result<String, Failure>,
) -> Result<(), Failure> {
    let started = Instant::now();
    let outcome = running(name, || project.lock(name).and_then(|_lock| work()));
    let result = outcome.as_deref().unwrap_or("failed");
    say(&format!("{name}: {result} ({:.1} s)", started.elapsed().as_secs_f64()));
    // Other parts may go on for minutes before the command ends with this failure.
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

    /// Shows what runs, if it is time to.
    fn show(&mut self, started: Instant) {
        if self.running.is_empty() {
            return;
        }
        let describe =
            |(name, since): &(String, Instant)| format!("{name} {} s", since.elapsed().as_secs());
        let parts: Vec<String> = self.running.iter().map(describe).collect();
        let line = format!("  running: {}", parts.join(", "));
        // The classic console of Windows would print the escape sequences.
        if cfg!(unix) && stdout().is_terminal() {
            // Without wrapping, so that it stays one line however narrow the terminal is.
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

/// How long a log stays silent.
const LEAST_GAP: Duration = Duration::from_secs(10);
const MOST_GAP: Duration = Duration::from_mins(1);
