//! Which step runs when: what waits runs beside what computes.
//!
//! Steps start in the order given, as many at once as there are cores: with more of them none ends
//! sooner, and tests that wait for real time suffer. At most one of them has cargo compile: a
//! second would only wait for the first one's lock.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use super::step::{Cargo, Step};

/// What happens in a run.
pub(super) enum Event<'a, R> {
    /// A step begins.
    Started(&'static Step),
    /// A step has ended, and came to this.
    Ended(R),
    /// Nothing has happened for a minute; these run.
    Running(&'a [&'static Step]),
}

/// Runs `work` for each of `steps` on a machine of `cores` cores, and tells `listener` what
/// happens, in the calling thread.
pub(super) fn run<R: Send>(
    steps: &[&'static Step],
    cores: usize,
    work: impl Fn(&'static Step) -> R + Sync,
    mut listener: impl FnMut(Event<'_, R>),
) {
    let mut waiting = steps.to_vec();
    let mut running: Vec<&'static Step> = Vec::new();
    let (sender, ended) = channel();
    thread::scope(|scope| {
        while !(waiting.is_empty() && running.is_empty()) {
            while let Some(at) = next(&waiting, &running, cores) {
                let step = waiting.remove(at);
                running.push(step);
                listener(Event::Started(step));
                let (sender, work) = (sender.clone(), &work);
                scope.spawn(move || {
                    let outcome = catch_unwind(AssertUnwindSafe(|| work(step)));
                    // Nobody listens any more if another step has panicked.
                    let _ = sender.send((step.name, outcome));
                });
            }
            match ended.recv_timeout(SIGN_OF_LIFE) {
                Ok((name, outcome)) => {
                    let at = running.iter().position(|step| step.name == name);
                    running.remove(at.expect("a step ends once, after its start"));
                    listener(Event::Ended(outcome.unwrap_or_else(|panic| resume_unwind(panic))));
                }
                Err(_) => listener(Event::Running(&running)),
            }
        }
    });
}

/// Returns the place of the step to start now, if there is room for one.
fn next(waiting: &[&'static Step], running: &[&'static Step], cores: usize) -> Option<usize> {
    if running.len() >= cores {
        return None;
    }
    let compiles = |step: &&'static Step| step.cargo == Cargo::Compiles;
    let is_compiled = running.iter().any(compiles);
    waiting.iter().position(|step| !(is_compiled && compiles(step)))
}

const SIGN_OF_LIFE: Duration = Duration::from_mins(1);

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::super::count::Counting;
    use super::{Cargo, Event, Step, next, run};

    const fn step(name: &'static str, cargo: Cargo) -> Step {
        Step { name, about: "", counting: Counting::ExitCode, cargo, from: &[], commands: &[] }
    }

    static ONE: Step = step("one", Cargo::Compiles);
    static OTHER: Step = step("other", Cargo::Compiles);
    static LAST: Step = step("last", Cargo::Unused);

    #[test]
    fn as_many_steps_run_as_there_are_cores_and_one_compiles() {
        assert_eq!(next(&[&ONE, &LAST], &[], 1), Some(0));
        assert_eq!(next(&[&LAST], &[&ONE], 1), None);
        assert_eq!(next(&[&OTHER, &LAST], &[&ONE], 2), Some(1));
        assert_eq!(next(&[&OTHER], &[&ONE], 2), None);
    }

    #[test]
    fn each_step_runs_once_and_is_told_of() {
        let ran = Mutex::new(Vec::new());
        let mut told = Vec::new();
        let work = |step: &'static Step| {
            ran.lock().expect("no panic").push(step.name);
            step.name
        };
        run(&[&ONE, &OTHER, &LAST], 2, work, |event| {
            if let Event::Ended(name) = event {
                told.push(name);
            }
        });
        let mut ran = ran.into_inner().expect("no panic");
        for names in [&mut ran, &mut told] {
            names.sort_unstable();
            assert_eq!(*names, ["last", "one", "other"]);
        }
    }
}
