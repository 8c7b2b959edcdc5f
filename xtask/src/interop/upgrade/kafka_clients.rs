//! The Java clients of the Kafka that a migration begins with. They run from before the first node until after the
//! rollback, and must make progress after each node.

use std::path::Path;

use anyhow::Result;

use super::forwarding;
use super::java_program::JavaProgram;
use super::share_group::ShareGroup;
use crate::support::quorum_nodes::{Nodes, call};
use crate::support::subject::KafkaRelease;

pub struct KafkaClients {
    copier: JavaProgram,
    share_group: Option<ShareGroup>,
}

impl KafkaClients {
    pub fn start(nodes: &mut Nodes, release: KafkaRelease, folder: &Path) -> Result<KafkaClients> {
        let servers = nodes.bootstrap(None);
        for topic in ["originals", "copies"] {
            call(&servers, &format!("kafka-topics --create --topic {topic} --partitions 3"))?;
        }
        forwarding::create_topic(&servers, release)?;
        let protocol = if release.has_new_groups() { "consumer" } else { "classic" };
        let mut copier = JavaProgram::start("Copier", &nodes.0[0].settings, folder, &[&servers, protocol])?;
        copier.ask("step")?;
        let share_group = release.has_new_groups().then(|| ShareGroup::start(nodes, folder)).transpose()?;
        Ok(KafkaClients { copier, share_group })
    }

    /// Runs after a node has restarted and is in sync.
    pub fn step(&mut self, nodes: &mut Nodes) -> Result<()> {
        // Without an election the restarted node would lead no partition and coordinate nothing.
        let servers = nodes.bootstrap(None);
        nodes.until("the preferred leaders", |_| {
            call(&servers, "kafka-leader-election --election-type preferred --all-topic-partitions").map(Some)
        })?;
        forwarding::check(nodes)?;
        self.copier.ask("step")?;
        self.share_group.as_mut().map_or(Ok(()), |group| group.resume(nodes, "step"))
    }

    pub fn finish(mut self, nodes: &mut Nodes) -> Result<()> {
        println!("    Java's clients have copied {} records exactly once", self.copier.ask("end")?);
        self.share_group.as_mut().map_or(Ok(()), |group| group.resume(nodes, "end"))
    }
}
