//! A topic that is compacted between two periods of tiering.

use super::*;

/// Four segments are uploaded and still on the disk, and all records have the same key.
fn compacted_after_tiering(prepare: impl FnOnce(&mut Tiered)) -> Tiered {
    let mut test = Tiered::new(&[1], &[("local.retention.bytes", "-2")]);
    for offset in 0..17 {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        let value = format!("{offset:0VALUE_BYTES$}");
        batch.append(test.first_ms, Some(b"key"), Some(value.as_bytes()), &[]).unwrap();
        let response = test.call(10, produce_request(batch.build().unwrap(), -1, 30_000));
        assert_eq!(produced(Some(response)).base_offset, offset);
    }
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.cluster.bucket.segment_count(), 4);
    prepare(&mut test);
    test.configure(&[("remote.log.delete.on.disable", "true"), ("remote.storage.enable", "false")]);
    test.configure(&[("cleanup.policy", "compact")]);
    test.cluster.pass(60_000);
    test
}

fn first_record(test: &mut Tiered) -> i64 {
    let start = test.offset(EARLIEST);
    values(&test.fetch(start, 5000, false).records.bytes().unwrap())[0].0
}

#[test]
fn tiering_it_again_does_not_bring_back_compacted_records() {
    let mut test = compacted_after_tiering(|_| {});
    assert_eq!(test.cluster.bucket.objects.len(), 0);
    assert_eq!(first_record(&mut test), 15);
    test.configure(&[("cleanup.policy", "delete")]);
    test.configure(&[("remote.storage.enable", "true"), ("local.retention.bytes", "1")]);
    test.cluster.pass(ROUND_MS);
    assert_eq!(test.offset(EARLIEST_LOCAL), 16);
    assert_eq!(first_record(&mut test), 15);
}

#[test]
fn the_cleaner_waits_until_the_deletion_of_the_copies_is_committed() {
    let mut test = compacted_after_tiering(|test| test.cluster.kill(3, false));
    assert_eq!(first_record(&mut test), 0);
    test.cluster.start(3);
    test.cluster.pass(60_000);
    assert_eq!(first_record(&mut test), 15);
}
