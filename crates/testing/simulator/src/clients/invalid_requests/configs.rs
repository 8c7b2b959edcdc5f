//! Invalid requests about configs and quotas. A change of a topic, a group or a quota also has a valid part, the
//! companion. The change is refused as a whole, so the probes must not find the companion.

use metadata::image::ConfigResource;
use protocol::ErrorCode::{
    self, BrokerIdNotRegistered, InvalidConfig, InvalidRequest, InvalidTopicException,
    UnknownTopicOrPartition, UnsupportedVersion,
};
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::describe_client_quotas_request::ComponentData;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::*;

use super::row::{Call, Row, Target, call, oversized, some};
use super::{ABSENT, TOPIC};

/// A valid value for each companion, and the default of no config.
pub const COMPANION_VALUE: &str = "54321";

/// The type and the name of a resource.
type Resource = (i8, &'static str);

pub const OWN_TOPIC: Resource = (ConfigResource::TOPIC, TOPIC);
const GROUP: Resource = (ConfigResource::GROUP, ABSENT);
const ALL_BROKERS: Resource = (ConfigResource::BROKER, "");
const LOGGERS: Resource = (ConfigResource::BROKER_LOGGER, "1");
const METRICS: Resource = (ConfigResource::CLIENT_METRICS, ABSENT);
const UNKNOWN_BROKER: Resource = (ConfigResource::BROKER, "999");

const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

const CLIENT: (&str, &str) = ("client-id", ABSENT);
const RATE: &str = "producer_byte_rate";

pub fn rows() -> Vec<Row> {
    [requests(), values(), loggers(), quotas()].concat()
}

/// The rows for a run whose brokers have no schema registry.
pub fn rows_without_registry() -> Vec<Row> {
    vec![
        ("keys without a registry", InvalidConfig, set(OWN_TOPIC, "confluent.key.schema.validation", "true")),
        (
            "values without a registry",
            InvalidConfig,
            set(OWN_TOPIC, "confluent.value.schema.validation", "true"),
        ),
    ]
}

pub fn probes() -> Vec<Row> {
    vec![
        ("the topic has no new config", ErrorCode::None, describe(OWN_TOPIC)),
        ("the group has no config", ErrorCode::None, describe(GROUP)),
        ("the client has no quota", ErrorCode::None, describe_quotas(&[("client-id", 0, Some(ABSENT))])),
    ]
}

fn requests() -> Vec<Row> {
    let valid = |resource| set(resource, "segment.ms", "1000000");
    let twice = || alter_all(vec![with_companion(OWN_TOPIC, Vec::new()); 2]);
    let cordon = set((ConfigResource::BROKER, "1"), "cordoned.log.dirs", "/no/such/directory");
    let unknown_type = ListConfigResourcesRequest { resource_types: vec![3] };
    vec![
        ("resource twice", InvalidRequest, twice()),
        ("resource twice", InvalidRequest, twice().to(Target::Controller)),
        ("key twice", InvalidRequest, set(OWN_TOPIC, "delete.retention.ms", "1")),
        ("null value", InvalidRequest, alter(OWN_TOPIC, "segment.ms", SET, None)),
        ("unknown operation", InvalidRequest, alter(OWN_TOPIC, "segment.ms", 9, Some("1"))),
        ("append to a number", InvalidConfig, alter(OWN_TOPIC, "segment.ms", APPEND, Some("1"))),
        ("subtract from a number", InvalidConfig, alter(OWN_TOPIC, "segment.ms", SUBTRACT, Some("1"))),
        ("append of a wrong item", InvalidConfig, alter(OWN_TOPIC, "cleanup.policy", APPEND, Some("x"))),
        ("unknown type", InvalidRequest, valid((3, ABSENT))),
        ("unknown type", UnsupportedVersion, valid((3, ABSENT)).to(Target::Controller)),
        ("unknown type", InvalidRequest, replace(&[(3, ABSENT)], "1000000")),
        ("unknown type", UnsupportedVersion, replace(&[(3, ABSENT)], "1000000").to(Target::Controller)),
        ("default topic", InvalidRequest, valid((ConfigResource::TOPIC, ""))),
        ("invalid topic name", InvalidTopicException, valid((ConfigResource::TOPIC, "a b"))),
        ("unknown topic", UnknownTopicOrPartition, valid((ConfigResource::TOPIC, ABSENT))),
        ("default group", InvalidRequest, valid((ConfigResource::GROUP, ""))),
        ("unnamed subscription", InvalidRequest, valid((ConfigResource::CLIENT_METRICS, ""))),
        ("broker id is no number", InvalidRequest, valid((ConfigResource::BROKER, "one"))),
        ("another broker", InvalidRequest, valid(UNKNOWN_BROKER)),
        ("unknown broker", BrokerIdNotRegistered, valid(UNKNOWN_BROKER).to(Target::Controller)),
        ("directory cordoned past its broker", InvalidConfig, cordon.to(Target::Controller)),
        ("resource twice", InvalidRequest, replace(&[OWN_TOPIC; 2], "1000000")),
        ("resource twice", InvalidRequest, replace(&[OWN_TOPIC; 2], "1000000").to(Target::Controller)),
        ("no number", InvalidConfig, replace(&[OWN_TOPIC], "soon")),
        ("invalid topic name", InvalidTopicException, describe((ConfigResource::TOPIC, "a b"))),
        ("another broker", InvalidRequest, describe(UNKNOWN_BROKER)),
        ("default group", InvalidRequest, describe((ConfigResource::GROUP, ""))),
        ("broker id is no number", InvalidRequest, describe((ConfigResource::BROKER, "one"))),
        ("unnamed subscription", InvalidRequest, describe((ConfigResource::CLIENT_METRICS, ""))),
        ("unknown type", InvalidRequest, describe((3, ABSENT))),
        ("unknown type", UnsupportedVersion, call(unknown_type)),
    ]
}

fn values() -> Vec<Row> {
    let lags = vec![
        config("min.compaction.lag.ms", SET, Some("9")),
        config("max.compaction.lag.ms", SET, Some("8")),
    ];
    let tiered = vec![
        config("remote.storage.enable", SET, Some("true")),
        config("cleanup.policy", SET, Some("compact")),
    ];
    // Each value is within its own bounds in the runs with a queue. In the others the session is too short.
    let times = vec![
        config("share.session.timeout.ms", SET, Some("5000")),
        config("share.heartbeat.interval.ms", SET, Some("5000")),
    ];
    vec![
        ("unknown key", InvalidConfig, set(OWN_TOPIC, "no.such", "1")),
        ("no number", InvalidConfig, set(OWN_TOPIC, "retention.ms", "soon")),
        ("no boolean", InvalidConfig, set(OWN_TOPIC, "preallocate", "maybe")),
        ("below the minimum", InvalidConfig, set(OWN_TOPIC, "min.insync.replicas", "0")),
        ("above the maximum", InvalidConfig, set(OWN_TOPIC, "min.cleanable.dirty.ratio", "1.5")),
        ("unknown codec", InvalidConfig, set(OWN_TOPIC, "compression.type", "zip")),
        ("level of gzip", InvalidConfig, set(OWN_TOPIC, "compression.gzip.level", "0")),
        ("list of replicas", InvalidConfig, set(OWN_TOPIC, "leader.replication.throttled.replicas", "x")),
        ("tiered and compacted", InvalidConfig, alter_all(vec![with_companion(OWN_TOPIC, tiered)])),
        ("oversized value", InvalidConfig, set(OWN_TOPIC, "cleanup.policy", &oversized()).versions(1, 1)),
        ("lags in conflict", InvalidConfig, alter_all(vec![with_companion(OWN_TOPIC, lags)])),
        ("unknown key of a group", InvalidConfig, set(GROUP, "no.such", "1")),
        ("short session", InvalidConfig, set(GROUP, "share.session.timeout.ms", "1")),
        ("long session", InvalidConfig, set(GROUP, "streams.session.timeout.ms", "2000000000")),
        ("heartbeat after the session", InvalidConfig, alter_all(vec![with_companion(GROUP, times)])),
        ("unknown reset", InvalidConfig, set(GROUP, "share.auto.offset.reset", "middle")),
        ("internal dead letters", InvalidConfig, set(GROUP, "errors.deadletterqueue.topic.name", "__x")),
        ("unknown key of a subscription", InvalidRequest, set(METRICS, "no.such", "1")),
        ("short interval", InvalidRequest, set(METRICS, "interval.ms", "99")),
        ("unknown selector", InvalidConfig, set(METRICS, "match", "color=red")),
        ("open bracket", InvalidConfig, set(METRICS, "match", "client_id=(a")),
        ("static key", InvalidRequest, set(ALL_BROKERS, "node.id", "7")),
        ("no number for brokers", InvalidRequest, set(ALL_BROKERS, "log.retention.ms", "soon")),
        ("key of one broker", InvalidRequest, set(ALL_BROKERS, "ssl.keystore.type", "PEM")),
        ("closing bracket", InvalidConfig, set(METRICS, "match", "client_id=[a]\\.)")),
    ]
}

fn loggers() -> Vec<Row> {
    let of_node = |node| (ConfigResource::BROKER_LOGGER, node);
    vec![
        ("loggers of another node", InvalidRequest, describe(of_node("999"))),
        ("loggers of another node", InvalidRequest, set(of_node("999"), "root", "INFO")),
        ("node id is no number", InvalidRequest, set(of_node("one"), "root", "INFO")),
        ("null level", InvalidRequest, alter(LOGGERS, "root", SET, None)),
        ("root without a level", InvalidRequest, alter(LOGGERS, "root", DELETE, None)),
        ("append to a level", InvalidRequest, alter(LOGGERS, "root", APPEND, Some("INFO"))),
        ("subtract from a level", InvalidRequest, alter(LOGGERS, "root", SUBTRACT, Some("INFO"))),
        ("unknown operation on a level", InvalidRequest, alter(LOGGERS, "root", 9, Some("INFO"))),
        ("unknown logger", InvalidConfig, set(LOGGERS, "no.such", "INFO")),
        ("unknown level", InvalidConfig, set(LOGGERS, "root", "LOUD")),
    ]
}

fn quotas() -> Vec<Row> {
    let address = ("ip", "192.0.2.1");
    let unchanged = EntryData { ops: Vec::new(), ..quota_entry(&[CLIENT], RATE, 1e9) };
    let entries = vec![unchanged, quota_entry(&[CLIENT], RATE, 1e9)];
    vec![
        ("entity twice", InvalidRequest, call(AlterClientQuotasRequest { entries, validate_only: false })),
        ("no entity", InvalidRequest, set_quota(&[], RATE, 1e9)),
        ("type twice", InvalidRequest, set_quota(&[CLIENT, CLIENT], RATE, 1e9)),
        ("unknown type", InvalidRequest, set_quota(&[CLIENT, ("color", "red")], RATE, 1e9)),
        ("empty name", InvalidRequest, set_quota(&[CLIENT, ("user", "")], RATE, 1e9)),
        ("address and client", InvalidRequest, set_quota(&[CLIENT, address], RATE, 1e9)),
        ("invalid address", InvalidRequest, set_quota(&[("ip", "a b")], "connection_creation_rate", 1e9)),
        ("byte rate of an address", InvalidRequest, set_quota(&[address], RATE, 1e9)),
        ("unknown key", InvalidRequest, set_quota(&[CLIENT], "no_such_rate", 1e9)),
        ("key twice", InvalidRequest, set_quota(&[CLIENT], "consumer_byte_rate", 1e9)),
        ("rate of 0", InvalidRequest, set_quota(&[CLIENT], RATE, 0.0)),
        ("fraction of a byte", InvalidRequest, set_quota(&[CLIENT], RATE, 1.5)),
        ("empty type", InvalidRequest, describe_quotas(&[("", 2, None)])),
        ("unknown type", UnsupportedVersion, describe_quotas(&[("color", 2, None)])),
        ("type twice", InvalidRequest, describe_quotas(&[("user", 2, None); 2])),
        ("address and user", InvalidRequest, describe_quotas(&[("ip", 2, None), ("user", 2, None)])),
        ("exact match without a name", InvalidRequest, describe_quotas(&[("user", 0, None)])),
        ("default with a name", InvalidRequest, describe_quotas(&[("user", 1, Some(ABSENT))])),
        ("any entity with a name", InvalidRequest, describe_quotas(&[("user", 2, Some(ABSENT))])),
        ("unknown match type", InvalidRequest, describe_quotas(&[("user", 3, None)])),
    ]
}

fn config(name: &str, config_operation: i8, value: Option<&str>) -> AlterableConfig {
    AlterableConfig { name: name.into(), config_operation, value: value.and_then(some) }
}

fn with_companion(resource: Resource, mut configs: Vec<AlterableConfig>) -> AlterConfigsResource {
    let companion = match resource {
        OWN_TOPIC => Some("delete.retention.ms"),
        GROUP => Some("consumer.session.timeout.ms"),
        _ => None,
    };
    if let Some(name) = companion {
        configs.insert(0, config(name, SET, Some(COMPANION_VALUE)));
    }
    AlterConfigsResource { resource_type: resource.0, resource_name: resource.1.into(), configs }
}

fn alter_all(resources: Vec<AlterConfigsResource>) -> Call {
    call(IncrementalAlterConfigsRequest { resources, validate_only: false })
        .versions(0, 1)
        .to(Target::FirstBroker)
}

fn alter(resource: Resource, name: &str, operation: i8, value: Option<&str>) -> Call {
    alter_all(vec![with_companion(resource, vec![config(name, operation, value)])])
}

pub fn set(resource: Resource, name: &str, value: &str) -> Call {
    alter(resource, name, SET, Some(value))
}

/// AlterConfigs, which replaces all configs of each resource with this `segment.ms`.
fn replace(resources: &[Resource], segment_ms: &str) -> Call {
    let config =
        alter_configs_request::AlterableConfig { name: "segment.ms".into(), value: some(segment_ms) };
    let resource = |&(resource_type, name): &Resource| alter_configs_request::AlterConfigsResource {
        resource_type,
        resource_name: name.into(),
        configs: vec![config.clone()],
    };
    let resources = resources.iter().map(resource).collect();
    call(AlterConfigsRequest { resources, validate_only: false }).versions(0, 2).to(Target::FirstBroker)
}

fn describe((resource_type, name): Resource) -> Call {
    let resource =
        DescribeConfigsResource { resource_type, resource_name: name.into(), configuration_keys: None };
    call(DescribeConfigsRequest { resources: vec![resource], ..Default::default() }).to(Target::FirstBroker)
}

fn quota_entry(entity: &[(&str, &str)], key: &str, value: f64) -> EntryData {
    let part =
        |&(kind, name): &(&str, &str)| EntityData { entity_type: kind.into(), entity_name: some(name) };
    let operation = |key: &str, value| OpData { key: key.into(), value, remove: false };
    let ops = vec![operation("consumer_byte_rate", 1e9), operation(key, value)];
    EntryData { entity: entity.iter().map(part).collect(), ops }
}

fn set_quota(entity: &[(&str, &str)], key: &str, value: f64) -> Call {
    call(AlterClientQuotasRequest { entries: vec![quota_entry(entity, key, value)], validate_only: false })
}

/// Each component has an entity type, a match type (0 is exact, 1 the default, 2 any) and a name.
fn describe_quotas(components: &[(&str, i8, Option<&str>)]) -> Call {
    let component = |&(kind, match_type, name): &(&str, i8, Option<&str>)| ComponentData {
        entity_type: kind.into(),
        match_type,
        r#match: name.and_then(some),
    };
    call(DescribeClientQuotasRequest {
        components: components.iter().map(component).collect(),
        strict: false,
    })
}
