//! `cargo xtask full`: runs the checks that take too long for CI, several hours in total. A check is skipped if it has
//! already passed on an identical source tree, so an interrupted run resumes where it stopped.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::support::shell::{cargo, root};

/// `SEED` stands for six digits from the commit hash. Seeds with seven digits have a schema registry.
pub const STEPS: &[&str] = &[
    "ci --stage more-seeds",
    "sim --planted",
    "sim --nodes 3 --planted",
    "sim model --planted",
    "sim --nodes 3 --first SEED --seeds 15000 --keep-going",
    "sim --nodes 5 --first SEED --seeds 2000 --keep-going",
    "sim --nodes 7 --first SEED --seeds 300 --keep-going",
    "sim --first SEED --seeds 10000 --keep-going",
    "sim --streams --planted",
    "sim --streams --nodes 3 --first SEED --seeds 1000 --keep-going",
    "sim --mirror --planted",
    "sim --mirror --first SEED --seeds 3000 --keep-going",
    "sim --nodes 3 --first 1SEED --seeds 1000 --keep-going",
    "fuzz",
    "interop quorum",
    "interop group",
    "interop mirror",
    "interop acl",
    "interop tls",
    "interop object-stores",
    "interop testing",
    "interop recipes",
    "interop dsl",
    "interop connect",
    "interop console",
    "bench balancing",
    "bench mirror",
    "bench console",
    "bench services",
    "bench soak",
    "interop schema-registry",
    "interop schema-registry --broker kafka",
    "interop connect-cluster",
    "interop quotas",
    "bench client",
    "bench queues",
    "bench tiering",
    "chaos queues",
    "chaos torture",
    "chaos services",
    "chaos sick",
    "chaos empty-disk",
    "chaos restore",
    "chaos restore --transactions",
    "chaos operator -- --first SEED --seeds 20",
    "chaos operator -- --first 1SEED --seeds 5 --nodes 3",
    "interop upgrade",
    "interop upgrade --from 6e75d88",
    "package --test tarball service image chart static cargo",
    "package --test docker testcontainers kubernetes",
    "package --test dockerfile arm64",
    "interop upgrade --from-kafka",
    "interop upgrade --from-kafka 3.9",
    "interop upgrade --from-kafka 3.9 --static-quorum",
    "interop upgrade --from-kafka 4.4",
    "interop tiering",
    "interop cluster-mirror",
    "interop monitoring",
    "interop pages --kafka",
    "interop kerberos",
    "interop oidc",
    "interop clients --all",
    "interop clients --secure --all",
    "interop old-clients",
    "interop installed",
    "interop kafka-suite",
    "interop library",
    "interop library --macos",
    "interop library --streams-state",
    "chaos exactly-once streams streams-group connect mirror flink",
    "chaos exactly-once copy",
    "bench connect",
    "chaos connect",
    "interop connectors test",
    "chaos connectors",
    "bench connectors postgres_latency",
    "bench connectors database_sink",
    "chaos exactly-once rust-streams mixed-streams --minutes 10",
    "chaos exactly-once rust-streams mixed-streams --minutes 10 --protocol classic",
    "chaos exactly-once smoke-test",
    "chaos exactly-once smoke-test --protocol classic",
    "chaos exactly-once rust-streams --minutes 1 --subject kafka",
    "chaos",
    "chaos --tiered",
    "chaos sick --overload 60",
];

#[derive(Args)]
pub struct Full {
    /// Run all steps, even those that have passed
    #[arg(long)]
    again: bool,
    /// List the steps, and which of them have passed
    #[arg(long)]
    list: bool,
}

impl Full {
    pub fn run(self) -> Result<()> {
        let (path, tree) = (root().join("target/full"), tree()?);
        let mut passed = if self.again { Vec::new() } else { passed(&path, &tree) };
        let seed = first_seed()?.to_string();
        let steps = Vec::from_iter(STEPS.iter().map(|step| step.replace("SEED", &seed)));
        if self.list {
            for step in &steps {
                println!("{} cargo xtask {step}", if has(&passed, step) { "passed" } else { "to do " });
            }
            return Ok(());
        }
        let mut failed = Vec::new();
        for step in &steps {
            if has(&passed, step) {
                println!("==> {step}: passed before for these files");
                continue;
            }
            let arguments: Vec<&str> = std::iter::once("xtask").chain(step.split(' ')).collect();
            match cargo(&arguments) {
                Ok(()) if self::tree()? != tree => {
                    bail!(
                        "files changed while `{step}` ran, so its result counts for neither version: run `full` again"
                    );
                }
                Ok(()) => {
                    passed.push(step.to_owned());
                    fs::write(&path, format!("{tree}\n{}\n", passed.join("\n")))?;
                }
                Err(error) => failed.push(error.to_string()),
            }
        }
        if !failed.is_empty() {
            bail!("{} of {} steps failed:\n{}", failed.len(), STEPS.len(), failed.join("\n"));
        }
        println!("full: all {} steps passed", STEPS.len());
        Ok(())
    }
}

/// Each commit runs other seeds, and the same ones again.
fn first_seed() -> Result<u64> {
    let output = Command::new("git")
        .args(["rev-parse", "HEAD"])
        .current_dir(root())
        .output()
        .context("git could not be started")?;
    let hash = String::from_utf8_lossy(&output.stdout);
    let number = u64::from_str_radix(hash.get(..8).unwrap_or_default(), 16).context("git names no commit")?;
    Ok(100_000 + number % 880_000)
}

fn has(passed: &[String], step: &str) -> bool {
    passed.iter().any(|one| one == step)
}

/// Reads the list of steps that have already passed from the file at `path`. The list is ignored if it was recorded for
/// a different source tree.
fn passed(path: &Path, tree: &str) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap_or_default();
    let mut lines = text.lines();
    let is_same = lines.next() == Some(tree);
    if is_same { lines.map(str::to_owned).collect() } else { Vec::new() }
}

/// A hash of all files that git does not ignore, committed or not.
fn tree() -> Result<String> {
    // Use a separate git index, so that the developer's staging area is not changed.
    let index = root().join("target/full-index");
    fs::create_dir_all(root().join("target"))?;
    let git = |arguments: &[&str]| -> Result<String> {
        let mut command = Command::new("git");
        command.args(arguments).current_dir(root()).env("GIT_INDEX_FILE", &index);
        let output = command.output().context("git could not be started")?;
        if !output.status.success() {
            bail!("git {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    git(&["add", "--all"])?;
    git(&["write-tree"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_that_passed_for_another_tree_run_again() {
        let path = std::env::temp_dir().join(format!("barnabas-full-{}", std::process::id()));
        fs::write(&path, "a 1\nfuzz\nsim --planted\n").unwrap();
        assert_eq!(passed(&path, "a 1"), ["fuzz", "sim --planted"]);
        assert!(passed(&path, "a 2").is_empty());
        fs::remove_file(&path).unwrap();
        assert!(passed(&path, "a 1").is_empty());
    }
}
