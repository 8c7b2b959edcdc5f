//! Runs the Python programs of `compat/connectors`.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::install;
use super::shell::root;
use super::subject::{self, Kind};

const PROGRAMS: &str = "compat/connectors";
/// The tests of the manual's recipes, which use the same packages and installers. The path is relative to `PROGRAMS`.
pub const RECIPES: &str = "../recipes";

/// Runs a module that needs no binary of Barnabas, such as a linter.
pub fn run(name: &str, options: &[&str]) -> Result<()> {
    finish(&mut module(name, options)?)
}

/// Builds Barnabas, and runs a module against it. The user's `arguments` follow the `options`.
pub fn run_with_binary(name: &str, options: &[&str], arguments: &[String]) -> Result<()> {
    subject::build(Kind::Barnabas)?;
    let binary = std::path::absolute(subject::binary()?)?;
    finish(module(name, options)?.args(arguments).env("BARNABAS_BINARY", binary))
}

/// Tests that sources go on from what the binary `old` has stored.
/// `way` is `forward`, or `back` to go there and back.
pub fn test_upgrade(old: &Path, way: &str) -> Result<()> {
    let mut pytest = module("pytest", &["tests/test_upgrade.py", "-k", way])?;
    pytest.env("BARNABAS_BINARY", std::path::absolute(subject::binary()?)?);
    finish(pytest.env("BARNABAS_OLD_BINARY", std::path::absolute(old)?))
}

fn module(name: &str, options: &[&str]) -> Result<Command> {
    // The programs install the servers that they need.
    let mut command = install::package_manager(install::python_in(PROGRAMS)?);
    command.args(["-m", name]).args(options).current_dir(root().join(PROGRAMS));
    Ok(command)
}

fn finish(command: &mut Command) -> Result<()> {
    let status = command.status()?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(())
}
