//! Retention, DeleteRecords, turning tiering off, and deleting a topic.

use protocol::records::metadata::RemoveTopicRecord;

use super::*;
use crate::cluster::bucket::Health;
use crate::replication::delete_records_before;

#[test]
fn retention_counts_remote_and_local_records_together() {
    let mut test = Tiered::new(&[1, 2], &[("retention.bytes", "10000")]);
    test.produce(22);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(12);
    assert_eq!(test.cluster.bucket.objects.len(), 6);
    test.configure(&[("retention.ms", "5000")]);
    test.cluster.pass(10_000);
    test.assert_records_from(22);
    assert_eq!(test.cluster.bucket.objects.len(), 0);
    let sizes = [1, 2].map(|node| test.cluster.metrics(node).partitions[0].size);
    assert_eq!(sizes, [0, 0]);
    // Only the leader reports them, and local retention deletes no record.
    let [(1, by_size), (1, by_time)] = &test.cluster.activity[..] else {
        panic!("{:#?}", test.cluster.activity)
    };
    assert!(by_size.starts_with("retention by size") && by_size.ends_with("(0 to 11)"), "{by_size}");
    assert!(
        by_time.starts_with("retention by time")
            && by_time.contains("(12 to 21). The newest record was of 2023-11-14"),
        "{by_time}"
    );
}

#[test]
fn one_wrong_clock_expires_no_remote_segment() {
    let mut test = Tiered::new(&[1], &[("retention.ms", "60000")]);
    test.produce(22);
    test.cluster.set_clock_ahead();
    test.cluster.pass(20_000);
    test.assert_records_from(0);
    test.cluster.pass(60_000);
    assert_eq!(test.cluster.bucket.objects.len(), 0);
}

/// KAFKA-20732: a new leader counted the records that were both local and remote twice. KAFKA-17995: a huge
/// `retention.ms` overflowed.
#[test]
fn a_new_leader_deletes_nothing_within_retention() {
    let forever = i64::MAX.to_string();
    let limits =
        [("retention.bytes", "25000"), ("local.retention.bytes", "25000"), ("retention.ms", &forever)];
    let mut test = Tiered::new(&[1, 2], &limits);
    test.produce(22);
    test.cluster.kill(2, false);
    test.cluster.start(2);
    test.elect(2, &[1, 2]);
    test.cluster.pass(5_000);
    assert_eq!((test.cluster.bucket.segment_count(), test.local_segments(2)), (5, 6));
    test.assert_records_from(0);
}

#[test]
fn retention_frees_the_disk_while_the_store_is_down() {
    let mut test = Tiered::new(&[1], &[("retention.bytes", "10000")]);
    test.cluster.bucket.health = Health::Refusing;
    test.produce(22);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(12);
    assert_eq!(test.local_segments(1), 3);
}

#[test]
fn a_new_leader_finishes_a_deletion_that_it_has_not_heard_of() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce(13);
    test.cluster.pass(ROUND_MS);
    test.cluster.kill(2, false);
    test.cluster.bucket.health = Health::Refusing;
    test.call(2, delete_records_before(8));
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.statistics().gauges.delete_lag_segments, 2);
    test.cluster.kill(1, false);
    test.cluster.bucket.health = Health::Up;
    test.cluster.start(2);
    test.elect(2, &[2]);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(8);
    assert_eq!(test.cluster.bucket.objects.len(), 3);
    assert!(!test.has_logged("lists no segment"));
}

#[test]
fn copies_can_be_stopped_and_tiering_turned_off() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    test.configure(&[("remote.log.copy.disable", "true"), ("local.retention.bytes", "-2")]);
    test.produce(8);
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.cluster.bucket.segment_count(), 2);
    test.assert_records_from(0);
    test.configure(&[("remote.log.delete.on.disable", "true"), ("remote.storage.enable", "false")]);
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.cluster.bucket.objects.len(), 0);
    test.assert_records_from(8);
}

#[test]
fn the_objects_of_a_deleted_topic_are_removed_also_after_a_restart() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.produce(9);
    test.cluster.bucket.health = Health::LosingResponses;
    test.produce(4);
    test.cluster.bucket.health = Health::Refusing;
    test.cluster.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: test.topic })]);
    for node in 1..=3 {
        test.cluster.kill(node, false);
        test.cluster.start(node);
    }
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.cluster.bucket.objects.len(), 7);
    test.cluster.bucket.health = Health::Up;
    test.cluster.pass(10_000);
    assert_eq!(test.cluster.bucket.objects.len(), 0, "{:#?}", test.cluster.log);
    let end = test.cluster.metrics(3).partitions[0].log_end_offset;
    test.cluster.pass(10_000);
    assert_eq!(test.cluster.metrics(3).partitions[0].log_end_offset, end, "the deletion has ended");
}

