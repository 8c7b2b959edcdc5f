//! The versions of a subject: their list, one of them, a new one, and their deletion.

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use barnabas_schema_client::{Error, Registry};
use futures_util::future::try_join_all;
use gateway::{Access, ApiError, Body, Params};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::{IntoParams, ToSchema};

use super::{Deletion, ROWS_AT_ONCE, SubjectPath, call, delete, find, get, parse, registry, subject_path};
use crate::list::{Answer, List, ListQuery};

/// The most schemas that are listed as referring to one version.
const REFERRERS_MAX: usize = 100;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct VersionPath {
    pub subject: String,
    pub version: u32,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct SchemaIdPath {
    id: i32,
}

/// A version of a subject.
#[derive(Serialize, Deserialize, ToSchema, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubjectVersion {
    subject: String,
    version: i32,
}
crate::columns!(SubjectVersion: subject, version);

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SchemaReference {
    /// The type's name, the imported file or the `$ref`.
    name: String,
    subject: String,
    version: i32,
}

/// A version as the registry sends it.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = StoredSchema)]
pub struct Stored {
    subject: String,
    pub version: i32,
    pub id: i32,
    guid: Option<String>,
    #[serde(alias = "schemaType", default = "avro")]
    pub schema_type: String,
    schema: String,
    #[serde(default)]
    references: Vec<SchemaReference>,
    #[serde(alias = "ts")]
    registered_at: Option<i64>,
    metadata: Option<Value>,
    #[serde(alias = "ruleSet")]
    rule_set: Option<Value>,
}

#[derive(Serialize, ToSchema)]
pub struct VersionDetail {
    #[serde(flatten)]
    stored: Stored,
    referenced_by: Vec<SubjectVersion>,
}

#[derive(Default, Serialize, ToSchema)]
pub struct VersionRow {
    version: i32,
    id: Option<i32>,
    schema_type: Option<String>,
    registered_at: Option<i64>,
    /// The subjects to which it refers.
    references: Vec<String>,
}
crate::columns!(VersionRow: version, id, schema_type, registered_at, references);

/// A schema that may become a version.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSchema {
    /// `AVRO`, `PROTOBUF` or `JSON`.
    #[serde(default = "avro")]
    schema_type: String,
    schema: String,
    #[serde(default)]
    references: Vec<SchemaReference>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewVersion {
    id: i32,
    version: i32,
}

fn avro() -> String {
    "AVRO".to_owned()
}

impl NewSchema {
    /// The body for the registry. A text from a file may begin with a byte order mark.
    pub fn body(&self) -> Option<Value> {
        let schema = self.schema.trim_start_matches('\u{feff}');
        Some(json!({"schemaType": self.schema_type, "schema": schema, "references": self.references}))
    }
}

fn version_path(subject: &str, version: impl std::fmt::Display) -> String {
    format!("{}/versions/{version}", subject_path(subject))
}

/// The versions of a subject. Only their numbers can be searched and sorted.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/subjects/{subject}/versions", tag = "console",
    params(("cluster_id" = String, Path), SubjectPath, ListQuery), responses((status = 200, body = List<VersionRow>)))]
pub async fn version_rows(
    access: Access,
    Path(path): Path<SubjectPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<VersionRow>, ApiError> {
    query.sorts_only_by("version")?;
    let registry = registry(&access)?;
    let numbers: Vec<i32> = get(registry, format!("{}/versions", subject_path(&path.subject))).await?;
    let rows = numbers.into_iter().map(|version| VersionRow { version, ..Default::default() });
    let mut answer = query.answer("versions", rows.collect())?;
    for rows in answer.rows_mut().chunks_mut(ROWS_AT_ONCE) {
        try_join_all(rows.iter_mut().map(|row| fill(registry, &path.subject, row))).await?;
    }
    Ok(answer)
}

async fn fill(registry: &Registry, subject: &str, row: &mut VersionRow) -> Result<(), Error> {
    if let Some(stored) = find::<Stored>(registry, version_path(subject, row.version)).await? {
        (row.id, row.schema_type, row.registered_at) =
            (Some(stored.id), Some(stored.schema_type), stored.registered_at);
        row.references = stored.references.into_iter().map(|reference| reference.subject).collect();
    }
    Ok(())
}

/// One version. A version that is deleted, but not permanently, is returned too, because messages can still have its schema.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/subjects/{subject}/versions/{version}", tag = "console",
    params(("cluster_id" = String, Path), VersionPath), responses((status = 200, body = VersionDetail)))]
pub async fn version_detail(
    access: Access,
    Path(path): Path<VersionPath>,
) -> Result<Json<VersionDetail>, ApiError> {
    let (registry, at) = (registry(&access)?, version_path(&path.subject, path.version));
    let stored = get(registry, format!("{at}?deleted=true")).await?;
    let ids: Vec<i32> = find(registry, format!("{at}/referencedby")).await?.unwrap_or_default();
    let mut referenced_by = Vec::new();
    for ids in ids[..ids.len().min(REFERRERS_MAX)].chunks(ROWS_AT_ONCE) {
        // The subject only names the context. The registry would look for a plain name in every context.
        let subject =
            barnabas_schema_client::escape(if path.subject.starts_with(":.") { &path.subject } else { "" });
        let asked =
            ids.iter().map(|id| find(registry, format!("/schemas/ids/{id}/versions?subject={subject}")));
        let found: Vec<Option<Vec<SubjectVersion>>> = try_join_all(asked).await?;
        referenced_by.extend(found.into_iter().flatten().flatten());
    }
    referenced_by.sort();
    Ok(Json(VersionDetail { stored, referenced_by }))
}

/// The versions that have the schema with this id.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/schema-ids/{id}", tag = "console",
    params(("cluster_id" = String, Path), SchemaIdPath, ListQuery), responses((status = 200, body = List<SubjectVersion>)))]
pub async fn versions_of_id(
    access: Access,
    Path(SchemaIdPath { id }): Path<SchemaIdPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<SubjectVersion>, ApiError> {
    query.answer("versions", get(registry(&access)?, format!("/schemas/ids/{id}/versions")).await?)
}

/// Registers a schema. If the subject has it already, the response names that version.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/subjects/{subject}/versions", tag = "console",
    params(("cluster_id" = String, Path), SubjectPath), request_body = NewSchema,
    responses((status = 200, body = NewVersion), (status = 409, description = "It is not compatible", body = ApiError)))]
pub async fn register_version(
    access: Access,
    Path(path): Path<SubjectPath>,
    Body(schema): Body<NewSchema>,
) -> Result<Json<NewVersion>, ApiError> {
    let registry = super::registry_to_change(&access, gateway::topic_of_subject(&path.subject)).await?;
    let subject = subject_path(&path.subject);
    let mut answer = call(registry, "POST", format!("{subject}/versions"), schema.body()).await?;
    // Older registries answer with the id alone.
    if answer["version"].is_null() {
        answer = call(registry, "POST", subject, schema.body()).await?;
    }
    Ok(Json(parse(answer)?))
}

/// Deletes one version.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/subjects/{subject}/versions/{version}", tag = "console",
    params(("cluster_id" = String, Path), VersionPath, Deletion), responses((status = 204, description = "Deleted")))]
pub async fn delete_version(
    access: Access,
    Path(path): Path<VersionPath>,
    Params(deletion): Params<Deletion>,
) -> Result<StatusCode, ApiError> {
    delete(
        super::registry_to_change(&access, None).await?,
        version_path(&path.subject, path.version),
        deletion,
    )
    .await?;
    Ok(StatusCode::NO_CONTENT)
}
