//! The offsets of a connector. They are JSON of the connector's own design, and stay text here, so that their numbers
//! keep all digits in a browser.

use axum::extract::Path;
use axum::http::{Method, StatusCode};
use gateway::{Access, ApiError, Body, ConnectUse, Params};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::ConnectorPath;
use super::changes::change;
use crate::list::{Answer, List, ListQuery};

#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConnectorOffset {
    partition: String,
    /// In a change, `null` deletes the offset.
    offset: String,
}
crate::columns!(ConnectorOffset: partition, offset);

/// The offsets that a connector has stored.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/connectors/{connector}/offsets", tag = "console",
    params(("cluster_id" = String, Path), ConnectorPath, ListQuery), responses((status = 200, body = List<ConnectorOffset>)))]
pub async fn connector_offset_rows(
    access: Access,
    Path(path): Path<ConnectorPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<ConnectorOffset>, ApiError> {
    #[derive(Deserialize)]
    struct Stored {
        offsets: Vec<Value>,
    }
    let stored: Stored =
        path.workers(&access, ConnectUse::Configs).await?.get(&path.below("/offsets")).await?;
    let row = |it: &Value| ConnectorOffset {
        partition: it["partition"].to_string(),
        offset: it["offset"].to_string(),
    };
    query.answer("offsets", stored.offsets.iter().map(row).collect())
}

/// Changes one offset of a stopped connector.
#[utoipa::path(patch, path = "/api/clusters/{cluster_id}/connectors/{connector}/offsets", tag = "console",
    request_body = ConnectorOffset, params(("cluster_id" = String, Path), ConnectorPath),
    responses((status = 204, description = "Changed")))]
pub async fn change_connector_offset(
    access: Access,
    Path(path): Path<ConnectorPath>,
    Body(ConnectorOffset { partition, offset }): Body<ConnectorOffset>,
) -> Result<StatusCode, ApiError> {
    let connect = path.workers(&access, ConnectUse::Control).await?;
    let parse = |name: &str, text: &str| {
        serde_json::from_str::<Value>(text)
            .map_err(|cause| ApiError::bad_request(format!("The {name} is not valid JSON: {cause}")))
    };
    let changed = json!({"partition": parse("partition", &partition)?, "offset": parse("offset", &offset)?});
    change(connect, Method::PATCH, &path.below("/offsets"), Some(&json!({"offsets": [changed]}))).await
}

/// Deletes all offsets of a stopped connector.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/connectors/{connector}/offsets", tag = "console",
    params(("cluster_id" = String, Path), ConnectorPath), responses((status = 204, description = "Deleted")))]
pub async fn reset_connector_offsets(
    access: Access,
    Path(path): Path<ConnectorPath>,
) -> Result<StatusCode, ApiError> {
    change(path.workers(&access, ConnectUse::Control).await?, Method::DELETE, &path.below("/offsets"), None)
        .await
}
