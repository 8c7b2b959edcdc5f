//! Compares with what Apache Kafka and Aiven's plugin have written.

use types::{LeaderEpoch, NodeId, Offset};

use super::{COMPRESSED_LOG, COMPRESSED_MANIFEST, PLAIN_MANIFEST, kafka_records, slice};
use crate::layout::{IndexKind, Manifest, ObjectKeys, ObjectKind, decompress, parse_key};
use crate::{Change, FormatError, MetadataRecord, RemoteSegment, SegmentState, metadata_partition};

const PLAIN_STEM: &str = "plain-kNQCqUbgRlSO3NBRP2MxmA/0/00000000000000000000-P5Gvd7g_SUGjLTzJ43dwoQ";
const COMPRESSED_STEM: &str =
    "com-pressed.v1-S8klVMcLRHeD4duTey3Olw/0/00000000000000000000-GbVgvm72RAmF7ayETzeSaw";

/// The record that began the upload of the topic's segment, and the segment with its final custom metadata.
fn upload_of(topic: &str) -> (MetadataRecord, RemoteSegment) {
    let records = kafka_records().into_iter().map(|(_, value)| MetadataRecord::decode(&value).unwrap());
    let records: Vec<_> = records.filter(|record| record.topic == topic).collect();
    let (Change::Add(segment), Change::Update { custom_metadata, .. }) =
        (&records[0].change, &records[1].change)
    else {
        panic!("{records:?}");
    };
    (records[0].clone(), RemoteSegment { custom_metadata: custom_metadata.clone(), ..segment.clone() })
}

#[test]
fn records_have_kafkas_bytes_and_partitions() {
    let mut states = Vec::new();
    for (partition, value) in kafka_records() {
        let record = MetadataRecord::decode(&value).unwrap();
        assert_eq!(record.encode(), value, "{record:?}");
        assert_eq!(metadata_partition(&record.partition, 50), partition, "{record:?}");
        if let Change::Update { state, .. } = record.change
            && partition == 5
        {
            states.push(state);
        }
    }
    assert_eq!(
        states,
        [SegmentState::CopyFinished, SegmentState::DeleteStarted, SegmentState::DeleteFinished]
    );
}

#[test]
fn a_record_has_the_fields_that_the_manifest_shows() {
    let (record, segment) = upload_of("plain");
    let expected = RemoteSegment {
        id: "P5Gvd7g_SUGjLTzJ43dwoQ".parse().unwrap(),
        start_offset: Offset(0),
        end_offset: Offset(35),
        max_timestamp_ms: 1_798_511_841_296,
        size: 2627,
        state: SegmentState::CopyStarted,
        is_transaction_index_empty: false,
        epochs: [(LeaderEpoch(0), Offset(0))].into(),
        custom_metadata: None,
    };
    assert_eq!(segment, expected);
    assert_eq!((record.broker, record.event_ms), (NodeId(1), 1_798_511_841_426));
    assert!(upload_of("com-pressed.v1").1.is_transaction_index_empty);
}

#[test]
fn impossible_segments_are_refused() {
    let check = |change: fn(&mut RemoteSegment), expected: &str| {
        let (record, mut segment) = upload_of("plain");
        change(&mut segment);
        let value = MetadataRecord { change: Change::Add(segment), ..record }.encode();
        let error = MetadataRecord::decode(&value).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    };
    check(|segment| segment.start_offset = Offset(-1), "offsets -1 to 35");
    check(|segment| segment.start_offset = Offset(36), "offsets 36 to 35");
    check(|segment| segment.end_offset = Offset(i64::MAX), "offsets 0 to");
    check(|segment| segment.epochs.clear(), "no leader epoch");
}

#[test]
fn keys_are_the_plugins_and_custom_metadata_overrides_them() {
    let (record, mut segment) = upload_of("plain");
    let keys = ObjectKeys::new("", "plain", &record.partition, &segment);
    assert_eq!(keys.log, format!("{PLAIN_STEM}.log"));
    assert_eq!(keys.indexes, format!("{PLAIN_STEM}.indexes"));
    assert_eq!(keys.manifest, format!("{PLAIN_STEM}.rsm-manifest"));
    for (custom, expected) in [
        (&b""[..], format!("new/{PLAIN_STEM}.log")),
        (b"\x01\x01\x03\x03a/", format!("a/{PLAIN_STEM}.log")),
        (b"\x01\x02\x02\x02k", "new/k.log".to_owned()),
        (b"\x02\x01\x03\x03a/", format!("new/{PLAIN_STEM}.log")),
    ] {
        segment.custom_metadata = Some(custom.into());
        assert_eq!(ObjectKeys::new("new/", "plain", &record.partition, &segment).log, expected, "{custom:?}");
    }
    let (record, segment) = upload_of("com-pressed.v1");
    let keys = ObjectKeys::new("new/", "renamed", &record.partition, &segment);
    assert_eq!(keys.log, format!("old/{COMPRESSED_STEM}.log"));
    let parsed = parse_key("old/", &keys.manifest).unwrap();
    assert_eq!((parsed.topic, parsed.partition), (record.topic, record.partition));
    assert_eq!((parsed.segment_id, parsed.kind), (segment.id, ObjectKind::Manifest));
}

