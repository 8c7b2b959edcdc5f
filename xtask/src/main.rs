//! The project's development tool: `cargo xtask <command>`. Each command has its own module, and `support` has what they
//! share. Cargo builds this tool first and alone, so it must not depend on a crate that takes long to build.

mod bench;
mod chaos;
mod ci;
mod codegen;
mod fuzz;
mod interop;
mod manual;
mod old_names;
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
    match Arguments::parse_from(old_names::translate(std::env::args_os().collect())).command {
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
    use std::ffi::{OsStr, OsString};

    use clap::CommandFactory;

    use super::*;

    /// The commands of release 0.2.0 that need no argument.
    const OLD_COMMANDS: &str = "bench chaos ci codegen connect-bench connect-chaos console exactly-once streams-bench \
        full fuzz compat console-bench services-bench connect-cluster connect-referee \
        console-referee kerberos library storage-referee metadata-referee group-referee \
        mirror-referee acl-referee dsl-referee tls-referee monitoring model package queue-bench \
        queue-chaos quorum-referee quotas schema-registry sim test tidy torture upgrade";

    fn translate(line: &str) -> Vec<OsString> {
        old_names::translate(["xtask"].into_iter().chain(line.split(' ')).map(OsString::from).collect())
    }

    fn check_parses(line: &str) {
        if let Err(error) = Arguments::try_parse_from(translate(line)) {
            panic!("cargo xtask {line}: {error}");
        }
    }

    #[test]
    fn the_definitions_of_all_commands_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn all_old_names_parse() {
        for command in OLD_COMMANDS.split(' ') {
            check_parses(command);
        }
    }

    #[test]
    fn old_command_lines_keep_their_arguments() {
        for (old, current) in [
            ("compat --nodes 3 --only confluent", "interop clients --nodes 3 --only confluent"),
            ("console --kafka topics", "interop pages --kafka topics"),
            ("connectors test --quick -- -k mqtt", "interop connectors test --quick -- -k mqtt"),
            ("connectors chaos -- --minutes 1", "chaos connectors -- --minutes 1"),
            ("connectors bench database_sink", "bench connectors database_sink"),
            ("exactly-once connect --minutes 1", "chaos exactly-once connect --minutes 1"),
            ("schema-registry referee bench", "interop schema-registry referee bench"),
            ("model --depth 2", "sim model --depth 2"),
            ("chaos --seed 2 --faults kill,cut", "chaos --seed 2 --faults kill,cut"),
            ("bench --only connect --quick", "bench --only connect --quick"),
        ] {
            assert_eq!(translate(old)[1..].join(OsStr::new(" ")), current);
            check_parses(old);
        }
    }

    #[test]
    fn all_steps_of_full_and_long_parse() {
        for (_, arguments) in ci::full_steps::FULL.steps().chain(ci::full_steps::LONG.steps()) {
            check_parses(&arguments.replace("SEED", "123456"));
        }
    }
}
