//! A share group during a migration. `compat/migration/Workers.java` checks each delivery. This file checks the start
//! offsets and lags that the tools of Kafka and Barnabas print.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};

use super::java_program::JavaProgram;
use crate::support::quorum_nodes::{Nodes, call};

/// Each node leads one topic. So wherever the coordinators are, each program's leader meets the other's coordinators.
const TOPICS: [(&str, &str); 3] = [("jobs-1", "1:2:3"), ("jobs-2", "2:3:1"), ("jobs-3", "3:1:2")];
const KAFKA_TOOL: &str = "org.apache.kafka.tools.consumer.group.ShareGroupCommand";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Progress {
    start_offset: u64,
    lag: u64,
}

type ProgressByTopic = BTreeMap<String, Progress>;

pub struct ShareGroup {
    workers: JavaProgram,
    /// What the tools printed after the last acknowledgement.
    described: ProgressByTopic,
    /// What the workers reported at that time.
    acknowledged: ProgressByTopic,
}

impl ShareGroup {
    /// Leaves records of every kind: accepted, rejected, released twice, and not yet delivered.
    pub fn start(nodes: &mut Nodes, folder: &Path) -> Result<ShareGroup> {
        let servers = nodes.bootstrap(None);
        let mut arguments = vec![servers.as_str()];
        for (topic, replicas) in TOPICS {
            call(
                &servers,
                &format!("kafka-topics --create --topic {topic} --replica-assignment {replicas}"),
            )?;
            arguments.push(topic);
        }
        call(
            &servers,
            "kafka-configs --alter --group workers --add-config share.auto.offset.reset=earliest",
        )?;
        let workers = JavaProgram::start("Workers", &nodes.0[0].settings, folder, &arguments)?;
        let mut group = ShareGroup { workers, described: BTreeMap::new(), acknowledged: BTreeMap::new() };
        group.workers.ask("step")?;
        group.work(nodes, "step")?;
        Ok(group)
    }

    /// Checks that a restart has changed nothing, and then runs a command of the workers.
    pub fn resume(&mut self, nodes: &mut Nodes, command: &str) -> Result<()> {
        let described = nodes.until("the share group's offsets", |nodes| describe(nodes).map(Some))?;
        ensure!(described == self.described, "a restart has changed {:?} to {described:?}", self.described);
        self.work(nodes, command)
    }

    fn work(&mut self, nodes: &Nodes, command: &str) -> Result<()> {
        let expected = parse_answer(&self.workers.ask(command)?)?;
        let described = describe(nodes)?;
        let arguments = ["--bootstrap-server", &nodes.bootstrap(None), "--describe", "--group", "workers"];
        let by_kafka = parse_table(&nodes.kafka_tool(KAFKA_TOOL, &arguments)?)?;
        ensure!(described == by_kafka, "Barnabas' tool prints {described:?}, and Kafka's {by_kafka:?}");
        for (topic, progress) in &described {
            let expected = expected.get(topic).context("the workers do not report a topic")?;
            // Kafka stores a new start offset only with the next acknowledgement, so it may be one step behind.
            let lowest = self.acknowledged.get(topic).map_or(0, |before| before.start_offset);
            ensure!(
                (lowest..=expected.start_offset).contains(&progress.start_offset)
                    && progress.lag == expected.lag,
                "{topic} has {progress:?}; the workers have {expected:?}, and were at offset {lowest} before"
            );
        }
        println!("    share group: {described:?}");
        self.described = described;
        self.acknowledged = expected;
        Ok(())
    }
}

fn describe(nodes: &Nodes) -> Result<ProgressByTopic> {
    parse_table(&call(&nodes.bootstrap(None), "kafka-share-groups --describe --group workers")?)
}

fn parse_table(table: &str) -> Result<ProgressByTopic> {
    let mut topics = BTreeMap::new();
    for line in table.lines() {
        let columns: Vec<&str> = line.split_whitespace().collect();
        if let ["workers", topic, .., start_offset, lag] = columns[..] {
            topics.insert(topic.to_owned(), progress(start_offset, lag).with_context(|| table.to_owned())?);
        }
    }
    ensure!(topics.len() == TOPICS.len(), "a topic is missing in:\n{table}");
    Ok(topics)
}

fn parse_answer(answer: &str) -> Result<ProgressByTopic> {
    let mut topics = BTreeMap::new();
    for word in answer.split_whitespace() {
        let [topic, start_offset, lag] = word.split(':').collect::<Vec<_>>()[..] else {
            bail!("the workers have answered {answer}")
        };
        topics.insert(topic.to_owned(), progress(start_offset, lag)?);
    }
    Ok(topics)
}

fn progress(start_offset: &str, lag: &str) -> Result<Progress> {
    Ok(Progress { start_offset: start_offset.parse()?, lag: lag.parse()? })
}