#[test]
fn other_keys_do_not_parse() {
    let key = format!("a/{PLAIN_STEM}.log");
    assert!(parse_key("a/", &key).is_some());
    for (from, to) in [
        ("a/", "b/"),
        ("a/", "a/b/"),
        (".log", ".tmp"),
        ("/0/", "/+0/"),
        ("/0/", "/-1/"),
        ("/00", "/0"),
        ("plain", ""),
    ] {
        assert_eq!(parse_key("a/", &key.replacen(from, to, 1)), None, "{to}");
    }
}

#[test]
fn a_plain_manifest_has_the_plugins_bytes() {
    let (record, segment) = upload_of("plain");
    let manifest = Manifest::plain(2627, [24, 36, 56, 8, 34]);
    let encoded = manifest.encode("plain", &record.partition, &segment, record.broker, record.event_ms);
    assert_eq!(str::from_utf8(&encoded), str::from_utf8(PLAIN_MANIFEST));
    assert_eq!(Manifest::decode(PLAIN_MANIFEST).as_ref(), Ok(&manifest));
    let indexes = include_bytes!("../../testdata/plain.indexes");
    let index = |kind| slice(indexes, &manifest.index_range(kind).unwrap());
    assert_eq!(index(IndexKind::LeaderEpoch), b"0\n1\n0 0\n");
    assert_eq!(index(IndexKind::Transaction), include_bytes!("../../testdata/plain.txnindex"));
    assert_eq!(manifest.stored_indexes_size(), indexes.len() as u64);
    assert_eq!(manifest.stored_log_size(), 2627);
}

#[test]
fn every_range_of_a_compressed_segment_has_its_bytes() {
    let segment = include_bytes!("../../testdata/compressed.segment");
    let manifest = Manifest::decode(COMPRESSED_MANIFEST).unwrap();
    assert!(manifest.is_compressed());
    assert_eq!(manifest.index_range(IndexKind::Transaction), None);
    assert_eq!(manifest.stored_log_size(), COMPRESSED_LOG.len() as u64);
    assert_eq!(
        manifest.stored_indexes_size(),
        include_bytes!("../../testdata/compressed.indexes").len() as u64
    );
    for (wanted, expected) in [
        (0..1, 0..500),
        (0..500, 0..500),
        (499..501, 0..1000),
        (500..1000, 500..1000),
        (1234..2501, 1000..2627),
        (2626..2627, 2500..2627),
        (0..u64::MAX, 0..2627),
    ] {
        let range = manifest.stored_range(wanted);
        assert_eq!(range.plain, expected);
        assert_eq!(decompress(slice(COMPRESSED_LOG, &range.stored)).unwrap(), slice(segment, &expected));
    }
    assert!(manifest.stored_range(2627..3000).stored.is_empty());
    assert!(decompress(&COMPRESSED_LOG[..COMPRESSED_LOG.len() - 1]).is_err());
}

#[test]
fn manifests_that_cannot_be_read_are_refused_by_name() {
    let changed = |manifest: &[u8], from: &str, to: &str| {
        Manifest::decode(str::from_utf8(manifest).unwrap().replacen(from, to, 1).as_bytes()).unwrap_err()
    };
    let encryption = r#""encryption":{"dataKey":"k:AA==","aad":"AA=="},"compression""#;
    assert_eq!(changed(PLAIN_MANIFEST, r#""compression""#, encryption), FormatError::Encrypted);
    assert_eq!(
        changed(PLAIN_MANIFEST, r#""1""#, r#""2""#),
        FormatError::UnknownManifestVersion("2".to_owned())
    );
    for (manifest, from, to, expected) in [
        (PLAIN_MANIFEST, "4194304", "0", "0 bytes"),
        (PLAIN_MANIFEST, "4194304", "4194276", "neither plain nor compressed"),
        (PLAIN_MANIFEST, "false", "true", "neither plain nor compressed"),
        (PLAIN_MANIFEST, "segmentIndexes", "other", "segmentIndexes"),
        (COMPRESSED_MANIFEST, "2627", "3001", "does not have 7 sizes"),
        (COMPRESSED_MANIFEST, "2627", "2000000000", "the limit is"),
    ] {
        let error = changed(manifest, from, to).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
