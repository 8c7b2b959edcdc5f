//! `cargo xtask interop connectors`: tests the connectors against real servers, with the tests of `compat/connectors`.

use anyhow::Result;
use clap::Subcommand;

use crate::support::connector_programs::run_with_binary;

#[derive(Subcommand)]
pub enum Connectors {
    /// Run the tests. Example: `interop connectors test -- tests/test_postgres.py`
    Test {
        /// Leave out the slow tests, and those that need a server from outside Debian
        #[arg(long)]
        quick: bool,
        /// Arguments for pytest
        #[arg(last = true)]
        arguments: Vec<String>,
    },
}

impl Connectors {
    pub fn run(self) -> Result<()> {
        let Connectors::Test { quick, arguments } = self;
        let selection: &[&str] = if quick { &["-m", "not full"] } else { &[] };
        run_with_binary("pytest", selection, &arguments)
    }
}
