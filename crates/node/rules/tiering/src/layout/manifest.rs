//! The `.rsm-manifest` object: JSON that gives the segment's size and compression, and the place of each index.

use std::ops::Range;

use records::crc32c;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use types::{NodeId, TopicIdPartition};

use super::chunks::{Frames, StoredRange};
use crate::{FormatError, RemoteSegment};

const VERSION: &str = "1";

/// Chunks mean nothing in a plain object, but Kafka's plugin reads and caches it in the pieces that the manifest names.
const PLAIN_CHUNK_BYTES: u32 = 4 << 20;

/// The parts of an `.indexes` object, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndexKind {
    Offset,
    Time,
    ProducerSnapshot,
    LeaderEpoch,
    Transaction,
}

impl IndexKind {
    pub const ALL: [IndexKind; 5] =
        [Self::Offset, Self::Time, Self::ProducerSnapshot, Self::LeaderEpoch, Self::Transaction];
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    log_size: u32,
    /// Never 0.
    chunk_size: u32,
    /// Present if the `.log` object is compressed.
    frames: Option<Frames>,
    indexes: Indexes,
    /// The CRC-32C of each index, in the order of [`IndexKind`]. Kafka's plugin writes none.
    index_crcs: Option<[u32; 5]>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Indexes {
    offset: Index,
    timestamp: Index,
    producer_snapshot: Index,
    leader_epoch: Index,
    transaction: Option<Index>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Index {
    position: u32,
    size: u32,
}

/// The fields that decide whether the rest can be read.
#[derive(Deserialize)]
struct Header {
    version: String,
    encryption: Option<IgnoredAny>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Body {
    chunk_index: ChunkIndex,
    segment_indexes: Indexes,
    compression: bool,
    remote_log_segment_metadata: Option<Description>,
}

/// Kafka's plugin writes this object but never reads it, so it is the place for fields that the plugin does not know.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Description {
    barnabas_index_crcs: Option<[u32; 5]>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ChunkIndex {
    r#type: String,
    original_chunk_size: u32,
    original_file_size: u32,
    transformed_chunk_size: Option<u32>,
    transformed_chunks: Option<String>,
}

impl Manifest {
    /// Describes an unchanged copy of a segment. The sizes are in the order of [`IndexKind`], and a transaction index of
    /// 0 bytes is left out.
    pub fn plain(log_size: u32, index_sizes: [u32; 5]) -> Manifest {
        let mut position = 0_u32;
        let [offset, timestamp, producer_snapshot, leader_epoch, transaction] = index_sizes.map(|size| {
            let index = Index { position, size };
            position = position.saturating_add(size);
            index
        });
        let transaction = (transaction.size > 0).then_some(transaction);
        let indexes = Indexes { offset, timestamp, producer_snapshot, leader_epoch, transaction };
        Manifest { log_size, chunk_size: PLAIN_CHUNK_BYTES, frames: None, indexes, index_crcs: None }
    }

    /// Like `plain`, with a checksum of each index.
    pub fn with_checksums(log_size: u32, indexes: [&[u8]; 5]) -> Manifest {
        let manifest = Manifest::plain(log_size, indexes.map(|index| index.len() as u32));
        Manifest { index_crcs: Some(indexes.map(crc32c)), ..manifest }
    }

    /// The object's bytes. The arguments are for people and tools that look into the bucket; no broker reads them.
    ///
    /// # Panics
    /// If the manifest is that of a compressed segment. Barnabas writes none.
    pub fn encode(
        &self,
        topic: &str,
        partition: &TopicIdPartition,
        segment: &RemoteSegment,
        broker: NodeId,
        event_ms: i64,
    ) -> Vec<u8> {
        assert!(!self.is_compressed(), "only plain segments are uploaded");
        let final_chunk_size = self.log_size.checked_sub(1).map_or(0, |last| last % self.chunk_size + 1);
        let epochs: Map<String, Value> =
            segment.epochs.iter().map(|(epoch, offset)| (epoch.to_string(), offset.0.into())).collect();
        let mut manifest = json!({
            "version": VERSION,
            "chunkIndex": {
                "type": "fixed",
                "originalChunkSize": self.chunk_size,
                "originalFileSize": self.log_size,
                "transformedChunkSize": self.chunk_size,
                "finalTransformedChunkSize": final_chunk_size,
            },
            "segmentIndexes": self.indexes,
            "compression": false,
            "remoteLogSegmentMetadata": {
                "remoteLogSegmentId": {
                    "topicIdPartition": {
                        "topicId": partition.topic_id.to_string(),
                        "topicPartition": { "topic": topic, "partition": partition.partition },
                    },
                    "id": segment.id.to_string(),
                },
                "startOffset": segment.start_offset.0,
                "endOffset": segment.end_offset.0,
                "maxTimestampMs": segment.max_timestamp_ms,
                "brokerId": broker.0,
                "eventTimestampMs": event_ms,
                "segmentLeaderEpochs": epochs,
                "txnIdxEmpty": segment.is_transaction_index_empty,
            },
        });
        if let Some(crcs) = self.index_crcs {
            manifest["remoteLogSegmentMetadata"]["barnabasIndexCrcs"] = json!(crcs);
        }
        manifest.to_string().into_bytes()
    }

    pub fn decode(bytes: &[u8]) -> Result<Manifest, FormatError> {
        let header: Header = serde_json::from_slice(bytes).map_err(invalid)?;
        if header.version != VERSION {
            return Err(FormatError::UnknownManifestVersion(header.version));
        }
        if header.encryption.is_some() {
            return Err(FormatError::Encrypted);
        }
        let body: Body = serde_json::from_slice(bytes).map_err(invalid)?;
        let chunks = body.chunk_index;
        let log_size = chunks.original_file_size;
        let chunk_size = chunks.original_chunk_size;
        if chunk_size == 0 {
            return Err(invalid("its chunks have 0 bytes"));
        }
        let frames = match (body.compression, chunks.r#type.as_str(), &chunks.transformed_chunks) {
            (false, "fixed", _) if chunks.transformed_chunk_size == Some(chunk_size) => None,
            (true, "variable", Some(sizes)) => {
                Some(Frames::decode(sizes, log_size.div_ceil(chunk_size).into())?)
            }
            _ => return Err(invalid("its chunks are neither plain nor compressed")),
        };
        let index_crcs = body.remote_log_segment_metadata.and_then(|segment| segment.barnabas_index_crcs);
        Ok(Manifest { log_size, chunk_size, frames, indexes: body.segment_indexes, index_crcs })
    }

    pub fn index_crc(&self, kind: IndexKind) -> Option<u32> {
        self.index_crcs.map(|crcs| crcs[kind as usize])
    }

    /// Where an index lies in the `.indexes` object. `None` means that it has no bytes: a segment without aborts has no
    /// transaction index, and a small segment has an empty offset index.
    pub fn index_range(&self, kind: IndexKind) -> Option<Range<u64>> {
        let index = match kind {
            IndexKind::Offset => self.indexes.offset,
            IndexKind::Time => self.indexes.timestamp,
            IndexKind::ProducerSnapshot => self.indexes.producer_snapshot,
            IndexKind::LeaderEpoch => self.indexes.leader_epoch,
            IndexKind::Transaction => self.indexes.transaction?,
        };
        let start = u64::from(index.position);
        (index.size > 0).then(|| start..start + u64::from(index.size))
    }

    /// The size of the segment, before compression.
    pub fn log_size(&self) -> u64 {
        self.log_size.into()
    }

    /// The size of the `.log` object.
    pub fn stored_log_size(&self) -> u64 {
        self.stored_range(0..self.log_size()).stored.end
    }

    /// The size of the `.indexes` object.
    pub fn stored_indexes_size(&self) -> u64 {
        IndexKind::ALL
            .into_iter()
            .filter_map(|kind| self.index_range(kind))
            .map(|range| range.end)
            .max()
            .unwrap_or(0)
    }

    pub fn is_compressed(&self) -> bool {
        self.frames.is_some()
    }

    /// What to get for the bytes `plain` of the segment: the same range of a plain object, or whole chunks of a
    /// compressed one. Bytes beyond the segment's end are left out, so both ranges may be empty.
    pub fn stored_range(&self, plain: Range<u64>) -> StoredRange {
        let end = plain.end.min(self.log_size());
        let start = plain.start.min(end);
        let Some(frames) = &self.frames else {
            return StoredRange { stored: start..end, plain: start..end };
        };
        if start == end {
            return StoredRange { stored: 0..0, plain: start..end };
        }
        let chunk_size = u64::from(self.chunk_size);
        let first = start / chunk_size;
        let after = end.div_ceil(chunk_size);
        StoredRange {
            stored: frames.position(first)..frames.position(after),
            plain: first * chunk_size..(after * chunk_size).min(self.log_size()),
        }
    }

    /// The bytes that this value occupies, for a cache's accounting.
    pub fn memory_size(&self) -> usize {
        size_of::<Manifest>() + self.frames.as_ref().map_or(0, Frames::memory_size)
    }
}

fn invalid(cause: impl ToString) -> FormatError {
    FormatError::invalid("segment's manifest", cause)
}
