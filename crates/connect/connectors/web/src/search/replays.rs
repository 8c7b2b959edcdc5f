//! Tells a replay from a topic that was created again.
//!
//! A document's version is the offset of its record. In a replay, a conflict with version N is followed by the record at
//! offset N, with the same key. If that record does not come, the version is from another partition or an older topic.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use connect_api::{Error, SinkOffsets, SinkRecord, TopicPartition, Value, refusal};

/// A partition without records for this long counts as read to its end.
const SILENCE: Duration = Duration::from_secs(10);
/// How long the version's record may stay away while the task reads records from after the conflict.
const REPLAY_TIME_MAX: Duration = Duration::from_secs(300);

struct Suspect {
    offset: i64,
    key: Value,
    version: i64,
    index: String,
    /// By the wall clock, as a record's timestamp.
    noticed_ms: i64,
    deadline: Instant,
    last_deadline: Instant,
}

/// For each partition, the first conflict that no record has explained yet.
#[derive(Default)]
pub struct Replays(BTreeMap<TopicPartition, Suspect>);

impl Replays {
    pub fn note_conflict(&mut self, record: &SinkRecord, index: &str, version: i64, now: Instant) {
        self.0.entry(record.origin.partition.clone()).or_insert_with(|| Suspect {
            offset: record.origin.offset,
            key: record.record.key.value.clone(),
            version,
            index: index.to_owned(),
            noticed_ms: jiff::Timestamp::now().as_millisecond(),
            deadline: now + SILENCE,
            last_deadline: now + REPLAY_TIME_MAX,
        });
    }

    /// Takes the records of each try of a `put`.
    pub fn note_records(&mut self, records: &[SinkRecord], now: Instant) {
        self.0.retain(|partition, suspect| {
            for record in records.iter().filter(|record| record.origin.partition == *partition) {
                if record.origin.offset >= suspect.version {
                    // Compaction may have removed the record of that offset, so a later one is no proof of anything.
                    if record.record.key.value == suspect.key {
                        return false;
                    }
                    suspect.last_deadline = suspect.last_deadline.min(now + SILENCE);
                } else if record.record.timestamp.is_some_and(|time| time < suspect.noticed_ms) {
                    // The task still reads a backlog, which may be of any length.
                    suspect.last_deadline = now + REPLAY_TIME_MAX;
                }
                suspect.deadline = suspect.last_deadline.min(now + SILENCE);
            }
            true
        });
    }

    /// The sink could not read for a while, so the silence of its partitions has said nothing.
    pub fn postpone(&mut self, now: Instant) {
        for suspect in self.0.values_mut() {
            suspect.deadline = suspect.deadline.max(now + SILENCE);
            suspect.last_deadline = suspect.last_deadline.max(suspect.deadline);
        }
    }

    /// The refusal for a conflict that was no replay.
    pub fn unexplained(&self, now: Instant) -> Option<Error> {
        let (partition, suspect) = self.0.iter().find(|(_, suspect)| suspect.deadline <= now)?;
        let Suspect { offset, version, index, .. } = suspect;
        let what = format_args!(
            "The record at offset {offset} of {partition} is not written: its document in '{index}' has the version \
             {version}, and the partition has no record with that offset and key. Probably the topic was created again \
             or has more partitions now"
        );
        Some(refusal(what, "write to a new index, or use upserts", "behavior.on.version.conflict=ignore"))
    }

    /// Keeps the offsets before the records that may not be written.
    pub fn hold(&self, offsets: &mut SinkOffsets) {
        for (partition, suspect) in &self.0 {
            offsets.entry(partition.clone()).and_modify(|offset| *offset = suspect.offset.min(*offset));
        }
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.0.retain(|partition, _| !partitions.contains(partition));
    }
}
