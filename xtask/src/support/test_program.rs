//! Finds the program of one test target. `cargo test --package` would choose other features than `cargo xtask test`
//! does, and so build most dependencies again for each package.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use super::shell::{cargo_program, root};

#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// The unit tests of the package's library.
    Library,
    /// The integration test of this name.
    Test(&'a str),
}

pub struct TestProgram {
    executable: PathBuf,
    package: String,
    package_folder: PathBuf,
}

#[derive(Deserialize)]
struct Artifact {
    package_id: String,
    manifest_path: PathBuf,
    executable: PathBuf,
    profile: Profile,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

impl Artifact {
    /// The id is `URL#NAME@VERSION`, or `URL#VERSION` if the URL ends with the name.
    fn package(&self) -> Option<&str> {
        let (url, rest) = self.package_id.rsplit_once('#')?;
        rest.split_once('@').map(|(name, _)| name).or_else(|| url.rsplit('/').next())
    }
}

impl TestProgram {
    /// Builds the program as `cargo xtask test` does.
    pub fn build(package: &str, target: Target<'_>) -> Result<TestProgram> {
        TestProgram::build_with(&["--workspace"], package, target)
    }

    pub fn build_optimized(package: &str, target: Target<'_>) -> Result<TestProgram> {
        TestProgram::build_with(&["--profile=sim", "--package", package], package, target)
    }

    fn build_with(options: &[&str], package: &str, target: Target<'_>) -> Result<TestProgram> {
        let mut cargo = Command::new(cargo_program());
        cargo.args(["test", "--quiet", "--no-run", "--message-format=json-render-diagnostics"]).args(options);
        match target {
            Target::Library => cargo.arg("--lib"),
            Target::Test(name) => cargo.args(["--test", name]),
        };
        cargo.current_dir(root()).stderr(Stdio::inherit());
        let output = cargo.output().context("cargo could not be started")?;
        ensure!(output.status.success(), "the tests do not build");
        let artifact = String::from_utf8_lossy(&output.stdout)
            .lines()
            .filter_map(|line| serde_json::from_str::<Artifact>(line).ok())
            .find(|artifact| artifact.profile.test && artifact.package() == Some(package))
            .with_context(|| format!("{package} has no {target:?}"))?;
        let package_folder = artifact.manifest_path.with_file_name("");
        Ok(TestProgram { executable: artifact.executable, package: package.to_owned(), package_folder })
    }

    /// Runs the tests whose names contain `filter`. Fails if there is none, for example after a module was renamed.
    pub fn command(&self, filter: &str) -> Result<Command> {
        let command = || {
            let mut command = Command::new(&self.executable);
            command.args((!filter.is_empty()).then_some(filter));
            // As under `cargo test`, because some tests read this variable.
            command.current_dir(&self.package_folder).env("CARGO_PKG_NAME", &self.package);
            command
        };
        let list = command().arg("--list").output()?;
        let has_tests = String::from_utf8_lossy(&list.stdout).lines().any(|line| line.ends_with(": test"));
        ensure!(has_tests, "`{filter}` selects no test of {}", self.package_folder.display());
        Ok(command())
    }
}
