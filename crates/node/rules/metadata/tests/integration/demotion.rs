//! Tests what a sick broker loses, and how it gets it back.

use metadata::controller::{Demoted, HealthChange, HealthReport, ProbeCounts, ProbeState, Task};
use protocol::ErrorCode;
use protocol::messages::ElectLeadersRequest;

use crate::cluster::{alter_isr, create, reassign};
use crate::harness::Harness;

const MIN_TWO: &[(&str, &str)] = &[("min.insync.replicas", "2")];

fn stalled() -> HealthReport {
    HealthReport { delay_ms: 2000, stall_ms: 2000, ..HealthReport::default() }
}

/// Lets broker 1 send this report, and carries out the verdict.
fn report(node: &mut Harness, report: HealthReport) -> Option<Demoted> {
    let now_ms = node.now_ms;
    let key = (1, node.epoch(1));
    node.controller.health.on_report(key, report, now_ms);
    let sick = node.controller.judge_health(now_ms, |_| ProbeState::Impossible);
    sick.first().map(|id| node.run(|controller, _| controller.demote(*id, now_ms)).1)
}

/// Lets these brokers report how many probes the links of broker 1 lose, and carries out the verdict.
pub fn report_loss(node: &mut Harness, reporters: &[i32], lost: u8) -> Option<Demoted> {
    let now_ms = node.now_ms;
    for id in reporters {
        let counts = |peer| {
            let lost = if *id == 1 || peer == 1 { lost } else { 0 };
            ((peer, node.epoch(peer)), ProbeCounts { prompt: 200 - lost, delayed: 0, lost })
        };
        let losses = (1..=3).filter(|peer| peer != id).map(counts).collect();
        let key = (*id, node.epoch(*id));
        let report = HealthReport { losses: Some(losses), ..HealthReport::default() };
        node.controller.health.on_report(key, report, now_ms);
    }
    let sick = node.controller.judge_health(now_ms, |_| ProbeState::UnansweredFor(0));
    sick.first().map(|id| node.run(|controller, _| controller.demote(*id, now_ms)).1)
}

fn state(node: &Harness, topic: &str) -> (i32, Vec<i32>) {
    let partition = &node.controller.image().topics.by_name(topic).unwrap().partitions[&0];
    (partition.leader, partition.in_sync_replicas.clone())
}

fn elect_preferred(node: &mut Harness) {
    let request = ElectLeadersRequest { election_type: 0, topic_partitions: None, timeout_ms: 0 };
    node.run(|controller, _| controller.elect_leaders(&request));
}

#[test]
fn a_sick_broker_keeps_only_what_cannot_spare_it() {
    let mut node = Harness::ready(3);
    create(&mut node, "led", &[&[1, 2, 3]], MIN_TWO);
    create(&mut node, "followed", &[&[2, 1, 3]], MIN_TWO);
    create(&mut node, "minimal", &[&[1, 3]], MIN_TWO);
    create(&mut node, "single", &[&[1]], &[]);
    let demoted = Demoted { leaderships: 2, memberships: 2, kept: 2, is_fenced: false };
    assert_eq!(report(&mut node, stalled()), Some(demoted));
    let expected = [(2, vec![2, 3]), (2, vec![2, 3]), (3, vec![1, 3]), (1, vec![1])];
    assert_eq!(["led", "followed", "minimal", "single"].map(|topic| state(&node, topic)), expected);

    node.delete(&["minimal", "single"]);
    assert_eq!(report(&mut node, stalled()), Some(Demoted { is_fenced: true, ..Demoted::default() }));
    node.heartbeat(1, node.epoch(1), false, false);
    assert!(!node.controller.image().cluster.is_active(1), "it stays fenced while it is stalled");
    report(&mut node, HealthReport::default());
    node.heartbeat(1, node.epoch(1), false, false);
    assert!(node.controller.image().cluster.is_active(1));
}

