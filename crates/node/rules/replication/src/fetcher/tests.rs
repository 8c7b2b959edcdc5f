//! Tests that drive a fetcher with scripted leader responses.

use protocol::ErrorCode;
use protocol::messages::fetch_response::{EpochEndOffset, FetchableTopicResponse, PartitionData};
use protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use protocol::messages::{FetchResponse, ListOffsetsResponse};
use types::Uuid;

use super::*;

const SETTINGS: FetcherSettings = FetcherSettings {
    node: NodeId(2),
    partition_bytes_max: 1 << 20,
    response_bytes_max: 10 << 20,
    bytes_min: 1,
    wait_ms_max: 500,
    backoff_us: 1_000_000,
};

fn id(partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic_id: Uuid([7; 16]), partition }
}

fn at(offset: i64) -> Position {
    Position {
        fetch_offset: Offset(offset),
        log_start_offset: Offset(0),
        leader_epoch: LeaderEpoch(4),
        last_fetched_epoch: LeaderEpoch(3),
        has_uncertain_records: false,
        asks_for_uploaded: false,
    }
}

fn fetcher(partitions: i32) -> Fetcher {
    let mut fetcher = Fetcher::new(NodeId(1), SETTINGS);
    (0..partitions).for_each(|partition| fetcher.set(id(partition), &"t".into(), at(10)));
    fetcher
}

fn fetch(fetcher: &mut Fetcher, now_us: u64) -> FetchRequest {
    match fetcher.poll(now_us, 77) {
        Some(Asked::Fetch(request)) => request,
        other => panic!("{other:?}"),
    }
}

/// Summarizes a request as its session id, its session epoch, the partitions with their fetch offsets, and the
/// forgotten partitions.
fn summary(request: &FetchRequest) -> (i32, i32, Vec<(i32, i64)>, Vec<i32>) {
    let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| topic.partitions.clone());
    (
        request.session_id,
        request.session_epoch,
        partitions.map(|one| (one.partition, one.fetch_offset)).collect(),
        forgotten.collect(),
    )
}

fn answer(session_id: i32, partitions: Vec<PartitionData>) -> FetchResponse {
    let responses =
        vec![FetchableTopicResponse { topic_id: Uuid([7; 16]), partitions, ..Default::default() }];
    FetchResponse { session_id, responses, ..FetchResponse::default() }
}

fn good(partition_index: i32) -> PartitionData {
    PartitionData { partition_index, high_watermark: 9, log_start_offset: 1, ..Default::default() }
}

fn bad(partition_index: i32, error: ErrorCode) -> PartitionData {
    PartitionData { partition_index, error_code: error.code(), ..Default::default() }
}

fn offsets(error: ErrorCode, offset: i64) -> ListOffsetsResponse {
    let one = ListOffsetsPartitionResponse {
        partition_index: 0,
        error_code: error.code(),
        offset,
        ..Default::default()
    };
    let topics = vec![ListOffsetsTopicResponse { name: "t".into(), partitions: vec![one] }];
    ListOffsetsResponse { topics, ..ListOffsetsResponse::default() }
}

#[test]
fn the_first_request_has_the_settings_and_the_position() {
    let mut fetcher = fetcher(1);
    let request = fetch(&mut fetcher, 0);
    assert_eq!((request.replica_state.replica_id, request.replica_state.replica_epoch), (2, 77));
    assert_eq!((request.max_wait_ms, request.min_bytes, request.max_bytes), (500, 1, 10 << 20));
    let partition = &request.topics[0].partitions[0];
    assert_eq!((partition.current_leader_epoch, partition.last_fetched_epoch), (4, 3));
    assert_eq!((partition.fetch_offset, partition.partition_max_bytes), (10, 1 << 20));
    assert_eq!(fetcher.poll(0, 77), None, "one at a time");
}

