//! `cargo xtask interop kafka-suite`: runs Apache Kafka's own cluster tests against Barnabas, with the harness in
//! `compat/kafka-suite`. Each applicable test of `classes.txt` must pass, unless `known-differences.txt` lists it.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;

use crate::support::install;
use crate::support::shell::root;
use crate::support::subject::{self, Kind};

/// The slowest class takes Apache Kafka half an hour.
const CLASS_SECONDS_MAX: &str = "3600";
/// A test that declares both cluster types gets isolated controllers in these classes, and combined nodes in the others.
const ISOLATED: [&str; 6] = [
    "ClientQuotasRequestTest",
    "CordonedLogDirsIntegrationTest",
    "LeaderElectionCommandTest",
    "MetadataQuorumCommandTest",
    "MetadataRequestTest",
    "UncleanLeaderElectionTest",
];
/// It declares only combined nodes and stops their brokers, which in a process of ours would stop the controller too.
const ALWAYS_ISOLATED: &str = "TransactionsTest";
/// These take two fifths of the time, mostly in timeouts.
const SLOW: [&str; 5] = [
    "DescribeConsumerGroupTest",
    "RemoteTopicCrudTest",
    "ResetConsumerGroupOffsetTest",
    "ShareConsumerTest",
    "UncleanLeaderElectionTest",
];

#[derive(Args)]
pub struct KafkaSuite {
    /// The test classes. Those of classes.txt need no package [default: all of classes.txt]
    #[arg(value_name = "CLASS")]
    classes: Vec<String>,
    /// Leave out five slow classes
    #[arg(long, conflicts_with = "classes")]
    short: bool,
}

impl KafkaSuite {
    pub fn run(self) -> Result<()> {
        let harness = root().join("compat/kafka-suite");
        let classes = select(&fs::read_to_string(harness.join("classes.txt"))?, &self.classes)?;
        let home = install::cache()?.join("compat/kafka-suite");
        finish(install::package_manager(harness.join("build.sh")).env("SUITE_HOME", &home))?;
        subject::build(Kind::Barnabas)?;
        let folder = root().join("target/kafka-suite");
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let results = folder.join("results");
        for class in classes {
            let name = class.rsplit('.').next().unwrap_or_default();
            if self.short && SLOW.contains(&name) {
                continue;
            }
            let is_isolated = ISOLATED.contains(&name);
            let mut run = Command::new(harness.join("run.sh"));
            run.env("SUITE_ISOLATED", (name == ALWAYS_ISOLATED).to_string());
            run.arg(&results).arg(class).env("SUITE_HOME", &home).env("SUITE_WORK", folder.join("nodes"));
            run.env("SUITE_ONE_TYPE", if is_isolated { "isolated" } else { "combined" });
            finish(with_barnabas(&mut run)?)?;
        }

        finish(Command::new(harness.join("score.py")).arg(&results).arg("--check"))
            .with_context(|| format!("tests have unexpected results; the logs are in {}", folder.display()))
    }
}

/// Tells the harness how to run a node of Barnabas.
fn with_barnabas(run: &mut Command) -> Result<&mut Command> {
    // The harness gives the commands to a shell, which expands the variable.
    run.env("SUITE_BINARY", std::path::absolute(subject::binary()?)?);
    run.env(
        "SUITE_FORMAT",
        r#""$SUITE_BINARY" storage format -t {cluster_id} -c {config} {features} {quorum}"#,
    );
    run.env("SUITE_START", r#""$SUITE_BINARY" server {config} --override barnabas.metrics.listener="#);
    // The tests ask for Kafka's unstable level, which Barnabas does not have.
    run.env("SUITE_RELEASE", "4.4-IV2");
    run.env("SUITE_STORE_KEY", "barnabas.remote.url");
    // A test of ConfigCommandIntegrationTest expects the root logger at this level.
    run.env("BARNABAS_LOG", "error");
    Ok(run.env("SUITE_CLASS_SECONDS", CLASS_SECONDS_MAX))
}

/// The full names of the `wanted` classes, or of all classes in `list`.
fn select(list: &str, wanted: &[String]) -> Result<Vec<String>> {
    let rows = list.lines().filter(|line| !line.starts_with('#'));
    let listed: Vec<&str> = rows.filter_map(|line| line.split_whitespace().next()).collect();
    if wanted.is_empty() {
        return Ok(listed.into_iter().map(str::to_owned).collect());
    }
    let full_name = |name: &String| {
        ensure!(
            !name.contains('#'),
            "only whole classes are scored: use compat/kafka-suite/run.sh for {name}"
        );
        if name.contains('.') {
            return Ok(name.clone());
        }
        let class = listed.iter().find(|class| class.ends_with(&format!(".{name}")));
        Ok(class
            .with_context(|| format!("classes.txt does not list {name}: give its package too"))?
            .to_string())
    };
    wanted.iter().map(full_name).collect()
}

fn finish(command: &mut Command) -> Result<()> {
    let program = command.get_program().to_string_lossy().into_owned();
    let status = command.status().with_context(|| format!("{program} could not be started"))?;
    ensure!(status.success(), "{program}: {status}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_selected_by_short_or_full_name() {
        let check = |wanted: &[&str]| {
            let wanted: Vec<String> = wanted.iter().map(|name| name.to_string()).collect();
            select("# a comment\na.SaslApiTest 3 3\nb.ApiTest 7 7\n", &wanted)
                .ok()
                .map(|found| found.join(" "))
        };
        assert_eq!(check(&[]).as_deref(), Some("a.SaslApiTest b.ApiTest"));
        assert_eq!(check(&["ApiTest", "c.OtherTest"]).as_deref(), Some("b.ApiTest c.OtherTest"));
        assert_eq!(check(&["OtherTest"]), None);
        assert_eq!(check(&["b.ApiTest#testOne"]), None);
    }
}
