//! `cargo xtask connectors`: runs the programs of `compat/connectors`, which test the connectors against real servers.

use std::process::Command;

use anyhow::{Result, ensure};
use clap::Subcommand;

use crate::install;
use crate::shell::root;
use crate::subject::{self, Kind};

const PROGRAMS: &str = "compat/connectors";

#[derive(Subcommand)]
pub enum Connectors {
    /// Run the tests. Example: `connectors test -- tests/test_postgres.py`
    Test {
        /// Leave out the slow tests, and those that need a server from outside Debian
        #[arg(long)]
        quick: bool,
        /// Arguments for pytest
        #[arg(last = true)]
        arguments: Vec<String>,
    },
    /// Kill workers, brokers and the other systems for ten minutes. Example: `connectors chaos -- --minutes 1 postgres`
    Chaos {
        /// The scenarios and options; `-- --help` lists them
        #[arg(last = true)]
        arguments: Vec<String>,
    },
    /// Measure the delay of PostgreSQL's changes, or the database sink beside Debezium's
    Bench {
        #[arg(value_parser = ["postgres_latency", "database_sink"])]
        name: String,
        /// The options; `-- --help` lists them
        #[arg(last = true)]
        arguments: Vec<String>,
    },
}

impl Connectors {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let (mut python, arguments) = match self {
            Connectors::Test { quick: true, arguments } => {
                (module("pytest", &["-m", "not full"])?, arguments)
            }
            Connectors::Test { quick: false, arguments } => (module("pytest", &[])?, arguments),
            Connectors::Chaos { arguments } => (module("chaos", &[])?, arguments),
            Connectors::Bench { name, arguments } => (module(&format!("benches.{name}"), &[])?, arguments),
        };
        finish(python.args(arguments).env("BARNABAS_BINARY", std::path::absolute(subject::binary()?)?))
    }
}

/// Runs the linter and the type checker on the programs.
pub fn check() -> Result<()> {
    finish(&mut module("ruff", &["check"])?)?;
    finish(&mut module("mypy", &[])?)
}

fn module(name: &str, arguments: &[&str]) -> Result<Command> {
    let mut command = Command::new(install::python_in(PROGRAMS)?);
    command.args(["-m", name]).args(arguments).current_dir(root().join(PROGRAMS));
    Ok(command)
}

fn finish(command: &mut Command) -> Result<()> {
    let status = command.status()?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(())
}
