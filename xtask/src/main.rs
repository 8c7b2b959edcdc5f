//! The project's development tool: `cargo xtask <command>`. Each command has its own module, and `support` has what they
//! share. Cargo builds this tool first and alone, so it must not depend on a crate that takes long to build.

mod bench;
mod chaos;
mod ci;
mod codegen;
mod fuzz;
mod interop;
mod manual;
mod package;
mod planted;
mod sim;
mod support;
mod tidy;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(
    name = "xtask",
    bin_name = "cargo xtask",
    about = "Development tasks of Barnabas",
    after_help = "Examples:
  cargo xtask check                        before a commit
  cargo xtask test                         all Rust tests and a batch of simulator seeds
  cargo xtask sim --nodes 3 --seeds 1000   more seeds
  cargo xtask interop clients              real clients against the release binary
  cargo xtask bench --help                 the options and subcommands of a command

Environment:
  BARNABAS_BINARY   a binary to test, measure or pack, instead of building one
  BARNABAS_CACHE    the directory for downloads and installed tools [default: ~/.cache/barnabas]"
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Before a commit: format, tidy, clippy and the tests of the changed crates
    Check(ci::Check),
    /// Run all Rust tests and a batch of simulator seeds
    Test(ci::Test),
    /// Run the stages of CI, or some of them
    Ci(ci::Ci),
    /// Check a release, in up to six hours; keeps the results, and continues with what is missing
    Full(ci::Full),
    /// Run seeds, fuzzers and faults for many hours; keeps the results, and continues with what is missing
    Long(ci::Full),
    /// Run seeds of the simulator: whole nodes with their clients, network and disks, under faults
    Sim(sim::Sim),
    /// Test Barnabas with other programs: Apache Kafka, its clients and tests, a browser, databases
    Interop(interop::Interop),
    /// Run a cluster of real processes under kills, pauses, network cuts, slow links, full disks and clock jumps
    Chaos(chaos::Chaos),
    /// Compare the speed of Barnabas, Apache Kafka and the machine's floor: docs/benchmarks/one-node.md
    Bench(bench::Bench),
    /// Feed random and mutated bytes to every decoder
    Fuzz(fuzz::Fuzz),
    /// Make the tarball, the .deb, the .rpm, the container image and the Helm chart: docs/getting-started/install.md
    Package(package::Package),
    /// Make the packages for crates.io, and build a program from them alone; publishes nothing
    Crates(package::Crates),
    /// Build the manual as a searchable site in target/manual/site
    Manual,
    /// Generate the protocol messages from their schemas
    Codegen(codegen::Codegen),
    /// Run the linter and the type checker on the Python programs
    #[command(hide = true)]
    LintPython,
    /// Check the layers of the crates, the headers and sizes of files, and all links
    #[command(hide = true)]
    Tidy,
}

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        // With `RUST_BACKTRACE`, returning the error would push its cause off the screen.
        Err(error) => {
            eprintln!("Error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<()> {
    match Arguments::parse().command {
        Command::Check(check) => check.run(),
        Command::Test(test) => test.run(),
        Command::Ci(ci) => ci.run(),
        Command::Full(full) => full.run(&ci::full_steps::FULL),
        Command::Long(long) => long.run(&ci::full_steps::LONG),
        Command::Sim(sim) => sim.run(),
        Command::Interop(interop) => interop.run(),
        Command::Chaos(chaos) => chaos.run(),
        Command::Bench(bench) => bench.run(),
        Command::Fuzz(fuzz) => fuzz.run(),
        Command::Package(package) => package.run(),
        Command::Crates(crates) => crates.run(),
        Command::Manual => manual::run(),
        Command::Codegen(codegen) => codegen.run(),
        Command::LintPython => tidy::python::run(),
        Command::Tidy => tidy::run(),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn check_parses(line: &str) {
        if let Err(error) = Arguments::try_parse_from(["xtask"].into_iter().chain(line.split(' '))) {
            panic!("cargo xtask {line}: {error}");
        }
    }

    #[test]
    fn the_definitions_of_all_commands_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn all_steps_of_full_and_long_parse() {
        for (_, arguments) in ci::full_steps::FULL.steps().chain(ci::full_steps::LONG.steps()) {
            check_parses(&arguments.replace("SEED", "123456"));
        }
    }
}
