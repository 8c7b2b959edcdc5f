//! Finds the offset commits that arrived a second time, after a later commit. A client that gives up a connection
//! retries its commit on a new one, but the coordinator may still get the original. It cannot tell that request from a
//! member that rewinds on purpose, so the group's offset goes back.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::cluster::Cluster;
use crate::support::log_files;

/// A group and a partition. Each group reads one topic.
type Key = (String, usize);

#[derive(Default)]
pub struct LateCommits {
    /// All offsets in the log so far.
    stored: BTreeMap<Key, BTreeSet<i64>>,
    late: BTreeSet<(Key, i64)>,
}

impl LateCommits {
    /// Reads `__consumer_offsets` from the disk of a stopped node.
    pub fn read(cluster: &Cluster) -> Result<LateCommits> {
        let mut commits = LateCommits::default();
        let node = cluster.nodes.first().context("the cluster has no node")?;
        for replica in log_files::replicas(node.data(), "__consumer_offsets")? {
            for segment in log_files::segments(&replica)? {
                let path = segment.to_string_lossy();
                commits.add(&cluster.tool(&["kafka-dump-log", "--offsets-decoder", "--files", &path])?);
            }
        }
        ensure!(!commits.stored.is_empty(), "kafka-dump-log shows no commit in __consumer_offsets");
        Ok(commits)
    }

    fn add(&mut self, dump: &str) {
        for (key, offset) in dump.lines().filter_map(parse) {
            let stored = self.stored.entry(key.clone()).or_default();
            let is_repeated = !stored.insert(offset);
            if is_repeated && stored.last() > Some(&offset) {
                self.late.insert((key, offset));
            }
        }
    }

    pub fn contains(&self, group: &str, partition: usize, offset: i64) -> bool {
        self.late.contains(&((group.to_owned(), partition), offset))
    }
}

/// Returns `None` unless the line shows an offset commit.
fn parse(line: &str) -> Option<(Key, i64)> {
    let (_, record) = line.split_once(" key: ")?;
    let (key, payload) = record.split_once(" payload: ")?;
    let key: Value = serde_json::from_str(key).ok()?;
    let payload: Value = serde_json::from_str(payload).ok()?;
    let group = key["data"]["group"].as_str()?.to_owned();
    let partition = key["data"]["partition"].as_u64()? as usize;
    Some(((group, partition), payload["data"]["offset"].as_i64()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn late_offsets(stored: &[i64]) -> Vec<i64> {
        let mut commits = LateCommits::default();
        for offset in stored {
            let key = r#"{"type":"1","data":{"group":"g","topic":"t","partition":2}}"#;
            let payload = format!(r#"{{"version":"4","data":{{"offset":{offset},"leaderEpoch":-1}}}}"#);
            commits.add(&format!("| offset: 7 headerKeys: [] key: {key} payload: {payload}"));
        }
        (0..10).filter(|offset| commits.contains("g", 2, *offset)).collect()
    }

    #[test]
    fn only_a_repeated_commit_after_a_later_one_is_late() {
        assert_eq!(late_offsets(&[3, 5, 3, 8]), [3]);
        assert_eq!(late_offsets(&[3, 3, 5, 5]), [0; 0]);
        assert_eq!(late_offsets(&[3, 5, 4]), [0; 0]);
    }
}
