//! `cargo xtask check`: what to run before a commit. Clippy and the tests cover only the crates that have changed.

use anyhow::Result;
use clap::Args;

use super::changed;
use super::runner::Runner;

#[derive(Args)]
#[command(after_help = "Examples:
  cargo xtask check                 the changes that are not committed
  cargo xtask check --since main    also the commits of this branch
  cargo xtask check broker storage  these crates, changed or not")]
pub struct Check {
    /// Check these packages instead of the changed ones
    packages: Vec<String>,
    /// Count everything that has changed since this branch or commit
    #[arg(long, default_value = "HEAD", conflicts_with = "packages")]
    since: String,
}

impl Check {
    pub fn run(self) -> Result<()> {
        let mut runner = Runner::default();
        // The same few crates are checked again and again.
        runner.set_variable("CARGO_INCREMENTAL", std::env::var_os("CARGO_INCREMENTAL").unwrap_or("1".into()));
        let changes = match self.packages.is_empty() {
            true => changed::since(&self.since)?,
            false => changed::Changes { packages: self.packages.into_iter().collect(), others: Vec::new() },
        };
        runner.run("cargo fmt --all --check")?;
        runner.run("xtask tidy")?;
        if changes.packages.is_empty() {
            println!("check: no crate has changed since {}, so clippy and the tests did not run", self.since);
        } else {
            let names = Vec::from_iter(changes.packages).join(" ");
            let selection = format!("--package {}", names.replace(' ', " --package "));
            runner.run(&format!("cargo clippy {selection} --all-targets -- -D warnings"))?;
            runner.run(&format!("cargo test {selection} --quiet --no-fail-fast"))?;
            println!("check: passed for {names}");
        }
        if let Some(first) = changes.others.first() {
            let count = changes.others.len();
            println!(
                "check: changed files outside the crates ({count}, such as {first}) need `cargo xtask test` or `ci`"
            );
        }
        Ok(())
    }
}
