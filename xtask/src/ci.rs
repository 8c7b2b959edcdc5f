//! `cargo xtask ci`: runs all checks of CI, the quickest ones first.

use anyhow::Result;

use crate::shell::{self, cargo, root};
use crate::{codegen, tidy};

/// The simulator runs in CI. Each entry gives the number of nodes and the number of seeds, which
/// always start at 1. Use `cargo xtask sim --first` to run other seeds.
const SIMULATED: [(u64, u64); 5] = [(1, 1000), (3, 1500), (5, 200), (7, 40), (9, 10)];

pub fn run() -> Result<()> {
    cargo(&["fmt", "--all", "--check"])?;
    tidy::run()?;
    codegen::check()?;
    cargo(&["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"])?;
    test_and_build()?;
    cargo(&["build", "--release", "--package", "simulator"])?;
    // Real clients mostly wait, and the simulator has no clock. So it gets the processor time that they leave.
    std::thread::scope(|scope| {
        let simulation = scope.spawn(simulate_at_lowest_priority);
        let outcome = test_with_clients().and_then(|()| packages());
        outcome.and(simulation.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;
    chaos()
}

fn simulate_at_lowest_priority() -> Result<()> {
    let simulator = root().join("target/release/simulator").display().to_string();
    SIMULATED.into_iter().try_for_each(|(nodes, seeds)| {
        shell::run("nice", &["-n19", &simulator, &format!("--nodes={nodes}"), &format!("--seeds={seeds}")])
    })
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
    test_and_build()?;
    test_with_clients()
}

fn test_and_build() -> Result<()> {
    cargo(&["test", "--workspace"])?;
    // Apache Kafka reads the files of Barnabas, and Barnabas reads those of Kafka
    cargo(&["xtask", "storage-referee"])?;
    cargo(&["xtask", "metadata-referee"])?;
    cargo(&["build", "--release", "--package", "barnabas"])
}

fn test_with_clients() -> Result<()> {
    cargo(&["xtask", "library", "--quick"])?;
    // Test the release binary with real clients. CI uses only the clients that are quick to install.
    cargo(&["xtask", "compat"])?;
    cargo(&["xtask", "compat", "--secure"])?;
    cargo(&["xtask", "console"])?;
    // Run two of these clients against a three-node cluster, and kill each node in turn while the clients are busy.
    cargo(&["xtask", "compat", "--nodes", "3", "--only", "confluent", "--records", "2000"])
}
