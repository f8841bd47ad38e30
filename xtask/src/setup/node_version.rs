//! Checks the version of Node.

use crate::failure::Failure;
use crate::project::Project;
use crate::shell::Tool;

/// The oldest major version that the package and its tools support.
const OLDEST: u32 = 26;

/// Returns the version of the user's Node, or fails with the version to install.
pub(crate) fn require_node(project: &Project) -> Result<String, Failure> {
    let found = match node_version(project) {
        Some(version) if is_supported(&version) => return Ok(version),
        Some(version) => format!("the first one in PATH is {version}"),
        None => "there is none in PATH".into(),
    };
    Err(Failure::new(format!("install Node {OLDEST} or later for this command; {found}")))
}

/// Returns the version of the Node that runs every script, as in `v26.1.0`.
pub(crate) fn node_version(project: &Project) -> Option<String> {
    Tool::new(project, "node").arg("--version").output().ok()
}

fn is_supported(version: &str) -> bool {
    let major = || version.strip_prefix('v')?.split('.').next()?.parse::<u32>().ok();
    major().is_some_and(|major| major >= OLDEST)
}

#[test]
fn node_26_and_later_are_supported() {
    for version in ["v26.0.0", "v27.1.0", "v100.0.0"] {
        assert!(is_supported(version), "{version}");
    }
    for version in ["v25.9.0", "v8.17.0", "26.0.0", ""] {
        assert!(!is_supported(version), "{version}");
    }
}
