//! Jobs that meet an operator's changes, failures or a new controller.

use balancer::state::{Intent, Key};
use metadata::controller::HealthReport;
use protocol::messages::{BrokerRegistrationRequest, UnregisterBrokerRequest};
use types::Uuid;

use super::brokers::Brokers;
use super::jobs::{OFF, waiting};

#[test]
fn a_replication_factor_rises_as_far_as_there_are_brokers() {
    let mut brokers = Brokers::new(3, &[OFF]);
    brokers.create("single", &[1]);
    brokers.set(Key::Broker(3), Some("maintenance"));
    brokers.copies = false;
    brokers.set(Key::ReplicationFactor(brokers.topic_id("single")), Some("3"));
    brokers.pass(3);
    let offset = brokers.harness.next_offset;
    brokers.pass(20);
    assert_eq!(brokers.harness.next_offset, offset, "the move is not reverted and started again");
    brokers.copies = true;
    brokers.pass(3);
    assert_eq!(brokers.partition("single", 0).replicas, [1, 2]);
}

#[test]
fn asking_for_the_target_of_a_running_move_takes_it_over() {
    let mut brokers = Brokers::new(4, &[OFF]);
    brokers.copies = false;
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(3);
    let (id, own) = brokers.state().moves().next().unwrap();
    brokers.reassign("t", id.partition, &own.to);
    brokers.set(Key::Broker(4), None);
    brokers.pass(2);
    assert_eq!((brokers.moving(), brokers.partition("t", id.partition).target_replicas()), (1, own.to));
    assert!(brokers.state().has(Key::Pinned(id.topic_id)));
}

#[test]
fn pinning_a_topic_stops_the_planned_replacements_of_a_broker_that_is_gone() {
    let settings =
        [("barnabas.balancer.broker.gone.ms", "1000"), ("barnabas.balancer.moves.per.broker", "1")];
    let mut brokers = Brokers::new(3, &settings);
    brokers.copies = false;
    brokers.stop(3);
    brokers.pass(5);
    let started = brokers.moving();
    brokers.set(Key::Pinned(brokers.topic_id("t")), Some("true"));
    brokers.copies = true;
    brokers.pass(30);
    assert_eq!((started, brokers.copied_replicas), (1, 1));
}

#[test]
fn a_removed_broker_that_gets_a_replica_is_drained_while_it_still_runs() {
    let mut brokers = Brokers::new(3, &[OFF]);
    brokers.set(Key::Broker(3), Some("draining"));
    brokers.pass(10);
    brokers.copies = false;
    brokers.create("late", &[3]);
    brokers.pass(2);
    assert_eq!(brokers.state().intent(3), Some(Intent::Draining));
    brokers.copies = true;
    brokers.pass(5);
    assert!(matches!(brokers.state().intent(3), Some(Intent::Removed(_))));
}

#[test]
fn balancing_does_not_end_while_the_empty_broker_is_in_maintenance() {
    let mut brokers = Brokers::new(3, &[OFF]);
    brokers.start(4);
    brokers.set(Key::Broker(4), Some("maintenance"));
    brokers.set(Key::Balance, Some("requested"));
    brokers.pass(20);
    assert_eq!(waiting(&brokers), "broker 4 is in maintenance");
    brokers.set(Key::Broker(4), None);
    brokers.pass(10);
    assert_eq!(brokers.replicas(), [6; 4]);
}

#[test]
fn a_partition_below_its_minimum_gets_another_broker_when_the_new_one_is_removed_too() {
    let mut brokers = Brokers::new(4, &[OFF]);
    brokers.alter("", "min.insync.replicas", Some("2"));
    brokers.create("pair", &[1, 2]);
    brokers.copies = false;
    brokers.stop(1);
    brokers.set(Key::Broker(1), Some("draining"));
    brokers.pass(3);
    let new = brokers.partition("pair", 0).adding_replicas[0];
    brokers.stop(new);
    brokers.set(Key::Broker(new), Some("draining"));
    brokers.copies = true;
    brokers.pass(30);
    assert_eq!(brokers.partition("pair", 0).replicas, [2, 7 - new]);
}

/// The partition `single` on broker 1 is getting replicas on 2 and 3, and the one on 2 is in sync.
fn half_copied() -> Brokers {
    let mut brokers = Brokers::new(3, &[OFF]);
    brokers.create("single", &[1]);
    brokers.lagging.insert(3);
    brokers.set(Key::ReplicationFactor(brokers.topic_id("single")), Some("3"));
    brokers.pass(4);
    assert_eq!(brokers.partition("single", 0).in_sync_replicas, [1, 2]);
    brokers
}

#[test]
fn a_new_controller_drops_an_in_sync_replica_only_when_it_has_heard_from_the_old_ones() {
    let mut brokers = half_copied();
    brokers.set(Key::ReplicationFactor(brokers.topic_id("single")), None);
    brokers.fail_over();
    brokers.running.remove(&1);
    brokers.pass(2);
    assert_eq!(brokers.partition("single", 0).in_sync_replicas, [1, 2]);
    brokers.running.insert(1);
    brokers.pass(2);
    assert_eq!(brokers.partition("single", 0).replicas, [1]);
}

