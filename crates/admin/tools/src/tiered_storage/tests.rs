//! Tests `verify` and `clean` on a directory, with a catalog that changes between its two readings.

use std::collections::{BTreeMap, HashSet};
use std::ops::Range;
use std::path::PathBuf;

use object_stores::{Location, Store, TIERING_PREFIX};
use records::{BatchBuilder, BatchOptions};
use tiering::SegmentState::{self, *};
use tiering::layout::{Manifest, ObjectKeys, parse_key};
use tiering::{Change, MetadataRecord, RemoteSegment};
use types::{LeaderEpoch, NodeId, Offset, TopicIdPartition, TopicPartition, Uuid};

use super::catalog::Catalog;
use super::clean::{Verdict, judge};
use super::findings::{Kind, Tiered, conclude};
use super::inspection::{Inspection, Scope, inspect};
use crate::jobs::progress_line::ProgressLine;

const PARTITION: TopicIdPartition = TopicIdPartition { topic_id: Uuid([9; 16]), partition: 0 };
const HOUR_MS: i64 = 3_600_000;

/// Segment `n` has the offsets `10 * n` to `10 * n + 9`, in ten batches.
struct Bucket {
    directory: tempfile::TempDir,
    catalog: Catalog,
    value_size: usize,
    now_ms: i64,
}

impl Bucket {
    fn with_segments(count: u8) -> Bucket {
        let directory = tempfile::tempdir().unwrap();
        let mut bucket = Bucket { directory, catalog: Catalog::default(), value_size: 5, now_ms: 0 };
        for number in 0..count {
            bucket.upload(number);
        }
        bucket
    }

    fn log(&self, number: u8) -> Vec<u8> {
        let batch = |delta: i64| {
            let base_offset = Offset(i64::from(number) * 10 + delta);
            let mut builder = BatchBuilder::new(BatchOptions { base_offset, ..Default::default() });
            builder.append(0, None, Some(&vec![7; self.value_size]), &[]).unwrap();
            builder.build_vec().unwrap()
        };
        Vec::from_iter((0..10).map(batch)).concat()
    }

    fn segment(&self, number: u8) -> RemoteSegment {
        let start_offset = Offset(i64::from(number) * 10);
        RemoteSegment {
            id: Uuid([number; 16]),
            start_offset,
            end_offset: start_offset.plus(9),
            max_timestamp_ms: 0,
            size: self.log(number).len() as u32,
            state: CopyStarted,
            is_transaction_index_empty: true,
            epochs: [(LeaderEpoch(0), start_offset)].into(),
            custom_metadata: None,
        }
    }

    /// The files of the log, the indexes and the manifest.
    fn paths(&self, number: u8) -> [PathBuf; 3] {
        let keys = ObjectKeys::new("", "t", &PARTITION, &self.segment(number));
        super::objects::in_order(&keys).map(|key| self.directory.path().join(key))
    }

