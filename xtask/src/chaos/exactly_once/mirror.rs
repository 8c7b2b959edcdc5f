//! MirrorMaker 2 copies one topic from an Apache Kafka node to the cluster under test, and another topic in the
//! opposite direction, both exactly once. MirrorMaker creates the target topics itself.

use anyhow::Result;
use testkit::free_port;

use super::connect::WORKER;
use super::run::{self, PARTITIONS, Run};
use super::verdicts;
use crate::support::program::Program;
use crate::support::quorum_nodes::several;
use crate::support::subject::Kind;
use crate::support::topic::Topic;

const CLASS: &str = "org.apache.kafka.connect.mirror.MirrorMaker";

const PROPERTIES: &str = "\
clusters=kafka,subject
kafka->subject.enabled=true
subject->kafka.enabled=true
topics=input
dedicated.mode.enable.internal.rest=true
replication.factor=-1
checkpoints.topic.replication.factor=-1
heartbeats.topic.replication.factor=-1
offset-syncs.topic.replication.factor=-1
";

pub fn check(run: &mut Run) -> Result<String> {
    let kafka = several(Kind::Kafka, &run.folder.join("kafka"), 1, run::PROPERTIES)?;
    let (theirs, ours) = (kafka.bootstrap(None), run.bootstrap.clone());
    let mut properties = format!("{PROPERTIES}listeners=http://127.0.0.1:{}\n", free_port());
    let mut topics = Vec::new();
    for (name, source, target) in [("kafka", &theirs, &ours), ("subject", &ours, &theirs)] {
        let own = format!("{WORKER}bootstrap.servers={source}\nconsumer.isolation.level=read_committed");
        properties.extend(own.lines().map(|line| format!("{name}.{line}\n")));
        let copy = Topic { bootstrap: target.clone(), name: format!("{name}.input"), partitions: PARTITIONS };
        topics.push((Topic::create(source, "input", PARTITIONS, &[])?, copy));
    }
    let mut program = Program::with_properties(CLASS, &properties, &run.folder)?;
    let mut flows =
        topics.iter().map(|(input, copy)| run.flow(input, copy, 1)).collect::<Result<Vec<_>>>()?;
    run.kill_in_turn(&mut program, &mut flows)?;
    for ((input, copy), flow) in topics.iter().zip(&flows) {
        verdicts::copied(input, copy, flow, &run.folder)?;
    }
    let (from, to) = (flows[0].feed.count(), flows[1].feed.count());
    Ok(format!("the copies equal their originals: {from} records from Apache Kafka, {to} to it"))
}
