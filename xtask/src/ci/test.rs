//! `cargo xtask test`: all Rust tests and a batch of simulator seeds. It needs only Rust and a C compiler.

use std::thread;

use anyhow::{Result, anyhow};
use clap::Args;

use super::runner::Runner;

/// The two tests that are left out take minutes without optimization. `SIMULATOR` runs them.
const TESTS: &str = "cargo test --workspace --no-fail-fast -- \
                     --skip the_same_seed_gives_the_same_trace --skip seeds_of_three_nodes_that_once_found_a_bug_pass";
/// The stage `seeds` of CI continues where these seeds end.
const SIMULATOR: [&str; 3] = [
    "cargo test --profile sim --package simulator --test seeds",
    "xtask sim --nodes 1 --seeds 100",
    "xtask sim --nodes 3 --seeds 50",
];

#[derive(Args)]
pub struct Test {}

impl Test {
    pub fn run(self) -> Result<()> {
        let tests = Runner::for_workspace();
        tests.run("cargo test --workspace --no-run")?;
        // Many tests wait for timers, so the simulator is built and run in the processor time that they leave.
        let simulator = Runner::in_background("simulator")?;
        let (tested, simulated) = thread::scope(|scope| {
            let seeds = scope.spawn(|| SIMULATOR.iter().try_for_each(|line| simulator.run(line)));
            let tested = tests.run(TESTS);
            println!("==> waiting for the simulator");
            (tested, seeds.join())
        });
        simulator.print_log()?;
        tested?;
        simulated.map_err(|_| anyhow!("the simulator's thread panicked"))??;
        println!("test: all tests and seeds passed");
        Ok(())
    }
}
