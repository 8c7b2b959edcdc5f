//! The plugins of Connect, and the check of a config. Its answer has the fields from which the pages make their form.

use std::collections::BTreeMap;

use axum::Json;
use axum::http::Method;
use barnabas_schema_client::escape;
use gateway::{Access, ApiError, Body, ConnectUse, Params};
use serde::{Deserialize, Serialize};
use serde_json::json;
use settings::secrets::HIDDEN;
use utoipa::ToSchema;

use super::changes::stored_config;
use super::secrets::{self, Secrets};
use super::{CLASS_KEY, Config, ConnectorPath, groups};
use crate::list::{Answer, List, ListQuery};

/// A plugin may connect to another system for a check, and hold a thread of its worker meanwhile.
const CHECKS_MAX: usize = 16;

#[derive(Deserialize, Serialize, ToSchema)]
pub struct PluginRow {
    class: String,
    /// `source` or `sink`.
    #[serde(rename(deserialize = "type"))]
    kind: String,
    version: Option<String>,
}
crate::columns!(PluginRow: class, kind, version);

/// What a plugin declares about one key.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(default)]
#[schema(as = ConnectorKeyDefinition)]
pub struct Definition {
    pub name: String,
    /// Such as `INT` or `PASSWORD`.
    #[serde(rename(deserialize = "type"))]
    pub kind: String,
    required: bool,
    default_value: Option<String>,
    importance: Option<String>,
    documentation: Option<String>,
    group: Option<String>,
}

/// What a check says about one key. The value is left out, because Connect has resolved its variables.
#[derive(Deserialize, Serialize, ToSchema)]
#[schema(as = ConnectorKeyVerdict)]
struct Verdict {
    name: String,
    #[serde(default)]
    recommended_values: Vec<Option<String>>,
    #[serde(default)]
    errors: Vec<Option<String>>,
    visible: Option<bool>,
}

#[derive(Deserialize, Serialize, ToSchema)]
#[schema(as = ConnectorKey)]
struct Key {
    definition: Option<Definition>,
    #[serde(rename(deserialize = "value"))]
    verdict: Option<Verdict>,
}

#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckedConfig {
    configs: Vec<Key>,
    /// What is valid, but probably not meant. Only Barnabas' workers tell that.
    #[serde(default)]
    warnings: Vec<String>,
    /// Only after `test_connection`, if the plugin has a test and its own keys are valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    connection: Option<ConnectionTest>,
}

#[derive(Deserialize, Serialize, ToSchema)]
struct ConnectionTest {
    is_working: bool,
    message: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigToCheck {
    config: BTreeMap<String, String>,
    /// The connector whose stored secrets replace each `[hidden]`.
    connector: Option<String>,
    /// Also lets the connector connect to its system. Only Barnabas' workers do that.
    #[serde(default)]
    test_connection: bool,
}

/// The connector plugins that the workers have.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connector-plugins", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<PluginRow>)))]
pub async fn plugin_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<PluginRow>, ApiError> {
    let connect = access.connect(ConnectUse::States).await?;
    let mut rows: Vec<PluginRow> = connect.get("/connector-plugins").await?;
    if let Some(java) = connect.java() {
        let mut further: Vec<PluginRow> = java.get("/connector-plugins").await?;
        further.retain(|plugin| rows.iter().all(|row| row.class != plugin.class));
        rows.append(&mut further);
    }
    query.answer("plugins", rows)
}

/// Lets Connect check a config. A check reads files and opens connections, so it needs the permissions of a change.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/connector-plugins/check", tag = "console",
    request_body = ConfigToCheck, params(("cluster_id" = String, Path)), responses((status = 200, body = CheckedConfig)))]
pub async fn check_config(
    access: Access,
    Body(ConfigToCheck { mut config, connector, test_connection }): Body<ConfigToCheck>,
) -> Result<Json<CheckedConfig>, ApiError> {
    let connect = access.connect(ConnectUse::Control).await?;
    let busy = || ApiError::new(429, "Too many checks are running. Try again in a moment.");
    let _seat = access.seat::<ConfigToCheck>(CHECKS_MAX).ok_or_else(busy)?;
    let path = connector.map(|connector| ConnectorPath { connector });
    let connect = match &path {
        Some(path) => groups::owner(connect, path).await?,
        None => groups::for_class(connect, &config).await?,
    };
    let stored = match &path {
        Some(path) if config.values().any(|value| value == HIDDEN) => stored_config(connect, path).await?,
        _ => Config::new(),
    };
    secrets::restore(&mut config, &stored)?;
    let class = config.get(CLASS_KEY).map(|class| class.trim()).filter(|class| !class.is_empty());
    let class = class.ok_or_else(|| ApiError::bad_request(format!("The config needs {CLASS_KEY}.")))?;
    let secrets = Secrets::of(&access, connect, &config).await?;
    let query = if test_connection { "?test_connection=true" } else { "" };
    let path = format!("/connector-plugins/{}/config/validate{query}", escape(class));
    let checked = connect.call(Method::PUT, &path, Some(&json!(config))).await;
    let mut checked: CheckedConfig = checked.map_err(|error| secrets.hide_in_error(error))?;
    for verdict in checked.configs.iter_mut().filter_map(|key| key.verdict.as_mut()) {
        for texts in [&mut verdict.errors, &mut verdict.recommended_values] {
            *texts = texts.iter().flatten().map(|it| Some(secrets.hide_in_text(it))).collect();
        }
    }
    for text in checked.warnings.iter_mut().chain(checked.connection.as_mut().map(|test| &mut test.message)) {
        *text = secrets.hide_in_text(text);
    }
    Ok(Json(checked))
}
