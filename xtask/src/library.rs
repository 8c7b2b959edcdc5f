//! `cargo xtask library`: uses the client library as other projects do. A separate workspace builds the examples twice,
//! with a path dependency and with a git dependency. The examples are then run against a broker.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::install::quietly;
use crate::shell::{self, cargo, root};
use crate::subject::{self, Kind, Settings};

const EXAMPLES: [&str; 3] = ["administer", "produce", "consume"];
const MACOS: &str = "x86_64-apple-darwin";

const WORKSPACE: &str = r#"[workspace]
resolver = "3"
members = ["by-path", "by-git", "old-by-path", "old-by-git"]

[profile.dev]
debug = false
incremental = false
"#;

#[derive(Args)]
pub struct Library {
    /// Only check that the project compiles; do not link or run it
    #[arg(long, conflicts_with = "macos")]
    check: bool,
    /// Only check that the client and the tools compile for macOS; installs that target with rustup
    #[arg(long)]
    macos: bool,
}

impl Library {
    pub fn run(&self) -> Result<()> {
        if self.macos {
            return check_for_macos();
        }
        let folder = root().join("target/library");
        write_project(&folder)?;
        if self.check {
            let host = quietly(Command::new("rustc").args(["--print", "host-tuple"]))?;
            let options = without_c_code(host.trim())?;
            return compile(
                &folder,
                &["check"].into_iter().chain(options.iter().map(String::as_str)).collect::<Vec<_>>(),
            );
        }
        compile(&folder, &["build"])?;
        subject::build(Kind::Barnabas)?;
        let _ = fs::remove_dir_all(folder.join("broker"));
        let settings = Settings::new(Kind::Barnabas, folder.join("broker"))?;
        let broker = settings.property("offsets.topic.num.partitions", 1).start()?;
        for package in ["by-path", "by-git"] {
            run_examples(&folder, package, &broker.settings.bootstrap())?;
        }
        broker.stop()
    }
}

fn write_project(folder: &Path) -> Result<()> {
    let repository = folder.join("repository");
    commit_sources(&repository)?;
    let url = format!("file://{}", repository.display());
    for way in ["path", "git"] {
        let dependency = |name: &str| match way {
            "path" => format!("{name} = {{ path = {:?} }}\n", root().join("crates").join(name)),
            _ => format!("{name} = {{ git = {url:?} }}\n"),
        };
        let mut rest = dependency("barnabas-client");
        rest.push_str("tokio = { version = \"1\", features = [\"macros\", \"rt\"] }\n");
        for example in EXAMPLES {
            let path = root().join(format!("crates/barnabas-client/examples/{example}.rs"));
            rest.push_str(&format!("[[bin]]\nname = \"by-{way}-{example}\"\npath = {path:?}\n"));
        }
        write_package(folder, &format!("by-{way}"), &rest)?;
        let dependencies = ["client", "protocol", "records", "types"].map(dependency).concat();
        let path = root().join("compat/library/old_names.rs");
        write_package(folder, &format!("old-by-{way}"), &format!("{dependencies}[lib]\npath = {path:?}\n"))?;
    }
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

/// Options for `cargo check` that skip the C code of the codecs and the ciphers, which is slow to build and needs a C
/// compiler for the target.
fn without_c_code(target: &str) -> Result<Vec<String>> {
    // The name of the ciphers' library contains its version.
    let lock = fs::read_to_string(root().join("Cargo.lock"))?;
    let version =
        lock.split_once("name = \"aws-lc-sys\"\nversion = \"").and_then(|(_, rest)| rest.split('"').next());
    let ciphers = format!("aws_lc_{}", version.context("Cargo.lock has no aws-lc-sys")?.replace('.', "_"));
    let overrides = [
        "zstd.rustc-link-lib=[]".to_owned(),
        "lz4.rustc-link-lib=[]".to_owned(),
        format!("{ciphers}.rustc-cfg=['universal']"),
        format!("{ciphers}.include=''"),
    ];
    Ok(overrides.map(|setting| format!("--config=target.{target}.{setting}")).into())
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
    git(&["add", "Cargo.toml", "crates", "xtask"])?;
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
    let options = without_c_code(MACOS)?;
    let mut arguments = vec!["check", "--target", MACOS, "--package=barnabas-client", "--package=tools"];
    arguments.extend(options.iter().map(String::as_str));
    cargo(&arguments)
}
