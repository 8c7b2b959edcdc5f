//! Tests `config.providers` variables in dynamic configs: what a node rejects, what it applies, and what it describes.

use protocol::Response;
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::*;
use protocol::records::metadata::{ConfigRecord, MetadataRecord};

use crate::support::Node;

const FILE: &[(&str, &str)] = &[
    ("process.roles", "broker"),
    ("node.id", "1"),
    ("controller.quorum.voters", "9@localhost:9093"),
    ("controller.listener.names", "CONTROLLER"),
    ("listeners", "PLAINTEXT://localhost:9092"),
    ("log.retention.ms", "5"),
];
const PROVIDER: (&str, &str) = ("config.providers", "env");

fn set(node: &mut Node, resource: &str, configs: &[(&str, &str)]) {
    let record = |(name, value): &(&str, &str)| {
        MetadataRecord::Config(ConfigRecord {
            resource_type: 4,
            resource_name: resource.into(),
            name: (*name).into(),
            value: Some((*value).into()),
        })
    };
    node.commit(configs.iter().map(record).collect());
}

fn described(node: &mut Node, (kind, resource): (i8, &str), name: &str) -> DescribeConfigsResourceResult {
    let resource = describe_configs_request::DescribeConfigsResource {
        resource_type: kind,
        resource_name: resource.into(),
        configuration_keys: Some(vec![name.into()]),
    };
    let request =
        DescribeConfigsRequest { resources: vec![resource], include_synonyms: true, ..Default::default() };
    let connection = node.connect(0);
    let Response::DescribeConfigs(mut answer) = node.call(connection, 4, request) else { panic!() };
    answer.results.remove(0).configs.remove(0)
}

#[test]
fn value_is_applied_and_its_variable_is_described() {
    for resource in ["", "1"] {
        let mut node = Node::with_properties(2, FILE);
        node.create_topic("t", 1, &[]);
        set(&mut node, resource, &[PROVIDER, ("log.retention.ms", "${env:MINUTE}")]);
        assert_eq!(node.reconfigured.take().unwrap()["log.retention.ms"], "60000");
        for (described_of, name) in [((4, "1"), "log.retention.ms"), ((2, "t"), "retention.ms")] {
            let config = described(&mut node, described_of, name);
            assert_eq!(config.value.as_deref(), Some("60000"));
            assert_eq!(config.synonyms[0].value.as_deref(), Some("${env:MINUTE}"));
            assert_eq!(config.synonyms[1].value.as_deref(), Some("5"));
        }
        if resource.is_empty() {
            let config = described(&mut node, (4, ""), "log.retention.ms");
            assert_eq!(config.value.as_deref(), Some("${env:MINUTE}"));
        }
        assert_eq!(node.log, [""; 0]);
    }
}

#[test]
fn configs_with_unresolved_variables_are_not_applied() {
    let mut node = Node::with_properties(2, FILE);
    let configs = [("log.retention.ms", "${env:NONE}"), ("log.roll.ms", "${env:MINUTE}")];
    set(&mut node, "", &[&[PROVIDER], &configs[..]].concat());
    let in_force = node.reconfigured.take().unwrap();
    assert_eq!((&*in_force["log.retention.ms"], &*in_force["log.roll.ms"]), ("5", "60000"));
    assert_eq!(described(&mut node, (4, "1"), "log.retention.ms").value.as_deref(), Some("5"));
    assert_eq!(
        node.log,
        [
            "log.retention.ms: the variable ${env:NONE} is not replaced",
            "log.retention.ms is not applied: Invalid value ${env:NONE} for configuration log.retention.ms: Not a \
             number of type LONG",
        ]
    );
    node.log.clear();
    set(&mut node, "1", &[("config.providers", "vault"), ("log.segment.bytes", "${vault:x}")]);
    let in_force = node.reconfigured.take().unwrap();
    assert_eq!((&*in_force["log.roll.ms"], in_force.get("log.segment.bytes")), ("60000", None));
    assert!(node.log.contains(&"no provider vault".to_owned()), "{:?}", node.log);
}

#[test]
fn changes_are_validated_with_the_configured_providers() {
    let mut node = Node::with_properties(1, &[FILE, &[PROVIDER]].concat());
    let connection = node.connect(0);
    for (configs, expected) in [
        (&[("log.retention.ms", "${env:MINUTE}")][..], "Invalid value ${env:MINUTE} for"),
        (&[PROVIDER, ("log.retention.ms", "${env:NONE}")], "Invalid value ${env:NONE} for"),
        (&[PROVIDER, ("log.cleanup.policy", "${env:MINUTE}")], "Invalid value 60000 for"),
        (&[("config.providers", "vault")], "no provider vault"),
        // Any string passes this config's type check, but the variable resolves to a value that is not a list of hosts.
        (&[("max.connections.per.ip.overrides", "${env:MINUTE}")], "Error parsing configuration property"),
    ] {
        let config = |(name, value): &(&str, &str)| AlterableConfig {
            name: (*name).into(),
            value: Some((*value).into()),
            ..Default::default()
        };
        let configs = configs.iter().map(config).collect();
        let resource = AlterConfigsResource { resource_type: 4, resource_name: "1".into(), configs };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let Response::IncrementalAlterConfigs(answer) = node.call(connection, 1, request) else { panic!() };
        let message = answer.responses[0].error_message.as_deref().unwrap_or_default();
        assert!(answer.responses[0].error_code == 42 && message.starts_with(expected), "{message}");
    }
}

#[test]
fn an_invalid_stored_config_leaves_the_others_in_force() {
    let mut node = Node::with_properties(2, FILE);
    set(&mut node, "", &[("log.segment.bytes", "1000000"), ("max.connections", "7")]);
    let in_force = node.reconfigured.take().unwrap();
    assert_eq!(metadata::configs::StaticConfig::parse(&in_force).unwrap().i32("max.connections"), 7);
}
