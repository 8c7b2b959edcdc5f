//! The keys of a segment's objects: `<prefix><topic>-<topic id>/<partition>/<start offset>-<segment id>.<suffix>`.

use bytes::Bytes;
use protocol::{Reader, Str};
use types::{Offset, TopicIdPartition, Uuid};

use crate::RemoteSegment;

/// The length of an id as text. An id may contain `-`, so it is found by its length.
const ID_LENGTH: usize = 22;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectKind {
    Log,
    Indexes,
    Manifest,
}

impl ObjectKind {
    pub const ALL: [ObjectKind; 3] = [ObjectKind::Log, ObjectKind::Indexes, ObjectKind::Manifest];

    pub fn suffix(self) -> &'static str {
        match self {
            ObjectKind::Log => "log",
            ObjectKind::Indexes => "indexes",
            ObjectKind::Manifest => "rsm-manifest",
        }
    }
}

/// The complete keys of one segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectKeys {
    pub log: String,
    pub indexes: String,
    pub manifest: String,
}

impl ObjectKeys {
    /// A prefix or key in the segment's custom metadata takes precedence, so a segment is still found after the
    /// cluster's prefix has changed.
    pub fn new(
        prefix: &str,
        topic: &str,
        partition: &TopicIdPartition,
        segment: &RemoteSegment,
    ) -> ObjectKeys {
        let custom = segment.custom_metadata.as_deref().and_then(CustomMetadata::decode).unwrap_or_default();
        let prefix = custom.prefix.as_ref().map_or(prefix, Str::as_str);
        let stem = match custom.key {
            Some(key) => format!("{prefix}{}", key.as_str()),
            None => stem(prefix, topic, partition, segment.start_offset, segment.id),
        };
        let key = |kind: ObjectKind| format!("{stem}.{}", kind.suffix());
        ObjectKeys {
            log: key(ObjectKind::Log),
            indexes: key(ObjectKind::Indexes),
            manifest: key(ObjectKind::Manifest),
        }
    }
}

fn stem(prefix: &str, topic: &str, partition: &TopicIdPartition, start_offset: Offset, id: Uuid) -> String {
    format!("{prefix}{topic}-{}/{}/{:020}-{id}", partition.topic_id, partition.partition, start_offset.0)
}

/// The tagged fields that the plugin stores with `custom.metadata.fields.include`.
#[derive(Default)]
struct CustomMetadata {
    prefix: Option<Str>,
    key: Option<Str>,
}

impl CustomMetadata {
    /// Returns `None` for bytes in another format, which say nothing about the keys.
    fn decode(bytes: &[u8]) -> Option<CustomMetadata> {
        let mut custom = CustomMetadata::default();
        let mut reader = Reader::new(Bytes::copy_from_slice(bytes));
        reader.set_flexible(true);
        reader.tags(|field, tag| match tag {
            1 => custom.prefix = Some(field.string()),
            2 => custom.key = Some(field.string()),
            _ => {}
        });
        reader.check().ok()?;
        Some(custom)
    }
}

/// What the key of an object says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedKey {
    pub topic: String,
    pub partition: TopicIdPartition,
    pub start_offset: Offset,
    pub segment_id: Uuid,
    pub kind: ObjectKind,
}

/// Returns `None` unless `key` is exactly the key of a segment's object under `prefix`.
pub fn parse_key(prefix: &str, key: &str) -> Option<ParsedKey> {
    let (key_stem, suffix) = key.rsplit_once('.')?;
    let kind = ObjectKind::ALL.into_iter().find(|kind| kind.suffix() == suffix)?;
    let (topic, rest) = key_stem.strip_prefix(prefix)?.split_once('/')?;
    let (partition, file) = rest.split_once('/')?;
    let (topic, topic_id) = split_id(topic)?;
    let (start_offset, segment_id) = split_id(file)?;
    let partition = TopicIdPartition { topic_id, partition: partition.parse().ok()? };
    let start_offset = Offset(start_offset.parse().ok()?);
    let is_in_range = !topic.is_empty() && partition.partition >= 0 && start_offset >= Offset::ZERO;
    // Numbers and ids have other spellings that parse, such as `+1`.
    if !is_in_range || stem(prefix, topic, &partition, start_offset, segment_id) != key_stem {
        return None;
    }
    Some(ParsedKey { topic: topic.to_owned(), partition, start_offset, segment_id, kind })
}

/// Splits `<text>-<id>`.
fn split_id(text: &str) -> Option<(&str, Uuid)> {
    let (text, id) = text.split_at_checked(text.len().checked_sub(ID_LENGTH)?)?;
    Some((text.strip_suffix('-')?, id.parse().ok()?))
}
