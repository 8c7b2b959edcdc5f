//! The findings of a shard's periodic check: each appears only while it does harm, and ends with its cause.

use actor::authorizer::{Operation, Resource};
use actor::config::Settings;
use actor::event::Event;
use actor::findings::{Finding, Report, Subject};
use protocol::Response;
use protocol::extensions::{pseudo_brokers, status};
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionChangeRecord};
use records::BatchBuilder;

use crate::cluster::Cluster;
use crate::replication::{produce_request, produced};
use crate::support::Node;
use crate::support::acls::{AUTHORIZER, allow_all_except};

pub const TOPIC: i8 = 2;
const BROKER: i8 = 4;

pub fn set(cluster: &mut Cluster, resource_type: i8, resource: &str, name: &str, value: Option<&str>) {
    let resource_name = resource.into();
    let record =
        ConfigRecord { resource_type, resource_name, name: name.into(), value: value.map(Into::into) };
    cluster.commit(vec![MetadataRecord::Config(record)]);
}

/// The kinds that node 1 has raised after this time.
pub fn kinds_after(cluster: &mut Cluster, seconds: u64) -> Vec<&'static str> {
    cluster.pass(seconds * 1000);
    let of_first = cluster.raised.iter().filter(|((node, ..), findings)| *node == 1 && !findings.is_empty());
    of_first.map(|((.., kind), _)| *kind).collect()
}

pub fn only(cluster: &Cluster) -> &Finding {
    cluster.raised.values().flatten().next().unwrap()
}

#[test]
fn a_minimum_is_a_finding_if_the_topic_cannot_spare_a_replica() {
    for (brokers, replicas, minimum, command) in [
        (3, &[1, 2, 3][..], "2", None),
        (3, &[1, 2, 3], "3", Some("--add-config min.insync.replicas=2")),
        (3, &[1, 2, 3], "4", Some("--add-config min.insync.replicas=2")),
        (3, &[1, 2], "2", Some("--replication-factor 3")),
        (3, &[1], "2", Some("--replication-factor 3")),
        (3, &[1], "1", None),
        (2, &[1, 2], "2", None),
    ] {
        let mut cluster = Cluster::new(brokers, 1);
        cluster.create_topic("t", replicas, &[("min.insync.replicas", minimum)]);
        assert_eq!(kinds_after(&mut cluster, 11), Vec::from_iter(command.map(|_| "min_isr_too_high")));
        assert!(command.is_none_or(|command| only(&cluster).command.ends_with(command)), "{replicas:?}");
    }
}

#[test]
fn a_throttle_and_an_unclean_election_are_findings_only_while_a_replica_is_behind() {
    let mut cluster = Cluster::new(2, 1);
    let configs =
        [("follower.replication.throttled.replicas", "*"), ("unclean.leader.election.enable", "true")];
    let topic = cluster.create_topic("t", &[1, 2], &configs);
    set(&mut cluster, BROKER, "2", "follower.replication.throttled.rate", Some("1"));
    assert!(kinds_after(&mut cluster, 21).is_empty());

    cluster.kill(2, false);
    cluster.elect(topic, 1, &[1]);
    assert_eq!(kinds_after(&mut cluster, 21), ["replication_throttled", "unclean_election_enabled"]);
    assert!(only(&cluster).command.ends_with("t --delete-config follower.replication.throttled.replicas"));
    set(&mut cluster, TOPIC, "t", "follower.replication.throttled.replicas", None);
    set(&mut cluster, TOPIC, "t", "unclean.leader.election.enable", Some("false"));
    assert!(kinds_after(&mut cluster, 11).is_empty());
}