    fn write_objects(&self, number: u8) {
        let segment = self.segment(number);
        let manifest = Manifest::with_checksums(segment.size, [&[0], &[0], &[0], &[0], &[]]);
        let manifest = manifest.encode("t", &PARTITION, &segment, NodeId(1), 0);
        for (path, bytes) in self.paths(number).iter().zip([self.log(number), vec![0; 4], manifest]) {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
    }

    fn record(&mut self, number: u8, state: SegmentState) {
        let change = match state {
            CopyStarted => Change::Add(self.segment(number)),
            _ => Change::Update { id: Uuid([number; 16]), state, custom_metadata: None },
        };
        let topic = "t".to_owned();
        self.catalog.apply(MetadataRecord {
            topic,
            partition: PARTITION,
            broker: NodeId(1),
            event_ms: self.now_ms,
            change,
        });
    }

    fn upload(&mut self, number: u8) {
        self.record(number, CopyStarted);
        self.write_objects(number);
        self.record(number, CopyFinished);
    }

    fn change(&self, number: u8, object: usize, change: impl FnOnce(&mut Vec<u8>)) {
        let path = &self.paths(number)[object];
        let mut bytes = std::fs::read(path).unwrap();
        change(&mut bytes);
        std::fs::write(path, bytes).unwrap();
    }

    async fn inspect(&mut self, is_deep: bool) -> Inspection {
        let url = format!("file://{}", self.directory.path().display());
        let properties = [(format!("{TIERING_PREFIX}url"), url)].into();
        let store = Store::open(&Location::of_tiering(&properties).unwrap().unwrap()).unwrap();
        self.catalog.changed = Some(HashSet::new());
        let scope = Scope { topic: None, is_deep };
        inspect(&store, &self.catalog, &scope, &mut ProgressLine::new()).await.unwrap()
    }

    /// Without `remote_only` the topic is deleted. Each expected finding has a part of its detail.
    fn check(&self, inspection: Inspection, remote_only: Option<Range<i64>>, expected: &[(Kind, &str)]) {
        let name = TopicPartition { topic: "t".into(), partition: 0 };
        let tiered = BTreeMap::from_iter(
            remote_only.map(|range| (PARTITION, Tiered { name, remote_only: Ok(range) })),
        );
        let found = conclude(inspection, &self.catalog, &tiered, self.now_ms);
        let mut pairs = found.iter().zip(expected);
        let is_expected =
            pairs.all(|(found, (kind, part))| found.kind == *kind && found.detail.contains(part));
        assert!(is_expected && found.len() == expected.len(), "{found:#?}");
    }
}

#[tokio::test]
async fn damaged_objects_are_errors() {
    let mut bucket = Bucket::with_segments(9);
    std::fs::remove_file(&bucket.paths(0)[0]).unwrap();
    std::fs::remove_file(&bucket.paths(1)[1]).unwrap();
    bucket.change(2, 0, |log| log.truncate(100));
    bucket.change(3, 1, |indexes| indexes.push(0));
    bucket.change(4, 2, |manifest| manifest.truncate(9));
    bucket.change(5, 0, |log| *log.last_mut().unwrap() ^= 1);
    // No CRC covers the base offset and the length of a batch.
    bucket.change(6, 0, |log| log[7] += 1);
    bucket.change(7, 0, |log| log[8] = 1);
    bucket.change(8, 1, |indexes| indexes[2] = 1);
    let mut expected = vec![
        (Kind::MissingObject, "offsets 10 to 19"),
        (Kind::WrongSize, "offsets 20 to 29: it has 100 bytes instead of 730"),
        (Kind::WrongSize, "offsets 30 to 39: it has 5 bytes instead of 4"),
        (Kind::Corrupt, "offsets 40 to 49"),
    ];
    // Segment 0 is below the log start.
    let inspection = bucket.inspect(false).await;
    bucket.check(inspection, Some(10..90), &expected);
    expected.extend([
        (Kind::Corrupt, "offsets 50 to 59: at byte 657"),
        (Kind::Corrupt, "at byte 73: the batch has the offsets 61 to 61, outside of 62 to 69"),
        (Kind::Corrupt, "at byte 0: the batch reaches beyond the end"),
        (Kind::Corrupt, "offsets 80 to 89: an index has a wrong CRC"),
    ]);
    let inspection = bucket.inspect(true).await;
    bucket.check(inspection, Some(10..90), &expected);
}

#[tokio::test]
async fn a_batch_may_span_two_downloads() {
    let mut bucket = Bucket { value_size: 1 << 20, ..Bucket::with_segments(0) };
    bucket.upload(0);
    let inspection = bucket.inspect(true).await;
    bucket.check(inspection, Some(0..10), &[]);
    bucket.change(0, 0, |log| log[8 << 20] ^= 1);
    let inspection = bucket.inspect(true).await;
    bucket.check(inspection, Some(0..10), &[(Kind::Corrupt, "at byte 734")]);
}

#[tokio::test]
async fn gaps_orphans_and_old_unfinished_work_are_found() {
    let mut bucket = Bucket::with_segments(2);
    bucket.record(0, DeleteStarted);
    bucket.record(2, CopyStarted);
    bucket.upload(3);
    bucket.write_objects(4);
    bucket.now_ms += HOUR_MS;
    bucket.record(0, DeleteStarted);
    bucket.record(5, CopyStarted);
    bucket.write_objects(5);
    let orphan = (Kind::Orphan, "no record names");
    let upload = (Kind::UnfinishedUpload, "offsets 20 to 29");
    let deletion = (Kind::UnfinishedDeletion, "for 60 minutes");
    let inspection = bucket.inspect(false).await;
    let gaps = [(Kind::Gap, "offsets 20 to 29"), (Kind::Gap, "offsets 40 to 44")];
    bucket.check(inspection, Some(15..45), &[gaps[0], gaps[1], upload, deletion, orphan, orphan, orphan]);
    let inspection = bucket.inspect(false).await;
    let remains = (Kind::UnfinishedDeletion, "2 segments remain");
    bucket.check(inspection, None, &[upload, remains, deletion, orphan, orphan, orphan]);
}

#[tokio::test]
async fn uploads_and_deletions_during_the_check_are_no_findings() {
    let mut bucket = Bucket::with_segments(3);
    // The listing sees the effects of records that only the second reading gets.
    std::fs::remove_file(&bucket.paths(0)[0]).unwrap();
    std::fs::remove_file(&bucket.paths(1)[2]).unwrap();
    bucket.write_objects(3);
    bucket.write_objects(4);
    let inspection = bucket.inspect(true).await;
    assert_eq!((inspection.damaged.len(), inspection.unknown.len()), (2, 6));
    for (number, states) in [
        (0, &[DeleteStarted, DeleteFinished][..]),
        (1, &[DeleteStarted]),
        (3, &[CopyStarted, DeleteStarted, DeleteFinished]),
        (4, &[CopyStarted]),
    ] {
        for state in states {
            bucket.record(number, *state);
        }
    }
    bucket.check(inspection, Some(0..0), &[]);
}

#[test]
fn a_leftover_needs_records_of_its_upload_and_of_the_deletion_of_its_topic() {
    for (segment, is_absent, is_recorded, expected) in [
        (0, true, true, Some(Verdict::Leftover)),
        (0, true, false, Some(Verdict::DeletionNotRecorded)),
        (0, false, true, None),
        (0, false, false, None),
        // Another cluster has the same topic id.
        (1, true, true, Some(Verdict::UploadNotRecorded)),
    ] {
        let mut bucket = Bucket::with_segments(0);
        bucket.catalog.added = Some(HashSet::new());
        for state in [CopyStarted, DeleteStarted, DeleteFinished] {
            bucket.record(0, state);
        }
        bucket.catalog.absent_topics.extend(is_absent.then_some(PARTITION.topic_id));
        bucket.catalog.deleted_topics.extend(is_recorded.then_some(PARTITION.topic_id));
        let key = ObjectKeys::new("", "t", &PARTITION, &bucket.segment(segment)).log;
        assert_eq!(judge(&bucket.catalog, &parse_key("", &key).unwrap()), expected);
    }
}

#[tokio::test]
async fn a_cleaned_topic_is_no_finding() {
    let mut bucket = Bucket::with_segments(0);
    bucket.record(0, CopyStarted);
    bucket.record(0, CopyFinished);
    bucket.catalog.absent_topics.insert(PARTITION.topic_id);
    let inspection = bucket.inspect(false).await;
    bucket.check(inspection, None, &[]);
}
