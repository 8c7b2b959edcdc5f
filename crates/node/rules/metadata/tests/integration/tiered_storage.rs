//! Tests what the controller refuses for tiered topics and for `__remote_log_metadata`.

use protocol::Str;
use protocol::messages::*;

use crate::harness::Harness;

const METADATA: &str = "__remote_log_metadata";
const TIERED: &str = "remote.storage.enable=true";

fn cluster() -> Harness {
    let settings = [("remote.log.storage.system.enable", "true"), ("barnabas.policy.topic.names", "ord*")];
    let mut cluster = Harness::with(7, &settings);
    cluster.activate();
    cluster.join(1);
    cluster
}

fn pairs(text: &str) -> impl Iterator<Item = (Str, Option<Str>)> {
    text.split_whitespace().map(|word| match word.split_once('=') {
        Some((name, value)) => (Str::from(name), Some(Str::from(value))),
        None => (Str::from(word), None),
    })
}

/// Runs `create`, `alter`, `grow` or `delete` on a topic, or `defaults` on a broker or the cluster, and returns the
/// message of its error. A config without a value is removed.
fn run(cluster: &mut Harness, command: &str, name: &str, configs: &str) -> Option<Str> {
    match command {
        "create" => {
            let config = |(name, value)| create_topics_request::CreatableTopicConfig { name, value };
            let topics = vec![create_topics_request::CreatableTopic {
                name: Str::from(name),
                num_partitions: 1,
                replication_factor: 1,
                configs: pairs(configs).map(config).collect(),
                ..Default::default()
            }];
            let request = CreateTopicsRequest { topics, ..Default::default() };
            let reply =
                cluster.run(|controller, context| controller.create_topics(&request, &|_| true, context));
            reply.1.topics[0].error_message.clone()
        }
        "grow" => {
            let name = Str::from(name);
            let topics =
                vec![create_partitions_request::CreatePartitionsTopic { name, count: 2, assignments: None }];
            let request = CreatePartitionsRequest { topics, ..Default::default() };
            let reply = cluster.run(|controller, context| controller.create_partitions(&request, context));
            reply.1.results[0].error_message.clone()
        }
        "delete" => cluster.delete(&[name]).1.responses[0].error_message.clone(),
        _ => {
            let config =
                |(name, value): (Str, Option<Str>)| incremental_alter_configs_request::AlterableConfig {
                    name,
                    config_operation: i8::from(value.is_none()),
                    value,
                };
            let resources = vec![incremental_alter_configs_request::AlterConfigsResource {
                resource_type: if command == "defaults" { 4 } else { 2 },
                resource_name: Str::from(name),
                configs: pairs(configs).map(config).collect(),
            }];
            let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
            let reply = cluster.run(|controller, _| controller.incremental_alter_configs(&request, true));
            reply.1.responses[0].error_message.clone()
        }
    }
}

/// Each step has a part of its error's message, which is empty if the step succeeds.
fn check(steps: &[(&str, &str, &str, &str)]) {
    let mut cluster = cluster();
    for (command, name, configs, part) in steps {
        let message = run(&mut cluster, command, name, configs).unwrap_or_default();
        let is_expected = message.contains(part) && message.is_empty() == part.is_empty();
        assert!(is_expected, "{command} {name} {configs}: {message}");
    }
}

#[test]
fn tiering_is_turned_off_only_with_the_deletion_of_remote_data() {
    check(&[
        ("create", "orders", "remote.storage.enable=true cleanup.policy=compact", "only supports topics"),
        ("create", "orders", TIERED, ""),
        ("alter", "orders", "local.retention.ms=-1", "must not be -1"),
        ("alter", "orders", "remote.storage.enable", "invalid to disable"),
        ("alter", "orders", "remote.storage.enable=false", "invalid to disable"),
        ("defaults", "", "log.cleanup.policy=compact", "would compact orders"),
        ("alter", "orders", "remote.storage.enable=false remote.log.delete.on.disable=true", ""),
        ("defaults", "", "log.cleanup.policy=compact", ""),
        ("alter", "orders", TIERED, "only supports topics"),
        ("create", "__transaction_state", TIERED, "internal topic"),
        ("create", METADATA, TIERED, "internal topic"),
    ]);
}

#[test]
fn the_list_of_remote_segments_is_protected_while_a_topic_is_tiered() {
    check(&[
        ("create", METADATA, "", ""),
        ("create", "orders", TIERED, "has retention.ms=604800000"),
        ("delete", METADATA, "", ""),
        ("create", "orders", TIERED, ""),
        ("create", METADATA, "", "cannot have retention.ms=604800000"),
        ("create", METADATA, "retention.ms=-1", ""),
        ("delete", METADATA, "", "cannot be deleted while a topic is tiered, such as orders"),
        ("grow", METADATA, "", "cannot get more partitions"),
        ("alter", METADATA, "retention.ms", "cannot have retention.ms"),
        ("alter", METADATA, "retention.bytes=5", "cannot have retention.bytes=5"),
        ("alter", METADATA, "cleanup.policy=compact", "cannot have cleanup.policy=compact"),
        ("defaults", "", "log.retention.bytes=5", "cannot have retention.bytes=5"),
        ("defaults", "1", "log.retention.bytes=5", "cannot have retention.bytes=5"),
        ("alter", METADATA, "retention.bytes=-1 segment.ms=60000", ""),
        ("defaults", "", "log.retention.bytes=5", ""),
        ("grow", "orders", "", ""),
        ("delete", "orders", "", ""),
        ("grow", METADATA, "", ""),
        ("delete", METADATA, "", ""),
    ]);
}
