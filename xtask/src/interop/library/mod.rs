//! `cargo xtask interop library`: uses the client library as other projects do. A separate workspace builds the examples twice,
//! with a path dependency and with a git dependency. The examples are then run against a broker.

mod c_libraries;
mod features;
mod ring;
mod shutdown;
mod streams_state;

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use clap::Args;

use crate::support::install::quietly;
use crate::support::shell::{self, cargo, root};
use crate::support::subject::{self, Kind, Settings};

const EXAMPLES: [&str; 4] = ["administer", "produce", "consume", "graceful_shutdown"];
const MACOS: &str = "x86_64-apple-darwin";

const WORKSPACE: &str = r#"[workspace]
resolver = "3"
members = ["by-path", "by-git", "with-ring"]

[profile.dev]
debug = false
incremental = false
"#;

#[derive(Args)]
pub struct Library {
    /// Compile only the git dependency, and link the C libraries that the workspace has built
    #[arg(long, conflicts_with = "macos")]
    quick: bool,
    /// Only check that the client and the tools compile for macOS; installs that target with rustup
    #[arg(long)]
    macos: bool,
    /// Only check that a Streams application goes on from the state that the last release has written
    #[arg(long, conflicts_with_all = ["quick", "macos"])]
    streams_state: bool,
}

impl Library {
    pub fn run(&self) -> Result<()> {
        if self.macos {
            return check_for_macos();
        }
        if self.streams_state {
            return streams_state::check();
        }
        features::check(self.quick)?;
        let folder = root().join("target/library");
        write_project(&folder)?;
        let packages: &[&str] = if self.quick {
            // Both ways compile the same sources. Cargo still resolves the path dependencies, with the whole workspace.
            let libraries = c_libraries::reuse(&c_libraries::host()?)?;
            compile(&folder, &["build", &libraries, "--package=by-git"])?;
            &["by-git"]
        } else {
            compile(&folder, &["build", "--workspace", "--exclude=with-ring"])?;
            &["by-path", "by-git"]
        };
        subject::build(Kind::Barnabas)?;
        let _ = fs::remove_dir_all(folder.join("broker"));
        let settings = Settings::new(Kind::Barnabas, folder.join("broker"))?;
        let broker = settings
            .property("offsets.topic.num.partitions", 1)
            .property("group.initial.rebalance.delay.ms", 0)
            .start()?;
        for package in packages {
            run_examples(&folder, package, &broker.settings.bootstrap())?;
        }
        shutdown::check(&folder, &broker.settings.bootstrap())?;
        broker.stop()?;
        // The provider ring has C code to compile.
        if self.quick { Ok(()) } else { ring::check(&folder) }
    }
}

fn write_project(folder: &Path) -> Result<()> {
    let repository = folder.join("repository");
    commit_sources(&repository)?;
    let url = format!("file://{}", repository.display());
    for way in ["path", "git"] {
        let mut rest = match way {
            "path" => format!("barnabas-client = {{ path = {:?} }}\n", root().join("crates/barnabas-client")),
            _ => format!("barnabas-client = {{ git = {url:?} }}\n"),
        };
        rest.push_str(
            "tokio = { version = \"1\", features = [\"macros\", \"rt\", \"signal\", \"sync\", \"time\"] }\n",
        );
        for example in EXAMPLES {
            let path = root().join(format!("crates/barnabas-client/examples/{example}.rs"));
            rest.push_str(&format!("[[bin]]\nname = \"by-{way}-{example}\"\npath = {path:?}\n"));
        }
        write_package(folder, &format!("by-{way}"), &rest)?;
    }
    ring::write(folder)?;
    fs::write(folder.join("Cargo.toml"), WORKSPACE)?;
    // Copy the lock file, so that the test project uses the dependency versions that are already downloaded.
    fs::copy(root().join("Cargo.lock"), folder.join("Cargo.lock"))?;
    Ok(())
}

/// Runs a cargo command in the test project in `folder`.
fn compile(folder: &Path, arguments: &[&str]) -> Result<()> {
    let manifest = format!("--manifest-path={}/Cargo.toml", folder.display());
    let target = format!("--target-dir={}/target", folder.display());
    cargo(&[arguments, &["--quiet", &manifest, &target]].concat())
}

/// Writes the `Cargo.toml` of a package. `rest` is the text that follows the `[dependencies]` heading.
fn write_package(folder: &Path, name: &str, rest: &str) -> Result<()> {
    fs::create_dir_all(folder.join(name))?;
    let manifest = format!("[package]\nname = \"{name}\"\nedition = \"2024\"\n[dependencies]\n{rest}");
    Ok(fs::write(folder.join(name).join("Cargo.toml"), manifest)?)
}

/// Commits the working tree to a separate repository, so that the git dependency also includes uncommitted changes.
fn commit_sources(repository: &Path) -> Result<()> {
    quietly(Command::new("git").args(["init", "--bare"]).arg(repository))?;
    let git = |arguments: &[&str]| {
        let mut command = Command::new("git");
        command.current_dir(root()).arg("--git-dir").arg(repository).arg("--work-tree=.");
        quietly(command.args(["-c", "user.name=xtask", "-c", "user.email=xtask@localhost"]).args(arguments))
    };
    git(&["add", "Cargo.toml", "LICENSE", "crates", "xtask"])?;
    if !git(&["diff", "--cached", "--name-only"])?.is_empty() {
        git(&["commit", "--no-gpg-sign", "--message=Sources"])?;
    }
    Ok(())
}

/// Runs a package's examples against the broker, using the package name as the topic name and the group id.
fn run_examples(folder: &Path, package: &str, bootstrap: &str) -> Result<()> {
    for (example, arguments, expected) in [
        ("administer", &[][..], "created"),
        ("produce", &["first"], "at offset 0"),
        ("administer", &[], "ends at offset 1"),
        ("consume", &[package, "1"], "first"),
    ] {
        let mut command = Command::new("timeout");
        command.arg("120").arg(folder.join(format!("target/debug/{package}-{example}")));
        let output = quietly(command.args([bootstrap, package]).args(arguments))?;
        ensure!(output.contains(expected), "{package}: {example} did not print `{expected}`:\n{output}");
    }
    println!("{package}: the examples work");
    Ok(())
}

fn check_for_macos() -> Result<()> {
    shell::run("rustup", &["target", "add", MACOS])?;
    // The C code is not compiled, because that needs a C compiler for macOS.
    let libraries = c_libraries::reuse(MACOS)?;
    cargo(&["check", "--target", MACOS, &libraries, "--package=barnabas-client", "--package=tools"])
}
