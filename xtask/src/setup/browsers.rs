//! Chromium, Firefox and WebKitGTK with their drivers, for the tests only.
//!
//! `CHROME`, `CHROMEDRIVER`, `FIREFOX`, `GECKODRIVER`, `WEBKITDRIVER` and `XVFB` name other
//! programs than those found here.
//!
//! A browser that cannot be had is no failure of set-up: the steps that need it fail by themselves,
//! and the line printed here says what to install.

use std::env;
use std::path::PathBuf;

use super::system_programs;
use crate::project::Project;
use crate::shell::find;

/// Brings the browsers and drivers. That of Firefox, which Debian lacks, is one of the tools.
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
        // It has no headless mode. Its window is tests/webkit/lib/window.py.
        bring(&[WEBKITDRIVER, XVFB], &["webkit2gtk-driver", "xvfb", "python3"])
    } else {
        "is tested on Linux only".into()
    };
    format!("Chromium {chromium}; Firefox {firefox}; WebKit {webkit}")
}

/// Returns the variables of the programs, as far as they are here.
pub(crate) fn environment(project: &Project) -> Vec<(&'static str, PathBuf)> {
    [CHROME, CHROMEDRIVER, FIREFOX, GECKODRIVER, WEBKITDRIVER, XVFB]
        .into_iter()
        .filter_map(|program| Some((program.variable, program.locate(project)?)))
        .collect()
}

/// One program: the variable that overrides it and the names it goes by.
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
    // The shell opens a page in a third of the time. The driver starts the whole browser.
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
