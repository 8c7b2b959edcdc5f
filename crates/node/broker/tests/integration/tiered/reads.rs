//! Uploads, and reads of what is no longer on the disk.

use super::*;

#[test]
fn closed_segments_move_to_the_bucket_and_stay_readable() {
    let mut test = Tiered::new(&[1, 2], &[]);
    assert_eq!([EARLIEST_LOCAL, LATEST_TIERED, -6].map(|which| test.offset(which)), [0, -1, -1]);
    test.produce(22);
    assert_eq!(test.cluster.bucket.segment_count(), 5, "an upload does not wait for the timer");
    assert!(test.cluster.bucket.objects.keys().all(|key| key.starts_with("prefix/t-")));
    test.cluster.pass(ROUND_MS);
    assert_eq!([1, 2].map(|node| test.local_segments(node)), [1, 1]);
    assert_eq!([EARLIEST_LOCAL, LATEST_TIERED, -6].map(|which| test.offset(which)), [20, 19, 20]);
    test.assert_records_from(0);
    let statistics = test.statistics();
    assert_eq!((statistics.gauges.remote_segments, statistics.counters.copy_requests), (5, 5));
    assert_eq!(statistics.problem, None);
    // Each segment has a manifest, an offset index and two blocks.
    assert_eq!(test.cluster.bucket.reads.len(), 5 * 4, "nothing is downloaded twice");
    test.leader = 2;
    assert_eq!(values(&test.fetch(7, 1, false).records.bytes().unwrap())[0].0, 7, "from the follower");
}

#[test]
fn records_are_found_by_time() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(22);
    test.cluster.pass(ROUND_MS);
    for offset in 0..22 {
        assert_eq!(test.offset(test.first_ms + offset), offset);
    }
    assert_eq!(test.offset(0), 0);
    assert_eq!(test.offset(test.first_ms + 22), -1);
    assert_eq!(test.offset(-3), 21);
    test.call(2, crate::replication::delete_records_before(6));
    assert_eq!(test.offset(0), 6);
    // The local records are now older than the remote ones.
    test.first_ms -= 1000;
    test.produce(7);
    test.cluster.pass(ROUND_MS);
    assert_eq!((test.offset(EARLIEST_LOCAL), test.offset(-3)), (28, 21));
}

/// KAFKA-19462: a remote read ignored the limits of the request.
#[test]
fn a_remote_read_keeps_the_byte_limit_but_has_one_batch() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    for (max_bytes, count) in [(1, 1), (2000, 1), (2200, 2)] {
        assert_eq!(values(&test.fetch(0, max_bytes, false).records.bytes().unwrap()).len(), count);
    }
}

/// KAFKA-17801 and KAFKA-16780: a marker may lie in any later segment, and only segments with aborts are asked.
#[test]
fn aborted_transactions_are_listed_wherever_their_markers_are() {
    for records_after_marker in [0, 12] {
        let mut test = Tiered::new(&[1], &[]);
        test.produce_as(producer(7, 0, true));
        test.produce_as(producer(8, 0, true));
        test.produce(40);
        assert_eq!(test.cluster.bucket.segment_count(), 0, "an open transaction is not uploaded");
        test.end_transaction(8, true);
        test.end_transaction(7, false);
        test.produce(records_after_marker);
        test.cluster.pass(ROUND_MS);
        assert!(test.offset(EARLIEST_LOCAL) >= 40);
        let aborted = test.fetch(0, 1, true).aborted_transactions.unwrap();
        assert_eq!(
            aborted.iter().map(|one| (one.producer_id, one.first_offset)).collect::<Vec<_>>(),
            [(7, 0)]
        );
        assert!(!test.cluster.bucket.reads.iter().any(|key| key.contains("0000036-")), "it has no abort");
    }
}

#[test]
fn a_missing_or_damaged_object_is_an_error_and_never_skipped() {
    for suffix in [".log", ".indexes", ".rsm-manifest"] {
        for is_removed in [true, false] {
            let mut test = Tiered::new(&[1], &[]);
            test.produce(9);
            test.cluster.pass(ROUND_MS);
            let objects = &mut test.cluster.bucket.objects;
            let key = objects.keys().find(|key| key.ends_with(suffix)).unwrap().clone();
            let original = objects.remove(&key).unwrap();
            if !is_removed {
                objects.insert(key.clone(), original.slice(..5));
            }
            let data = test.fetch(0, 1, false);
            assert_eq!(
                (ErrorCode::from(data.error_code), data.records.size()),
                (ErrorCode::KafkaStorageError, 0)
            );
            assert!(test.statistics().problem.unwrap().contains(&key));
            test.cluster.bucket.objects.insert(key, original);
            test.cluster.pass(ROUND_MS);
            test.assert_records_from(0);
            assert_eq!(test.statistics().problem, None);
        }
    }
}

