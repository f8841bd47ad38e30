//! Installs Chromium, Firefox and WebKitGTK with their drivers. Only the tests need them.
//!
//! The variables `CHROME`, `CHROMEDRIVER`, `FIREFOX`, `GECKODRIVER`, `WEBKITDRIVER` and `XVFB`
//! override the programs that are found here.
//!
//! A browser that cannot be installed does not fail the set-up. The steps that need it fail later,
//! and the line printed here says what to install.

use std::env;
use std::path::PathBuf;

use super::system_programs;
use crate::project::Project;
use crate::shell::find;

/// Installs the browsers and drivers. Debian lacks geckodriver, so `tools.rs` installs it.
pub(super) fn ensure(project: &Project) -> String {
    let bring = |programs: &[Program], packages| {
        let is_there = || programs.iter().all(|program| program.locate(project).is_some());
        system_programs(project, is_there, packages)
    };
    let chromium = bring(
        &[CHROME, CHROMEDRIVER],
        &["chromium", "chromium-driver", "chromium-headless-shell"][..],
    );
    let firefox = bring(&[FIREFOX], &["firefox-esr"]);
    let webkit = if cfg!(target_os = "linux") {
        // WebKitGTK has no headless mode, so it needs Xvfb. tests/webkit/lib/window.py is its
        // window.
        bring(&[WEBKITDRIVER, XVFB], &["webkit2gtk-driver", "xvfb", "python3"])
    } else {
        "is tested on Linux only".into()
    };
    format!("Chromium {chromium}; Firefox {firefox}; WebKit {webkit}")
}

/// Returns the environment variable and the path of each program that was found.
pub(crate) fn environment(project: &Project) -> Vec<(&'static str, PathBuf)> {
    [CHROME, CHROMEDRIVER, FIREFOX, GECKODRIVER, WEBKITDRIVER, XVFB]
        .into_iter()
        .filter_map(|program| Some((program.variable, program.locate(project)?)))
        .collect()
}

/// A program: the environment variable that overrides its path, and its possible file names.
#[derive(Clone, Copy)]
struct Program {
    variable: &'static str,
    names: &'static [&'static str],
}

impl Program {
    fn locate(self, project: &Project) -> Option<PathBuf> {
        match env::var_os(self.variable) {
            Some(chosen) => Some(chosen.into()),
            None => self.names.iter().find_map(|name| find(project, name)),
        }
    }
}

const CHROME: Program = Program {
    variable: "CHROME",
    // The headless shell opens a page in a third of the time. chromedriver starts the full browser.
    names: &[
        "chromium-headless-shell",
        "chromium",
        "chromium-browser",
        "google-chrome",
        "google-chrome-stable",
    ],
};
const CHROMEDRIVER: Program = Program { variable: "CHROMEDRIVER", names: &["chromedriver"] };
const FIREFOX: Program = Program { variable: "FIREFOX", names: &["firefox-esr", "firefox"] };
const GECKODRIVER: Program = Program { variable: "GECKODRIVER", names: &["geckodriver"] };
const WEBKITDRIVER: Program = Program { variable: "WEBKITDRIVER", names: &["WebKitWebDriver"] };
const XVFB: Program = Program { variable: "XVFB", names: &["Xvfb"] };
