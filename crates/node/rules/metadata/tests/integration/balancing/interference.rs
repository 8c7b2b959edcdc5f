//! Jobs that meet something else: a deleted topic, a dead broker, maintenance, a full disk, another job.

use balancer::state::Key;
use metadata::controller::{HealthReport, ProbeState, Sickness};

use super::brokers::Brokers;
use super::jobs::waiting;

#[test]
fn a_topic_that_is_deleted_while_it_moves_does_not_stop_the_job() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.create("other", &[]);
    brokers.copies = false;
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(3);
    let (id, _) = brokers.state().moves().next().unwrap();
    let name = brokers.image().topics.by_id(id.topic_id).unwrap().name.clone();
    brokers.harness.delete(&[&name]);
    brokers.copies = true;
    brokers.pass(20);
    assert_eq!((brokers.replicas()[3], brokers.state().moves().count()), (0, 0));
}

#[test]
fn a_broker_that_has_died_in_maintenance_can_be_removed() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.set(Key::Broker(4), Some("maintenance"));
    brokers.stop(4);
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(10);
    assert_eq!(brokers.replicas(), [8; 3]);
}

#[test]
fn what_cannot_leave_a_dead_broker_is_named_and_the_rest_leaves() {
    for (is_reassigned, expected) in
        [(false, "last-0 has no leader to copy from"), (true, "last-0 is being reassigned")]
    {
        let mut brokers = Brokers::new(4, &[]);
        brokers.create("last", if is_reassigned { &[1] } else { &[4] });
        brokers.stop(4);
        if is_reassigned {
            brokers.reassign("last", 0, &[4]);
        }
        brokers.set(Key::Broker(4), Some("draining"));
        brokers.pass(30);
        assert_eq!((brokers.replicas()[3], waiting(&brokers)), (1, expected));
    }
}

#[test]
fn a_drain_continues_beside_maintenance_and_avoids_that_broker() {
    let mut brokers = Brokers::new(6, &[]);
    brokers.set(Key::Broker(1), Some("maintenance"));
    brokers.set(Key::Broker(6), Some("draining"));
    brokers.pass(10);
    assert_eq!((brokers.replicas(), brokers.leaders()[0]), (vec![4, 5, 5, 5, 5, 0], 0));
}

#[test]
fn replicas_leave_a_full_disk_although_other_moves_wait() {
    let mut brokers = Brokers::new(4, &[]);
    brokers.full = Some(2);
    let now_ms = brokers.harness.now_ms;
    let key = (2, brokers.harness.epoch(2));
    let controller = &mut brokers.harness.controller;
    let full_directories = controller.image().cluster.broker(2).unwrap().log_dirs.clone();
    controller.health.on_report(key, HealthReport { full_directories, ..Default::default() }, now_ms);
    controller.judge_health(now_ms, |_| ProbeState::Impossible);
    assert_eq!(controller.health.demotion(2), Some(Sickness::Full));
    brokers.set(Key::Balance, Some("requested"));
    brokers.pass(60);
    // The disk shows no free space yet, because the broker deletes the files later.
    assert_eq!(brokers.replicas()[1], 4);
}

#[test]
fn moves_to_a_broker_end_when_it_is_removed() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.copies = false;
    brokers.start(4);
    brokers.pass(20);
    brokers.set(Key::Broker(4), Some("draining"));
    brokers.pass(5);
    assert_eq!((brokers.replicas(), brokers.moving()), (vec![8, 8, 8, 0], 0));
}

#[test]
fn a_new_plan_counts_the_moves_that_still_run() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.copies = false;
    brokers.start(4);
    brokers.pass(20);
    brokers.start(5);
    brokers.start(6);
    brokers.pass(20);
    brokers.copies = true;
    brokers.pass(20);
    assert_eq!((brokers.replicas(), brokers.copied_replicas), (vec![4; 6], 12));
}

#[test]
fn a_new_broker_whose_disk_is_too_full_is_reported() {
    let mut brokers = Brokers::new(3, &[]);
    brokers.full = Some(4);
    brokers.start(4);
    brokers.pass(30);
    assert_eq!(brokers.replicas(), [8, 8, 8, 0]);
    assert!(brokers.reports[0].starts_with("the cluster stays uneven: no broker can take 6 replicas"));
}