#[test]
fn a_batch_with_a_wrong_crc_is_not_served_and_not_cached() {
    let mut test = Tiered::new(&[1], &[]);
    test.produce(9);
    test.cluster.pass(ROUND_MS);
    let objects = &mut test.cluster.bucket.objects;
    let key = objects.keys().find(|key| key.ends_with(".log")).unwrap().clone();
    let mut damaged = objects[&key].to_vec();
    // In the second of the segment's four batches.
    let position = damaged.len() / 2 - 2;
    damaged[position] ^= 1;
    let original = objects.insert(key.clone(), damaged.into()).unwrap();
    assert_eq!(test.fetch(0, 1, false).records.size(), original.len() as u64 / 4);
    assert!(test.fetch(2, 1, false).records.size() > 0, "a reader can seek past it");
    assert_eq!(test.fetch(1, 1, false).error_code, ErrorCode::KafkaStorageError.code());
    for (version, error) in [(5, ErrorCode::NotLeaderOrFollower), (6, ErrorCode::KafkaStorageError)] {
        test.cluster.pass(ROUND_MS);
        assert_eq!(test.fetch_with_version(version, 1, 1, false).error_code, error.code());
    }
    assert!(test.statistics().problem.unwrap().contains(&format!("offset 1 of {key} has a wrong CRC")));
    test.cluster.bucket.objects.insert(key, original);
    test.cluster.pass(ROUND_MS);
    test.assert_records_from(0);
    assert_eq!(test.statistics().problem, None);
}

/// KAFKA-15047: the active segment of a quiet topic was never uploaded.
#[test]
fn old_records_close_a_segment_only_at_the_retention_check() {
    let mut test = Tiered::new(&[1], &[("local.retention.ms", "1000")]);
    test.first_ms -= 60_000;
    test.produce(10);
    test.cluster.pass(5_000);
    assert_eq!(test.cluster.bucket.segment_count(), 2);
    test.cluster.pass(300_000);
    assert_eq!((test.cluster.bucket.segment_count(), test.offset(EARLIEST_LOCAL)), (3, 10));
    test.assert_records_from(0);
}

/// KAFKA-14915: a fetch read only its first remote partition.
#[test]
fn one_fetch_reads_several_remote_partitions() {
    let mut test = Tiered::new(&[1], &[]);
    test.cluster.create_topic("u", &[1], &TOPIC_CONFIGS);
    test.produce(5);
    for _ in 0..5 {
        let mut request = produce_request(crate::support::batch(&[&"u".repeat(VALUE_BYTES)]), -1, 1000);
        request.topic_data[0].name = "u".into();
        test.call(10, request);
    }
    test.cluster.pass(ROUND_MS);
    assert_eq!((test.cluster.bucket.segment_count(), test.local_segments(1)), (2, 1));
    let partitions =
        vec![fetch_request::FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topic = |name: &str| fetch_request::FetchTopic {
        topic: name.into(),
        partitions: partitions.clone(),
        ..Default::default()
    };
    let request = FetchRequest { topics: vec![topic("t"), topic("u")], ..Default::default() };
    // The first fetches do not wait, and start the downloads.
    let mut sizes = Vec::new();
    for _ in 0..5 {
        let Response::Fetch(response) = test.call(12, request.clone()) else { panic!() };
        sizes = response.responses.iter().map(|topic| topic.partitions[0].records.size() > 0).collect();
    }
    assert_eq!(sizes, [true, true]);
}

#[test]
fn a_damaged_local_segment_is_repaired_from_the_bucket() {
    let mut test = Tiered::new(&[1], &[("local.retention.bytes", "1000000")]);
    test.produce(9);
    test.cluster.pass(121_000);
    let path = std::path::Path::new("/data/t-0/00000000000000000000.log");
    let files = test.cluster.nodes[&1].files.clone();
    let intact = files.peek(path).unwrap();
    files.rot(path, 100, b"rot").unwrap();
    assert_eq!(test.fetch(0, 1, false).error_code, ErrorCode::KafkaStorageError.code());
    test.cluster.pass(ROUND_MS);
    assert_eq!(files.peek(path), Some(intact));
}
