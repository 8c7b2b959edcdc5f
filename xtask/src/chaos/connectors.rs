//! `cargo xtask chaos connectors`: runs `compat/connectors/chaos.py`, which kills workers, brokers and the other systems.

use anyhow::Result;
use clap::Args;

use crate::support::connector_programs::run_with_binary;

#[derive(Args)]
pub struct ConnectorChaos {
    /// The scenarios and options; `-- --help` lists them
    #[arg(last = true)]
    arguments: Vec<String>,
}

impl ConnectorChaos {
    pub fn run(self) -> Result<()> {
        run_with_binary("chaos", &[], &self.arguments)
    }
}
