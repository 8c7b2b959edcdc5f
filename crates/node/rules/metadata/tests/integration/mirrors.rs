//! Tests the controller's part in mirrors.

use metadata::features::MIRRORS;
use mirror_rules::state::{CREATION_KEY, Phase, RESOURCE};
use mirror_rules::{ENDING_EPOCH_GAP, PRODUCER_IDS_MIN};
use protocol::messages::broker_registration_request::Feature;
use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::{CreateTopicsRequest, IncrementalAlterConfigsRequest};
use types::Uuid;

use crate::harness::Harness;

const MIRROR: [(&str, &str); 2] =
    [("mirror.m.bootstrap.servers", "a:1"), ("mirror.m.source.cluster.id", "other")];
const DELETE: &str = "<delete>";

fn register(cluster: &mut Harness, id: i32, can_mirror: bool) -> i16 {
    let mut request = cluster.registration(id);
    if can_mirror {
        request.features.push(Feature {
            name: MIRRORS.into(),
            min_supported_version: 0,
            max_supported_version: 1,
        });
    }
    cluster.run(|controller, context| controller.register_broker(&request, 4, context)).1.error_code
}

/// A cluster with the mirror `m` and its topic `t`.
fn mirroring() -> (Harness, Uuid) {
    let mut cluster = Harness::with(7, &[("remote.log.storage.system.enable", "true")]);
    cluster.activate();
    register(&mut cluster, 1, true);
    cluster.heartbeat(1, cluster.epoch(1), false, false);
    assert!(create(&mut cluster).contains("does not exist"));
    assert_eq!(alter(&mut cluster, &MIRROR), "");
    assert_eq!(create(&mut cluster), "");
    let topic = cluster.controller.image().topics.id("t").unwrap();
    (cluster, topic)
}

/// Like the next functions, it returns the message of the error.
fn create(cluster: &mut Harness) -> String {
    let entry = format!("mirroring m {}", Uuid::ZERO);
    let configs = vec![CreatableTopicConfig { name: CREATION_KEY.into(), value: Some(entry.into()) }];
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: 1,
        replication_factor: 1,
        configs,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    let reply = cluster.run(|controller, context| controller.create_topics(&request, &|_| true, context)).1;
    reply.topics[0].error_message.as_deref().unwrap_or_default().to_owned()
}

fn alter(cluster: &mut Harness, changes: &[(&str, &str)]) -> String {
    alter_resource(cluster, 4, RESOURCE, changes)
}

fn alter_resource(cluster: &mut Harness, resource_type: i8, name: &str, changes: &[(&str, &str)]) -> String {
    let config = |&(name, value): &(&str, &str)| AlterableConfig {
        name: name.into(),
        config_operation: (value == DELETE).into(),
        value: Some(value.into()),
    };
    let configs = changes.iter().map(config).collect();
    let resources = vec![AlterConfigsResource { resource_type, resource_name: name.into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let reply = cluster.run(|controller, _| controller.incremental_alter_configs(&request, true)).1;
    reply.responses[0].error_message.as_deref().unwrap_or_default().to_owned()
}

fn change(cluster: &mut Harness, topic: Uuid, transition: &str) -> String {
    alter(cluster, &[(&format!("topic.{topic}"), &format!("{transition} m {}", Uuid::ZERO))])
}

fn epoch(cluster: &Harness, topic: Uuid) -> i32 {
    cluster.controller.image().topics.partition(topic, 0).unwrap().leader_epoch
}

#[test]
fn an_ending_raises_the_epochs_once_and_cannot_be_taken_back() {
    let (mut cluster, topic) = mirroring();
    let raise = |cluster: &mut Harness, to| alter(cluster, &[(&format!("epoch.{topic}.0"), to)]);
    for to in ["17", "5"] {
        assert_eq!(raise(&mut cluster, to), "");
        assert_eq!(epoch(&cluster, topic), 17);
    }
    assert!(change(&mut cluster, topic, "mirroring>stopped").contains("cannot be stopped"));
    assert!(change(&mut cluster, topic, "promoting>stopping").contains("is mirroring"));
    for _ in 0..2 {
        assert_eq!(change(&mut cluster, topic, "mirroring>stopping"), "");
        assert_eq!(raise(&mut cluster, "9000"), "");
        assert_eq!(epoch(&cluster, topic), 17 + ENDING_EPOCH_GAP);
    }
    assert!(change(&mut cluster, topic, "stopping>mirroring").contains("is stopping"));
    assert_eq!(cluster.controller.image().mirrors().read_only_phase(topic), Some(Phase::Stopping));
    assert_eq!(change(&mut cluster, topic, "stopping>stopped"), "");
    assert_eq!(cluster.controller.image().mirrors().read_only_phase(topic), None);
}

#[test]
fn a_mirror_is_deleted_only_when_no_topic_needs_it() {
    let (mut cluster, _) = mirroring();
    let deletion = MIRROR.map(|(key, _)| (key, DELETE));
    assert!(alter(&mut cluster, &deletion[..1]).contains("needs bootstrap.servers"));
    assert!(alter(&mut cluster, &deletion).contains("The topic t needs the mirror m"));
    cluster.delete(&["t"]);
    assert_eq!(alter(&mut cluster, &deletion), "");
    assert!(cluster.controller.image().properties(&metadata::image::ConfigResource::mirrors()).is_empty());
}

#[test]
fn a_copy_can_be_tiered_and_does_not_keep_its_creation_key() {
    let (mut cluster, _) = mirroring();
    assert_eq!(alter_resource(&mut cluster, 2, "t", &[("remote.storage.enable", "true")]), "");
    assert_eq!(alter_resource(&mut cluster, 2, "t", &[("retention.ms", "5")]), "");
}

#[test]
fn a_stored_password_does_not_follow_a_new_address() {
    let (mut cluster, _) = mirroring();
    let password = ("mirror.m.sasl.jaas.config", "secret");
    let address = ("mirror.m.bootstrap.servers", "b:1");
    assert_eq!(alter(&mut cluster, &[password]), "");
    assert!(alter(&mut cluster, &[address]).contains("must set sasl.jaas.config again"));
    assert_eq!(alter(&mut cluster, &[("mirror.m.topics.include", "t")]), "");
    assert_eq!(alter(&mut cluster, &[address, password]), "");
}

#[test]
fn producer_ids_leave_the_range_of_the_source() {
    let (cluster, _) = mirroring();
    assert!(cluster.controller.image().next_producer_id >= PRODUCER_IDS_MIN);
}

#[test]
fn mirrors_and_brokers_without_them_exclude_each_other() {
    assert!(alter(&mut Harness::ready(1), &MIRROR).contains("Broker 1 runs Apache Kafka"));
    let (mut cluster, _) = mirroring();
    assert_eq!(register(&mut cluster, 2, false), protocol::ErrorCode::UnsupportedVersion.code());
    assert_eq!(register(&mut cluster, 2, true), 0);
}
