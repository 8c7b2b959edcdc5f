//! `cargo xtask ci`: runs all checks of CI, the quickest ones first.

use anyhow::Result;

use crate::shell::cargo;
use crate::sim::Sim;
use crate::{codegen, tidy};

/// The simulator runs in CI. Each entry gives the number of nodes (`None` means one) and the number of seeds, which
/// always start at 1. Use `cargo xtask sim --first` to run other seeds.
const SIMULATED: [(Option<u64>, u64); 5] =
    [(None, 1000), (Some(3), 1500), (Some(5), 200), (Some(7), 40), (Some(9), 10)];

pub fn run() -> Result<()> {
    cargo(&["fmt", "--all", "--check"])?;
    tidy::run()?;
    codegen::check()?;
    cargo(&["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"])?;
    test()?;
    for (nodes, seeds) in SIMULATED {
        Sim { seeds: Some(seeds), nodes, ..Sim::default() }.run()?;
    }
    packages()?;
    chaos()
}

/// Packs the release binary that the tests have built, and installs the packages. `full` tests the static binary.
fn packages() -> Result<()> {
    if !rustix::process::geteuid().is_root() || !cfg!(target_arch = "x86_64") {
        println!("==> the packages are skipped: their tests need root on x86-64");
        return Ok(());
    }
    cargo(&["xtask", "package", "--quick", "--test", "tarball", "service", "image", "chart"])
}

/// Runs real processes under faults for a minute, with all kinds of faults that need no extra kernel module.
fn chaos() -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        println!("==> chaos is skipped: network namespaces need root");
        return Ok(());
    }
    let faults = "kill,pause,cut,disk,clock,saturate,rolling,move";
    cargo(&["xtask", "chaos", "--seed", "2", "--minutes", "1.2", "--longest", "5", "--faults", faults])
}

/// Installs the programs that the tests need, and runs all tests.
pub fn test() -> Result<()> {
    cargo(&["test", "--workspace"])?;
    // Apache Kafka reads the files of Barnabas, and Barnabas reads those of Kafka
    cargo(&["xtask", "storage-referee"])?;
    cargo(&["xtask", "metadata-referee"])?;
    cargo(&["build", "--release", "--package", "barnabas"])?;
    cargo(&["xtask", "library", "--quick"])?;
    // Test the release binary with real clients. CI uses only the clients that are quick to install.
    cargo(&["xtask", "compat"])?;
    cargo(&["xtask", "compat", "--secure"])?;
    // Run two of these clients against a three-node cluster, and kill each node in turn while the clients are busy.
    cargo(&["xtask", "compat", "--nodes", "3", "--only", "confluent", "--records", "2000"])
}
