//! `cargo xtask bench services`: runs `bench/services/services.py`, which measures the console's messages and history, and
//! the REST API.

use anyhow::Result;
use clap::Args;

use crate::support::subject::{self, Kind};
use crate::support::{install, shell};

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
        let binary = format!("BARNABAS_BINARY={}", std::path::absolute(subject::binary()?)?.display());
        let mut line = vec![binary.as_str(), "python3", PROGRAM];
        line.extend(self.arguments.iter().map(String::as_str));
        shell::run("env", &line)
    }
}
