//! `cargo xtask fuzz`: feeds random and mutated bytes to the decoders, using an optimised build and many seeds. The
//! fuzzers are ordinary tests in their crates, and `FUZZ_FIRST` and `FUZZ_SEEDS` tell them which seeds to run.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use clap::Args;

use crate::support::shell::root;

/// The package of each fuzzer, and the arguments with which `cargo test` selects it.
const TARGETS: &[(&str, &[&str])] = &[
    ("protocol", &["--test", "integration", "robustness::"]),
    ("text", &["--test", "fuzz"]),
    ("patterns", &["--test", "patterns", "fuzz::"]),
    ("settings", &["--test", "fuzz"]),
    ("settings", &["--lib", "secrets::"]),
    ("tls", &["--test", "integration", "fuzz::"]),
    ("sasl", &["--test", "integration", "fuzz::"]),
    ("records", &["--test", "integration", "fuzz::"]),
    ("backup", &["--lib", "fuzz_"]),
    ("storage", &["--test", "integration", "fuzz::"]),
    ("metadata", &["--test", "integration", "fuzz::"]),
    // A filter matches any part of a name, so this one selects `transaction_fuzz` too.
    ("coordinator", &["--test", "integration", "fuzz::"]),
    ("coordinator", &["--test", "integration", "transaction_random::"]),
    ("coordinator", &["--test", "integration", "consumer_random::"]),
    ("coordinator", &["--test", "integration", "share_random::"]),
    ("coordinator", &["--test", "integration", "streams::"]),
    ("streams-rules", &["--lib"]),
    ("connect-cluster", &["--lib", "rules::"]),
    ("connect-transforms", &["--lib", "tests::fuzz::"]),
    ("connect-mirror", &["--lib", "tests::fuzz::"]),
    ("streams-dsl", &["--test", "dsl", "fuzz::"]),
    ("quota", &["--test", "rules"]),
    ("telemetry", &["--test", "pushes"]),
    ("mirror-rules", &["--lib", "fuzz"]),
    ("tiering", &["--lib", "fuzz"]),
    ("broker", &["--test", "integration", "fuzz::"]),
    ("quorum", &["--test", "integration", "fuzz::"]),
    ("server", &["--test", "fuzz"]),
    ("barnabas-http", &["--lib", "fuzz::"]),
    ("client", &["--lib", "fuzz::"]),
    ("streams-state", &["--test", "state", "model::"]),
    ("streams-topology", &["--test", "topology"]),
    ("console", &["--lib", "fuzz::"]),
    ("rest", &["--lib", "fuzz::"]),
    ("connect-worker", &["--lib"]),
    ("connect", &["--lib", "fuzz::"]),
    ("schema-registry", &["--lib", "fuzz::"]),
    ("connect-local", &["--lib", "fuzz::"]),
    ("connect-db-connections", &["--lib", "fuzz::"]),
    ("connect-cdc", &["--lib", "fuzz::"]),
    ("connect-postgres", &["--lib", "fuzz::"]),
    ("connect-mysql", &["--lib", "fuzz::"]),
    ("connect-jdbc", &["--lib", "fuzz::"]),
    ("object-stores", &["--lib", "fuzz::"]),
    ("connect-objects", &["--lib", "fuzz::"]),
    ("connect-web", &["--lib", "fuzz::"]),
    ("connect-messaging", &["--lib", "fuzz::"]),
    ("connect-converters", &["--test", "converters", "fuzz::"]),
    ("schemas", &["--test", "schemas", "fuzz::"]),
];

/// The number of seeds to run between checks of the time limit.
const ROUND: u64 = 100;

#[derive(Args)]
pub struct Fuzz {
    /// Only run the fuzzer of this package
    #[arg(long)]
    package: Option<String>,
    /// First seed
    #[arg(long, default_value_t = 1)]
    first: u64,
    /// Number of seeds to run
    #[arg(long, default_value_t = 1000, conflicts_with = "seconds")]
    seeds: u64,
    /// Run each fuzzer for this many seconds instead of a fixed number of seeds
    #[arg(long)]
    seconds: Option<u64>,
}

impl Fuzz {
    pub fn run(self) -> Result<()> {
        let wanted = |package: &str| self.package.as_deref().is_none_or(|only| only == package);
        if !TARGETS.iter().any(|(package, _)| wanted(package)) {
            bail!("{} has no fuzzer", self.package.as_deref().unwrap_or_default());
        }
        for (package, tests) in TARGETS.iter().filter(|(package, _)| wanted(package)) {
            self.target(package, tests)?;
        }
        Ok(())
    }

    fn target(&self, package: &str, tests: &[&str]) -> Result<()> {
        // Listing builds the tests, so that building does not count towards the time limit.
        let list = cargo_test(package, tests).args(["--", "--list"]).stderr(Stdio::inherit()).output()?;
        if !list.status.success() {
            bail!("the tests of {package} do not build");
        }
        // `cargo test` succeeds if its filter matches nothing, for example after a module was renamed.
        if !String::from_utf8_lossy(&list.stdout).lines().any(|line| line.ends_with(": test")) {
            bail!("`{}` selects no test of {package}", tests.join(" "));
        }
        let (start, limit) = (Instant::now(), self.seconds.map(Duration::from_secs));
        let mut seed = self.first;
        let more = |seed: u64| match limit {
            Some(limit) => start.elapsed() < limit,
            None => seed < self.first.saturating_add(self.seeds),
        };
        while more(seed) {
            let left = self.first.saturating_add(self.seeds).saturating_sub(seed);
            let count = if limit.is_some() { ROUND } else { ROUND.min(left) };
            let status = cargo_test(package, tests)
                .env("FUZZ_FIRST", seed.to_string())
                .env("FUZZ_SEEDS", count.to_string())
                .status()?;
            if !status.success() {
                bail!(
                    "a test of {package} failed; repeat it with: \
                     cargo xtask fuzz --package {package} --first {seed} --seeds {count}"
                );
            }
            seed = seed.saturating_add(count);
        }
        println!("{package}: seeds {} to {} in {:.0?}", self.first, seed.saturating_sub(1), start.elapsed());
        Ok(())
    }
}

fn cargo_test(package: &str, tests: &[&str]) -> Command {
    let mut command = Command::new(crate::support::shell::cargo_program());
    command.args(["test", "--quiet", "--profile", "sim", "-p", package]).args(tests).current_dir(root());
    command
}
