//! Tests how a running broker handles dynamic configs: it applies them, passes them to the server, or logs that they
//! have no effect. Also tests changes of log levels.

use actor::event::ConnectionId;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, MetadataRecord};
use protocol::{Response, Str};
use types::{ProducerEpoch, ProducerId};

use crate::support::{Node, batch_of};

fn set(resource_type: i8, resource: &str, name: &str, value: &str) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type,
        resource_name: resource.into(),
        name: name.into(),
        value: Some(value.into()),
    })
}

#[test]
fn server_receives_the_effective_broker_configs() {
    let mut node = Node::with_properties(3, &[("max.connections", "5"), ("log.retention.hours", "1")]);
    assert!(node.reconfigured.is_none(), "nothing is dynamic");
    node.commit(vec![set(4, "", "max.connections", "6"), set(4, "2", "max.connections", "9")]);
    let properties = node.reconfigured.take().unwrap();
    assert_eq!(properties["max.connections"], "6");
    node.commit(vec![set(4, "1", "max.connections", "7"), set(4, "1", "log.retention.ms", "5")]);
    let properties = node.reconfigured.take().unwrap();
    assert_eq!((properties["max.connections"].as_str(), properties.get("log.retention.hours")), ("7", None));
    node.create_topic("t", 1, &[]);
    assert!(node.reconfigured.is_none());
    assert_eq!(node.log, Vec::<String>::new());
}

#[test]
fn configs_without_effect_are_logged() {
    let mut node = Node::new(3);
    node.commit(vec![set(4, "1", "num.io.threads", "16"), set(4, "", "max.conections", "7")]);
    node.commit(vec![set(4, "1", "max.connections", "7"), set(4, "2", "num.io.threads", "4")]);
    node.commit(vec![set(32, "g", "errors.deadletterqueue.topic.name", "dlq.g")]);
    node.create_topic("a", 1, &[("preallocate", "true"), ("retention.ms", "5")]);
    node.create_topic("b", 1, &[("preallocate", "true")]);
    assert_eq!(
        node.log,
        [
            "unknown configuration max.conections (did you mean max.connections?)",
            "num.io.threads has no effect: barnabas.shards limits the number of threads",
            "g: errors.deadletterqueue.topic.name has no effect yet: run kafka-features.sh upgrade --feature share.version=2",
            "a: preallocate has no effect: files are not preallocated; logged once",
        ]
    );
}

/// Another release of Kafka has accepted these.
#[test]
fn stored_configs_that_do_not_apply_are_logged_once() {
    let mut node = Node::new(3);
    for topic in ["a", "b"] {
        node.create_topic(topic, 1, &[("message.format.version", "2.8"), ("segment.bytes", "1000")]);
    }
    node.commit(vec![set(32, "g", "streams.num.warmup.replicas", "3")]);
    node.commit(vec![set(16, "m", "future", "3")]);
    node.commit(vec![set(4, "", "group.share.assignor.offload.enable", "false")]);
    let unknown = "has no effect: not known to Barnabas, and kept only for a rollback";
    assert_eq!(
        node.log,
        [
            "a: segment.bytes has no effect: Invalid value 1000 for configuration segment.bytes: Value must be at \
             least 1048576; logged once"
                .to_owned(),
            format!("a: message.format.version {unknown}; logged once"),
            format!("g: streams.num.warmup.replicas {unknown}; logged once"),
            format!("m: future {unknown}; logged once"),
            "group.share.assignor.offload.enable has no effect: Barnabas lacks this feature of Kafka 4.4".to_owned(),
        ]
    );
}

#[test]
fn a_minimum_of_the_file_that_the_cluster_overrides_is_logged_once() {
    let mut node = Node::with_properties(3, &[("min.insync.replicas", "2")]);
    node.commit(vec![set(4, "", "min.insync.replicas", "1")]);
    node.commit(vec![set(4, "", "max.connections", "7")]);
    node.commit(vec![set(4, "", "min.insync.replicas", "2")]);
    assert_eq!(node.log.len(), 1, "{:?}", node.log);
    assert!(node.log[0].starts_with("min.insync.replicas=2 has no effect"), "{:?}", node.log);
}

