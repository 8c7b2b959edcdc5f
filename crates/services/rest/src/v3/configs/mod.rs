//! The configs of topics, of brokers, and the defaults for all brokers. `paths` has the routes, and this file has the
//! operations, which are the same for the three.

mod paths;

use std::sync::Arc;

use axum::Json;
use axum::http::StatusCode;
use axum::response::Response;
use client::messages::DescribeConfigsRequest;
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::messages::describe_configs_response::{
    DescribeConfigsResourceResult as Config, DescribeConfigsSynonym,
};
use client::raw::Connection;
use client::{Cluster, ConfigChange, ConfigResource, Error, ErrorCode, NodeId, Str};
use futures_util::{StreamExt, TryStreamExt, stream};
use gateway::ApiError;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::list::list_of_stream;
use super::resource::{Call, Head};
use crate::errors::{BAD_REQUEST, NOT_FOUND, in_v3};
use crate::lookup;

pub use paths::routes;

const TOPIC_RESOURCE: i8 = 2;
pub const BROKER_RESOURCE: i8 = 4;
const DEFAULT_SOURCE: i8 = 5;
/// The number of topics in one DescribeConfigs request.
const TOPICS_PER_REQUEST: usize = 100;

/// What has configs.
#[derive(Clone)]
enum Owner {
    Topic(Str),
    Broker(i32),
    Cluster,
}

#[derive(Serialize, ToSchema)]
struct ConfigData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    topic_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    broker_id: Option<i32>,
    /// `BROKER`, in the defaults for all brokers.
    #[serde(skip_serializing_if = "Option::is_none")]
    config_type: Option<&'static str>,
    name: String,
    value: Option<String>,
    is_default: bool,
    is_read_only: bool,
    is_sensitive: bool,
    source: &'static str,
    synonyms: Vec<ConfigSynonymData>,
}

#[derive(Serialize, ToSchema)]
struct ConfigSynonymData {
    name: String,
    value: Option<String>,
    source: &'static str,
}

/// The value of a setting. Programs also send numbers and booleans for it.
#[derive(Deserialize)]
#[serde(try_from = "Value")]
pub struct ConfigValue(pub String);

