//! Tests that the controller enforces the operator's topic policy when a topic is created, gains partitions or has its
//! configs changed, including in `validate_only` requests.

use protocol::Str;
use protocol::messages::*;

use crate::harness::Harness;

const POLICY_VIOLATION: i16 = 44;

fn cluster() -> Harness {
    let mut cluster = Harness::with(
        7,
        &[
            ("barnabas.policy.topic.names", "orders.*"),
            ("barnabas.policy.topic.partitions.max", "6"),
            ("barnabas.policy.topic.replicas.min", "2"),
            ("barnabas.policy.topic.configs", "retention.ms=..86400000, cleanup.policy=delete"),
            ("log.retention.hours", "24"),
        ],
    );
    cluster.activate();
    (1..=3).for_each(|id| cluster.join(id));
    cluster
}

fn create(
    cluster: &mut Harness,
    name: &str,
    numbers: (i32, i16),
    config: &str,
    validate: bool,
) -> (i16, String) {
    let config = config.split_once('=').map(|(name, value)| create_topics_request::CreatableTopicConfig {
        name: Str::from(name),
        value: Some(Str::from(value)),
    });
    let topic = create_topics_request::CreatableTopic {
        name: Str::from(name),
        num_partitions: numbers.0,
        replication_factor: numbers.1,
        configs: config.into_iter().collect(),
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], validate_only: validate, ..Default::default() };
    let reply = cluster.run(|controller, context| controller.create_topics(&request, &|_| true, context)).1;
    let result = &reply.topics[0];
    (result.error_code, result.error_message.as_ref().map(Str::to_string).unwrap_or_default())
}

#[test]
fn new_topics_must_follow_the_rules() {
    let mut cluster = cluster();
    for (name, numbers, config, part) in [
        ("invoices", (1, 2), "", "barnabas.policy.topic.names is orders.*"),
        ("orders.a", (7, 2), "", "7 partitions: barnabas.policy.topic.partitions.max is 6"),
        ("orders.a", (1, 1), "", "1 replica: barnabas.policy.topic.replicas.min is 2"),
        ("orders.a", (1, 2), "retention.ms=-1", "retention.ms=-1: barnabas.policy.topic.configs has"),
        ("orders.a", (1, 2), "cleanup.policy=compact", "cleanup.policy=compact"),
        ("orders.a", (6, 3), "retention.ms=5", ""),
        ("__consumer_offsets", (50, 1), "cleanup.policy=compact", ""),
    ] {
        for validate in [true, false] {
            let (code, message) = create(&mut cluster, name, numbers, config, validate);
            assert_eq!(code, if part.is_empty() { 0 } else { POLICY_VIOLATION }, "{name}: {message}");
            assert!(message.contains(part), "{message}");
        }
    }
}

#[test]
fn changes_of_topics_must_follow_the_rules() {
    let mut cluster = cluster();
    create(&mut cluster, "orders.a", (2, 2), "", false);
    for (count, code) in [(7, POLICY_VIOLATION), (6, 0)] {
        let topics = vec![create_partitions_request::CreatePartitionsTopic {
            name: Str::from("orders.a"),
            count,
            assignments: None,
        }];
        let request = CreatePartitionsRequest { topics, ..Default::default() };
        let reply = cluster.run(|controller, context| controller.create_partitions(&request, context)).1;
        assert_eq!(reply.results[0].error_code, code);
    }
    for (name, value, code) in [
        ("retention.ms", Some("86400001"), POLICY_VIOLATION),
        ("retention.ms", Some("86400000"), 0),
        // Without an override, the topic falls back to the broker's default, which the policy also allows.
        ("retention.ms", None, 0),
        ("segment.bytes", Some("2000000"), 0),
    ] {
        let resource = incremental_alter_configs_request::AlterConfigsResource {
            resource_type: 2,
            resource_name: Str::from("orders.a"),
            configs: vec![incremental_alter_configs_request::AlterableConfig {
                name: Str::from(name),
                config_operation: i8::from(value.is_none()),
                value: value.map(Str::from),
            }],
        };
        for validate_only in [true, false] {
            let request = IncrementalAlterConfigsRequest { resources: vec![resource.clone()], validate_only };
            let reply = cluster.run(|controller, _| controller.incremental_alter_configs(&request, true)).1;
            assert_eq!(reply.responses[0].error_code, code, "{name} {value:?}");
        }
    }
}

#[test]
fn schema_validation_needs_a_registry_if_the_controller_is_a_broker() {
    const INVALID_CONFIG: i16 = 40;
    let controller = [("process.roles", "controller"), ("listeners", "CONTROLLER://:9093")];
    let registry = [("confluent.schema.registry.url", "http://registry")];
    for (settings, code) in [(&[][..], INVALID_CONFIG), (&controller, 0), (&registry, 0)] {
        let mut cluster = Harness::with(7, settings);
        cluster.activate();
        cluster.join(1);
        let (found, message) =
            create(&mut cluster, "t", (1, 1), "confluent.key.schema.validation=TRUE", false);
        assert_eq!(found, code, "{message}");
    }
}
