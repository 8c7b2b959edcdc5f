//! What a broker's service says of its mirrors, every second.

use serde::{Deserialize, Serialize};

const PROBLEM_CHARS_MAX: usize = 500;

/// The partitions of one topic that the broker copies, or without a topic those of a whole mirror.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReportLine {
    pub mirror: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// The partitions whose lag is known.
    pub partitions: usize,
    /// Offsets of the source that are not committed here, as of the source's last response.
    pub lag_records: i64,
    /// How long ago this cluster last had all that the source had.
    pub lag_ms: i64,
    /// Offsets that the source deleted before they were copied.
    pub skipped_records: i64,
    pub problem_count: usize,
    /// The first of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Why a topic of the source, or its partitions or configs, are not copied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic_problem: Option<String>,
    /// Why a partition of the topic cannot be promoted before it is repaired.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub defect: Option<String>,
    /// What the retention of the copy has deleted before that of the source.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expired: Option<String>,
    /// What an ending may leave behind, although nothing is known to be wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The source may have groups that the mirror's user cannot see.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_hidden_groups: bool,
    /// Why a promotion or an ending has not finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// The sender is the broker that copies topics, groups and ACLs, and has tried all three.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_refreshed: bool,
}

impl ReportLine {
    pub fn add(&mut self, other: &ReportLine) {
        self.partitions += other.partitions;
        self.lag_records = self.lag_records.saturating_add(other.lag_records);
        self.lag_ms = self.lag_ms.max(other.lag_ms);
        self.skipped_records = self.skipped_records.saturating_add(other.skipped_records);
        self.problem_count += other.problem_count;
        self.problem = self.problem.take().or_else(|| other.problem.clone());
        self.waiting = self.waiting.take().or_else(|| other.waiting.clone());
        self.topic_problem = self.topic_problem.take().or_else(|| other.topic_problem.clone());
        self.warning = self.warning.take().or_else(|| other.warning.clone());
        self.has_refreshed |= other.has_refreshed;
        self.has_hidden_groups |= other.has_hidden_groups;
    }

    pub(crate) fn add_problem(&mut self, text: &str) {
        self.problem_count += 1;
        self.problem.get_or_insert_with(|| text.chars().take(PROBLEM_CHARS_MAX).collect());
    }
}
