//! `cargo xtask chaos operator`: starts an S3 server, and runs `compat/python/chaos_operator` against it.

use anyhow::Result;
use clap::Args;

use super::restore::run_with_bucket;

#[derive(Args)]
pub struct OperatorChaos {
    /// The seeds and the steps; `-- --help` lists the options
    #[arg(last = true)]
    arguments: Vec<String>,
}

impl OperatorChaos {
    pub fn run(&self) -> Result<()> {
        run_with_bucket("operator", "chaos_operator", &self.arguments)
    }
}
