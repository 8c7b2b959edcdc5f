//! The cluster's metadata, which is stored as the records of a snapshot, and the topics that get special treatment.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use metadata::features::record_version;
use metadata::image::MetadataImage;
use protocol::records::metadata::MetadataRecord;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

/// An empty topic whose random id tells this cluster from all others, also from one with the same cluster id.
pub const IDENTITY_TOPIC: &str = "__barnabas_backup";
pub const GROUPS_TOPIC: &str = "__consumer_offsets";
pub const SHARES_TOPIC: &str = "__share_group_state";
pub const SCHEMAS_TOPIC: &str = "_schemas";

/// Whether a backup has the topic. A restore aborts all transactions, and must never learn of the original's remote
/// segments, which it would delete.
pub fn is_backed_up(topic: &str) -> bool {
    !matches!(topic, IDENTITY_TOPIC | "__transaction_state" | "__remote_log_metadata")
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
