//! What an incremental snapshot keeps in the offset.
//!
//! The list of tables has Debezium's form. Debezium stores its keys as serialized Java objects, and these are JSON under
//! other names. So after a change between the two, the snapshot of the current table starts again.

use std::collections::VecDeque;

use connect_api::JsonMap;
use serde_json::{Value as Json, json};

use super::KeyText;
use super::signal::{Signal, text};
use crate::TableId;

const TABLES: &str = "incremental_snapshot_collections";
const TABLE: &str = "incremental_snapshot_collections_id";
const CONDITION: &str = "incremental_snapshot_collections_additional_condition";
const SURROGATE_KEY: &str = "incremental_snapshot_collections_surrogate_key";
const SIGNAL_ID: &str = "incremental_snapshot_correlation_id";
const RANGE: &str = "incremental_snapshot_range";
const SIGNALS: &str = "incremental_snapshot_signals";
const TOPIC_OFFSET: &str = "signal_topic_offset";
const PAUSED: &str = "incremental_snapshot_paused";

/// A table that waits for its snapshot.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Job {
    pub table: TableId,
    pub condition: Option<String>,
    pub surrogate_key: Option<String>,
}

/// The part of the first job's table that is left.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Range {
    /// The names of the key's columns. If they change, the range is void.
    pub columns: Vec<String>,
    pub after: Option<KeyText>,
    /// The greatest key at the start. Later rows come through the log.
    pub until: KeyText,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Progress {
    /// The signals that have arrived and are not yet applied.
    pub signals: VecDeque<Signal>,
    /// The id of the last signal that has added jobs.
    pub signal_id: String,
    pub jobs: VecDeque<Job>,
    pub range: Option<Range>,
    pub is_paused: bool,
    /// The offset after the last signal from the signal topic.
    pub topic_offset: Option<i64>,
}

impl Progress {
    /// Members that cannot be read count as absent.
    pub fn read(members: &JsonMap) -> Progress {
        let string = |name: &str| members.get(name).and_then(Json::as_str).unwrap_or_default();
        let items = |name| serde_json::from_str::<Vec<Json>>(string(name)).unwrap_or_default();
        let job = |job: &Json| {
            let table = TableId::parse(job[TABLE].as_str()?)?;
            Some(Job { table, condition: text(&job[CONDITION]), surrogate_key: text(&job[SURROGATE_KEY]) })
        };
        let range = serde_json::from_str(string(RANGE)).ok().map(|(columns, after, until)| Range {
            columns,
            after,
            until,
        });
        Progress {
            signals: items(SIGNALS).iter().filter_map(Signal::from_json).collect(),
            signal_id: string(SIGNAL_ID).to_owned(),
            jobs: items(TABLES).iter().filter_map(job).collect(),
            range,
            is_paused: members.get(PAUSED) == Some(&Json::Bool(true)),
            topic_offset: members.get(TOPIC_OFFSET).and_then(Json::as_i64),
        }
    }

    pub fn write(&self) -> JsonMap {
        let mut members = JsonMap::new();
        let mut put = |name: &str, value: Json| members.insert(name.to_owned(), value);
        if !self.signals.is_empty() {
            put(SIGNALS, self.signals.iter().map(Signal::to_json).collect::<Json>().to_string().into());
        }
        if !self.jobs.is_empty() {
            let job = |job: &Job| json!({TABLE: job.table.quoted(), CONDITION: job.condition, SURROGATE_KEY: job.surrogate_key});
            put(TABLES, self.jobs.iter().map(job).collect::<Json>().to_string().into());
            put(SIGNAL_ID, self.signal_id.as_str().into());
        }
        if let Some(Range { columns, after, until }) = &self.range {
            put(RANGE, json!([columns, after, until]).to_string().into());
        }
        if let Some(offset) = self.topic_offset {
            put(TOPIC_OFFSET, offset.into());
        }
        if self.is_paused {
            put(PAUSED, true.into());
        }
        members
    }
}
