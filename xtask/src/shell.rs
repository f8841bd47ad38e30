//! Starts other programs.
//!
//! `output` returns a program's output, `logged` writes it to a log that is shown on failure, and
//! `inherited` gives it the terminal. The npm tools and our own are found before the machine's.

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::failure::Failure;
use crate::project::Project;
use crate::stall;

/// A program about to be started in the repository's root.
pub(crate) struct Tool {
    command: Command,
    /// The command line, for error messages.
    shown: String,
}

/// The combined stdout and stderr of a program, and whether it succeeded.
pub(crate) struct Printed {
    pub(crate) text: String,
    pub(crate) success: bool,
    pub(crate) cpu_seconds: Option<f64>,
}

impl Tool {
    /// Returns `program`, looked up in node_modules/.bin, our tools and PATH, in that order.
    pub(crate) fn new(project: &Project, program: &str) -> Self {
        let mut command = Command::new(find(project, program).unwrap_or_else(|| program.into()));
        command.current_dir(project.root()).env("PATH", search_path(project));
        Self { command, shown: program.to_string() }
    }

    /// Adds one argument.
    pub(crate) fn arg(mut self, argument: impl AsRef<OsStr>) -> Self {
        self.shown.push(' ');
        self.shown.push_str(&argument.as_ref().to_string_lossy());
        self.command.arg(argument);
        self
    }

    /// Adds arguments.
    pub(crate) fn args<I: IntoIterator<Item: AsRef<OsStr>>>(self, arguments: I) -> Self {
        arguments.into_iter().fold(self, Self::arg)
    }

    /// Sets an environment variable of the program.
    pub(crate) fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.command.env(name, value);
        self
    }

    /// Sets environment variables of the program.
    pub(crate) fn envs(mut self, all: Vec<(impl AsRef<OsStr>, impl AsRef<OsStr>)>) -> Self {
        self.command.envs(all);
        self
    }

    /// Removes an environment variable of the program.
    pub(crate) fn without_env(mut self, name: &str) -> Self {
        self.command.env_remove(name);
        self
    }

    /// Starts it in `folder` instead of the root.
    pub(crate) fn folder(mut self, folder: &Path) -> Self {
        self.command.current_dir(folder);
        self
    }

    /// Runs the program and returns its trimmed stdout. Fails if the program fails or cannot start.
    pub(crate) fn output(mut self) -> Result<String, Failure> {
        let output = self
            .command
            .stdin(Stdio::null())
            .output()
            .map_err(|error| cannot_start(&self.shown, &error))?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).trim().to_string());
        }
        let complaint = String::from_utf8_lossy(&output.stderr);
        Err(Failure::new(format!("`{}` failed: {}", self.shown, complaint.trim())))
    }

    /// Runs it with its output in `target/xtask/logs/NAME.log`, and returns that output.
    ///
    /// # Errors
    /// When it fails, is not there or hangs; the message ends with the log's last lines.
    pub(crate) fn logged(self, project: &Project, name: &str) -> Result<String, Failure> {
        let (shown, log) = (self.shown.clone(), project.log(name));
        let Printed { text, success, .. } = self.printing_to(&log)?;
        if success {
            return Ok(text);
        }
        let tail = last_lines(&text, 30);
        Err(Failure::new(format!("`{shown}` failed; {}:\n{tail}", log.display())))
    }

    /// Runs it with both streams in the file `log`, until it ends or hangs.
    pub(crate) fn printing_to(mut self, log: &Path) -> Result<Printed, Failure> {
        let open = || {
            fs::create_dir_all(log.parent().expect("a log lies in logs/"))?;
            let file = File::create(log)?;
            Ok((file.try_clone()?, file))
        };
        let (out, err) = open().map_err(|error| Failure::writing(log, &error))?;
        let spawned = self.command.stdin(Stdio::null()).stdout(out).stderr(err).spawn();
        let mut child = spawned.map_err(|error| cannot_start(&self.shown, &error))?;
        let ended = stall::wait(&mut child, log, stall::PATIENCE);
        let mut text = String::from_utf8_lossy_owned(fs::read(log).unwrap_or_default());
        if let Err(killed) = &ended {
            text += "\nIt hung, idle or in an endless loop, and was ended with these:\n";
            text += &killed.join("\n");
        }
        let cpu_seconds = ended.as_ref().ok().and_then(|ended| ended.cpu_seconds);
        Ok(Printed { text, success: ended.is_ok_and(|ended| ended.status.success()), cpu_seconds })
    }

    /// Runs the program on xtask's terminal, and returns its exit code, or 1 if it has none.
    pub(crate) fn code(mut self) -> Result<u8, Failure> {
        let status = self.command.status().map_err(|error| cannot_start(&self.shown, &error))?;
        Ok(status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1))
    }

    /// Runs the program on xtask's terminal. Fails unless the program succeeds.
    pub(crate) fn inherited(self) -> Result<(), Failure> {
        let failure = Failure::new(format!("`{}` failed", self.shown));
        if self.code()? == 0 { Ok(()) } else { Err(failure) }
    }
}

/// Returns the path of `program`, or `None` if it is not found.
pub(crate) fn find(project: &Project, program: &str) -> Option<PathBuf> {
    // On Windows, npm's programs are batch files, each next to a shell script without an extension.
    let endings: &[&str] = if cfg!(windows) { &[".exe", ".cmd"] } else { &[""] };
    env::split_paths(&search_path(project))
        .flat_map(|folder| endings.iter().map(move |end| folder.join(format!("{program}{end}"))))
        .find(|file| file.is_file())
}

/// Fails on Windows, for the commands that start the native server or install system packages.
pub(crate) fn require_unix() -> Result<(), Failure> {
    if cfg!(unix) {
        return Ok(());
    }
    Err(Failure::new(
        "`--all`, its set-up and the native server need Linux or macOS: on Windows use WSL 2",
    ))
}

/// Returns whether this process runs as root.
pub(crate) fn is_root(project: &Project) -> bool {
    Tool::new(project, "id").arg("-u").output().is_ok_and(|id| id == "0")
}

/// Returns the folders in which programs are looked up, as a PATH. No folder of the machine may
/// come before the user's PATH, because it could hold another Node.
fn search_path(project: &Project) -> std::ffi::OsString {
    let own = [project.path("node_modules/.bin"), project.work_dir("tools/bin")];
    let machine = env::var_os("PATH").unwrap_or_default();
    env::join_paths(own.into_iter().chain(env::split_paths(&machine)))
        .expect("our folders hold no colon, and PATH was one already")
}

fn cannot_start(shown: &str, error: &io::Error) -> Failure {
    Failure::new(format!("cannot start `{shown}`: {error}"))
}

/// Returns the last `count` lines that are not blank.
pub(crate) fn last_lines(text: &str, count: usize) -> String {
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    lines[lines.len().saturating_sub(count)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::{Tool, last_lines};
    use crate::project::Project;

    #[test]
    fn last_lines_leave_out_blank_ones() {
        assert_eq!(last_lines("one\n\ntwo\nthree\n\n", 2), "two\nthree");
        assert_eq!(last_lines("", 2), "");
    }

    #[test]
    fn failure_of_a_logged_program_has_both_of_its_streams() {
        let project = Project::locate();
        let script =
            Tool::new(&project, "sh").args(["-c", "echo $((1+1)); echo $((1+2)) >&2; false"]);
        let failure = script.logged(&project, "unit-test").expect_err("it fails");
        assert!(failure.to_string().ends_with("2\n3"), "{failure}");
    }
}
