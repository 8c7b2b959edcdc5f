//! `cargo xtask ci`: runs all checks of CI, the quickest ones first. Tests mostly wait, so the optimized build and the
//! simulator run beside them, in the processor time that they leave.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::process::Process;
use crate::shell::{self, cargo, root};
use crate::{codegen, connectors, services_bench, tidy};

/// The simulator runs in CI. Each entry gives the number of nodes and the number of seeds, which
/// always start at 1. Use `cargo xtask sim --first` to run other seeds.
const SIMULATED: [(u64, u64); 5] = [(1, 300), (3, 400), (5, 50), (7, 10), (9, 3)];
/// One build serves all checks. Only `chaos` shifts the clock.
const BUILD: &str = "build --release --package barnabas --package simulator --features barnabas/test-clock";
/// The build leaves these packages unoptimized. That saves minutes, and no check depends on their speed.
const UNOPTIMIZED: &str = "connect-cdc connect-db-connections connect-jdbc connect-messaging connect-mysql connect-objects \
    connect-postgres connect-web encoding_rs libsqlite3-sys mysql_async mysql_common parquet redis rumqttc rusqlite rusty-s3";
const BACKGROUND_TIME_MAX: Duration = Duration::from_secs(3600);

pub fn run() -> Result<()> {
    cargo(&["fmt", "--all", "--check"])?;
    tidy::run()?;
    codegen::check()?;
    let build = Background::build()?;
    services_bench::check()?;
    connectors::check()?;
    cargo(&["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"])?;
    test_and_build(build)?;
    let simulations = SIMULATED.into_iter().map(Background::simulation).collect::<Result<Vec<_>>>()?;
    test_with_clients()?;
    packages()?;
    simulations.into_iter().try_for_each(Background::finish)?;
    chaos()
}

/// Installs the programs that the tests need, and runs all tests.
pub fn test() -> Result<()> {
    test_and_build(Background::build()?)?;
    test_with_clients()
}

fn test_and_build(build: Background) -> Result<()> {
    cargo(&["test", "--workspace", "--no-fail-fast"])?;
    // Apache Kafka reads the files of Barnabas, and Barnabas reads those of Kafka
    xtask("storage-referee")?;
    xtask("metadata-referee")?;
    build.finish()?;
    // A browser and three nodes need both processors, so nothing runs beside them.
    xtask("console")
}

fn test_with_clients() -> Result<()> {
    xtask("library --quick")?;
    xtask("connectors test --quick")?;
    // Test the release binary with real clients. CI uses only the clients that are quick to install.
    xtask("compat")?;
    xtask("compat --secure")?;
    // Run two of these clients against a three-node cluster, and kill each node in turn while the clients are busy.
    xtask("compat --nodes 3 --only confluent --records 2000")
}

/// Packs the binary that the tests have used, and installs the packages. `full` tests the static binary.
fn packages() -> Result<()> {
    if !rustix::process::geteuid().is_root() || !cfg!(target_arch = "x86_64") {
        println!("==> the packages are skipped: their tests need root on x86-64");
        return Ok(());
    }
    xtask("package --quick --test tarball service image chart")
}

/// Runs real processes under faults for a minute, with all kinds of faults that need no extra kernel module.
fn chaos() -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        println!("==> chaos is skipped: network namespaces need root");
        return Ok(());
    }
    xtask("chaos --seed 2 --minutes 1.2 --longest 5 --faults kill,pause,cut,disk,clock,saturate,rolling,move")
}

/// Runs another task with the binary of `BUILD`.
fn xtask(line: &str) -> Result<()> {
    let binary = format!("BARNABAS_BINARY={}", root().join("target/release/barnabas").display());
    let cargo = shell::cargo_program();
    shell::run("env", &Vec::from_iter([&binary, &cargo, "xtask"].into_iter().chain(line.split(' '))))
}

/// A program that runs only when a processor is idle. It is killed if a check fails before `finish`.
struct Background {
    process: Process,
    log: PathBuf,
}

impl Background {
    fn build() -> Result<Background> {
        let option = |package| format!(" --config profile.release.package.{package}.opt-level=0");
        let options: String = UNOPTIMIZED.split(' ').map(option).collect();
        Background::start("build", &shell::cargo_program(), &format!("{BUILD}{options}"))
    }

    fn simulation((nodes, seeds): (u64, u64)) -> Result<Background> {
        let simulator = root().join("target/release/simulator").display().to_string();
        Background::start(
            &format!("simulator-{nodes}"),
            &simulator,
            &format!("--nodes={nodes} --seeds={seeds}"),
        )
    }

    fn start(name: &str, program: &str, arguments: &str) -> Result<Background> {
        let (line, folder) = (format!("{program} {arguments}"), root().join("target/ci"));
        fs::create_dir_all(&folder)?;
        let log = folder.join(format!("{name}.log"));
        println!("==> in the background, with its output in {}: {line}", log.display());
        let output = File::create(&log)?;
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "chrt", "--idle", "0", program]).args(arguments.split(' '));
        command.current_dir(root()).stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        Ok(Background { process: Process::spawn(&line, &mut command)?, log })
    }

    /// Waits for the program, and prints its output.
    fn finish(mut self) -> Result<()> {
        println!("==> waiting for {}", self.process.name);
        let began = Instant::now();
        let status = self.process.wait(BACKGROUND_TIME_MAX)?;
        print!("{}", String::from_utf8_lossy(&fs::read(&self.log)?));
        ensure!(status.success(), "{}: {status}", self.process.name);
        println!("    waiting for {}: {:.1} s", self.process.name, began.elapsed().as_secs_f64());
        Ok(())
    }
}
