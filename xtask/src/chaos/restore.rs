//! `cargo xtask chaos restore`: starts an S3 server, and runs `compat/python/restore.py` against it.

use std::fs;

use anyhow::{Result, ensure};
use clap::Args;
use testkit::free_ports;

use crate::support::s3::{ACCESS_KEY, BUCKET, S3Server, SECRET_KEY};
use crate::support::shell::root;
use crate::support::subject::{self, Kind};
use crate::support::{install, launch};

#[derive(Args)]
pub struct RestoreChaos {
    /// How long nodes are killed before the last backup
    #[arg(long, default_value_t = 90)]
    seconds: u64,
    /// Check instead that transfers and an exactly-once Streams application are restored with whole transactions
    #[arg(long, conflicts_with = "seconds")]
    transactions: bool,
}

impl RestoreChaos {
    pub fn run(&self) -> Result<()> {
        if self.transactions {
            return run_with_bucket("restore-transactions", "restore_transactions", &[]);
        }
        run_with_bucket("restore", "restore", &[format!("--seconds={}", self.seconds)])
    }
}

/// Runs a module of `compat/python` with the binary, a bucket, 16 ports and the empty folder `target/chaos/NAME`.
pub fn run_with_bucket(name: &str, module: &str, arguments: &[String]) -> Result<()> {
    subject::build(Kind::Barnabas)?;
    let folder = std::path::absolute(root().join("target/chaos").join(name))?;
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    let server = S3Server::start(&folder.join("s3"))?;
    let mut command = launch::supervised(install::python()?);
    command.current_dir(root().join("compat/python")).args(["-m", module]);
    command.arg("--binary").arg(std::path::absolute(subject::binary()?)?).arg("--folder").arg(&folder);
    command.args([
        format!("--url=s3://{BUCKET}"),
        format!("--setting=barnabas.backup.endpoint={}", server.endpoint()),
        format!("--setting=barnabas.backup.access.key.id={ACCESS_KEY}"),
        format!("--setting=barnabas.backup.secret.access.key={SECRET_KEY}"),
        format!("--store-pid={}", server.process.id()),
        format!("--port={}", free_ports(16)),
    ]);
    let status = command.args(arguments).status()?;
    ensure!(status.success(), "chaos {name} has failed with {status}; see {}", folder.display());
    Ok(())
}
