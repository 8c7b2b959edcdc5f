//! Compatibility levels, and the check of a schema against the versions of a subject.

use axum::Json;
use axum::extract::Path;
use axum::http::StatusCode;
use barnabas_schema_client::{Error, Registry, changes};
use gateway::{Access, ApiError, Body};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

use super::versions::NewSchema;
use super::{SubjectPath, parse, registry};

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CompatibilityChange {
    /// Such as `BACKWARD`. With null, a subject follows the registry's default again.
    #[serde(deserialize_with = "Option::deserialize")]
    level: Option<String>,
}

#[derive(Deserialize)]
struct Checked {
    is_compatible: bool,
    #[serde(default)]
    messages: Vec<String>,
}

#[derive(Debug, Default, PartialEq, Serialize, ToSchema)]
pub struct CompatibilityVerdict {
    is_compatible: bool,
    /// The version with which the schema conflicts.
    version: Option<i32>,
    reasons: Vec<Incompatibility>,
    /// What is risky although the registry accepts it, such as another scale of a decimal.
    warnings: Vec<String>,
}

#[derive(Debug, PartialEq, Serialize, ToSchema)]
struct Incompatibility {
    /// The registry's `errorType`.
    kind: Option<String>,
    description: String,
}

pub async fn default_level(registry: &Registry) -> Result<String, Error> {
    registry.run(|registry| changes::level(registry, None)).await
}

/// The level that applies to a subject.
pub async fn level(registry: &Registry, subject: &str) -> Result<String, Error> {
    let subject = subject.to_owned();
    registry.run(move |registry| changes::level(registry, Some(&subject))).await
}

pub async fn has_own_level(registry: &Registry, subject: &str) -> Result<bool, Error> {
    let subject = subject.to_owned();
    registry.run(move |registry| changes::has_own_level(registry, &subject)).await
}

/// Sets the level of the subjects that have none of their own.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/schema-registry/compatibility", tag = "console",
    params(("cluster_id" = String, Path)), request_body = CompatibilityChange, responses((status = 204, description = "Changed")))]
pub async fn set_default_level(
    access: Access,
    Body(change): Body<CompatibilityChange>,
) -> Result<StatusCode, ApiError> {
    let level = change.level.ok_or_else(|| ApiError::bad_request("Send a level, such as BACKWARD."))?;
    let registry = super::registry_to_change(&access, None).await?;
    registry.run(move |registry| changes::set_level(registry, None, &level)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Sets or removes the level of one subject.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/subjects/{subject}/compatibility", tag = "console",
    params(("cluster_id" = String, Path), SubjectPath), request_body = CompatibilityChange,
    responses((status = 204, description = "Changed"), (status = 409, description = "The config has more", body = ApiError)))]
pub async fn set_subject_level(
    access: Access,
    Path(path): Path<SubjectPath>,
    Body(change): Body<CompatibilityChange>,
) -> Result<StatusCode, ApiError> {
    let write = move |registry: &Registry| match change.level {
        Some(level) => changes::set_level(registry, Some(&path.subject), &level),
        None => changes::remove_level(registry, &path.subject),
    };
    super::registry_to_change(&access, None).await?.run(write).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Says whether the registry would accept a schema as the next version, and why not. It changes nothing.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/subjects/{subject}/versions/preview", tag = "console",
    params(("cluster_id" = String, Path), SubjectPath), request_body = NewSchema,
    responses((status = 200, body = CompatibilityVerdict)))]
pub async fn check_schema(
    access: Access,
    Path(path): Path<SubjectPath>,
    Body(schema): Body<NewSchema>,
) -> Result<Json<CompatibilityVerdict>, ApiError> {
    let request = schema.body().unwrap_or_default();
    let work = move |registry: &Registry| preview(registry, &path.subject, &request);
    Ok(Json(registry(&access)?.run_expensive(work).await?))
}

fn preview(registry: &Registry, subject: &str, request: &Value) -> Result<CompatibilityVerdict, Error> {
    let checked = match changes::check(registry, subject, request) {
        Err(Error::Refused { code: 40401, .. }) => Checked { is_compatible: true, messages: Vec::new() },
        Err(Error::Refused { status: 422, message, .. }) => {
            Checked { is_compatible: false, messages: vec![message] }
        }
        outcome => parse(outcome?)?,
    };
    Ok(CompatibilityVerdict { warnings: changes::warnings(registry, subject, request), ..verdict(checked) })
}

/// The messages look like JSON, but quote nothing inside their texts. A message of an unknown form stays whole.
fn verdict(Checked { is_compatible, messages }: Checked) -> CompatibilityVerdict {
    let mut verdict = CompatibilityVerdict { is_compatible, ..Default::default() };
    for message in messages {
        let fields = message.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')?.split_once(':'));
        match fields {
            Some(("oldSchemaVersion", number)) => verdict.version = number.trim().parse().ok(),
            Some(("oldSchema" | "validateFields" | "compatibility", _)) => {}
            Some(("errorType", rest)) if rest.contains(", description:") => {
                let (kind, text) = rest.split_once(", description:").unwrap_or_default();
                let description = match text.rsplit_once(", additionalInfo:") {
                    Some((text, more)) => format!("{} ({})", unquoted(text), unquoted(more)),
                    None => unquoted(text).to_owned(),
                };
                verdict.reasons.push(Incompatibility { kind: Some(unquoted(kind).to_owned()), description });
            }
            _ => verdict.reasons.push(Incompatibility { kind: None, description: message }),
        }
    }
    verdict
}

fn unquoted(text: &str) -> &str {
    text.strip_prefix(['\'', '"']).and_then(|rest| rest.strip_suffix(['\'', '"'])).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_become_reasons() {
        let messages = [
            "{errorType:'TYPE_MISMATCH', description:'The type at '/fields/0' is 'int''}",
            r#"{errorType:"MISSING", description:"No default", additionalInfo:'id'}"#,
            "{oldSchemaVersion: 3}",
            "{oldSchema: '{\"type\": \"int\"}'}",
            "{validateFields: 'false', compatibility: 'BACKWARD'}",
            "{errorType:}",
            "Invalid schema: no name",
        ];
        let found = verdict(Checked { is_compatible: false, messages: messages.map(str::to_owned).into() });
        let reasons = found.reasons.iter().map(|one| (one.kind.as_deref(), one.description.as_str()));
        let expected = [
            (Some("TYPE_MISMATCH"), "The type at '/fields/0' is 'int'"),
            (Some("MISSING"), "No default (id)"),
            (None, "{errorType:}"),
            (None, "Invalid schema: no name"),
        ];
        assert_eq!((found.version, Vec::from_iter(reasons)), (Some(3), expected.into()));
    }
}