#[test]
fn a_session_names_only_changes() {
    let mut fetcher = fetcher(3);
    assert_eq!(summary(&fetch(&mut fetcher, 0)), (0, 0, vec![(0, 10), (1, 10), (2, 10)], vec![]));
    let delivered = fetcher.on_fetched(0, answer(5, vec![good(0), good(1), good(2)]));
    assert_eq!(delivered.len(), 3);
    fetcher.set(id(1), &"t".into(), at(12));
    assert_eq!(summary(&fetch(&mut fetcher, 0)), (5, 1, vec![(1, 12)], vec![]));
    fetcher.on_fetched(0, answer(5, vec![]));
    fetcher.remove(&id(2));
    fetcher.hold(&id(0));
    assert_eq!(fetcher.poll(0, 77), None);
    assert_eq!(summary(&fetch(&mut fetcher, 500_000)), (5, 2, vec![], vec![0, 2]));
    fetcher.on_fetched(0, answer(5, vec![]));
    fetcher.set(id(0), &"t".into(), at(20));
    assert_eq!(summary(&fetch(&mut fetcher, 0)), (5, 3, vec![(0, 20)], vec![]));
    // The leader no longer knows the session.
    let error_code = ErrorCode::FetchSessionIdNotFound.code();
    fetcher.on_fetched(0, FetchResponse { error_code, ..Default::default() });
    assert_eq!(summary(&fetch(&mut fetcher, 0)), (0, 0, vec![(0, 20), (1, 12)], vec![]));
    fetcher.on_fetched(0, answer(6, vec![]));
    fetcher.on_failed(0);
    assert_eq!(summary(&fetch(&mut fetcher, 20_000)), (6, 0, vec![(0, 20), (1, 12)], vec![]));
    // The leader answers with session id 0: it has no capacity for a session.
    fetcher.on_fetched(0, answer(0, vec![good(0)]));
    assert_eq!(summary(&fetch(&mut fetcher, 20_000)), (0, 0, vec![(0, 20), (1, 12)], vec![]));
}

#[test]
fn responses_to_an_old_position_are_dropped() {
    for (changed, delivered) in [
        (at(10), 1),
        (at(11), 0),
        (Position { leader_epoch: LeaderEpoch(5), ..at(10) }, 0),
        (Position { log_start_offset: Offset(3), ..at(10) }, 1),
    ] {
        let mut fetcher = fetcher(1);
        fetch(&mut fetcher, 0);
        fetcher.set(id(0), &"t".into(), changed);
        assert_eq!(fetcher.on_fetched(0, answer(5, vec![good(0)])).len(), delivered, "{changed:?}");
    }
}

#[test]
fn an_error_of_a_partition_backs_off_only_that_one() {
    let mut fetcher = fetcher(2);
    fetch(&mut fetcher, 0);
    let delivered = fetcher.on_fetched(0, answer(5, vec![good(0), bad(1, ErrorCode::UnknownLeaderEpoch)]));
    assert_eq!(delivered[1..], [Delivery::Failed { id: id(1), error: ErrorCode::UnknownLeaderEpoch }]);
    assert_eq!(summary(&fetch(&mut fetcher, 0)), (5, 1, vec![], vec![1]));
    fetcher.on_fetched(0, answer(5, vec![]));
    assert_eq!(summary(&fetch(&mut fetcher, INITIAL_BACKOFF_US)), (5, 2, vec![(1, 10)], vec![]));
    // A second consecutive error doubles the partition's backoff.
    fetcher.on_fetched(INITIAL_BACKOFF_US, answer(5, vec![bad(1, ErrorCode::NotLeaderOrFollower)]));
    assert_eq!(summary(&fetch(&mut fetcher, 2 * INITIAL_BACKOFF_US)), (5, 3, vec![], vec![1]));
    fetcher.on_fetched(0, answer(5, vec![]));
    assert_eq!(summary(&fetch(&mut fetcher, 3 * INITIAL_BACKOFF_US)), (5, 4, vec![(1, 10)], vec![]));
}

#[test]
fn a_new_position_ends_a_backoff() {
    let mut fetcher = fetcher(1);
    fetch(&mut fetcher, 0);
    fetcher.on_fetched(0, answer(5, vec![bad(0, ErrorCode::UnknownLeaderEpoch)]));
    fetcher.set(id(0), &"t".into(), Position { leader_epoch: LeaderEpoch(5), ..at(10) });
    let request = fetch(&mut fetcher, 0);
    assert_eq!(request.max_wait_ms, 500);
    fetcher.on_fetched(INITIAL_BACKOFF_US, answer(5, vec![]));
    assert_eq!(summary(&fetch(&mut fetcher, INITIAL_BACKOFF_US)), (5, 2, vec![], vec![]));
}

