//! Builds one Streams application against release 0.2.0 and against the working tree, and lets the second continue on
//! the state of the first. Its keys are JSON objects, whose bytes depend on the feature `preserve_order` of `serde_json`.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use super::c_libraries;
use crate::support::install::quietly;
use crate::support::release;
use crate::support::shell::{cargo, root};
use crate::support::subject::{self, Kind, Settings};
use crate::support::topic::Topic;

const RELEASE: &str = release::V0_2;

/// The program, its state directory, and whether it must restore its store from the changelog.
const ROUNDS: [(&str, &str, bool); 3] =
    [("old", "first", false), ("new", "first", false), ("new", "second", true)];

pub fn check() -> Result<()> {
    let folder = root().join("target/streams-state");
    let release = folder.join("release");
    fs::create_dir_all(&release)?;
    let archive = folder.join("release.tar");
    quietly(Command::new("git").args(["archive", RELEASE, "--output"]).arg(&archive).current_dir(root()))?;
    quietly(Command::new("tar").arg("xf").arg(&archive).current_dir(&release))?;
    let libraries = c_libraries::reuse(&c_libraries::host()?)?;
    build(&folder, "old", &release, "client", &libraries)?;
    build(&folder, "new", &root(), "barnabas-client", &libraries)?;

    subject::build(Kind::Barnabas)?;
    let data = folder.join("data");
    let _ = fs::remove_dir_all(&data);
    let settings = Settings::new(Kind::Barnabas, data.join("broker"))?;
    let broker = settings.property("group.initial.rebalance.delay.ms", 0).start()?;
    let bootstrap = broker.settings.bootstrap();
    Topic::create(&bootstrap, "payments", 3, &[])?;
    for ((program, state, restores), round) in ROUNDS.into_iter().zip(1..) {
        let mut command = Command::new("timeout");
        command.arg("180").arg(folder.join("target/debug").join(program));
        let output = quietly(command.arg(&bootstrap).arg(data.join(state)).arg(round.to_string()))?;
        ensure!(output.contains(&format!("restored: {restores}")), "round {round} of {program}: {output}");
        println!("round {round}: {program} has the right counts; restored from the changelog: {restores}");
    }
    broker.stop()
}

/// Each program is a workspace of its own, so that it has only the features that its Streams turns on.
/// `client` names the package and the folder of the client in `sources`.
fn build(folder: &Path, name: &str, sources: &Path, client: &str, libraries: &str) -> Result<()> {
    let project = folder.join(name);
    fs::create_dir_all(&project)?;
    let program = root().join("compat/library/streams_state.rs");
    let streams = sources.join("crates/streams");
    let client_folder = sources.join("crates").join(client);
    let manifest = format!(
        r#"[workspace]
[package]
name = "{name}"
edition = "2024"
[[bin]]
name = "{name}"
path = {program:?}
[dependencies]
barnabas-streams = {{ path = {streams:?} }}
client = {{ package = {client:?}, path = {client_folder:?} }}
serde_json = "1"
tokio = {{ version = "1", features = ["rt"] }}
[profile.dev]
debug = false
incremental = false
"#
    );
    fs::write(project.join("Cargo.toml"), manifest)?;
    // With the same lock file, both programs share the builds of most dependencies.
    fs::copy(root().join("Cargo.lock"), project.join("Cargo.lock"))?;
    let manifest = format!("--manifest-path={}/Cargo.toml", project.display());
    cargo(&["build", "--quiet", libraries, &manifest, &format!("--target-dir={}/target", folder.display())])
}
