//! Checks the version of Node. A command rejects only the versions on which it cannot work.

use crate::failure::Failure;
use crate::project::Project;
use crate::shell::Tool;

/// The purpose for which a command needs Node.
#[derive(Clone, Copy)]
pub(crate) enum NodeUse {
    /// To build the package, and for the linters.
    Tools,
    /// Also to run the package, whose `engines` field excludes Node 21 to 22.2.
    Package,
    /// Also to run Vite, which builds the playground.
    Playground,
}

impl NodeUse {
    /// Returns the version of the user's Node, or fails with the versions to install.
    pub(crate) fn require(self, project: &Project) -> Result<String, Failure> {
        let found = match node_version(project) {
            Some(version) if self.works_on(&version) => return Ok(version),
            Some(version) => format!("the first one in PATH is {version}"),
            None => "there is none in PATH".into(),
        };
        Err(Failure::new(format!("install Node 20.19+ or 22.12+ for this command; {found}")))
    }

    fn works_on(self, version: &str) -> bool {
        let first_after_20 = match self {
            Self::Tools => (21, 0),
            Self::Package => (22, 3),
            Self::Playground => (22, 12),
        };
        major_and_minor(version)
            .is_some_and(|version| matches!(version, (20, 19..)) || version >= first_after_20)
    }
}

/// Returns the version of the Node that runs every script, as in `v20.19.0`.
pub(crate) fn node_version(project: &Project) -> Option<String> {
    Tool::new(project, "node").arg("--version").output().ok()
}

/// Parses a version such as `v20.1.0` to `(20, 1)`.
fn major_and_minor(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.strip_prefix('v')?.split('.').map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}

#[cfg(test)]
mod tests {
    use super::NodeUse::{Package, Playground, Tools};
    use super::major_and_minor;

    #[test]
    fn version_is_the_numbers_after_the_v() {
        assert_eq!(major_and_minor("v20.1.0"), Some((20, 1)));
        assert_eq!(major_and_minor("20.1.0"), None);
    }

    #[test]
    fn each_use_rejects_only_the_versions_that_cannot_do_it() {
        for (version, expected) in [
            ("v20.18.3", [false, false, false]),
            ("v20.19.0", [true, true, true]),
            ("v21.7.3", [true, false, false]),
            ("v22.3.0", [true, true, false]),
            ("v22.11.0", [true, true, false]),
            ("v22.12.0", [true, true, true]),
            ("v26.0.0", [true, true, true]),
        ] {
            let works = [Tools, Package, Playground].map(|it| it.works_on(version));
            assert_eq!(works, expected, "{version}");
        }
    }
}
