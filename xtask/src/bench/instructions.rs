//! `cargo xtask bench instructions`: runs `bench/instructions/guard.py`, which fails if requests have become more
//! expensive. It counts in the debug binary, which is the only one that CI builds.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;

use crate::ci;
use crate::support::shell::root;
use crate::support::{install, launch};

#[derive(Args)]
pub struct InstructionBench {
    /// Make the counts the expected ones
    #[arg(long)]
    rewrite: bool,
}

impl InstructionBench {
    pub fn run(self) -> Result<()> {
        install::packages(&[("valgrind", "valgrind"), ("openssl", "openssl")])?;
        let given = std::env::var_os("BARNABAS_BINARY").map(PathBuf::from);
        let mut command = launch::supervised("python3");
        command.arg("-B").arg(root().join("bench/instructions/guard.py"));
        command.arg(given.map_or_else(ci::build_binary, Ok)?).args(self.rewrite.then_some("--rewrite"));
        let status = command.status()?;
        ensure!(status.success(), "the check of the instruction counts has failed with {status}");
        Ok(())
    }
}
