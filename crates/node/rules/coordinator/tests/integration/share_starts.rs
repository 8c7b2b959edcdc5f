//! Where a share group starts in a partition: by `share.auto.offset.reset` if the partition was there before the
//! subscription, and at its first record if it came later. Failed tasks and new coordinators must not change that.

use coordinator::group::{Command, Response};
use coordinator::share::Operation;
use protocol::ErrorCode;
use protocol::messages::*;

use crate::harness::{Driver, Entry};

const BY_CONFIG: i64 = -1;

fn driver() -> Driver {
    let mut driver = Driver::new(1);
    driver.set_partitions(2);
    driver
}

fn beat(driver: &mut Driver, member_epoch: i32, topics: &[&str]) {
    let request = ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        member_epoch,
        subscribed_topic_names: Some(topics.iter().map(|name| (*name).into()).collect()),
        rack_id: None,
    };
    driver.command(1, "c", Command::ShareGroupHeartbeat(request));
}

/// Sends a heartbeat, and returns the partitions and start offsets of the task that follows.
fn starts(driver: &mut Driver, topics: &[&str]) -> Vec<(i32, i64)> {
    beat(driver, 0, topics);
    let operations = driver.tasks.iter().flat_map(|task| &task.operations);
    let starts = operations.map(|(id, operation)| match operation {
        Operation::Initialize { start_offset, .. } => (id.partition, *start_offset),
        other => panic!("{other:?}"),
    });
    starts.collect()
}

/// Checks the task of the next heartbeat, and its repetitions after a failure and by a new coordinator.
#[track_caller]
fn check(driver: &mut Driver, topics: &[&str], expected: &[(i32, i64)]) {
    assert_eq!(starts(driver, topics), expected);
    driver.finish_task(ErrorCode::CoordinatorNotAvailable);
    assert_eq!(starts(driver, topics), expected, "after a failure");
    driver.compact();
    driver.reload();
    beat(driver, -1, topics);
    assert_eq!(starts(driver, topics), expected, "after a reload and a restart of the member");
    driver.finish_task(ErrorCode::None);
    assert_eq!(starts(driver, topics), []);
}

#[test]
fn added_partitions_start_at_their_first_record() {
    let driver = &mut driver();
    check(driver, &["foo"], &[(0, BY_CONFIG), (1, BY_CONFIG)]);
    driver.set_partitions(3);
    check(driver, &["foo"], &[(2, 0)]);
    beat(driver, -1, &[]);
    driver.set_partitions(5);
    check(driver, &["foo"], &[(3, 0), (4, 0)]);
}

#[test]
fn a_partition_can_be_added_before_the_first_states_exist() {
    let driver = &mut driver();
    beat(driver, 0, &["foo"]);
    driver.set_partitions(3);
    driver.reload();
    check(driver, &["foo"], &[(0, BY_CONFIG), (1, BY_CONFIG), (2, 0)]);
}

#[test]
fn a_topic_that_is_created_after_the_subscription_starts_at_its_first_record() {
    let driver = &mut driver();
    driver.delete_topic("foo");
    assert_eq!(starts(driver, &["foo"]), []);
    for _ in 0..2 {
        driver.reload();
        driver.create_topic("foo");
        check(driver, &["foo"], &[(0, 0), (1, 0)]);
        driver.delete_topic("foo");
    }
}

#[test]
fn a_topic_that_is_subscribed_while_a_task_runs_starts_by_the_config() {
    let driver = &mut driver();
    beat(driver, 0, &["foo"]);
    beat(driver, 0, &["foo", "bar"]);
    driver.finish_task(ErrorCode::None);
    driver.reload();
    check(driver, &["foo", "bar"], &[(0, BY_CONFIG), (1, BY_CONFIG)]);
}

#[test]
fn a_subscription_that_another_release_has_accepted_starts_by_the_config() {
    const STATES_RECORD: [u8; 2] = 15i16.to_be_bytes();
    let driver = &mut driver();
    beat(driver, 0, &["foo"]);
    // Kafka forgets a topic whose states it could not create. Barnabas 0.4.0 omits it while another task runs.
    driver
        .log
        .retain(|entry| !matches!(entry, Entry::Record(record) if record.key.starts_with(&STATES_RECORD)));
    driver.reload();
    check(driver, &["foo"], &[(0, BY_CONFIG), (1, BY_CONFIG)]);
}

#[test]
fn a_new_coordinator_knows_that_a_topic_came_after_the_subscription() {
    for was_noticed in [false, true] {
        let driver = &mut driver();
        driver.delete_topic("foo");
        beat(driver, 0, &["foo", "bar"]);
        driver.create_topic("foo");
        if was_noticed {
            // The task of `bar` still runs, so `foo` gets none.
            beat(driver, 0, &["foo", "bar"]);
        }
        driver.reload();
        let mut starts = starts(driver, &["foo", "bar"]);
        starts.sort();
        assert_eq!(starts, [(0, BY_CONFIG), (0, 0), (1, BY_CONFIG), (1, 0)]);
    }
}

#[test]
fn the_partitions_that_a_reset_omits_start_by_the_config() {
    use alter_share_group_offsets_request::*;
    let driver = &mut driver();
    let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset: 5 }];
    let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "foo".into(), partitions }];
    let request = AlterShareGroupOffsetsRequest { group_id: "g".into(), topics };
    driver.command(0, "c", Command::AlterShareGroupOffsets(request));
    driver.finish_task(ErrorCode::None);
    driver.set_partitions(3);
    check(driver, &["foo"], &[(1, BY_CONFIG), (2, 0)]);
}

#[test]
fn a_topic_whose_offsets_are_deleted_starts_by_the_config_again() {
    use delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic as Topic;
    for joins_meanwhile in [false, true] {
        let driver = &mut driver();
        check(driver, &["foo"], &[(0, BY_CONFIG), (1, BY_CONFIG)]);
        beat(driver, -1, &[]);
        let topics = vec![Topic { topic_name: "foo".into() }];
        let request = DeleteShareGroupOffsetsRequest { group_id: "g".into(), topics };
        driver.command(0, "c", Command::DeleteShareGroupOffsets(request));
        if joins_meanwhile {
            beat(driver, 0, &["foo"]);
        }
        driver.finish_task(ErrorCode::None);
        driver.set_partitions(3);
        let added = if joins_meanwhile { 0 } else { BY_CONFIG };
        check(driver, &["foo"], &[(0, BY_CONFIG), (1, BY_CONFIG), (2, added)]);
    }
}

#[test]
fn an_empty_group_has_the_assignment_of_its_epoch() {
    let driver = &mut driver();
    beat(driver, 0, &["foo"]);
    beat(driver, -1, &[]);
    driver.take_replies();
    let request = ShareGroupDescribeRequest { group_ids: vec!["g".into()], ..Default::default() };
    driver.command(1, "c", Command::ShareGroupDescribe(request));
    let Response::ShareGroupDescribe(reply) = driver.only_reply() else { panic!("another reply") };
    assert_eq!((reply.groups[0].group_epoch, reply.groups[0].assignment_epoch), (3, 3));
}
