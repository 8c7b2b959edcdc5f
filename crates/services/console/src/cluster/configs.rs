//! The configs of a topic or a broker, with their defaults and sources. REST v3 changes them.

use axum::extract::Path;
use client::messages::describe_configs_response::DescribeConfigsResourceResult as Config;
use cluster_view::brokers::Brokers;
use cluster_view::configs::{self, SET_FOR_BROKER, SET_FOR_TOPIC};
use cluster_view::topics;
use gateway::{Access, ApiError, Params};
use metadata::configs::{Scope, lookup};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::brokers::BrokerPath;
use super::topic::TopicPath;
use crate::list::{Answer, Cell, List, ListQuery, Row, ToCell};

/// The names of the values of `config_source`.
const SOURCES: [&str; 6] = ["unknown", "topic", "broker", "cluster", "file", "default"];
/// The names of the values of `config_type`.
const TYPES: [&str; 10] =
    ["unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password"];

/// The configs that people change most, of topics and then of brokers.
const COMMON: [&str; 20] = [
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "max.message.bytes",
    "log.retention.ms",
    "log.retention.hours",
    "log.retention.bytes",
    "log.cleanup.policy",
    "message.max.bytes",
    "num.partitions",
    "default.replication.factor",
    "auto.create.topics.enable",
    "min.insync.replicas",
    "compression.type",
    "segment.bytes",
    "segment.ms",
    "delete.retention.ms",
    "remote.storage.enable",
    "local.retention.ms",
    "local.retention.bytes",
];

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ConfigOrder {
    /// The common configs come before the others that are not set.
    #[serde(default)]
    common_first: bool,
}

#[derive(Serialize, ToSchema)]
pub struct ConfigRow {
    name: String,
    value: Option<String>,
    /// The value that holds if the topic or the broker has none of its own.
    default: Option<String>,
    /// `topic`, `broker`, `cluster`, `file`, `default` or `unknown`.
    source: &'static str,
    r#type: &'static str,
    read_only: bool,
    sensitive: bool,
    documentation: Option<String>,
}

impl Row for ConfigRow {
    const COLUMNS: &[&str] = &["name", "value", "default", "source", "type"];

    fn cell(&self, column: &str) -> Cell<'_> {
        match column {
            "name" => self.name.to_cell(),
            "value" => self.value.to_cell(),
            "default" => self.default.to_cell(),
            "source" => self.source.to_cell(),
            _ => self.r#type.to_cell(),
        }
    }
}

/// The configs of a topic. Those that are set for it come first.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}/configs", tag = "console",
    params(("cluster_id" = String, Path), TopicPath, ListQuery, ConfigOrder), responses((status = 200, body = List<ConfigRow>)))]
pub async fn topic_config_rows(
    access: Access,
    Path(path): Path<TopicPath>,
    Params(order): Params<ConfigOrder>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<ConfigRow>, ApiError> {
    let topic = topics::one(&access.cluster, &path.topic).await?;
    let configs = configs::of_topic(&access.cluster, &topic.name, true).await?;
    query.answer("configs", rows(configs, Scope::Topic, SET_FOR_TOPIC, &order))
}

/// The configs of a broker. Those that are set for it while it runs come first.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/brokers/{broker_id}/configs", tag = "console",
    params(("cluster_id" = String, Path), BrokerPath, ListQuery, ConfigOrder), responses((status = 200, body = List<ConfigRow>)))]
pub async fn broker_config_rows(
    access: Access,
    Path(path): Path<BrokerPath>,
    Params(order): Params<ConfigOrder>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<ConfigRow>, ApiError> {
    let online = Brokers::read(&access.cluster).await?.online();
    let id = path.broker_id.parse().ok().filter(|id| online.contains(id));
    let id =
        id.ok_or_else(|| ApiError::not_found(format!("The broker {} is not online.", path.broker_id)))?;
    query.answer(
        "configs",
        rows(configs::of_broker(&access.cluster, id, None).await?, Scope::Broker, SET_FOR_BROKER, &order),
    )
}

/// `own` is the source of the values that are set for this topic or broker.
fn rows(mut configs: Vec<Config>, scope: Scope, own: i8, order: &ConfigOrder) -> Vec<ConfigRow> {
    let common = if order.common_first { &COMMON[..] } else { &[] };
    let rank = |config: &Config| common.iter().position(|name| config.name == **name).unwrap_or(common.len());
    configs.sort_by_cached_key(|config| (config.config_source != own, rank(config), config.name.clone()));
    let name_in = |names: &[&'static str], code: i8| names.get(code as usize).copied().unwrap_or("unknown");
    Vec::from_iter(configs.iter().map(|config| {
        let value = config.value.as_ref().map(|value| value.to_string());
        ConfigRow {
            name: config.name.to_string(),
            default: if config.config_source == own { overridden(config, scope) } else { value.clone() },
            value,
            source: name_in(&SOURCES, config.config_source),
            r#type: name_in(&TYPES, config.config_type),
            read_only: config.read_only,
            sensitive: config.is_sensitive,
            documentation: config.documentation.as_ref().map(|text| text.to_string()),
        }
    }))
}

/// The value that the config's own value overrides. Its synonym may have another unit, and a broker names no synonym at
/// all for some built-in defaults.
fn overridden(config: &Config, scope: Scope) -> Option<String> {
    let Some(synonym) = config.synonyms.iter().find(|one| one.source != config.config_source) else {
        return lookup(scope, &config.name)?.default_text().map(str::to_owned);
    };
    let value = synonym.value.as_deref()?;
    let unit_ms = match synonym.name.rsplit('.').next().filter(|_| config.name.ends_with(".ms")) {
        Some("hours") => 3_600_000,
        Some("minutes") => 60_000,
        _ => return Some(value.to_owned()),
    };
    Some(value.parse::<i64>().ok()?.saturating_mul(unit_ms).max(-1).to_string())
}
