//! Creates, configures, restarts, pauses, stops and deletes connectors.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Path;
use axum::http::{Method, StatusCode};
use gateway::{Access, ApiError, Body, ConnectUse, TargetConnect};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::secrets::{self, Secrets};
use super::{Config, ConnectorPath, groups};

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewConnector {
    name: String,
    config: BTreeMap<String, String>,
    /// `RUNNING` (the default), `PAUSED` or `STOPPED`.
    #[serde(skip_serializing_if = "Option::is_none")]
    initial_state: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum ConnectorAction {
    /// Restarts the connector and all its tasks.
    Restart {},
    RestartFailed {},
    RestartTask {
        task: u32,
    },
    Pause {},
    Resume {},
    Stop {},
    /// Takes warnings out of the alerts until they get worse.
    Acknowledge {
        ids: Vec<String>,
        /// A higher count does not bring them back.
        #[serde(default)]
        ongoing: bool,
    },
}

/// Sends a change, whose answer may have secrets and is dropped.
pub async fn change(
    connect: &TargetConnect,
    method: Method,
    path: &str,
    body: Option<&Value>,
) -> Result<StatusCode, ApiError> {
    connect.call::<IgnoredAny>(method, path, body).await.map(|_| StatusCode::NO_CONTENT)
}

/// The config as Connect has it, with its secrets.
pub async fn stored_config(connect: &TargetConnect, path: &ConnectorPath) -> Result<Config, ApiError> {
    let config: BTreeMap<String, Option<String>> = connect.get(&path.below("/config")).await?;
    Ok(config.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

/// Creates a connector.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/connectors", tag = "console", request_body = NewConnector,
    params(("cluster_id" = String, Path)), responses((status = 204, description = "Created")))]
pub async fn create_connector(
    access: Access,
    Body(mut new): Body<NewConnector>,
) -> Result<StatusCode, ApiError> {
    let connect = access.connect(ConnectUse::Control).await?;
    secrets::restore(&mut new.config, &Config::new())?;
    let connect =
        groups::for_new(connect, &ConnectorPath { connector: new.name.clone() }, &new.config).await?;
    let secrets = Secrets::of(&access, connect, &new.config).await?;
    change(connect, Method::POST, "/connectors", Some(&json!(new)))
        .await
        .map_err(|it| secrets.hide_in_error(it))
}

/// Deletes a connector. Its offsets stay.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/connectors/{connector}", tag = "console",
    params(("cluster_id" = String, Path), ConnectorPath), responses((status = 204, description = "Deleted")))]
pub async fn delete_connector(
    access: Access,
    Path(path): Path<ConnectorPath>,
) -> Result<StatusCode, ApiError> {
    change(path.workers(&access, ConnectUse::Control).await?, Method::DELETE, &path.below(""), None).await
}

/// Restarts, pauses, resumes or stops a connector, or acknowledges its warnings.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/connectors/{connector}/actions", tag = "console",
    request_body = ConnectorAction, params(("cluster_id" = String, Path), ConnectorPath),
    responses((status = 204, description = "Connect has taken the request")))]
pub async fn control_connector(
    access: Access,
    Path(path): Path<ConnectorPath>,
    Body(action): Body<ConnectorAction>,
) -> Result<StatusCode, ApiError> {
    let mut body = None;
    let (method, rest) = match action {
        ConnectorAction::Restart {} => (Method::POST, "/restart?includeTasks=true"),
        ConnectorAction::RestartFailed {} => (Method::POST, "/restart?includeTasks=true&onlyFailed=true"),
        ConnectorAction::RestartTask { task } => (Method::POST, &*format!("/tasks/{task}/restart")),
        ConnectorAction::Pause {} => (Method::PUT, "/pause"),
        ConnectorAction::Resume {} => (Method::PUT, "/resume"),
        ConnectorAction::Stop {} => (Method::PUT, "/stop"),
        ConnectorAction::Acknowledge { ids, ongoing } => {
            body = Some(json!({"ids": ids, "ongoing": ongoing}));
            (Method::POST, "/warnings/acknowledge")
        }
    };
    change(path.workers(&access, ConnectUse::Control).await?, method, &path.below(rest), body.as_ref()).await
}

/// The config of a connector, with `[hidden]` in place of its secrets.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connectors/{connector}/config", tag = "console",
    params(("cluster_id" = String, Path), ConnectorPath), responses((status = 200, body = BTreeMap<String, String>)))]
pub async fn connector_config(
    access: Access,
    Path(path): Path<ConnectorPath>,
) -> Result<Json<Config>, ApiError> {
    let connect = path.workers(&access, ConnectUse::Configs).await?;
    let config = stored_config(connect, &path).await?;
    Ok(Json(Secrets::of(&access, connect, &config).await?.hide_in_config(config)))
}

/// Replaces the config of an existing connector. A value `[hidden]` stays as it is.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/connectors/{connector}/config", tag = "console",
    request_body = BTreeMap<String, String>, params(("cluster_id" = String, Path), ConnectorPath),
    responses((status = 204, description = "Replaced")))]
pub async fn replace_connector_config(
    access: Access,
    Path(path): Path<ConnectorPath>,
    Body(mut config): Body<Config>,
) -> Result<StatusCode, ApiError> {
    let connect = path.workers(&access, ConnectUse::Control).await?;
    secrets::restore(&mut config, &stored_config(connect, &path).await?)?;
    let secrets = Secrets::of(&access, connect, &config).await?;
    let outcome = change(connect, Method::PUT, &path.below("/config"), Some(&json!(config))).await;
    outcome.map_err(|error| secrets.hide_in_error(error))
}
