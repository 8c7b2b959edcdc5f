//! `cargo xtask test`: all Rust tests and a batch of simulator seeds. It needs only Rust and a C compiler.

use std::thread;

use anyhow::{Result, anyhow};
use clap::Args;

use super::runner::Runner;

/// Seeds from 1 on. The stage `seeds` of CI continues where these end.
const SEEDS: [&str; 2] = ["xtask sim --nodes 1 --seeds 100", "xtask sim --nodes 3 --seeds 100"];

#[derive(Args)]
pub struct Test {}

impl Test {
    pub fn run(self) -> Result<()> {
        let tests = Runner::default();
        tests.run("cargo test --workspace --no-run")?;
        // Many tests wait for timers, so the simulator is built and run in the processor time that they leave.
        let simulator = Runner::in_background("simulator")?;
        let (tested, simulated) = thread::scope(|scope| {
            let seeds = scope.spawn(|| SEEDS.iter().try_for_each(|line| simulator.run(line)));
            let tested = tests.run("cargo test --workspace --no-fail-fast");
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
