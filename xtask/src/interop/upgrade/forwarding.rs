//! Admin requests in a mixed cluster. A broker forwards them to a controller that may support only older versions of them,
//! or that does not know all configs of the topic.

use std::fs;

use anyhow::{Result, ensure};

use crate::support::quorum_nodes::{Nodes, call, tool};
use crate::support::subject::KafkaRelease;

/// A tool sends its request to a random broker.
const ATTEMPTS: usize = 6;
const TOPIC: &str = "reassigned";

pub fn create_topic(servers: &str, release: KafkaRelease) -> Result<()> {
    call(servers, &format!("kafka-topics --create --topic {TOPIC} --replica-assignment 1:2:3"))?;
    if release == KafkaRelease::V39 {
        // Kafka 4.0 has removed this config.
        set_config(servers, "message.downconversion.enable=false")?;
    }
    Ok(())
}

fn set_config(servers: &str, config: &str) -> Result<()> {
    call(servers, &format!("kafka-configs --alter --topic {TOPIC} --add-config {config}")).map(drop)
}

/// Checks that configs can be set, that a reassignment takes effect, and that an invalid feature update fails with the controller's reason.
pub fn check(nodes: &mut Nodes) -> Result<()> {
    let servers = nodes.bootstrap(None);
    set_config(&servers, "retention.ms=86400000")?;
    let plan = nodes.0[0].settings.folder.join("reassignment.json");
    for replicas in ["1,3,2", "1,2,3"].into_iter().cycle().take(ATTEMPTS) {
        fs::write(
            &plan,
            format!(r#"{{"partitions":[{{"topic":"{TOPIC}","partition":0,"replicas":[{replicas}]}}]}}"#),
        )?;
        let file = plan.to_string_lossy();
        tool(&[
            "kafka-reassign-partitions",
            "--bootstrap-server",
            &servers,
            "--execute",
            "--reassignment-json-file",
            &file,
        ])?;
        nodes.until("the new order of the replicas", |_| {
            let described = call(&servers, &format!("kafka-topics --describe --topic {TOPIC}"))?;
            Ok(described.contains(&format!("Replicas: {replicas}")).then_some(()))
        })?;
        let update =
            tool(&["kafka-features", "--bootstrap-server", &servers, "upgrade", "--feature", "unknown=1"]);
        let outcome = update.unwrap_or_else(|error| error.to_string());
        ensure!(
            outcome.contains("Invalid update version 1"),
            "the update of an unknown feature gave: {outcome}"
        );
    }
    Ok(())
}
