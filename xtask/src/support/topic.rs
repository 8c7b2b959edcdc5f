//! A topic in a running cluster, which Barnabas' own tools create, fill and read.

use anyhow::Result;

use crate::support::quorum_nodes::call;

pub struct Topic {
    pub bootstrap: String,
    pub name: String,
    pub partitions: usize,
}

impl Topic {
    /// Creates the topic with the cluster's default number of replicas.
    pub fn create(bootstrap: &str, name: &str, partitions: usize, configs: &[&str]) -> Result<Topic> {
        let topic = Topic { bootstrap: bootstrap.to_owned(), name: name.to_owned(), partitions };
        let configs: String = configs.iter().map(|config| format!(" --config {config}")).collect();
        topic.tool(&format!("kafka-topics --create --topic {name} --partitions {partitions}{configs}"))?;
        Ok(topic)
    }

    /// The first `count` values of a partition; fewer if no record comes for 20 seconds.
    pub fn first_values(&self, partition: usize, isolation_level: &str, count: usize) -> Result<Vec<String>> {
        let text = self.tool(&format!(
            "kafka-console-consumer --topic {} --partition {partition} --offset earliest --max-messages {count} \
             --isolation-level {isolation_level} --timeout-ms 20000",
            self.name
        ))?;
        Ok(text.lines().map(str::to_owned).collect())
    }

    /// A group's committed offset for each partition.
    pub fn committed(&self, group: &str) -> Result<Vec<Option<u64>>> {
        let mut offsets = vec![None; self.partitions];
        for line in self.tool(&format!("kafka-consumer-groups --describe --group {group}"))?.lines() {
            if let [_, topic, partition, offset, ..] = line.split_whitespace().collect::<Vec<_>>()[..]
                && topic == self.name
                && let Some(found) = offsets.get_mut(partition.parse::<usize>()?)
            {
                *found = offset.parse().ok();
            }
        }
        Ok(offsets)
    }

    fn tool(&self, line: &str) -> Result<String> {
        call(&self.bootstrap, line)
    }
}
