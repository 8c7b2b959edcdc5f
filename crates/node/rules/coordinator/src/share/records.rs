//! The records of `__share_group_state`, in Kafka's types and versions.

use protocol::records::share::{ShareSnapshotKey, ShareSnapshotValue, ShareUpdateValue};
use protocol::{Message, Reader, Str};
use types::TopicIdPartition;

use crate::group::{check_length, prefixed, versioned};
use crate::runtime::{ReplayError, ReplayRecord, WriteRecord};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;

/// A group id and a partition.
pub(super) type Key = (Str, TopicIdPartition);

#[derive(Clone, Debug)]
pub(super) enum Record {
    Snapshot(ShareSnapshotValue),
    Update(ShareUpdateValue),
    Tombstone,
}

impl Record {
    pub fn encode(&self, (group, id): &Key) -> WriteRecord {
        let (record_type, value) = match self {
            Record::Snapshot(value) => (SNAPSHOT, Some(prefixed(0, value, 0))),
            Record::Update(value) => (UPDATE, Some(prefixed(0, value, 0))),
            Record::Tombstone => (SNAPSHOT, None),
        };
        // The keys of both types have the same layout.
        let key =
            ShareSnapshotKey { group_id: group.clone(), topic_id: id.topic_id, partition: id.partition };
        WriteRecord { key: prefixed(record_type, &key, 0), value }
    }

    /// `None` for a record type of a later release.
    pub fn decode(record: &ReplayRecord) -> Result<Option<(Key, Record)>, ReplayError> {
        let mut reader = Reader::new(record.key.clone());
        let record_type = reader.i16();
        reader.check()?;
        let decoded = match (record_type, &record.value) {
            (SNAPSHOT, Some(value)) => Record::Snapshot(versioned(value)?),
            (SNAPSHOT, None) => Record::Tombstone,
            (UPDATE, Some(value)) => Record::Update(versioned(value)?),
            _ => return Ok(None),
        };
        let ShareSnapshotKey { group_id, topic_id, partition } = ShareSnapshotKey::decode(&mut reader, 0)?;
        check_length(&group_id)?;
        Ok(Some(((group_id, TopicIdPartition { topic_id, partition }), decoded)))
    }
}
