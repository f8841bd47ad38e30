//! Schedules the test steps.
//!
//! All prerequisites are started immediately. Steps start in the given order as soon as their
//! prerequisites are ready, up to a concurrency limit.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::channel;
use std::thread;

use super::step::{Step, Wait};

/// Calls `bring` once for each prerequisite of `steps`, and `work` for each step, with at most
/// `most` steps at a time. Returns the steps that did not run because `bring` returned false.
pub(super) fn run<'a>(
    steps: &[&'a Step],
    most: usize,
    bring: impl Fn(Wait) -> bool + Sync,
    work: impl Fn(&'a Step) + Sync,
) -> Vec<&'a Step> {
    let mut queue = Queue::new(steps);
    let (sender, events) = channel();
    thread::scope(|scope| {
        let (bring, work) = (&bring, &work);
        let spawn = |job: Job<'a>| {
            let sender = sender.clone();
            scope.spawn(move || {
                let succeeded = catch_unwind(AssertUnwindSafe(|| match job {
                    Job::Bring(wait) => bring(wait),
                    Job::Run(step) => {
                        work(step);
                        true
                    }
                }));
                // The receiver is gone if another job has panicked.
                let _ = sender.send((job, succeeded));
            });
        };
        queue.coming.iter().for_each(|wait| spawn(Job::Bring(*wait)));
        loop {
            while let Some(step) = queue.start_next(most) {
                spawn(Job::Run(step));
            }
            if queue.running.is_empty() && queue.coming.is_empty() {
                return queue.waiting;
            }
            let (job, succeeded) = events.recv().expect("this thread has a sender");
            let succeeded = succeeded.unwrap_or_else(|panic| resume_unwind(panic));
            match job {
                Job::Bring(wait) => queue.brought(wait, succeeded),
                Job::Run(step) => queue.running.retain(|other| other.name != step.name),
            }
        }
    })
}

/// The limit on concurrent cargo steps. One compiles while another runs its tests, and a third
/// would only wait for cargo's lock.
const CARGO_TURNS: usize = 2;

#[derive(Clone, Copy)]
enum Job<'a> {
    Bring(Wait),
    Run(&'a Step),
}

struct Queue<'a> {
    waiting: Vec<&'a Step>,
    running: Vec<&'a Step>,
    coming: Vec<Wait>,
    there: Vec<Wait>,
}

impl<'a> Queue<'a> {
    fn new(steps: &[&'a Step]) -> Self {
        let mut coming = Vec::new();
        for wait in steps.iter().flat_map(|step| step.needs) {
            if *wait != Wait::Cargo && !coming.contains(wait) {
                coming.push(*wait);
            }
        }
        Self { waiting: steps.to_vec(), running: Vec::new(), coming, there: Vec::new() }
    }

    fn brought(&mut self, wait: Wait, succeeded: bool) {
        self.coming.retain(|other| *other != wait);
        self.there.extend(succeeded.then_some(wait));
    }

    /// Returns the next step to start, if one is ready and the limit `most` allows it.
    fn start_next(&mut self, most: usize) -> Option<&'a Step> {
        // Compiling the native programs takes both cargo turns, so that their steps start early.
        let programs = if self.coming.contains(&Wait::Programs) { CARGO_TURNS } else { 0 };
        let with_cargo = self.running.iter().filter(|step| step.needs.contains(&Wait::Cargo));
        let has_turn = programs + with_cargo.count() < CARGO_TURNS;
        let has = |wait: &Wait| self.there.contains(wait) || (*wait == Wait::Cargo && has_turn);
        let at = self.waiting.iter().position(|step| step.needs.iter().all(has))?;
        (programs + self.running.len() < most).then(|| {
            self.running.push(self.waiting[at]);
            self.waiting.remove(at)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::super::count::Counting::ExitCode;
    use super::super::step::Tier::Wide;
    use super::{Queue, Step, Wait, run};

    const fn step(name: &'static str, needs: &'static [Wait]) -> Step {
        Step {
            name,
            about: "",
            tier: Wide,
            counting: ExitCode,
            needs,
            affected_by: &[],
            commands: &[],
        }
    }

    static STEPS: [Step; 5] = [
        step("one", &[Wait::Cargo]),
        step("other", &[Wait::Cargo]),
        step("third", &[Wait::Cargo]),
        step("packed", &[Wait::Package]),
        step("free", &[]),
    ];

    #[test]
    fn steps_wait_for_prerequisites_the_concurrency_limit_and_one_of_two_cargo_turns() {
        let mut queue = Queue::new(&STEPS.each_ref());
        let next = |queue: &mut Queue<'_>, most| queue.start_next(most).map(|step| step.name);
        assert_eq!([next(&mut queue, 1), next(&mut queue, 1)], [Some("one"), None]);
        assert_eq!(next(&mut queue, 5), Some("other"));
        assert_eq!([next(&mut queue, 5), next(&mut queue, 5)], [Some("free"), None]);
        queue.brought(Wait::Package, true);
        assert_eq!([next(&mut queue, 5), next(&mut queue, 5)], [Some("packed"), None]);
    }

    #[test]
    fn each_step_runs_once_unless_what_it_needs_fails() {
        let ran = Mutex::new(Vec::new());
        let work = |step: &Step| ran.lock().expect("no panic").push(step.name);
        let left = run(&STEPS.each_ref(), 2, |_| false, work);
        let mut ran = ran.into_inner().expect("no panic");
        ran.sort_unstable();
        assert_eq!(ran, ["free", "one", "other", "third"]);
        assert_eq!(left.iter().map(|step| step.name).collect::<Vec<_>>(), ["packed"]);
    }
}
