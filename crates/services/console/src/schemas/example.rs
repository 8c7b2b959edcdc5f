//! An example of a version's values, for the tab Produce.

use axum::Json;
use axum::extract::Path;
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::registry;
use super::versions::VersionPath;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ExampleQuery {
    /// The full name of a Protobuf message. The first one unless given.
    message: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = SchemaExample)]
pub struct Example {
    /// Indented JSON in readable form. Null if the schema has no small value.
    text: Option<String>,
}

/// A value with all fields of the schema. It may miss the patterns and conditions of a JSON Schema.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/subjects/{subject}/versions/{version}/example", tag = "console",
    params(("cluster_id" = String, Path), VersionPath, ExampleQuery), responses((status = 200, body = Example)))]
pub async fn version_example(
    access: Access,
    Path(VersionPath { subject, version }): Path<VersionPath>,
    Params(query): Params<ExampleQuery>,
) -> Result<Json<Example>, ApiError> {
    let version = i32::try_from(version).map_err(|_| ApiError::not_found("There is no such version."))?;
    let text = registry(&access)?.run(move |registry| {
        let stored = registry.version(&subject, Some(version))?.stored;
        let message = stored.message_indexes(query.message.as_deref().filter(|name| !name.is_empty()))?;
        Ok(stored.schema.example(&message).map(|value| format!("{value:#}")))
    });
    Ok(Json(Example { text: text.await? }))
}