#[test]
fn a_fenced_partition_waits_for_a_newer_epoch() {
    let mut fetcher = fetcher(1);
    fetch(&mut fetcher, 0);
    let delivered = fetcher.on_fetched(0, answer(5, vec![bad(0, ErrorCode::FencedLeaderEpoch)]));
    assert_eq!(delivered, [Delivery::Fenced { id: id(0) }]);
    assert_eq!(fetcher.poll(u64::MAX, 77), None);
    fetcher.set(id(0), &"t".into(), at(11));
    assert_eq!(fetcher.poll(u64::MAX, 77), None);
    fetcher.set(id(0), &"t".into(), Position { leader_epoch: LeaderEpoch(5), ..at(11) });
    assert_eq!(summary(&fetch(&mut fetcher, 0)).2, [(0, 11)]);
}

#[test]
fn a_request_for_offsets_that_is_fenced_late_does_not_fence_the_new_epoch() {
    let mut fetcher = fetcher(1);
    fetch(&mut fetcher, 0);
    fetcher.on_fetched(0, answer(5, vec![bad(0, ErrorCode::OffsetOutOfRange)]));
    assert!(matches!(fetcher.poll(0, 77), Some(Asked::ListOffsets(_))));
    fetcher.set(id(0), &"t".into(), Position { leader_epoch: LeaderEpoch(5), ..at(10) });
    assert_eq!(fetcher.on_offsets(0, &offsets(ErrorCode::FencedLeaderEpoch, -1)), []);
    assert_eq!(summary(&fetch(&mut fetcher, 0)).2, [(0, 10)]);
}

#[test]
fn a_diverging_epoch_is_delivered() {
    let mut fetcher = fetcher(1);
    fetch(&mut fetcher, 0);
    let diverging_epoch = EpochEndOffset { epoch: 2, end_offset: 6 };
    let data = PartitionData { diverging_epoch, ..good(0) };
    let delivered = fetcher.on_fetched(0, answer(5, vec![data]));
    let expected = Delivery::Diverged { id: id(0), leader_epoch: LeaderEpoch(2), end_offset: Offset(6) };
    assert_eq!(delivered, [expected]);
}

#[test]
fn an_offset_out_of_range_requests_the_leaders_end_and_start() {
    // Each row has the leader's log end offset, its log start offset, and the `Delivery` that the fetcher should
    // return.
    for (end, start, delivered) in [
        (8, None, Some(Delivery::LeaderEndsAt { id: id(0), offset: Offset(8) })),
        (30, Some(20), Some(Delivery::LeaderStartsAt { id: id(0), offset: Offset(20) })),
        (30, Some(10), None),
    ] {
        let mut fetcher = fetcher(1);
        fetch(&mut fetcher, 0);
        fetcher.on_fetched(0, answer(5, vec![bad(0, ErrorCode::OffsetOutOfRange)]));
        let Some(Asked::ListOffsets(request)) = fetcher.poll(0, 77) else { panic!() };
        let asked = &request.topics[0].partitions[0];
        assert_eq!((request.replica_id, asked.timestamp, asked.current_leader_epoch), (2, LATEST, 4));
        let mut got = fetcher.on_offsets(0, &offsets(ErrorCode::None, end));
        if let Some(start) = start {
            let Some(Asked::ListOffsets(request)) = fetcher.poll(0, 77) else { panic!() };
            assert_eq!(request.topics[0].partitions[0].timestamp, EARLIEST);
            got = fetcher.on_offsets(0, &offsets(ErrorCode::None, start));
        }
        assert_eq!(got.pop(), delivered);
        // The follower's log end offset is within the leader's offset range, so the same fetch is repeated. A second
        // OFFSET_OUT_OF_RANGE makes the partition back off.
        if delivered.is_none() {
            assert_eq!(
                summary(&fetch(&mut fetcher, 0)),
                (5, 1, vec![], vec![]),
                "the session has the same position"
            );
            fetcher.on_fetched(0, answer(5, vec![bad(0, ErrorCode::OffsetOutOfRange)]));
            assert_eq!(
                (fetcher.poll(0, 77), fetcher.next_deadline_us()),
                (None, Some(2 * INITIAL_BACKOFF_US))
            );
        }
    }
}

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

