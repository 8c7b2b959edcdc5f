//! The object store or `__remote_log_metadata` fails.

use super::*;
use crate::cluster::bucket::Health;

/// Aiven #820: an upload that hangs stopped all later ones. KAFKA-19530: the lag was not reported while the store was
/// down. KAFKA-17062 and 17428: failed uploads left objects behind.
#[test]
fn uploads_continue_after_an_outage_and_leave_nothing_behind() {
    for health in [Health::Hanging, Health::Refusing, Health::LosingResponses] {
        let mut test = Tiered::new(&[1, 2], &[]);
        test.cluster.bucket.health = health;
        test.produce(13);
        test.cluster.pass(10_000);
        assert_eq!([1, 2].map(|node| test.local_segments(node)), [4, 4], "{health:?}");
        let statistics = test.statistics();
        assert_eq!(statistics.gauges.copy_lag_segments, 3);
        assert!(statistics.problem.unwrap().starts_with("t-0: cannot upload the segment at offset 0"));
        test.cluster.bucket.health = Health::Up;
        test.cluster.pass(5_000);
        assert_eq!((test.cluster.bucket.objects.len(), test.local_segments(2)), (9, 1));
        assert_eq!(test.statistics().problem, None);
        assert!(test.has_logged("tiered storage works again"));
        let metadata = test.cluster.metrics(3).partitions.pop().unwrap();
        assert_eq!(metadata.log_end_offset, 6, "retries write no records");
        test.assert_records_from(0);
    }
}

#[test]
fn a_hanging_store_delays_only_those_who_need_it() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    test.cluster.bucket.health = Health::Hanging;
    let empty = test.fetch(0, 1, false);
    assert_eq!((empty.error_code, empty.records.size(), empty.high_watermark), (0, 0, 9));
    let before = test.cluster.now;
    test.produce(1);
    assert!(test.fetch(8, 1, false).records.size() > 0);
    assert_eq!(test.cluster.now, before);
    assert_eq!(test.look_up(0).0, ErrorCode::KafkaStorageError);
}

/// KAFKA-19425: a broker that could not read the metadata at its start never tried again, and its disk filled without
/// an alarm. KAFKA-19599: reads failed at once meanwhile, so consumers retried in a tight loop.
#[test]
fn a_broker_waits_for_the_metadata_and_says_so() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    test.cluster.kill(3, false);
    test.cluster.kill(1, false);
    test.cluster.start(1);
    test.elect(1, &[1]);
    test.produce(8);
    let before_ms = test.cluster.now.wall_ms;
    let empty = test.fetch(0, 1, false);
    assert_eq!((empty.error_code, test.cluster.now.wall_ms - before_ms), (0, 500));
    assert_eq!(test.look_up(0).0, ErrorCode::RequestTimedOut);
    let statistics = test.statistics();
    assert_eq!(statistics.gauges.loading_partitions, 1);
    assert!(statistics.problem.unwrap().contains("cannot read __remote_log_metadata"));
    test.cluster.start(3);
    test.cluster.pass(3_000);
    assert_eq!((test.cluster.bucket.segment_count(), test.local_segments(1)), (4, 1));
    test.assert_records_from(0);
}

/// KAFKA-15632 and 19858: the metadata lost records.
#[test]
fn lost_metadata_is_reported_and_deletes_no_object() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    let objects = test.cluster.bucket.objects.clone();
    let removal = protocol::records::metadata::RemoveTopicRecord { topic_id: test.metadata };
    test.cluster.commit(vec![MetadataRecord::RemoveTopic(removal)]);
    test.cluster.create_topic(METADATA_TOPIC, &[3], &[]);
    test.cluster.pass(10_000);
    assert!(test.statistics().problem.unwrap().contains("lists no segment for the offsets 0 to 7"));
    assert_eq!(
        (test.offset(EARLIEST), test.fetch(0, 1, false).error_code),
        (0, ErrorCode::KafkaStorageError.code())
    );
    test.call(2, crate::replication::delete_records_before(8));
    test.cluster.pass(ROUND_MS);
    assert_eq!((test.statistics().problem, &test.cluster.bucket.objects), (None, &objects));
    test.assert_records_from(8);
}

#[test]
fn a_stray_record_in_the_metadata_is_skipped() {
    let mut test = Tiered::new(&[1], &[]);
    let mut request = produce_request(crate::support::batch(&["hello"]), -1, 1000);
    request.topic_data[0].name = METADATA_TOPIC.into();
    let client = test.cluster.connect(3, 0);
    test.call_on(client, 10, request);
    test.produce(5);
    assert_eq!(test.cluster.bucket.segment_count(), 1);
    assert!(test.has_logged("offset 0 of __remote_log_metadata-0 is skipped"));
}

#[test]
fn a_broker_without_a_store_keeps_its_segments() {
    let mut test = Tiered::new(&[1], &[]);
    test.cluster.settings.remote_key_prefix = None;
    test.cluster.kill(1, false);
    test.cluster.start(1);
    test.elect(1, &[1]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.local_segments(1), 3);
    assert!(test.statistics().problem.unwrap().contains("set barnabas.remote.url"));
}

#[test]
fn uploads_keep_their_byte_rate() {
    let mut test = Tiered::with_property("remote.log.manager.copy.max.bytes.per.second", "2000", &[]);
    test.produce(41);
    test.cluster.pass(10_000);
    assert_eq!(test.cluster.bucket.segment_count(), 5);
    test.cluster.pass(10_000);
    assert_eq!(test.cluster.bucket.segment_count(), 10);
}

#[test]
fn segments_recovered_after_a_crash_are_uploaded_without_new_records() {
    let mut test = Tiered::new(&[1], &[("remote.storage.enable", "false")]);
    test.produce(9);
    test.cluster.kill(1, false);
    test.cluster.start(1);
    test.elect(1, &[1]);
    test.configure(&[("remote.storage.enable", "true")]);
    test.cluster.pass(2 * ROUND_MS);
    assert_eq!(test.cluster.bucket.segment_count(), 2);
    test.assert_records_from(0);
}
