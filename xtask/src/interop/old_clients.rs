//! `cargo xtask interop old-clients`: runs the tests of `compat/old-clients`, which install their clients and brokers.

use anyhow::{Result, ensure};
use clap::Args;

use crate::support::install;
use crate::support::shell::root;
use crate::support::subject::{self, Kind};

const TESTS: &str = "compat/old-clients";

#[derive(Args)]
#[command(after_help = "Examples:
  cargo xtask interop old-clients -- -k sarama
  cargo xtask interop old-clients -- test_clients.py --subject kafka")]
pub struct OldClients {
    /// Arguments for pytest
    #[arg(last = true)]
    arguments: Vec<String>,
}

impl OldClients {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let status = install::package_manager(install::python_in(TESTS)?)
            .args(["-m", "pytest"])
            .args(self.arguments)
            .env("BARNABAS_BINARY", std::path::absolute(subject::binary()?)?)
            .current_dir(root().join(TESTS))
            .status()?;
        ensure!(status.success(), "the tests of {TESTS} have failed with {status}");
        Ok(())
    }
}
