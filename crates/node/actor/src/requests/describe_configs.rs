//! DescribeConfigs: the configs in force for a topic, a broker, the cluster or a group, and where each value
//! comes from.

use metadata::configs::topic::validate_name;
use metadata::configs::{ConfigSource, Entry, Synonym, describe};
use metadata::image::{ConfigResource, MetadataImage};
use protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult, DescribeConfigsSynonym,
};
use protocol::{ErrorCode, Str};

use crate::config::NodeConfig;
use crate::dynamic_configs::{DynamicConfigs, show_unresolved_synonyms};
use crate::loggers::Loggers;

type Refusal = (ErrorCode, Option<String>);

/// The places from which DescribeConfigs reads configs, on a broker or on a controller.
#[derive(Clone, Copy)]
pub struct Known<'a> {
    pub image: &'a MetadataImage,
    pub dynamic: &'a DynamicConfigs,
    pub node: &'a NodeConfig,
    pub loggers: &'a Loggers,
}

pub fn describe(known: Known<'_>, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
    let result = |resource| one(known, request, resource);
    let results = request.resources.iter().map(result).collect();
    DescribeConfigsResponse { results, ..Default::default() }
}

/// The result for a resource that is refused with this error.
pub fn refuse(resource: &DescribeConfigsResource, error: ErrorCode) -> DescribeConfigsResult {
    DescribeConfigsResult {
        error_code: error.code(),
        error_message: Some(Str::from_static(error.message())),
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        ..Default::default()
    }
}

fn one(
    known: Known<'_>,
    request: &DescribeConfigsRequest,
    resource: &DescribeConfigsResource,
) -> DescribeConfigsResult {
    let mut result = DescribeConfigsResult {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        ..Default::default()
    };
    match entries(known, resource.resource_type, &resource.resource_name) {
        Err((error, message)) => {
            result.error_code = error.code();
            result.error_message = Some(Str::from(message.unwrap_or_else(|| error.message().to_owned())));
        }
        Ok(entries) => {
            // If the request names no configs, all configs are described.
            let keys = resource.configuration_keys.as_ref().filter(|keys| !keys.is_empty());
            let wanted = |entry: &Entry| keys.is_none_or(|keys| keys.iter().any(|key| **key == *entry.name));
            result.configs =
                entries.into_iter().filter(wanted).map(|entry| described(request, entry)).collect();
        }
    }
    result
}

/// Returns the configs of one resource with their effective values. Synonyms and cluster-wide configs are shown as they
/// were set, with their variables unresolved.
fn entries(known: Known<'_>, resource_type: i8, name: &Str) -> Result<Vec<Entry>, Refusal> {
    let Known { image, dynamic, node, loggers } = known;
    let (layers, set) = (dynamic.layers(node), image.layers(node.node_id.0, &node.properties));
    let shown = |mut entries: Vec<Entry>| {
        show_unresolved_synonyms(&mut entries, set);
        Ok(entries)
    };
    let node = node.node_id.0;
    let own = ConfigResource::new(resource_type, name.clone());
    match resource_type {
        ConfigResource::TOPIC if validate_name(name).is_err() => {
            Err((ErrorCode::InvalidTopicException, None))
        }
        ConfigResource::TOPIC if image.topics.by_name(name).is_none() => {
            // The error message is empty, as it is in Kafka.
            Err((ErrorCode::UnknownTopicOrPartition, Some(String::new())))
        }
        ConfigResource::TOPIC => {
            let mut entries = describe::topic(image.properties(&own), layers);
            image.show_topic_defaults(name, layers, &mut entries);
            shown(entries)
        }
        ConfigResource::BROKER if name.is_empty() => Ok(describe::cluster(set)),
        ConfigResource::BROKER => match name.parse::<i32>() {
            Ok(id) if id == node => {
                let mut entries = describe::broker(layers);
                image.show_broker_defaults(layers, &mut entries);
                shown(entries)
            }
            Ok(_) => Err(invalid(format!(
                "Unexpected broker id, expected {node} or empty string, but received {name}"
            ))),
            Err(_) => Err(invalid(format!("Broker id must be an integer, but it is: {name}"))),
        },
        ConfigResource::BROKER_LOGGER => match name.parse::<i32>() {
            Ok(id) if id == node => Ok(loggers.all().into_iter().map(logger).collect()),
            _ => Err(invalid(format!("Unexpected broker id, expected {node} but received {name}"))),
        },
        ConfigResource::CLIENT_METRICS if name.is_empty() => {
            Err(invalid("Client metrics subscription name must not be empty".to_owned()))
        }
        ConfigResource::CLIENT_METRICS => Ok(describe::client_metrics(image.properties(&own))),
        ConfigResource::GROUP if name.is_empty() => Err(invalid("Group name must not be empty".to_owned())),
        ConfigResource::GROUP => {
            let mut entries = describe::group(image.properties(&own), layers);
            image.show_group_defaults(name, layers, &mut entries);
            shown(entries)
        }
        _ => Err(invalid(format!("Unsupported resource type: {resource_type}"))),
    }
}

fn logger((name, level): (&str, &str)) -> Entry {
    Entry {
        name: name.to_owned(),
        value: Some(level.to_owned()),
        source: ConfigSource::DynamicBrokerLogger,
        read_only: false,
        sensitive: false,
        synonyms: Vec::new(),
        definition: None,
    }
}

fn invalid(message: String) -> Refusal {
    (ErrorCode::InvalidRequest, Some(message))
}

fn described(request: &DescribeConfigsRequest, entry: Entry) -> DescribeConfigsResourceResult {
    let synonym = |synonym: Synonym| DescribeConfigsSynonym {
        name: Str::from(synonym.name),
        value: synonym.value.map(Str::from),
        source: synonym.source as i8,
    };
    let documentation = entry.definition.map(|definition| Str::from_static(definition.doc));
    DescribeConfigsResourceResult {
        name: Str::from(entry.name),
        value: entry.value.map(Str::from),
        read_only: entry.read_only,
        config_source: entry.source as i8,
        is_sensitive: entry.sensitive,
        synonyms: match request.include_synonyms {
            true => entry.synonyms.into_iter().map(synonym).collect(),
            false => Vec::new(),
        },
        config_type: entry.definition.map_or(0, |definition| definition.kind as i8),
        documentation: documentation.filter(|_| request.include_documentation),
    }
}