impl TryFrom<Value> for ConfigValue {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<ConfigValue, &'static str> {
        match value {
            Value::String(text) => Ok(ConfigValue(text)),
            Value::Number(_) | Value::Bool(_) => Ok(ConfigValue(value.to_string())),
            _ => Err("a setting must be a string, a number or a boolean"),
        }
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct UpdateConfigRequestData {
    #[schema(value_type = String)]
    value: ConfigValue,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct AlterConfigBatchRequestData {
    data: Vec<AlterConfigData>,
    #[serde(default, deserialize_with = "gateway::quoted::optional")]
    validate_only: Option<bool>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct AlterConfigData {
    name: String,
    #[schema(value_type = Option<String>)]
    value: Option<ConfigValue>,
    /// `SET` (the default) or `DELETE`.
    operation: Option<String>,
}

impl Owner {
    /// The owner that the path names. It exists.
    async fn of(call: &Call) -> Result<Owner, ApiError> {
        if call.names.find("topic_name").is_some() {
            return Ok(Owner::Topic(call.topic().await?.name.unwrap_or_default()));
        }
        match call.names.find("broker_id") {
            Some(_) => Ok(Owner::Broker(
                lookup::broker(call.cluster(), call.names.number("broker_id")?).await?.node_id,
            )),
            None => Ok(Owner::Cluster),
        }
    }

    fn resource(&self) -> (i8, Str) {
        match self {
            Owner::Topic(name) => (TOPIC_RESOURCE, name.clone()),
            Owner::Broker(id) => (BROKER_RESOURCE, id.to_string().into()),
            Owner::Cluster => (BROKER_RESOURCE, Str::default()),
        }
    }

    /// Only a broker itself knows all its configs.
    async fn connection(&self, cluster: &Cluster) -> Result<Connection, Error> {
        match self {
            Owner::Broker(id) => cluster.node(NodeId(*id)).await,
            _ => cluster.any().await,
        }
    }

    fn list_kind(&self) -> &'static str {
        match self {
            Owner::Topic(_) => "KafkaTopicConfigList",
            Owner::Broker(_) => "KafkaBrokerConfigList",
            Owner::Cluster => "KafkaClusterConfigList",
        }
    }
}

/// The configs of a topic, sorted by name.
pub async fn topic_configs(cluster: &Cluster, topic: &str) -> Result<Vec<Config>, ApiError> {
    let described = describe(cluster, vec![Owner::Topic(topic.into())]).await?;
    Ok(described.into_iter().map(|(_, config)| config).collect())
}

/// The configs of owners that one broker can describe. Of several topics, it leaves out those that have just been
/// deleted, or whose configs the caller may not read.
async fn describe(cluster: &Cluster, owners: Vec<Owner>) -> Result<Vec<(Owner, Config)>, ApiError> {
    let Some(first) = owners.first() else { return Ok(Vec::new()) };
    let resources = owners.iter().map(Owner::resource).map(|(resource_type, resource_name)| {
        DescribeConfigsResource { resource_type, resource_name, configuration_keys: None }
    });
    let request = DescribeConfigsRequest {
        resources: resources.collect(),
        include_synonyms: true,
        ..Default::default()
    };
    let mut results = first.connection(cluster).await?.call(&request).await?.results;
    results.sort_by(|a, b| a.resource_name.as_str().cmp(&b.resource_name));
    let mut found = Vec::new();
    for mut result in results {
        let code = ErrorCode::from(result.error_code);
        if owners.len() > 1
            && matches!(code, ErrorCode::UnknownTopicOrPartition | ErrorCode::TopicAuthorizationFailed)
        {
            continue;
        }
        Error::check(result.error_code, result.error_message.as_ref())?;
        let owner =
            if let Owner::Topic(_) = first { Owner::Topic(result.resource_name) } else { first.clone() };
        result.configs.sort_by(|a, b| a.name.as_str().cmp(&b.name));
        found.extend(result.configs.into_iter().map(|config| (owner.clone(), config)));
    }
    Ok(found)
}

/// Lists the configs of many owners, with one request for each of `requests`.
async fn list_many(call: Call, kind: &'static str, requests: Vec<Vec<Owner>>) -> Result<Response, ApiError> {
    let (url, call) = (call.url.clone(), Arc::new(call));
    let pieces = stream::iter(requests).then(move |owners| {
        let call = Arc::clone(&call);
        async move {
            let configs = describe(call.cluster(), owners).await.map_err(in_v3)?.into_iter();
            Ok::<_, ApiError>(stream::iter(
                configs.map(move |(owner, config)| Ok(data(&call, &owner, config))),
            ))
        }
    });
    list_of_stream(kind, url, pieces.try_flatten()).await
}

async fn list(call: Call) -> Result<Response, ApiError> {
    let owner = Owner::of(&call).await?;
    list_many(call, owner.list_kind(), vec![vec![owner]]).await
}

async fn list_of_all_topics(call: Call) -> Result<Response, ApiError> {
    let topics = lookup::topics(call.cluster(), true).await?.into_iter().filter(|topic| {
        !topic.is_internal
            && lookup::operations(topic).any(|one| one == client::AclOperation::DescribeConfigs)
    });
    let owners: Vec<Owner> = topics.filter_map(|topic| Some(Owner::Topic(topic.name?.detached()))).collect();
    list_many(call, "KafkaTopicConfigList", owners.chunks(TOPICS_PER_REQUEST).map(<[_]>::to_vec).collect())
        .await
}

async fn list_of_all_brokers(call: Call) -> Result<Response, ApiError> {
    let brokers = lookup::brokers(call.cluster()).await?.into_iter();
    list_many(call, "KafkaBrokerConfigList", brokers.map(|one| vec![Owner::Broker(one.node_id)]).collect())
        .await
}

async fn get(call: Call) -> Result<Json<ConfigData>, ApiError> {
    let owner = Owner::of(&call).await?;
    Ok(Json(data(&call, &owner, find(&call, &owner).await?)))
}

/// The config that the path names.
async fn find(call: &Call, owner: &Owner) -> Result<Config, ApiError> {
    let name = call.names.text("name");
    let configs = describe(call.cluster(), vec![owner.clone()]).await.map_err(in_v3)?;
    let found = configs.into_iter().map(|(_, config)| config).find(|config| config.name == name);
    found.ok_or_else(|| match owner {
        Owner::Cluster => ApiError::new(NOT_FOUND, format!("The cluster has no default for config {name}.")),
        _ => ApiError::new(NOT_FOUND, format!("Config {name} does not exist.")),
    })
}

/// Sets the config that the path names, or resets it if there is no value.
async fn change(call: Call, value: Option<ConfigValue>) -> Result<StatusCode, ApiError> {
    let owner = Owner::of(&call).await?;
    // The defaults for all brokers list only what is set, so a new one cannot be found. That holds for the
    // configs of schema validation too.
    if !matches!(owner, Owner::Cluster) && !call.names.text("name").starts_with("confluent.") {
        find(&call, &owner).await?;
    }
    let operation = value.is_none().then(|| "DELETE".to_owned());
    let data = vec![AlterConfigData { name: call.names.text("name").to_owned(), value, operation }];
    alter_owner(&call, &owner, AlterConfigBatchRequestData { data, validate_only: None }).await
}

async fn alter(call: Call, batch: AlterConfigBatchRequestData) -> Result<StatusCode, ApiError> {
    alter_owner(&call, &Owner::of(&call).await?, batch).await
}

async fn alter_owner(
    call: &Call,
    owner: &Owner,
    batch: AlterConfigBatchRequestData,
) -> Result<StatusCode, ApiError> {
    let resource = match owner {
        Owner::Topic(name) => ConfigResource::Topic(name.to_string()),
        Owner::Broker(id) => ConfigResource::Broker(NodeId(*id)),
        Owner::Cluster => ConfigResource::BrokerDefaults,
    };
    let changes: Vec<_> = batch.data.into_iter().map(config_change).collect::<Result<_, _>>()?;
    let admin = call.access.admin();
    let outcome = match batch.validate_only {
        Some(true) => admin.validate_configs(&resource, &changes).await,
        _ => admin.alter_configs(&resource, &changes).await,
    };
    outcome.map_err(|error| in_v3(error.into()))?;
    Ok(StatusCode::NO_CONTENT)
}

fn config_change(
    AlterConfigData { name, value, operation }: AlterConfigData,
) -> Result<ConfigChange, ApiError> {
    let refuse = |text| Err(ApiError::new(BAD_REQUEST, text));
    match (operation.map(|text| text.to_uppercase()).as_deref(), value) {
        (None | Some("SET"), Some(value)) => Ok(ConfigChange::set(name, value.0)),
        (None | Some("SET"), None) => {
            refuse(format!("Config {name} needs a value, or the operation DELETE."))
        }
        (Some("DELETE"), _) => Ok(ConfigChange::delete(name)),
        _ => refuse(format!("The operation for config {name} must be SET or DELETE.")),
    }
}

fn data(call: &Call, owner: &Owner, config: Config) -> ConfigData {
    let (root, name) = (&call.root, &config.name);
    let (head, topic_name, broker_id) = match owner {
        Owner::Topic(topic) => (
            root.item("topics", topic).item("configs", name).head("KafkaTopicConfig"),
            Some(topic.to_string()),
            None,
        ),
        Owner::Broker(id) => {
            (root.item("brokers", id).item("configs", name).head("KafkaBrokerConfig"), None, Some(*id))
        }
        Owner::Cluster => (root.item("broker-configs", name).head("KafkaClusterConfig"), None, None),
    };
    let synonym = |synonym: DescribeConfigsSynonym| ConfigSynonymData {
        name: synonym.name.into(),
        value: synonym.value.map(String::from),
        source: source(synonym.source),
    };
    ConfigData {
        head,
        cluster_id: call.cluster_id(),
        topic_name,
        broker_id,
        config_type: matches!(owner, Owner::Cluster).then_some("BROKER"),
        name: config.name.into(),
        value: config.value.map(String::from),
        is_default: config.config_source == DEFAULT_SOURCE,
        is_read_only: config.read_only,
        is_sensitive: config.is_sensitive,
        source: source(config.config_source),
        synonyms: config.synonyms.into_iter().map(synonym).collect(),
    }
}

fn source(code: i8) -> &'static str {
    match code {
        1 => "DYNAMIC_TOPIC_CONFIG",
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        DEFAULT_SOURCE => "DEFAULT_CONFIG",
        6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
        _ => "UNKNOWN",
    }
}
