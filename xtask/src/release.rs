//! `cargo xtask release`, and the packages in `packaging/releases`.
//!
//! Users install those packages, so that of the current version must not be outdated. Its bytes
//! depend on the toolchain, and cannot be compared with a new build. So a hash of the files that it
//! was made from is recorded beside it.

use std::fs;

use crate::build::{self, Flavour};
use crate::project::Project;
use crate::setup::Packages;
use crate::shell::{Failure, Tool};

/// Builds the package, and does with it what `arguments` ask for.
pub(crate) fn run(project: &Project, arguments: &[String]) -> Result<(), Failure> {
    let is_keeping = arguments == ["--keep"];
    if !(arguments.is_empty() || arguments == ["--dry-run"] || is_keeping) {
        return Err(Failure::new("release takes --dry-run, --keep, or nothing"));
    }
    let version = project.locked_version("Cargo.lock", "tidecache")?;
    let kept = Kept { project, version };
    if is_keeping {
        kept.check_unreleased()?;
    } else {
        kept.check_inputs()?;
    }
    build::package(project, Flavour::Release, Packages::All)?;
    if is_keeping {
        return kept.write();
    }
    Tool::new(project, "node").arg("xtask/js/release.mjs").args(arguments).inherited()
}

/// The package of the current version in `packaging/releases`, whether it is there or not.
struct Kept<'a> {
    project: &'a Project,
    version: String,
}

impl Kept<'_> {
    fn file(&self, ending: &str) -> String {
        format!("packaging/releases/tidecache-{}.{ending}", self.version)
    }

    fn check_unreleased(&self) -> Result<(), Failure> {
        if !self.project.path("tests/released").join(&self.version).exists() {
            return Ok(());
        }
        let package = self.file("tgz");
        Err(Failure::new(format!("{package} is released and never changes: raise the version")))
    }

    /// Fails if the package is there and was made from other files than today's.
    fn check_inputs(&self) -> Result<(), Failure> {
        if !self.project.path(&self.file("tgz")).exists() {
            return Ok(());
        }
        let recorded = self.project.read(&self.file("inputs")).unwrap_or_default();
        if recorded.trim_end() == self.hash_of_inputs()? {
            return Ok(());
        }
        let remedy = match self.check_unreleased() {
            Ok(()) => "cargo xtask release --keep makes it again",
            Err(_) => "it is released, so raise the version",
        };
        Err(Failure::new(format!("the inputs of {} have changed; {remedy}", self.file("tgz"))))
    }

    /// Copies the package of the last build, and records its inputs.
    fn write(&self) -> Result<(), Failure> {
        let hash = self.hash_of_inputs()?;
        let [package, record] = ["tgz", "inputs"].map(|it| self.project.path(&self.file(it)));
        fs::copy(self.project.path("target/package/tidecache.tgz"), &package)
            .and_then(|_| fs::write(record, format!("{hash}\n")))
            .map_err(|error| Failure::writing(&package, &error))?;
        println!("{} is written", self.file("tgz"));
        Ok(())
    }

    /// Hashes by git: the fingerprints of stamps may change with the compiler.
    fn hash_of_inputs(&self) -> Result<String, Failure> {
        let git = || Tool::new(self.project, "git");
        let listed =
            git().args(["ls-files", "--cached", "--others", "--exclude-standard"]).output()?;
        let is_input = |file: &&str| build::is_input(file) && self.project.path(file).exists();
        let mut files: Vec<&str> = listed.lines().filter(is_input).collect();
        files.sort_unstable();
        let hashes = git().arg("hash-object").args(&files).output()?;
        let list = self.project.own("inputs.txt");
        fs::create_dir_all(self.project.own(""))
            .and_then(|()| fs::write(&list, format!("{}\n{hashes}\n", files.join("\n"))))
            .map_err(|error| Failure::writing(&list, &error))?;
        git().arg("hash-object").arg(list).output()
    }
}

#[test]
fn kept_package_is_outdated_by_a_change_of_its_inputs_and_by_no_other() {
    let root = Project::locate().path("target/tmp/kept-package");
    let _ = fs::remove_dir_all(&root);
    let project = Project::at(root);
    let put = |file: &str, text: &str| {
        let path = project.path(file);
        fs::create_dir_all(path.parent().expect("a folder")).and_then(|()| fs::write(path, text))
    };
    let put = |file, text| put(file, text).expect("target/ is writable");
    for file in ["src/lib.rs", "src/ts/a.ts", "packaging/releases/SHA256SUMS"] {
        put(file, "first");
    }
    put("target/package/tidecache.tgz", "built");
    Tool::new(&project, "git").arg("init").output().expect("there is git");
    let kept = Kept { project: &project, version: "9.0.0".into() };
    let complaint = || kept.check_inputs().err().map(|failure| failure.to_string());
    assert_eq!(complaint(), None, "there is no package yet");

    for input in ["src/lib.rs", "src/ts/a.ts", "src/ts/new.ts", "CHANGELOG.md"] {
        kept.write().expect("it is kept");
        for other in ["docs/start.md", "src/node/flags.rs", "target/package/tidecache.tgz"] {
            put(other, input);
        }
        assert_eq!(complaint(), None);
        put(input, "second");
        assert!(complaint().is_some_and(|text| text.ends_with("makes it again")), "{input}");
    }
    put("tests/released/9.0.0/xtask.txt", "");
    assert!(complaint().is_some_and(|text| text.ends_with("raise the version")));
    assert!(kept.check_unreleased().is_err());
}