#[test]
fn a_recovered_broker_follows_at_once_and_leads_after_its_probation_or_on_request() {
    for is_requested in [false, true] {
        let mut node = Harness::ready(3);
        create(&mut node, "t", &[&[1, 2, 3]], MIN_TWO);
        create(&mut node, "single", &[&[1]], &[]);
        report(&mut node, stalled());
        let refused = ErrorCode::IneligibleReplica.code();
        assert_eq!(alter_isr(&mut node, 2, "t", &[2, 3, 1]), (Vec::new(), refused));

        assert_eq!(report(&mut node, HealthReport::default()), None);
        if is_requested {
            assert_eq!(node.run(|controller, _| controller.readmit()).0.len(), 1);
        } else {
            let (records, code) = alter_isr(&mut node, 2, "t", &[2, 3, 1]);
            assert_eq!((records.len(), code), (1, refused), "this may be a copy of the refused request");
        }
        assert_eq!(alter_isr(&mut node, 2, "t", &[2, 3, 1]).1, 0);

        let balance = |node: &mut Harness| {
            report(node, HealthReport::default());
            node.run(|controller, context| controller.run_task(Task::BalanceLeaders, context.now_ms));
        };
        node.now_ms += 29_000;
        balance(&mut node);
        assert_eq!(state(&node, "t").0, 2);
        if is_requested {
            elect_preferred(&mut node);
        } else {
            node.now_ms += 1000;
            balance(&mut node);
        }
        assert_eq!(state(&node, "t").0, 1);
    }
}

#[test]
fn a_partition_keeps_its_minimum_although_the_first_has_fewer_replicas() {
    let mut node = Harness::ready(3);
    create(&mut node, "t", &[&[2, 3], &[2, 1]], MIN_TWO);
    reassign(&mut node, "t", Some(&[2]));
    assert_eq!(state(&node, "t"), (2, vec![2]));
    assert_eq!(report(&mut node, stalled()), Some(Demoted { kept: 1, ..Demoted::default() }));
}

#[test]
fn a_lossy_broker_stays_out_of_the_isrs_that_keep_two_replicas_and_their_minimum() {
    let mut node = Harness::ready(3);
    create(&mut node, "spare", &[&[1, 2, 3]], &[]);
    create(&mut node, "pair", &[&[1, 2]], &[]);
    create(&mut node, "strict", &[&[2, 1, 3]], &[("min.insync.replicas", "3")]);
    let demoted = report_loss(&mut node, &[1, 2, 3], 50).unwrap();
    assert!(!demoted.is_fenced);
    let expected = [(2, vec![2, 3]), (2, vec![1, 2]), (2, vec![2, 1, 3])];
    assert_eq!(["spare", "pair", "strict"].map(|topic| state(&node, topic)), expected);

    assert_eq!(alter_isr(&mut node, 2, "spare", &[2, 3, 1]).1, ErrorCode::IneligibleReplica.code());
    assert_eq!(alter_isr(&mut node, 2, "spare", &[2]).1, 0);
    assert_eq!(alter_isr(&mut node, 2, "spare", &[2, 1]).1, 0, "it is needed as the second replica");
}

#[test]
fn a_new_controller_keeps_a_broker_with_a_bad_link_out_until_it_can_judge() {
    let mut node = Harness::ready(3);
    create(&mut node, "t", &[&[2, 3, 1]], &[]);
    alter_isr(&mut node, 2, "t", &[2, 3]);
    assert_eq!(report_loss(&mut node, &[2], 50), None);
    assert_eq!(alter_isr(&mut node, 2, "t", &[2, 3, 1]).1, ErrorCode::IneligibleReplica.code());

    node.now_ms += 3000;
    assert_eq!(report_loss(&mut node, &[2], 50), None);
    assert_eq!(node.controller.health.take_changes(), [HealthChange::SuspicionEnded]);
    node.run(|controller, _| controller.readmit());
    assert_eq!(alter_isr(&mut node, 2, "t", &[2, 3, 1]).1, 0);
}