/// The problems that a node reports to `cluster status`.
fn reported_problems(test: &mut Tiered, node: i32) -> Vec<String> {
    let resource = describe_configs_request::DescribeConfigsResource {
        resource_type: 4,
        resource_name: "".into(),
        configuration_keys: Some(vec!["barnabas.remote.status".into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let client = test.cluster.connect(node, 0);
    let Response::DescribeConfigs(response) = test.call_on(client, 4, request) else { panic!() };
    let values = response.results[0].configs.iter().map(|config| config.value.as_deref().unwrap());
    values.map(|value| value.split_once(':').unwrap().1.to_owned()).filter(|text| !text.is_empty()).collect()
}

#[test]
fn a_failing_deletion_of_the_last_tiered_topic_is_reported_until_it_succeeds() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    test.cluster.bucket.health = Health::Refusing;
    test.cluster.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: test.topic })]);
    test.cluster.pass(10_000);
    let problems = reported_problems(&mut test, 3);
    let expected = "t-0 (deleted topic): cannot delete remote segments: ";
    assert!(matches!(&problems[..], [text] if text.starts_with(expected)), "{problems:?}");
    assert!(test.has_logged(expected));
    let statistics = test.statistics();
    assert_eq!((statistics.gauges.failing_partitions, statistics.gauges.delete_lag_segments), (1, 2));
    assert!(statistics.counters.delete_errors >= 5, "the count outlasts a round: {statistics:?}");
    test.cluster.bucket.health = Health::Up;
    test.cluster.pass(10_000);
    for node in 1..=3 {
        assert_eq!(reported_problems(&mut test, node), [""; 0]);
        assert!(test.cluster.metrics(node).remote.is_empty());
    }
}

#[test]
fn a_deletion_that_cannot_be_recorded_is_reported_until_it_is() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    test.cluster.kill(3, false);
    test.cluster.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: test.topic })]);
    test.cluster.pass(1_000);
    assert_eq!(reported_problems(&mut test, 1), [""; 0], "a change of leader takes that long");
    test.cluster.pass(40_000);
    let problems = reported_problems(&mut test, 1);
    let expected =
        "t-0 (deleted topic): its objects cannot be deleted yet: cannot write to __remote_log_metadata";
    assert!(matches!(&problems[..], [text] if text.starts_with(expected)), "{problems:?}");
    assert!(test.has_logged(expected));
    assert_eq!(test.statistics().gauges.failing_partitions, 1);
    test.cluster.start(3);
    test.cluster.pass(10_000);
    assert_eq!(reported_problems(&mut test, 1), [""; 0]);
    assert_eq!(test.cluster.bucket.objects.len(), 0);
}

#[test]
fn a_follower_without_a_store_says_so_until_tiering_is_turned_off() {
    let mut test = Tiered::new(&[1, 2], &[]);
    test.cluster.settings.remote_key_prefix = None;
    test.cluster.kill(2, false);
    test.cluster.start(2);
    test.cluster.pass(ROUND_MS);
    let expected = "t-0: the topic is tiered, but this broker has no object store";
    assert!(test.has_logged(expected), "{:#?}", test.cluster.log);
    let problems = reported_problems(&mut test, 2);
    assert!(matches!(&problems[..], [text] if text.contains("set barnabas.remote.url")), "{problems:?}");
    assert_eq!(reported_problems(&mut test, 1), [""; 0]);
    assert!(!test.has_logged("works again"));
    test.configure(&[("remote.log.delete.on.disable", "true"), ("remote.storage.enable", "false")]);
    test.cluster.pass(ROUND_MS);
    assert!(test.has_logged("works again"));
    assert!(test.has_logged("t: local.retention.bytes has no effect: the topic is not tiered"));
}

#[test]
fn the_last_leader_removes_a_deleted_topic_if_the_leader_of_the_metadata_does_not() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.settings.remote_key_prefix = None;
    test.cluster.kill(3, false);
    test.cluster.start(3);
    test.cluster.commit(vec![MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: test.topic })]);
    test.cluster.pass(5_000);
    assert_eq!(test.cluster.bucket.objects.len(), 0);
}

#[test]
fn a_crash_does_not_undo_the_deletion_of_records_that_were_never_uploaded() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(5);
    test.cluster.pass(61_000);
    test.cluster.bucket.health = Health::Refusing;
    test.produce(8);
    test.cluster.kill(3, false);
    test.call(2, delete_records_before(12));
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.local_segments(1), 1);
    test.cluster.kill(1, false);
    for node in [1, 3] {
        test.cluster.start(node);
    }
    test.elect(1, &[1]);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(12);
}

#[test]
fn a_topic_that_is_tiered_while_its_broker_is_down_keeps_its_log_start() {
    let mut test = Tiered::new(&[1], &[("remote.storage.enable", "false"), ("retention.bytes", "5000")]);
    test.produce(13);
    test.cluster.pass(400_000);
    test.cluster.kill(1, false);
    test.configure(&[("remote.storage.enable", "true")]);
    test.cluster.start(1);
    test.elect(1, &[1]);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(8);
    assert_eq!(test.statistics().problem, None);
}
