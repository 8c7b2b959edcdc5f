//! The cluster's metadata, which is stored as the records of a snapshot, and the topics that get special treatment.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use metadata::configs::is_match;
pub use metadata::configs::topic::BACKUP_IDENTITY as IDENTITY_TOPIC;
use metadata::features::record_version;
use metadata::image::{ConfigResource, MetadataImage};
use protocol::records::metadata::MetadataRecord;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

pub const GROUPS_TOPIC: &str = "__consumer_offsets";
pub const SHARES_TOPIC: &str = "__share_group_state";
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";
pub const SCHEMAS_TOPIC: &str = "_schemas";

/// Whether a backup has the topic. A restore aborts all transactions, and must never learn of the original's remote
/// segments, which it would delete.
pub fn is_backed_up(topic: &str) -> bool {
    !matches!(topic, IDENTITY_TOPIC | TRANSACTIONS_TOPIC | "__remote_log_metadata")
}

/// What the configuration of the nodes says about topics.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SpecialTopics {
    /// Patterns with `*`. Backups have such topics without their records.
    pub excluded: Vec<String>,
    /// The offsets of Connect's sources.
    pub source_offsets: BTreeSet<String>,
    /// Besides `SCHEMAS_TOPIC`.
    pub schemas: BTreeSet<String>,
}

impl SpecialTopics {
    /// Only some nodes may run a service, so the writers pass its topics on to each other.
    pub(crate) fn add_services(&mut self, other: &SpecialTopics) {
        self.source_offsets.extend(other.source_offsets.iter().cloned());
        self.schemas.extend(other.schemas.iter().cloned());
    }

    pub(crate) fn has_schemas(&self, topic: &str) -> bool {
        topic == SCHEMAS_TOPIC || self.schemas.contains(topic)
    }

    /// Whether every backup and every restored cluster has the topic.
    pub(crate) fn is_essential(&self, topic: &str) -> bool {
        matches!(topic, GROUPS_TOPIC | SHARES_TOPIC) || self.has_schemas(topic)
    }

    pub(crate) fn is_excluded(&self, topic: &str) -> bool {
        !self.is_essential(topic) && self.excluded.iter().any(|pattern| is_match(pattern, topic))
    }
}

/// `image` with the topics of `earlier` that were deleted since. They replace new topics of the same names.
pub fn with_deleted_topics(image: &MetadataImage, earlier: &MetadataImage) -> MetadataImage {
    let deleted = earlier.topics.iter().filter(|topic| image.topics.by_id(topic.id).is_none());
    let names: BTreeSet<&str> =
        deleted.map(|topic| topic.name.as_str()).filter(|name| is_backed_up(name)).collect();
    if names.is_empty() {
        return image.clone();
    }
    let is_affected = |record: &MetadataRecord, of: &MetadataImage| match record {
        MetadataRecord::Topic(topic) => names.contains(topic.name.as_str()),
        MetadataRecord::Partition(partition) => {
            of.topics.by_id(partition.topic_id).is_some_and(|topic| names.contains(topic.name.as_str()))
        }
        MetadataRecord::Config(config) => {
            config.resource_type == ConfigResource::TOPIC && names.contains(config.resource_name.as_str())
        }
        _ => false,
    };
    let mut records = image.snapshot_records();
    records.retain(|record| !is_affected(record, image));
    records.extend(earlier.snapshot_records().into_iter().filter(|record| is_affected(record, earlier)));
    MetadataImage::from_snapshot(&records, 0).expect("each topic comes whole from one valid image")
}

#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    pub image: MetadataImage,
}

impl Serialize for Snapshot {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let version = self.image.metadata_version();
        let mut texts = Vec::new();
        for record in self.image.snapshot_records() {
            let bytes = record.encode(record_version(&record, version)).map_err(ser::Error::custom)?;
            texts.push(STANDARD.encode(bytes));
        }
        texts.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Snapshot {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Snapshot, D::Error> {
        let mut records = Vec::new();
        for text in Vec::<String>::deserialize(deserializer)? {
            let bytes = STANDARD.decode(text).map_err(de::Error::custom)?;
            records.push(MetadataRecord::decode(bytes.into()).map_err(de::Error::custom)?.0);
        }
        let image = MetadataImage::from_snapshot(&records, 0).map_err(de::Error::custom)?;
        Ok(Snapshot { image })
    }
}
