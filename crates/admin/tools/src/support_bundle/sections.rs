//! The parts of a bundle that take one or two requests.

use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::describe_configs_response::DescribeConfigsResult;
use client::messages::{
    DescribeClientQuotasRequest, DescribeConfigsRequest, DescribeConfigsResponse, MetadataRequest,
};
use client::raw::Connection;
use client::{Error, ErrorCode, Str};
use cluster_jobs::clients::report;
use cluster_view::configs::BATCH_TOPICS;
use cluster_view::controller;
use metadata::configs::ConfigSource;
use metadata::image::ConfigResource;
use protocol::extensions::status;
use serde_json::{Map, Value, json};
use tokio::time::{Instant, timeout_at};

use super::redaction;
use crate::every_broker::{EveryBroker, Question};
use crate::metadata_quorum;

/// The `config_type` of a config that the broker does not know.
const UNKNOWN_TYPE: i8 = 0;

pub fn versions(connection: Connection, _: i32, _: Instant) -> Question<Value> {
    Box::pin(async move {
        let response = connection.call(&status::request("", &[status::RELEASE])).await?;
        let versions = connection.versions();
        let range = |min: i16, max: i16| Value::from(format!("{min}-{max}"));
        let supported = versions.supported_features.iter();
        let finalized = versions.finalized_features.iter();
        let api_name =
            |key: i16| client::ApiKey::try_from(key).map_or(key.to_string(), |api| api.to_string());
        let apis = versions.api_keys.iter();
        Ok(json!({
            "address": connection.address(),
            "release": status::values(&response, status::RELEASE).next(),
            "supported_features": Map::from_iter(
                supported.map(|feature| (feature.name.to_string(), range(feature.min_version, feature.max_version)))
            ),
            "finalized_features": Map::from_iter(
                finalized.map(|feature| (feature.name.to_string(), feature.max_version_level.into()))
            ),
            "apis": Map::from_iter(apis.map(|api| (api_name(api.api_key), range(api.min_version, api.max_version)))),
        }))
    })
}

/// The configs that differ from their defaults, by where they are set.
pub fn configs(connection: Connection, broker: i32, _: Instant) -> Question<Value> {
    Box::pin(async move {
        let request = configs_request(ConfigResource::BROKER, &[broker.to_string().into()]);
        let result = connection.call(&request).await?.results.pop().unwrap_or_default();
        Error::check(result.error_code, result.error_message.as_ref())?;
        Ok(json!({
            "file": set_in(&result, ConfigSource::StaticBroker),
            "dynamic": set_in(&result, ConfigSource::DynamicBroker),
            "dynamic_default": set_in(&result, ConfigSource::DynamicDefaultBroker),
        }))
    })
}

pub fn events(connection: Connection, broker: i32, _: Instant) -> Question<DescribeConfigsResponse> {
    Box::pin(async move { connection.call(&health::Events::request(broker)).await })
}

/// The lines of `/metrics`.
pub fn metrics(connection: Connection, _: i32, _: Instant) -> Question<Value> {
    Box::pin(async move {
        let response = connection.call(&status::request("", &[status::METRICS])).await?;
        Ok(report(&response, status::METRICS)?.concat().lines().collect())
    })
}

/// Asks every broker, because one may be cut off from the controllers while another is not.
pub async fn quorum(brokers: &EveryBroker) -> Result<Value, String> {
    let outcomes = brokers.ask(|connection, _, _| {
        Box::pin(async move {
            let (log, nodes) = controller::quorum_with_nodes(&connection).await?;
            Ok(metadata_quorum::json::status(&log, &nodes).into())
        })
    });
    let mut reasons = Vec::new();
    for (broker, outcome) in outcomes.await {
        match outcome {
            Ok(value) => return Ok(value),
            Err(error) => reasons.push(format!("through broker {broker}: {error}")),
        }
    }
    Err(format!("no active controller has answered ({})", reasons.join("; ")))
}

/// The topics that the user may describe.
pub async fn topics(brokers: &EveryBroker) -> Result<Value, String> {
    let read = async {
        let connection = brokers.cluster.with_own_connections().any().await?;
        let topics = connection.call(&MetadataRequest { topics: None, ..Default::default() }).await?.topics;
        let mut found = Map::new();
        let mut names = Vec::new();
        for topic in topics {
            let name = topic.name.unwrap_or_default();
            let partitions = topic.partitions.iter().map(|partition| {
                json!({
                    "partition": partition.partition_index,
                    "leader": (partition.leader_id >= 0).then_some(partition.leader_id),
                    "leader_epoch": partition.leader_epoch,
                    "replicas": partition.replica_nodes,
                    "isr": partition.isr_nodes,
                })
            });
            let partitions = Value::from_iter(partitions);
            found.insert(
                name.to_string(),
                json!({ "id": topic.topic_id.to_string(), "partitions": partitions }),
            );
            names.push(name);
        }
        for batch in names.chunks(BATCH_TOPICS) {
            for result in connection.call(&configs_request(ConfigResource::TOPIC, batch)).await?.results {
                let Some(topic) = found.get_mut(result.resource_name.as_str()) else { continue };
                match ErrorCode::from(result.error_code) {
                    ErrorCode::None => topic["configs"] = set_in(&result, ConfigSource::DynamicTopic),
                    error => topic["error"] = error.name().into(),
                }
            }
        }
        Ok(found.into())
    };
    in_time(brokers, Box::pin(read)).await
}

pub async fn quotas(brokers: &EveryBroker) -> Result<Value, String> {
    let read = async {
        let connection = brokers.cluster.with_own_connections().any().await?;
        let response = connection.call(&DescribeClientQuotasRequest::default()).await?;
        Error::check(response.error_code, response.error_message.as_ref())?;
        let mut quotas = Vec::new();
        for entry in response.entries.unwrap_or_default() {
            let names = entry.entity.iter();
            let names = names.map(|part| (part.entity_type.to_string(), json!(part.entity_name.as_deref())));
            let values = entry.values.iter().map(|quota| (quota.key.to_string(), quota.value.into()));
            quotas.push(Map::from_iter(names.chain(values)));
        }
        Ok(quotas.into())
    };
    in_time(brokers, Box::pin(read)).await
}

async fn in_time(
    brokers: &EveryBroker,
    read: std::pin::Pin<Box<dyn Future<Output = Result<Value, Error>> + '_>>,
) -> Result<Value, String> {
    let outcome =
        timeout_at(brokers.deadline, read).await.map_err(|_| "the broker did not respond in time")?;
    outcome.map_err(|error| error.to_string())
}

fn configs_request(resource_type: i8, names: &[Str]) -> DescribeConfigsRequest {
    let resource = |name: &Str| DescribeConfigsResource {
        resource_type,
        resource_name: name.clone(),
        configuration_keys: None,
    };
    DescribeConfigsRequest { resources: names.iter().map(resource).collect(), ..Default::default() }
}

fn set_in(result: &DescribeConfigsResult, source: ConfigSource) -> Value {
    let mut configs = Map::new();
    let mut unknown = 0;
    for config in result.configs.iter().filter(|config| config.config_source == source as i8) {
        // A password on a line of its own becomes the name of an unknown config.
        let is_known = config.config_type != UNKNOWN_TYPE || config.name.starts_with("listener.name.");
        if config.is_sensitive && !is_known {
            unknown += 1;
        } else {
            let value = redaction::config(&config.name, config.value.as_deref(), config.is_sensitive);
            configs.insert(config.name.to_string(), value.into());
        }
    }
    if unknown > 0 {
        configs.insert("(unknown configs)".to_owned(), unknown.into());
    }
    configs.into()
}
