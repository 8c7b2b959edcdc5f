//! `cargo xtask services-bench`: runs `bench/services/services.py`, which measures the console's messages and history, and
//! the REST API.

use anyhow::Result;
use clap::Args;

use crate::subject::{self, Kind};
use crate::{install, shell};

const PROGRAM: &str = "bench/services/services.py";

#[derive(Args)]
pub struct ServicesBench {
    /// The parts and options; `-- --help` lists them
    #[arg(last = true)]
    arguments: Vec<String>,
}

impl ServicesBench {
    pub fn run(self) -> Result<()> {
        install::debian("curl")?;
        subject::build(Kind::Barnabas)?;
        shell::run(
            "python3",
            &Vec::from_iter([PROGRAM].into_iter().chain(self.arguments.iter().map(String::as_str))),
        )
    }
}

/// Runs the linter and the type checker on the program.
pub fn check() -> Result<()> {
    let python = install::python_in("bench/services")?.display().to_string();
    shell::run(&python, &["-m", "ruff", "check", "--no-cache", "--line-length=120", PROGRAM])?;
    shell::run(&python, &["-m", "mypy", "--strict", "--cache-dir=target/mypy", PROGRAM])
}