#[test]
fn backoffs_grow_while_the_leader_cannot_be_reached() {
    let mut fetcher = fetcher(1);
    let mut now = 0;
    let mut backoffs = Vec::new();
    for _ in 0..9 {
        fetch(&mut fetcher, now);
        fetcher.on_failed(now);
        assert_eq!(fetcher.poll(now, 77), None);
        let next = fetcher.next_deadline_us().unwrap();
        backoffs.push((next - now) / 1000);
        now = next;
    }
    assert_eq!(backoffs, [10, 20, 40, 80, 160, 320, 640, 1000, 1000]);
    fetch(&mut fetcher, now);
    fetcher.on_fetched(now, answer(1, vec![]));
    fetch(&mut fetcher, now);
    fetcher.on_failed(now);
    assert_eq!(fetcher.next_deadline_us(), Some(now + 10_000));
}

#[test]
fn there_is_no_request_without_a_partition_to_fetch() {
    let mut fetcher = fetcher(1);
    fetcher.hold(&id(0));
    assert_eq!((fetcher.poll(0, 77), fetcher.next_deadline_us()), (None, None));
    fetcher.set(id(0), &"t".into(), at(10));
    fetcher.retry_later(&id(0), 5);
    assert_eq!((fetcher.poll(5, 77), fetcher.next_deadline_us()), (None, Some(1_000_005)));
    fetcher.remove(&id(0));
    assert_eq!((fetcher.poll(2_000_000, 77), fetcher.next_deadline_us()), (None, None));
}

/// A fetcher with a session, whose partition 0 is held.
fn fetcher_with_a_held_partition(partitions: i32) -> Fetcher {
    let mut fetcher = fetcher(partitions);
    fetch(&mut fetcher, 0);
    fetcher.on_fetched(0, answer(5, vec![good(0)]));
    fetcher.hold(&id(0));
    fetcher
}

#[test]
fn a_request_waits_for_a_short_flush() {
    let mut fetcher = fetcher_with_a_held_partition(2);
    assert_eq!((fetcher.poll(1_000, 77), fetcher.next_deadline_us()), (None, Some(6_000)));
    assert_eq!(fetcher.poll(5_999, 77), None);
    fetcher.set(id(0), &"t".into(), at(20));
    assert_eq!(fetcher.next_deadline_us(), Some(0));
    let request = fetch(&mut fetcher, 5_999);
    assert_eq!((summary(&request), request.max_wait_ms), ((5, 1, vec![(0, 20)], vec![]), 500));
}

#[test]
fn a_slow_flush_does_not_stall_the_other_partitions() {
    let mut fetcher = fetcher_with_a_held_partition(3);
    assert_eq!(fetcher.poll(0, 77), None);
    let request = fetch(&mut fetcher, 5_000);
    assert_eq!((summary(&request), request.max_wait_ms), ((5, 1, vec![], vec![0]), 1));
    for (now_us, wait_ms) in [(6_000, 1), (100_000, 25), (60_000_000, 500)] {
        fetcher.on_fetched(now_us, answer(5, vec![]));
        assert_eq!(fetch(&mut fetcher, now_us).max_wait_ms, wait_ms);
    }

    // The waits are short again for the next flush.
    fetcher.on_fetched(60_000_000, answer(5, vec![good(1)]));
    fetcher.hold(&id(1));
    assert_eq!(fetcher.poll(60_000_000, 77), None);
    assert_eq!(fetch(&mut fetcher, 60_005_000).max_wait_ms, 1);
}

#[test]
fn the_session_outlasts_a_slow_flush_of_all_partitions() {
    let mut fetcher = fetcher_with_a_held_partition(1);
    for now_us in [0, 2_000_000] {
        assert_eq!((fetcher.poll(now_us, 77), fetcher.next_deadline_us()), (None, None));
    }
    fetcher.set(id(0), &"t".into(), at(20));
    assert_eq!(summary(&fetch(&mut fetcher, 2_000_000)), (5, 1, vec![(0, 20)], vec![]));
}

