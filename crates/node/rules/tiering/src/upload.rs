//! Turns a closed local segment into its record and its three objects.

use bytes::Bytes;
use platform::FileSlice;
use storage::{SegmentFiles, format_epochs};
use types::Uuid;

use crate::layout::Manifest;
use crate::segment::{RemoteSegment, SegmentState};

/// What is uploaded for one segment.
#[derive(Debug)]
pub struct Upload {
    pub segment: RemoteSegment,
    pub log: FileSlice,
    pub indexes: Bytes,
    pub manifest: Manifest,
}

impl Upload {
    /// `None` if the log does not know the leader epochs of the segment, without which it could never be found.
    pub fn new(id: Uuid, files: SegmentFiles) -> Option<Upload> {
        let summary = files.summary;
        debug_assert!(summary.base < summary.end, "a closed segment has an offset");
        let first = files.epochs.partition_point(|entry| entry.1 <= summary.base).saturating_sub(1);
        let epochs = files.epochs[first..].iter().map(|&(epoch, start)| (epoch, start.max(summary.base)));
        let segment = RemoteSegment {
            id,
            start_offset: summary.base,
            end_offset: summary.end.plus(-1),
            max_timestamp_ms: summary.max_timestamp_ms,
            size: summary.size,
            state: SegmentState::CopyStarted,
            is_transaction_index_empty: files.transaction_index.is_empty(),
            epochs: epochs.collect(),
            custom_metadata: None,
        };
        segment.epochs.first()?;
        let indexes = [
            files.offset_index,
            files.time_index,
            files.producer_snapshot,
            format_epochs(&files.epochs).into_bytes(),
            files.transaction_index,
        ];
        let manifest = Manifest::with_checksums(summary.size, indexes.each_ref().map(Vec::as_slice));
        Some(Upload { segment, log: files.log, indexes: indexes.concat().into(), manifest })
    }
}
