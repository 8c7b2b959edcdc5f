//! Planned changes of leaders between brokers that hand over and probe each other.

use balancer::state::Key;
use metadata::controller::{HealthReport, Link, ProbeState};
use metadata::features::{HANDOVERS, LOG_REPORTS};
use protocol::ErrorCode;
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};
use types::TopicIdPartition;

use super::brokers::Brokers;
use super::jobs::waiting;
use crate::cluster::{alter_isr, isr_request, send_isr_request};
use crate::demotion::report_loss;

/// Three brokers, and the topic `t` with one partition that broker 1 leads.
fn cluster() -> Brokers {
    let mut brokers = Brokers::empty(0, &[], Vec::new());
    brokers.harness.features = vec![(HANDOVERS, 0, 1), (LOG_REPORTS, 0, 1)];
    for id in 1..=3 {
        brokers.start(id);
    }
    brokers.create("t", &[1, 2, 3]);
    report_links(&mut brokers, |_, _| false);
    brokers.pass(40);
    brokers
}

fn report_links(brokers: &mut Brokers, is_down: impl Fn(i32, i32) -> bool) {
    for from in 1..=3 {
        let link = |to| if is_down(from, to) { Link::Down("host:9: refused".into()) } else { Link::Up };
        let report = (1..=3).map(|to| ((to, brokers.harness.epoch(to)), link(to))).collect();
        let epoch = brokers.harness.epoch(from);
        brokers.harness.controller.links.on_report(from, epoch, report);
    }
}

fn leader_and_successor(brokers: &Brokers) -> (i32, Option<i32>) {
    let id = TopicIdPartition { topic_id: brokers.topic_id("t"), partition: 0 };
    let partition = brokers.partition("t", 0);
    (partition.leader, brokers.state().successor(id, partition.leader_epoch))
}

fn elect_second(brokers: &mut Brokers) -> ElectLeadersResponse {
    brokers.reassign("t", 0, &[2, 1, 3]);
    let request = ElectLeadersRequest { election_type: 0, topic_partitions: None, timeout_ms: 0 };
    brokers.harness.run(|controller, _| controller.elect_leaders(&request)).1
}

const PLANNED_CHANGES: [fn(&mut Brokers); 3] = [
    |brokers| brokers.set(Key::Broker(1), Some("maintenance")),
    |brokers| brokers.reassign("t", 0, &[2, 3]),
    |brokers| drop(elect_second(brokers)),
];

#[test]
fn the_successor_leads_only_when_the_leader_has_resigned() {
    for change in PLANNED_CHANGES {
        let mut brokers = cluster();
        change(&mut brokers);
        brokers.pass(1);
        brokers.fail_over();
        brokers.pass(2);
        assert_eq!(leader_and_successor(&brokers), (1, Some(2)));
        assert_eq!(alter_isr(&mut brokers.harness, 1, "t", &[3]).1, ErrorCode::InvalidRequest.code());
        assert_eq!(alter_isr(&mut brokers.harness, 1, "t", &[2]).1, ErrorCode::NewLeaderElected.code());
        let partition = brokers.partition("t", 0);
        assert_eq!((partition.leader, partition.in_sync_replicas.len()), (2, partition.replicas.len()));
        assert_eq!((brokers.moving(), brokers.state().handovers().count()), (0, 0));
    }
}

#[test]
fn a_handover_times_out_and_its_late_resignation_does_not_count_for_the_next() {
    let mut brokers = cluster();
    brokers.set(Key::Broker(1), Some("maintenance"));
    brokers.pass(1);
    let late = isr_request(&brokers.harness, 1, "t", &[2]);
    brokers.pass(9);
    assert_eq!(leader_and_successor(&brokers), (1, None));
    assert!(waiting(&brokers).starts_with("broker 1 keeps leading t-0"));
    brokers.pass(8);
    assert_eq!(send_isr_request(&mut brokers.harness, &late).1, ErrorCode::InvalidUpdateVersion.code());
    assert_eq!(leader_and_successor(&brokers), (1, Some(2)));
}

#[test]
fn a_lossy_leader_hands_over_and_is_replaced_if_it_does_not_resign_in_time() {
    for resigns in [true, false] {
        let mut brokers = cluster();
        for _ in 0..2 {
            report_loss(&mut brokers.harness, &[1, 2, 3], 50);
            assert_eq!(leader_and_successor(&brokers), (1, Some(2)));
        }
        if resigns {
            assert_eq!(alter_isr(&mut brokers.harness, 1, "t", &[2]).1, ErrorCode::NewLeaderElected.code());
        } else {
            brokers.pass(8);
        }
        report_loss(&mut brokers.harness, &[1, 2, 3], 50);
        assert_eq!(leader_and_successor(&brokers), (2, None));
        assert_eq!(brokers.partition("t", 0).in_sync_replicas, [2, 3]);
    }
}

#[test]
fn an_election_whose_handover_times_out_is_an_error() {
    let mut brokers = cluster();
    let mut response = elect_second(&mut brokers);
    assert!(brokers.harness.controller.is_electing(&response));
    brokers.pass(7);
    assert!(!brokers.harness.controller.is_electing(&response));
    brokers.harness.controller.verify_elections(&mut response);
    assert_eq!(
        response.replica_election_results[0].partition_result[0].error_code,
        ErrorCode::PreferredLeaderNotAvailable.code()
    );
}

#[test]
fn an_unreachable_broker_leads_only_if_no_other_can() {
    for (change, successor) in PLANNED_CHANGES.into_iter().zip([Some(3), Some(3), None]) {
        let mut brokers = cluster();
        report_links(&mut brokers, |_, to| to == 2);
        change(&mut brokers);
        brokers.pass(2);
        assert_eq!(leader_and_successor(&brokers), (1, successor));
        assert_eq!(
            brokers.state().unreachable(2),
            Some("brokers 1,3 cannot reach broker 2 at host:9: refused")
        );
        brokers.stop(1);
        assert_eq!(leader_and_successor(&brokers), (3, None));
        brokers.stop(3);
        assert_eq!(leader_and_successor(&brokers), (2, None));
    }
}

#[test]
fn a_broker_that_reaches_no_other_can_still_be_relieved() {
    let mut brokers = cluster();
    report_links(&mut brokers, |from, _| from == 1);
    brokers.set(Key::Broker(1), Some("maintenance"));
    brokers.pass(2);
    assert_eq!(leader_and_successor(&brokers), (1, Some(2)));
    assert_eq!(brokers.state().unreachable_brokers().count(), 0);
}

#[test]
fn a_new_controller_refuses_a_copy_of_what_its_predecessor_has_refused() {
    let mut brokers = cluster();
    let node = &mut brokers.harness;
    alter_isr(node, 1, "t", &[1, 2]);
    let stalled = HealthReport { delay_ms: 2000, stall_ms: 2000, ..HealthReport::default() };
    node.controller.health.on_report((3, node.epoch(3)), stalled, node.now_ms);
    node.controller.judge_health(node.now_ms, |_| ProbeState::Impossible);
    let request = isr_request(node, 1, "t", &[1, 2, 3]);
    assert_eq!(send_isr_request(node, &request).1, ErrorCode::IneligibleReplica.code());
    brokers.fail_over();
    for _ in 0..2 {
        assert_ne!(send_isr_request(&mut brokers.harness, &request).1, 0);
    }
    assert_eq!(alter_isr(&mut brokers.harness, 1, "t", &[1, 2, 3]).1, 0);
}