#[test]
fn a_cancelled_move_that_can_neither_end_nor_be_reverted_says_so() {
    let mut brokers = half_copied();
    brokers.stop(1);
    brokers.stop(3);
    brokers.set(Key::ReplicationFactor(brokers.topic_id("single")), None);
    brokers.pass(2);
    assert!(waiting(&brokers).starts_with("the move of single-0 needs its replica on broker 3"));
}

#[test]
fn a_single_broker_ends_its_maintenance_when_it_has_restarted() {
    let mut brokers = Brokers::empty(1, &[], Vec::new());
    brokers.set(Key::Broker(1), Some("restart"));
    brokers.stop(1);
    brokers.pass(30);
    brokers.start(1);
    brokers.pass(2);
    assert_eq!(brokers.state().intent(1), None);
}

#[test]
fn a_removed_broker_is_recognized_by_any_of_its_disks() {
    let start = |brokers: &mut Brokers, disks: &[u8]| {
        let log_dirs = disks.iter().map(|byte| Uuid([*byte; 16])).collect();
        let request = BrokerRegistrationRequest { log_dirs, ..brokers.harness.registration(4) };
        brokers.harness.run(|controller, context| controller.register_broker(&request, 4, context));
        brokers.running.insert(4);
        brokers.pass(30);
    };
    for (disks, replicas) in [([1, 3], 0), ([3, 2], 0), ([3, 4], 6)] {
        let mut brokers = Brokers::new(3, &[]);
        start(&mut brokers, &[1, 2]);
        brokers.set(Key::Broker(4), Some("draining"));
        brokers.pass(10);
        brokers.stop(4);
        brokers.pass(2);
        start(&mut brokers, &disks);
        assert_eq!(brokers.replicas()[3], replicas, "{disks:?}");
    }
}

#[test]
fn a_broker_that_was_unregistered_with_its_replicas_is_named_and_can_be_removed() {
    let mut brokers = Brokers::new(4, &[OFF]);
    brokers.create("shared", &[3, 4]);
    brokers.stop(4);
    brokers
        .harness
        .run(|controller, _| controller.unregister_broker(&UnregisterBrokerRequest { broker_id: 4 }));
    brokers.set(Key::Broker(3), Some("draining"));
    brokers.pass(30);
    assert!(waiting(&brokers).starts_with("broker 4 has replicas, and is not registered"));
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(30);
    assert_eq!((brokers.replicas(), brokers.state().intent(4)), (vec![13, 13, 0], None));
}

#[test]
fn a_drain_goes_elsewhere_when_the_disk_of_a_receiving_broker_fills_up() {
    let mut brokers = Brokers::new(4, &[OFF, ("barnabas.balancer.moves.per.broker", "1")]);
    brokers.copies = false;
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(3);
    let (id, _) = brokers.state().moves().next().unwrap();
    let full = brokers.partition("t", id.partition).adding_replicas[0];
    let full_directories = brokers.image().cluster.broker(full).unwrap().log_dirs.clone();
    let report = HealthReport { full_directories, ..HealthReport::default() };
    let key = (full, brokers.harness.epoch(full));
    brokers.harness.controller.health.on_report(key, report, brokers.harness.now_ms);
    brokers.full = Some(full);
    brokers.pass(1);
    brokers.copies = true;
    brokers.pass(40);
    assert_eq!((brokers.replicas()[full as usize - 1], brokers.replicas()[3]), (6, 0));
}

#[test]
fn a_broker_that_was_gone_fills_up_when_it_returns() {
    let mut brokers = Brokers::new(4, &[("barnabas.balancer.broker.gone.ms", "10000")]);
    brokers.stop(4);
    brokers.pass(30);
    assert_eq!(brokers.replicas(), [8, 8, 8, 0]);
    brokers.start(4);
    brokers.pass(30);
    assert_eq!(brokers.replicas(), [6; 4]);
}

#[test]
fn a_cancelled_drain_keeps_and_counts_only_its_finished_moves() {
    let mut brokers = Brokers::new(4, &[("barnabas.balancer.moves.per.broker", "1")]);
    brokers.pass(20);
    brokers.set(Key::Broker(4), Some("draining"));
    while brokers.copied_replicas < 2 {
        brokers.pass(1);
    }
    brokers.copies = false;
    brokers.pass(2);
    assert!(brokers.moving() > 0);
    let finished = brokers.copied_replicas;
    brokers.set(Key::Broker(4), None);
    brokers.pass(1);
    brokers.copies = true;
    brokers.pass(60);
    assert_eq!((brokers.replicas()[3], brokers.copied_replicas), (6 - finished, finished));
    let summary = format!("Partitions moved: {finished}; MiB to copy: {}", finished << 10);
    assert!(brokers.reports.last().unwrap().ends_with(&summary), "{:?}", brokers.reports);
}

#[test]
fn a_broker_whose_job_is_cancelled_during_the_join_delay_stays_empty() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.set(Key::Broker(4), Some("joining"));
    brokers.start(4);
    brokers.pass(2);
    brokers.set(Key::Broker(4), None);
    brokers.pass(60);
    assert_eq!(brokers.replicas(), [8, 8, 8, 0]);
}
