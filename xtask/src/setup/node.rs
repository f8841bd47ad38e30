//! Node, and the packages that xtask/npm/package-lock.json names, in two lists. The manifest in the
//! root is for npm, which builds the package by it when somebody installs it from git.

use std::path::Path;
use std::time::Duration;
use std::{fs, io, thread};

use crate::failure::Failure;
use crate::project::Project;
use crate::shell::Tool;
use crate::stamp::{Stamp, fingerprint};

/// Which packages of npm a command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Packages {
    /// Those that npm has installed from the root's manifest before it calls xtask.
    Installed,
    /// What the build, the demo, `npm test` and the linters need: xtask/npm/package.json.
    Basic,
    /// Also other runtimes, drivers of browsers and peers: xtask/npm/all/package.json.
    All,
}

/// Brings them to `node_modules`, unless that has them as locked.
pub(super) fn ensure(project: &Project, packages: Packages) -> Result<String, Failure> {
    if packages == Packages::Installed {
        return Ok("installed by npm".into());
    }
    let version = node_version(project)?;
    let lock = fingerprint(project, &["xtask/npm/package-lock.json"], &[&version]);
    let stamp = Stamp::of(project, "node-packages");
    let (folder, installed) = (project.path("xtask/npm"), project.path("node_modules"));
    // `npm install` in the root replaces them by those of the root's manifest.
    let are_ours = fs::read_to_string(installed.join(".package-lock.json"))
        .is_ok_and(|lock| lock.contains("\"name\": \"tidecache-dev\""));
    let has = |list: Packages| are_ours && stamp.is(&format!("{lock} {list:?}"));
    if has(packages) || has(Packages::All) {
        return Ok(format!("are there, Node {version}"));
    }
    let ci = Tool::new(project, "npm").arg("ci").folder(&folder);
    ci.args((packages == Packages::Basic).then_some("--workspaces=false"))
        .logged(project, "npm-ci")?;
    // If the old folder cannot be removed, the rename fails and says so.
    let _ = fs::remove_dir_all(&installed);
    rename(&folder.join("node_modules"), &installed)
        .map_err(|error| Failure::writing(&installed, &error))?;
    // The packages node-22 and node-24 may link a `node` here. They are only for the tests that
    // name them; everything else runs on the machine's Node.
    for name in ["node", "node.cmd"] {
        let _ = fs::remove_file(installed.join(".bin").join(name));
    }
    stamp.write(&format!("{lock} {packages:?}"))?;
    Ok(format!("installed, Node {version}"))
}

/// Moves a new folder. Windows refuses that while a virus scanner reads a file in it, so it is
/// tried for half a minute there.
fn rename(from: &Path, to: &Path) -> io::Result<()> {
    let waits = if cfg!(windows) { 60 } else { 0 };
    for _ in 0..waits {
        if fs::rename(from, to).is_ok() {
            return Ok(());
        }
        thread::sleep(Duration::from_millis(500));
    }
    fs::rename(from, to)
}

/// Installs the project of npm in the folder `from` to the folder `to`, apart from our own tools.
/// By `npm install`, since `npm ci` wants the packages of every other system to be there as well.
pub(super) fn install_apart(project: &Project, from: &str, to: &str) -> Result<String, Failure> {
    let names = ["package.json", "package-lock.json", ".npmrc"];
    let sources = names.map(|name| format!("{from}/{name}"));
    let wanted = fingerprint(project, &sources.each_ref().map(String::as_str), &[]);
    let (folder, name) = (project.path("target").join(to), format!("npm-{to}"));
    Stamp::of(project, &name).make(&wanted, &[folder.join("node_modules")], || {
        let _ = fs::remove_dir_all(&folder);
        let copy = |name| fs::copy(project.path(from).join(name), folder.join(name)).map(drop);
        fs::create_dir_all(&folder)
            .and_then(|()| names.into_iter().try_for_each(copy))
            .map_err(|error| Failure::writing(&folder, &error))?;
        let npm = Tool::new(project, "npm").args(["install", "--ignore-scripts"]);
        npm.args(["--no-audit", "--no-fund"]).folder(&folder).logged(project, &name)?;
        Ok("installed".into())
    })
}

/// Returns Node's version, or says which one to install.
fn node_version(project: &Project) -> Result<String, Failure> {
    let needed = format!("Node {}.{} or later is needed", OLDEST.0, OLDEST.1);
    let shown = Tool::new(project, "node")
        .arg("--version")
        .output()
        .map_err(|_| Failure::new(format!("{needed}, and there is none in PATH")))?;
    match major_and_minor(&shown) {
        Some(version) if version >= OLDEST => Ok(shown),
        _ => Err(Failure::new(format!("{needed}; this one is {shown}"))),
    }
}

/// Returns the 20 and the 1 of `v20.1.0`.
fn major_and_minor(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.strip_prefix('v')?.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}

/// The oldest Node that Vite, which builds the playground, supports.
const OLDEST: (u32, u32) = (20, 19);

#[cfg(test)]
mod tests {
    use super::major_and_minor;

    #[test]
    fn version_is_the_numbers_after_the_v() {
        assert_eq!(major_and_minor("v20.1.0"), Some((20, 1)));
        assert_eq!(major_and_minor("20.1.0"), None);
    }
}
