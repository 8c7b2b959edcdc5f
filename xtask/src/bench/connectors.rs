//! `cargo xtask bench connectors`: runs a program of `compat/connectors/benches`.

use anyhow::Result;
use clap::Args;

use crate::support::connector_programs::run_with_binary;

#[derive(Args)]
pub struct ConnectorBench {
    #[arg(value_parser = ["postgres_latency", "database_sink"])]
    name: String,
    /// The options; `-- --help` lists them
    #[arg(last = true)]
    arguments: Vec<String>,
}

impl ConnectorBench {
    pub fn run(self) -> Result<()> {
        run_with_binary(&format!("benches.{}", self.name), &[], &self.arguments)
    }
}