#[test]
fn a_response_is_held_back_no_longer_than_a_partition_backs_off() {
    let mut fetcher = fetcher(2);
    fetch(&mut fetcher, 0);
    fetcher.on_fetched(0, answer(5, vec![good(0), bad(1, ErrorCode::UnknownLeaderEpoch)]));
    assert_eq!(fetch(&mut fetcher, 4_500).max_wait_ms, 6);
    fetcher.on_fetched(0, answer(5, vec![]));
    assert_eq!(fetch(&mut fetcher, INITIAL_BACKOFF_US).max_wait_ms, 500);
}

#[test]
fn a_restarted_fetcher_names_all_partitions_at_once() {
    let mut fetcher = fetcher(1);
    fetch(&mut fetcher, 0);
    fetcher.on_fetched(0, answer(5, vec![]));
    fetch(&mut fetcher, 0);
    fetcher.set(id(1), &"t".into(), at(3));
    fetcher.restart();
    assert_eq!(summary(&fetch(&mut fetcher, 0)), (5, 0, vec![(0, 10), (1, 3)], vec![]));
}

#[test]
fn a_new_position_cancels_the_wait_for_a_time() {
    let mut fetcher = fetcher(1);
    fetcher.retry_later(&id(0), 5);
    fetcher.set(id(0), &"t".into(), at(12));
    assert_eq!(summary(&fetch(&mut fetcher, 6)).2, [(0, 12)]);
    fetcher.on_failed(7);
    // By this time, the backoff of `retry_later` would have ended, if `set` had not cancelled it.
    assert_eq!(summary(&fetch(&mut fetcher, 3_000_000)).2, [(0, 12)]);
}

#[test]
fn a_follower_drops_uncertain_records_before_its_first_fetch() {
    let mut fetcher = fetcher(0);
    fetcher.set(id(0), &"t".into(), Position { has_uncertain_records: true, ..at(10) });
    assert!(matches!(fetcher.poll(0, 77), Some(Asked::ListOffsets(_))));
    let partitions = vec![ListOffsetsPartitionResponse { offset: 10, ..Default::default() }];
    let topics = vec![ListOffsetsTopicResponse { name: "t".into(), partitions }];
    let deliveries = fetcher.on_offsets(0, &ListOffsetsResponse { topics, ..Default::default() });
    assert_eq!(deliveries, [Delivery::LeaderAnswers { id: id(0), offset: Offset(10) }]);
    fetcher.set(id(0), &"t".into(), at(10));
    assert_eq!(summary(&fetch(&mut fetcher, 0)).2, [(0, 10)]);
}

#[test]
fn no_backoff_ends_a_hold() {
    let backoffs: [fn(&mut Fetcher); 3] = [
        |fetcher| drop(fetcher.on_offsets(0, &offsets(ErrorCode::NotLeaderOrFollower, -1))),
        |fetcher| drop(fetcher.on_offsets(0, &ListOffsetsResponse::default())),
        |fetcher| {
            fetcher.on_offsets(0, &offsets(ErrorCode::None, 8));
            fetcher.retry_later(&id(0), 0);
        },
    ];
    for back_off in backoffs {
        let mut fetcher = fetcher(1);
        fetch(&mut fetcher, 0);
        fetcher.on_fetched(0, answer(5, vec![bad(0, ErrorCode::OffsetOutOfRange)]));
        assert!(matches!(fetcher.poll(0, 77), Some(Asked::ListOffsets(_))));
        fetcher.hold(&id(0));
        back_off(&mut fetcher);
        assert_eq!(fetcher.poll(60_000_000, 77), None);
        fetcher.set(id(0), &"t".into(), at(8));
        assert_eq!(summary(&fetch(&mut fetcher, 60_000_000)).2, [(0, 8)]);
    }
}

#[test]
fn a_response_has_one_result_for_each_partition() {
    let mut fetcher = fetcher(2);
    for _ in 0..2 {
        fetch(&mut fetcher, 0);
        assert_eq!(fetcher.on_fetched(0, answer(5, vec![good(0), good(1), good(0)])).len(), 2);
    }
}
