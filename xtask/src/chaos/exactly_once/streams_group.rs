//! Two instances of Kafka Streams count words in a streams group (KIP-1071) with one standby. The broker creates the
//! internal topics and assigns the tasks. One instance stays alive and takes over whenever the other one is killed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde_json::Value;

use super::run::{PARTITIONS, Run};
use super::streams::{APPLICATION, count_words, instance};
use crate::support::quorum_nodes::tool;

const GROUP_CONFIGS: &str =
    "streams.num.standby.replicas=1,streams.session.timeout.ms=10000,streams.heartbeat.interval.ms=1000";

pub fn check(run: &mut Run) -> Result<String> {
    let topics = (run.topic("input")?, run.topic("output")?);
    let server = format!("--bootstrap-server={}", run.bootstrap);
    tool(&["kafka-configs", &server, "--alter", "--group", APPLICATION, "--add-config", GROUP_CONFIGS])?;
    let mut survivor = instance(run, "survivor", "group.protocol=streams\napplication.server=localhost:1\n")?;
    let mut victim = instance(run, "victim", "group.protocol=streams\napplication.server=localhost:2\n")?;
    run.nodes.until("tasks and standbys on both instances", |_| check_tasks(&server, 2).map(Some))?;
    let summary = count_words(run, &mut victim, &topics)?;
    run.nodes.until("tasks and standbys after the kills", |_| check_tasks(&server, 2).map(Some))?;
    victim.process.kill();
    run.nodes.until("all tasks on the surviving instance", |_| check_tasks(&server, 1).map(Some))?;
    survivor.check()?;
    Ok(summary)
}

/// Checks that the group is stable, that its instances share the active tasks evenly, and that each instance has the
/// state of every counting task. Subtopology 0 splits the lines, and subtopology 1 counts.
fn check_tasks(server: &str, instances: usize) -> Result<()> {
    let described = tool(&["kafka-streams-groups", server, "--describe", "--group", APPLICATION, "--json"])?;
    let groups: Value = serde_json::from_str(&described)?;
    let mut processes: BTreeMap<_, [BTreeSet<&str>; 2]> = BTreeMap::new();
    for member in groups[0]["members"].as_array().into_iter().flatten() {
        let tasks = processes.entry(member["process"].as_str()).or_default();
        for (role, tasks) in ["active", "standby"].into_iter().zip(tasks) {
            tasks.extend(member["tasks"][role].as_array().into_iter().flatten().filter_map(Value::as_str));
        }
    }
    let fits = |[active, standby]: &[BTreeSet<&str>; 2]| {
        let with_state = active.union(standby).filter(|task| task.starts_with("1_")).count();
        active.len() == 2 * PARTITIONS / instances && with_state == PARTITIONS
    };
    let state = &groups[0]["state"];
    ensure!(
        state == "Stable" && processes.len() == instances && processes.values().all(fits),
        "the group is {state} with the tasks {processes:?}"
    );
    Ok(())
}
