//! Tests of the events that changes of partitions and of the quorum's leader yield. Those of brokers are tested with a
//! whole actor, in `node/tests/dead_broker_detection`.

use metadata::image::LeaderRecoveryState;

use super::*;

fn partition(leader: i32, in_sync: &[i32]) -> Partition {
    Partition { replicas: vec![1, 2, 3], in_sync_replicas: in_sync.to_vec(), leader, ..Partition::default() }
}

fn check(count: i32, before: Partition, after: Partition, expected: &[&str]) {
    let mut changes = PartitionChanges::default();
    for index in 0..count {
        changes.add((&"t".into(), index), &before, &after);
    }
    let events = changes.into_events().map(|event| format!("{}: {}", event.kind.name(), event.text));
    assert_eq!(events.collect::<Vec<_>>(), expected);
}

#[test]
fn changes_of_partitions_are_summarized() {
    let expected = [
        "leaders_moved: the leadership of 5000 partitions moved to broker 2: t-0 (1 to 2), t-1 (1 to 2), t-2 (1 to 2) and 4997 more",
        "isr_shrunk: broker 1 left the ISR of 5000 partitions: t-0 (ISR now [2, 3]), t-1 (ISR now [2, 3]), t-2 (ISR now [2, 3]) and 4997 more",
    ];
    check(5000, partition(1, &[1, 2, 3]), partition(2, &[2, 3]), &expected);
    let expected = ["isr_expanded: brokers 2, 3 joined the ISR of 1 partition: t-0 (ISR now [1, 2, 3])"];
    check(1, partition(1, &[1]), partition(1, &[1, 2, 3]), &expected);
    let expected = ["partitions_offline: 2 partitions of broker 1 went offline, without a leader: t-0, t-1"];
    check(2, partition(1, &[1]), partition(-1, &[1]), &expected);
}

#[test]
fn a_partition_that_changes_twice_counts_once() {
    let mut changes = PartitionChanges::default();
    changes.add((&"t".into(), 0), &partition(1, &[1]), &partition(1, &[1, 2]));
    changes.add((&"t".into(), 0), &partition(1, &[1, 2]), &partition(1, &[1, 2, 3]));
    let texts: Vec<String> = changes.into_events().map(|event| event.text).collect();
    assert_eq!(texts, ["brokers 2, 3 joined the ISR of 1 partition: t-0 (ISR now [1, 2, 3])"]);
}

#[test]
fn examples_end_with_the_latest_state() {
    let mut changes = PartitionChanges::default();
    let states = [partition(1, &[1, 2]), partition(2, &[1, 2, 3]), partition(3, &[1, 3])];
    for pair in states.windows(2) {
        changes.add((&"t".into(), 0), &pair[0], &pair[1]);
    }
    let texts: Vec<String> = changes.into_events().map(|event| event.text).collect();
    let expected = [
        "broker 3 joined the ISR of 1 partition: t-0 (ISR now [1, 3])",
        "the leadership of 1 partition moved to brokers 2, 3: t-0 (1 to 2 to 3)",
        "broker 2 left the ISR of 1 partition: t-0 (ISR now [1, 3])",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn a_reassignment_changes_the_isr_without_an_event() {
    let moving = Partition { adding_replicas: vec![3], removing_replicas: vec![2], ..partition(1, &[1, 2]) };
    check(1, moving, Partition { replicas: vec![1, 3], ..partition(1, &[1, 3]) }, &[]);
}

#[test]
fn an_election_is_unclean_only_if_another_replica_may_have_more() {
    let recovering =
        Partition { leader_recovery_state: LeaderRecoveryState::Recovering, ..partition(2, &[2]) };
    let eligible = Partition { eligible_leader_replicas: vec![2], ..partition(-1, &[]) };
    let alone = |partition: &Partition| Partition { replicas: vec![2], ..partition.clone() };
    for (before, after, expected) in [
        (partition(-1, &[1]), recovering.clone(), true),
        (partition(-1, &[2]), recovering.clone(), false),
        (eligible, recovering.clone(), false),
        (alone(&partition(-1, &[])), alone(&recovering), false),
    ] {
        let mut changes = PartitionChanges::default();
        changes.add((&"t".into(), 0), &before, &after);
        let is_unclean = changes.into_events().any(|event| event.kind == EventKind::UncleanElection);
        assert_eq!(is_unclean, expected, "{before:?}");
    }
}

#[test]
fn a_summary_is_due_a_second_after_its_first_change() {
    let mut changes = PartitionChanges::default();
    assert!(!changes.is_due(0));
    changes.add((&"t".into(), 0), &partition(1, &[1]), &partition(1, &[1, 2]));
    assert_eq!([5_000_000, 5_999_999, 6_000_000].map(|now_us| changes.is_due(now_us)), [false, false, true]);
}

#[test]
fn only_an_election_after_the_start_is_an_event() {
    let mut events = ClusterEvents::new(NodeId(3));
    let replaced =
        "node 1 replaces node 2 as the active controller, in epoch 4. Node 3 saw the election take 250 ms";
    for (is_caught_up, leader, epoch, now_ms, expected) in [
        (false, Some(1), 1, 0, None),
        (false, Some(2), 2, 0, None),
        (true, None, 2, 500, None),
        (true, Some(2), 2, 600, None),
        (true, None, 3, 1000, None),
        (true, None, 4, 1100, None),
        (true, Some(1), 4, 1250, Some(replaced)),
        (true, Some(1), 5, 2000, Some("node 1 is elected again as the active controller, in epoch 5")),
    ] {
        events.is_caught_up = is_caught_up;
        events.on_leader_changed(leader.map(NodeId), LeaderEpoch(epoch), now_ms * 1000);
        events.on_leader_confirmed();
        assert_eq!(events.unreported.pop().map(|event| event.text).as_deref(), expected);
    }
}

#[test]
fn a_leader_of_another_history_replaces_no_controller() {
    let mut events = ClusterEvents::new(NodeId(1));
    events.on_leader_changed(Some(NodeId(1)), LeaderEpoch(1), 0);
    events.is_caught_up = true;
    events.on_leader_changed(Some(NodeId(2)), LeaderEpoch(2), 0);
    assert_eq!(events.unreported, []);
    events.on_leader_changed(Some(NodeId(3)), LeaderEpoch(3), 0);
    events.on_leader_confirmed();
    let texts: Vec<&str> = events.unreported.iter().map(|event| &*event.text).collect();
    assert_eq!(texts, ["node 3 replaces node 1 as the active controller, in epoch 3"]);
}
