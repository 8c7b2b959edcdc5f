//! `remote.copy.lag.ms` and `remote.copy.lag.bytes` delay uploads (KIP-1241).

use super::*;

const MS: &str = "remote.copy.lag.ms";
const BYTES: &str = "remote.copy.lag.bytes";
const LOCAL_MS: &str = "local.retention.ms";
const LOCAL_BYTES: &str = "local.retention.bytes";
const NO_LOCAL_SIZE: (&str, &str) = (LOCAL_BYTES, "-2");

fn uploaded_segments(test: &mut Tiered) -> u64 {
    test.statistics().gauges.remote_segments
}

#[test]
fn a_segment_is_uploaded_when_it_reaches_either_lag() {
    // The numbers of remote segments at first, and after 20 seconds. Three segments are closed.
    for (configs, at_first, later) in [
        (&[][..], 3, 3),
        (&[(MS, "15000")], 0, 3),
        (&[(BYTES, "5000")], 3, 3),
        (&[(MS, "15000"), (BYTES, "0")], 3, 3),
        (&[(MS, "15000"), (BYTES, "5000")], 2, 3),
        (&[(MS, "-1"), (BYTES, "9000")], 1, 1),
        (&[(MS, "-1"), (LOCAL_BYTES, "5000")], 2, 2),
        (&[(MS, "-1"), (LOCAL_MS, "15000")], 0, 3),
        (&[(MS, "-1"), ("retention.ms", "-1")], 0, 0),
    ] {
        let mut test = Tiered::new(&[1, 2], &[&[NO_LOCAL_SIZE], configs].concat());
        test.produce(13);
        test.cluster.pass(2 * ROUND_MS);
        assert_eq!(uploaded_segments(&mut test), at_first, "{configs:?}");
        assert_eq!(test.statistics().gauges.copy_lag_segments, 0, "a delay raises no alert: {configs:?}");
        test.cluster.pass(20_000);
        assert_eq!(uploaded_segments(&mut test), later, "{configs:?}");
        test.assert_records_from(0);
    }
}

#[test]
fn the_lag_has_a_default_and_can_change() {
    let mut test = Tiered::with_property("log.remote.copy.lag.ms", "60000", &[NO_LOCAL_SIZE]);
    test.produce(9);
    test.cluster.pass(2 * ROUND_MS);
    assert_eq!(uploaded_segments(&mut test), 0);
    test.configure(&[(MS, "0")]);
    test.cluster.pass(ROUND_MS);
    assert_eq!(uploaded_segments(&mut test), 2);
    test.configure(&[(MS, "60000")]);
    test.produce(4);
    test.cluster.pass(2 * ROUND_MS);
    assert_eq!(uploaded_segments(&mut test), 2);
}

/// The controller checks a topic against its own file, and only when the topic changes.
#[test]
fn a_default_lag_keeps_no_segment_beyond_the_local_retention() {
    let configs = [NO_LOCAL_SIZE, (LOCAL_MS, "15000")];
    let mut test = Tiered::with_property("log.remote.copy.lag.ms", "600000", &configs);
    test.produce(13);
    test.cluster.pass(2 * ROUND_MS);
    assert_eq!(uploaded_segments(&mut test), 0);
    test.cluster.pass(20_000);
    assert!(uploaded_segments(&mut test) >= 3);
}

#[test]
fn timestamps_far_in_the_future_delay_no_upload() {
    for (ahead_ms, expected) in [(30_000, 0), (600_000, 1)] {
        let mut test = Tiered::new(&[1], &[NO_LOCAL_SIZE, (MS, "15000")]);
        test.first_ms += ahead_ms;
        test.produce(5);
        test.cluster.pass(2 * ROUND_MS);
        assert_eq!(uploaded_segments(&mut test), expected, "{ahead_ms}");
    }
}

#[test]
fn a_segment_that_is_past_its_lag_counts_as_upload_lag() {
    let mut test = Tiered::new(&[1], &[NO_LOCAL_SIZE, (MS, "60000"), (BYTES, "5000")]);
    test.cluster.bucket.health = crate::cluster::bucket::Health::Refusing;
    test.produce(13);
    test.cluster.pass(2 * ROUND_MS);
    assert_eq!(test.statistics().gauges.copy_lag_segments, 2);
}