#[test]
fn a_timestamp_blocks_retention_if_it_is_far_ahead_and_the_clocks_agree() {
    const HOUR_MS: i64 = 3_600_000;
    for (retention_ms, lead_ms, is_found) in
        [("1000", HOUR_MS / 2, false), ("604800000", 48 * HOUR_MS, false), ("1000", 2400 * HOUR_MS, true)]
    {
        let settings = Settings { log_retention_check_interval_ms: 1000, ..Settings::default() };
        let mut cluster = Cluster::with(1, 1, settings, false);
        let configs = [("retention.ms", retention_ms), ("message.timestamp.after.max.ms", "99999999999")];
        cluster.create_topic("t", &[1], &configs);
        let mut batch = BatchBuilder::new(Default::default());
        batch.append(1_700_000_000_000 + lead_ms, None, Some(b"v"), &[]).unwrap();
        let connection = cluster.connect(1, 0);
        let response = cluster.call(connection, 10, produce_request(batch.build().unwrap(), 1, 1000));
        assert_eq!(produced(Some(response)).error_code, 0);
        assert_eq!(kinds_after(&mut cluster, 11), Vec::from_iter(is_found.then_some("retention_blocked")));
        assert!(
            !is_found || only(&cluster).evidence.ends_with("t-0 has a record of 2024-02-22 22:13:20 UTC")
        );
        cluster.set_clock_ahead();
        assert!(kinds_after(&mut cluster, 11).is_empty());
    }
}

#[test]
fn a_reassignment_to_an_offline_broker_is_stuck() {
    let mut cluster = Cluster::new(2, 1);
    let topic_id = cluster.create_topic("t", &[1], &[]);
    cluster.kill(2, false);
    cluster.fence(2, true);
    cluster.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
        topic_id,
        partition_id: 0,
        replicas: Some(vec![1, 2]),
        adding_replicas: Some(vec![2]),
        directories: Some([1, 2].map(crate::cluster::directory_id).into()),
        ..Default::default()
    })]);
    assert!(kinds_after(&mut cluster, 25).is_empty());
    assert_eq!(kinds_after(&mut cluster, 20), ["reassignment_stuck"]);
}

#[test]
fn maintenance_is_left_on_a_minute_after_the_restart() {
    let mut cluster = Cluster::new(2, 1);
    set(&mut cluster, BROKER, pseudo_brokers::BALANCER, "broker.2", Some("maintenance"));
    assert!(kinds_after(&mut cluster, 120).is_empty());
    cluster.commit(vec![cluster.registration(2, 1000)]);
    cluster.fence(2, false);
    assert!(kinds_after(&mut cluster, 55).is_empty());
    assert_eq!(kinds_after(&mut cluster, 20), ["maintenance_left_on"]);
    set(&mut cluster, BROKER, pseudo_brokers::BALANCER, "broker.2", None);
    set(&mut cluster, BROKER, pseudo_brokers::BALANCER, "waiting", Some("for topic secret"));
    assert!(kinds_after(&mut cluster, 55).is_empty());
    assert_eq!(kinds_after(&mut cluster, 20), ["balancer_waiting"]);
}

#[test]
fn a_user_gets_only_the_findings_of_the_topics_and_groups_that_it_may_describe() {
    let mut node = Node::with_properties(1, AUTHORIZER);
    let denied = [Resource::Topic("hidden"), Resource::Group("hidden"), Resource::TransactionalId("hidden")];
    allow_all_except(&mut node, &denied.map(|resource| (Operation::Describe, resource)));
    let visible = [Subject::Cluster, Subject::Topic("t".into()), Subject::Group("g".into())];
    let hidden = [
        Subject::Topic("hidden".into()),
        Subject::Group("hidden".into()),
        Subject::TransactionalId("hidden".into()),
    ];
    let report = |subject: &Subject| {
        let finding = Finding { subject: subject.clone(), ..Finding::default() };
        Report { node: 1, kind: "k".into(), finding }
    };
    node.step(0, Event::Findings(visible.iter().chain(&hidden).map(report).collect()));
    let connection = node.connect(0);
    for key in [status::FINDINGS, status::SERVICE_FAILURES] {
        let Response::DescribeConfigs(response) = node.call(connection, 4, status::request("", &[key]))
        else {
            panic!()
        };
        let served = status::values(&response, status::FINDINGS).filter_map(Report::decode);
        assert_eq!(Vec::from_iter(served.map(|report| report.finding.subject)), visible);
    }
}
