//! Warns of restored records that the new cluster would delete. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use metadata::configs::{Properties, TopicConfig};
use metadata::image::ConfigResource;

use super::Plan;

const EXPIRED: &str = "the backup is older than their retention.ms";
const UNKNOWN: &str = "they get this node's default retention, and the backup is from a release that did not save the original's";

impl Plan {
    /// `node` has the properties of the new broker.
    pub fn retention_warnings(&self, now_ms: i64, node: &Properties, without_retention: bool) -> Vec<String> {
        let age_ms = now_ms.saturating_sub(self.manifest.summary.time_ms);
        let defaults = &self.manifest.topic_defaults;
        let with_records = self.partitions.values().filter(|planned| planned.bytes() > 0);
        let mut by_reason: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        let mut compacted = Vec::new();
        for topic in with_records.map(|planned| &*planned.name.topic).collect::<BTreeSet<_>>() {
            let mut configs = defaults.clone();
            configs.extend(self.image().properties(&ConfigResource::topic(topic)).clone());
            let old = TopicConfig::effective(&configs, self.image().layers(-1, node));
            let new = self.topic_config(topic, node);
            if new.cleanup_policy.compact && !old.cleanup_policy.compact {
                compacted.push(topic);
            }
            if without_retention || !new.cleanup_policy.delete {
                continue;
            }
            let mut reasons = stricter_defaults(&old, &new);
            if (0..age_ms).contains(&new.retention_ms) && !new.keeps_backfills {
                reasons.push(EXPIRED.to_owned());
            } else if new.retention_ms >= 0 && !configs.contains_key("retention.ms") {
                reasons.push(UNKNOWN.to_owned());
            }
            for reason in reasons {
                by_reason.entry(reason).or_default().push(topic);
            }
        }
        let mut warnings = Vec::new();
        for (reason, topics) in by_reason {
            warnings.push(format!(
                "the new cluster may delete records of {} when it starts: {reason}. --without-retention keeps them",
                topics.join(", ")
            ));
        }
        if !compacted.is_empty() {
            warnings.push(format!(
                "this node's log.cleanup.policy compacts {}, which the original did not. Change it before the start",
                compacted.join(", ")
            ));
        }
        warnings
    }
}

fn stricter_defaults(old: &TopicConfig, new: &TopicConfig) -> Vec<String> {
    if !old.cleanup_policy.delete {
        return vec!["this node's log.cleanup.policy has delete, unlike the original's".to_owned()];
    }
    let mut reasons = Vec::new();
    for (unit, old, new) in
        [("ms", old.retention_ms, new.retention_ms), ("bytes", old.retention_bytes, new.retention_bytes)]
    {
        if new >= 0 && (old < 0 || new < old) {
            reasons
                .push(format!("log.retention.{unit} is {new} on this node, but was {old} in the original"));
        }
    }
    reasons
}
