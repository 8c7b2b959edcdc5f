//! Runs the scripts of `packaging/tests`, which install and use the packages as a user does. Each script has its own
//! network, mounts and processes, so it can use the default ports and leaves nothing running. What NAME.sh needs from
//! the network, NAME-prepare.sh puts into the folder `$CACHE`.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use super::{Build, VERSION, files};
use crate::support::process::Process;
use crate::support::shell::{cargo, root};
use crate::support::{install, release};

const TIME_LIMIT: Duration = Duration::from_secs(3600);

#[derive(Clone, Copy, ValueEnum)]
pub enum Test {
    /// Unpack the tarball, run a node, and check the man pages and the manual
    Tarball,
    /// Install, upgrade and remove the .deb, the .rpm and the tarball's service under systemd
    Service,
    /// Start the image without a container engine
    Image,
    /// Render the chart
    Chart,
    /// Run Compose files with a private Docker daemon
    Docker,
    /// Start the image from Testcontainers for Java, Python, Node and Go
    Testcontainers,
    /// Install and upgrade the chart in a private Kubernetes
    Kubernetes,
    /// Build the Dockerfile on a base image that is made here, and start compose.yaml
    Dockerfile,
    /// Build a binary for arm64, and run the quick start under QEMU
    Arm64,
    /// Resolve host names in a root that has only the binary; needs the static binary
    Static,
    /// Build and install the last commit with `cargo install --git`
    Cargo,
}

impl Test {
    /// The programs that the script needs, with their Debian packages.
    pub fn programs(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Test::Tarball => &[("mandoc", "mandoc")],
            Test::Service => &[("systemd-nspawn", "systemd-container")],
            Test::Image => &[("umoci", "umoci"), ("skopeo", "skopeo"), ("jq", "jq")],
            Test::Static => &[("dnsmasq", "dnsmasq-base")],
            Test::Docker => &[("kcat", "kcat"), ("openssl", "openssl"), ("keytool", "default-jdk-headless")],
            Test::Testcontainers => &[("kcat", "kcat")],
            Test::Kubernetes => &[("kcat", "kcat"), ("jq", "jq"), ("curl", "curl"), ("openssl", "openssl")],
            Test::Dockerfile => &[("debootstrap", "debootstrap"), ("kcat", "kcat"), ("curl", "curl")],
            Test::Arm64 => &[
                ("aarch64-linux-gnu-g++", "g++-aarch64-linux-gnu"),
                ("qemu-aarch64", "qemu-user"),
                ("kcat", "kcat"),
                ("curl", "curl"),
            ],
            Test::Chart | Test::Cargo => &[],
        }
    }

    /// The command that runs the script in new namespaces.
    fn runner(self) -> Result<Command> {
        if !matches!(self, Test::Docker | Test::Testcontainers | Test::Kubernetes | Test::Dockerfile) {
            let mut command = Command::new("unshare");
            command.args(["--net", "--pid", "--mount-proc", "--kill-child", "bash"]);
            return Ok(command);
        }
        let mut command = Command::new("bash");
        command.arg(files::source("tests/engine/run.sh")).env("ENGINES", install::container_engines()?);
        if matches!(self, Test::Docker) {
            // This release has ignored Bitnami's variables, so its data is in another place.
            command.env("OLD_BINARY", release::build(release::V0_3)?);
        }
        if matches!(self, Test::Kubernetes) {
            command.env("OLD_BINARY", release::build(release::LAST)?);
            command.env("OLD_CHART", release::source(release::LAST).join("packaging/helm/barnabas"));
        }
        Ok(command)
    }
}

pub fn run(build: &Build, tests: &[Test]) -> Result<()> {
    ensure!(
        tests.is_empty() || rustix::process::geteuid().is_root(),
        "the tests of the packages use namespaces: run them as root"
    );
    for test in tests {
        let name = test.to_possible_value().context("a test has no name")?;
        if matches!(test, Test::Cargo) {
            // Cargo runs outside the namespaces, because it needs the network.
            let (url, folder) = (format!("file://{}", root().display()), build.work.join("cargo"));
            let folder = format!("--root={}", folder.display());
            // In the workspace's target folder, Cargo would install the last release build without compiling the commit.
            let target = format!("--target-dir={}", build.work.join("cargo-target").display());
            cargo(&["install", "--locked", "--git", &url, &folder, &target, "barnabas"])?;
        }
        run_script(build, name.get_name(), test.runner()?)?;
    }
    Ok(())
}

/// Runs the test's preparation, if it has one. Returns the folder that both scripts share.
fn prepare(name: &str) -> Result<PathBuf> {
    let cache = install::cache()?.join("packaging").join(name);
    let script = files::source(&format!("tests/{name}-prepare.sh"));
    if script.exists() {
        println!("==> preparing: {name}");
        fs::create_dir_all(&cache)?;
        let status = install::package_manager("bash").arg(&script).env("CACHE", &cache).status()?;
        ensure!(status.success(), "{} failed", script.display());
    }
    Ok(cache)
}

fn run_script(build: &Build, name: &str, mut command: Command) -> Result<()> {
    command.env("CACHE", prepare(name)?);
    println!("==> testing: {name}");
    let start = Instant::now();
    let folder = std::env::temp_dir().join(format!("barnabas-package-{}", std::process::id()));
    fs::create_dir(&folder)?;
    command.arg(files::source(&format!("tests/{name}.sh"))).current_dir(&folder).stdin(Stdio::null());
    command.env("PACKAGES", &build.output).env("VERSION", VERSION).env("HELM", install::helm()?);
    let status = Process::spawn(name, &mut command)?.wait(TIME_LIMIT)?;
    fs::remove_dir(&folder)?;
    ensure!(status.success(), "packaging/tests/{name}.sh failed");
    println!("    {name}: passed in {:.1} s", start.elapsed().as_secs_f64());
    Ok(())
}