#[test]
fn producers_expire_after_the_dynamic_timeout() {
    for (value, left) in [("86400000", 1), ("1000", 0)] {
        let mut node = Node::new(1);
        node.create_topic("t", 1, &[]);
        let connection = node.connect(0);
        let records = Some(batch_of(&["a"], ProducerId(8), ProducerEpoch(2), 0));
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        node.call(connection, 9, ProduceRequest { acks: -1, topic_data, ..Default::default() });
        node.commit(vec![set(4, "", "producer.id.expiration.ms", value)]);
        node.pass(700_000);
        let topics =
            vec![describe_producers_request::TopicRequest { name: "t".into(), partition_indexes: vec![0] }];
        let connection = node.connect(0);
        let Response::DescribeProducers(response) =
            node.call(connection, 0, DescribeProducersRequest { topics })
        else {
            panic!()
        };
        assert_eq!(response.topics[0].partitions[0].active_producers.len(), left, "{value}");
    }
}

/// Alters the log level of one logger. Returns the error code and the message.
fn alter(
    node: &mut Node,
    connection: ConnectionId,
    (broker, logger): (&str, &str),
    (operation, level): (i8, Option<&str>),
    validate_only: bool,
) -> (i16, String) {
    let configs = vec![AlterableConfig {
        name: Str::from(logger),
        config_operation: operation,
        value: level.map(Str::from),
    }];
    let resource = AlterConfigsResource { resource_type: 8, resource_name: Str::from(broker), configs };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only };
    let Response::IncrementalAlterConfigs(mut answer) = node.call(connection, 1, request) else { panic!() };
    let result = answer.responses.remove(0);
    (result.error_code, result.error_message.map(|text| text.to_string()).unwrap_or_default())
}

fn level(node: &mut Node, connection: ConnectionId, logger: &str) -> Option<String> {
    let resource = describe_configs_request::DescribeConfigsResource {
        resource_type: 8,
        resource_name: "1".into(),
        configuration_keys: Some(vec![Str::from(logger)]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let Response::DescribeConfigs(answer) = node.call(connection, 4, request) else { panic!() };
    answer.results[0].configs.first().and_then(|config| config.value.as_ref()).map(|value| value.to_string())
}

#[test]
fn levels_of_loggers_change_on_every_thread() {
    let mut node = Node::new(2);
    let (one, other) = (node.connect(0), node.connect(1));
    let server = ("1", "kafka.server");
    assert_eq!(alter(&mut node, one, server, (0, Some("DEBUG")), true), (0, String::new()));
    assert_eq!(
        (level(&mut node, one, "kafka.server").as_deref(), node.log_levels.is_none()),
        (Some("OFF"), true)
    );
    assert_eq!(alter(&mut node, one, server, (0, Some("DEBUG")), false), (0, String::new()));
    for connection in [one, other] {
        assert_eq!(level(&mut node, connection, "kafka.server").as_deref(), Some("DEBUG"));
    }
    assert_eq!(node.log_levels.take().unwrap()["kafka.server"], "DEBUG");
    assert_eq!(alter(&mut node, other, server, (1, None), false), (0, String::new()));
    assert_eq!(level(&mut node, one, "kafka.server").as_deref(), Some("OFF"));
}

#[test]
fn invalid_log_level_changes_get_kafkas_errors() {
    let mut node = Node::new(1);
    let connection = node.connect(0);
    for (resource, change, code, part) in [
        (("2", "root"), (0, Some("INFO")), 42, "Unexpected node id. Expected 1, but received 2"),
        (("", "root"), (0, Some("INFO")), 42, "Node id must be an integer, but it is: "),
        (("1", "no.such"), (0, Some("INFO")), 40, "Logger no.such does not exist!"),
        (
            ("1", "root"),
            (0, Some("debug")),
            40,
            "Cannot set the log level of root to debug as it is not a supported log level. Valid log levels are DEBUG, \
             ERROR, FATAL, INFO, TRACE, WARN",
        ),
        (("1", "root"), (0, None), 42, "Null value not supported for : root"),
        (("1", "root"), (1, None), 42, "Removing the log level of the root logger is not allowed"),
        (
            ("1", "root"),
            (2, Some("INFO")),
            42,
            "APPEND operation is not allowed for the BROKER_LOGGER resource",
        ),
    ] {
        let (error, message) = alter(&mut node, connection, resource, change, false);
        assert!(error == code && message.starts_with(part), "{error} {message}");
    }
}
