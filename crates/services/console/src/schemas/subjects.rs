//! The registry, its list of subjects, and one subject.

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use barnabas_schema_client::{Error, Registry};
use futures_util::future::try_join_all;
use gateway::{Access, ApiError, ConnectUse, Params};
use serde::Serialize;
use utoipa::ToSchema;

use super::versions::Stored;
use super::{Deletion, ROWS_AT_ONCE, SubjectPath, compatibility, delete, find, get, registry, subject_path};
use crate::list::{Answer, List, ListQuery};

#[derive(Serialize, ToSchema)]
pub struct RegistryDetail {
    is_configured: bool,
    /// The level of subjects without one of their own.
    compatibility: Option<String>,
    /// The registry's URLs without their credentials, for a converter. Only for a caller who may create connectors.
    url: Option<String>,
}

/// A subject with its latest version.
#[derive(Default, Serialize, ToSchema)]
pub struct SubjectRow {
    subject: String,
    schema_type: Option<String>,
    version: Option<i32>,
    id: Option<i32>,
    compatibility: Option<String>,
}
crate::columns!(SubjectRow: subject, schema_type, version, id, compatibility);

#[derive(Serialize, ToSchema)]
pub struct SubjectDetail {
    subject: String,
    /// Ascending.
    versions: Vec<i32>,
    compatibility: String,
    has_own_compatibility: bool,
}

/// Whether the cluster has a schema registry.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/schema-registry", tag = "console",
    params(("cluster_id" = String, Path)), responses((status = 200, body = RegistryDetail)))]
pub async fn registry_detail(access: Access) -> Result<Json<RegistryDetail>, ApiError> {
    let compatibility = match access.registry() {
        Some(registry) => Some(compatibility::default_level(registry).await?),
        None => None,
    };
    let may_see_url = access.connect(ConnectUse::Control).await.is_ok();
    let url = access.registry().filter(|_| may_see_url).map(|registry| registry.urls().join(","));
    Ok(Json(RegistryDetail { is_configured: compatibility.is_some(), compatibility, url }))
}

/// The subjects. Only their names can be searched and sorted.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/subjects", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<SubjectRow>)))]
pub async fn subject_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<SubjectRow>, ApiError> {
    query.sorts_only_by("subject")?;
    let registry = registry(&access)?;
    let mut names: Vec<String> = get(registry, "/subjects".to_owned()).await?;
    names.sort_unstable();
    let rows = names.into_iter().map(|subject| SubjectRow { subject, ..Default::default() });
    let mut answer = query.answer("subjects", rows.collect())?;
    for rows in answer.rows_mut().chunks_mut(ROWS_AT_ONCE) {
        try_join_all(rows.iter_mut().map(|row| fill(registry, row))).await?;
    }
    Ok(answer)
}

/// A subject that has just been deleted, or that the caller may not read, keeps only its name.
async fn fill(registry: &Registry, row: &mut SubjectRow) -> Result<(), Error> {
    let latest = find::<Stored>(registry, format!("{}/versions/latest", subject_path(&row.subject)));
    match tokio::try_join!(latest, compatibility::level(registry, &row.subject)) {
        Ok((Some(latest), level)) => {
            (row.version, row.id) = (Some(latest.version), Some(latest.id));
            (row.schema_type, row.compatibility) = (Some(latest.schema_type), Some(level));
            Ok(())
        }
        Ok((None, _)) | Err(Error::Refused { status: 403, .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// One subject.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/subjects/{subject}", tag = "console",
    params(("cluster_id" = String, Path), SubjectPath), responses((status = 200, body = SubjectDetail)))]
pub async fn subject_detail(
    access: Access,
    Path(SubjectPath { subject }): Path<SubjectPath>,
) -> Result<Json<SubjectDetail>, ApiError> {
    let registry = registry(&access)?;
    let mut versions: Vec<i32> = get(registry, format!("{}/versions", subject_path(&subject))).await?;
    versions.sort_unstable();
    let (compatibility, has_own_compatibility) = tokio::try_join!(
        compatibility::level(registry, &subject),
        compatibility::has_own_level(registry, &subject)
    )?;
    Ok(Json(SubjectDetail { subject, versions, compatibility, has_own_compatibility }))
}

/// Deletes all versions of a subject.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/subjects/{subject}", tag = "console",
    params(("cluster_id" = String, Path), SubjectPath, Deletion), responses((status = 204, description = "Deleted")))]
pub async fn delete_subject(
    access: Access,
    Path(path): Path<SubjectPath>,
    Params(deletion): Params<Deletion>,
) -> Result<StatusCode, ApiError> {
    delete(super::registry_to_change(&access, None).await?, subject_path(&path.subject), deletion).await?;
    Ok(StatusCode::NO_CONTENT)
}
