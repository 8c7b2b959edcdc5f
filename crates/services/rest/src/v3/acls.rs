//! Access control lists: search, create, delete.

use axum::Json;
use axum::extract::RawQuery;
use axum::http::StatusCode;
use axum::http::header::LOCATION;
use axum::response::{IntoResponse, Response};
use client::{Acl, AclFilter, AclOperation, AclPermission, PatternType, ResourcePattern, ResourceType};
use cluster_jobs::access_rules::check_acls;
use gateway::{ApiError, Body, Params, Routes, routes};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::list::{List, list};
use super::resource::{Call, Head};
use crate::errors::BAD_REQUEST;
use crate::request::escaped;

pub fn routes() -> Routes {
    Routes::default().routes(routes!(search_acls, create_acl, delete_acls)).routes(routes!(create_acls))
}

#[derive(Serialize, ToSchema)]
struct AclData {
    #[serde(flatten)]
    head: Head,
    cluster_id: String,
    resource_type: &'static str,
    resource_name: String,
    pattern_type: &'static str,
    principal: String,
    host: String,
    operation: &'static str,
    permission: &'static str,
}

/// A rule, or a filter for rules. A misspelled field is refused, because the filter would select too much without it.
#[derive(Deserialize, IntoParams, ToSchema)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct AclFields {
    /// TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID, DELEGATION_TOKEN or USER; in a filter also ANY.
    resource_type: Option<String>,
    resource_name: Option<String>,
    /// LITERAL or PREFIXED; in a filter also ANY or MATCH.
    pattern_type: Option<String>,
    /// Such as `User:alice`.
    principal: Option<String>,
    /// An IP address, or `*`.
    host: Option<String>,
    /// Such as READ, WRITE or ALL; in a filter also ANY.
    operation: Option<String>,
    /// ALLOW or DENY; in a filter also ANY.
    permission: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct CreateAclRequestDataList {
    data: Vec<AclFields>,
}

#[derive(Serialize, ToSchema)]
struct DeletedAcls {
    data: Vec<AclData>,
}

/// Lists the rules that match the filter.
#[utoipa::path(get, path = "/v3/clusters/{cluster_id}/acls", params(AclFields), responses((status = 200, body = List<AclData>)))]
async fn search_acls(
    call: Call,
    RawQuery(query): RawQuery,
    Params(fields): Params<AclFields>,
) -> Result<Response, ApiError> {
    let acls = call.access.admin().acls(&fields.filter()?).await?;
    let url = query.map_or_else(|| call.url.clone(), |query| format!("{}?{query}", call.url));
    list("KafkaAclList", url, acls.into_iter().map(move |acl| data(&call, acl))).await
}

/// Creates a rule. It needs all fields.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/acls", request_body = AclFields, responses((status = 201)))]
async fn create_acl(call: Call, Body(fields): Body<AclFields>) -> Result<Response, ApiError> {
    let acl = fields.rule()?;
    let location = format!("{}?{}", call.url, query(&acl));
    create(&call, &[acl]).await?;
    Ok((StatusCode::CREATED, [(LOCATION, location)]).into_response())
}

/// Creates several rules.
#[utoipa::path(post, path = "/v3/clusters/{cluster_id}/acls:batch", request_body = CreateAclRequestDataList,
    responses((status = 201)))]
async fn create_acls(
    call: Call,
    Body(batch): Body<CreateAclRequestDataList>,
) -> Result<StatusCode, ApiError> {
    let acls: Vec<Acl> = batch.data.into_iter().map(AclFields::rule).collect::<Result<_, _>>()?;
    create(&call, &acls).await?;
    Ok(StatusCode::CREATED)
}

async fn create(call: &Call, acls: &[Acl]) -> Result<(), ApiError> {
    let admin = call.access.admin();
    check_acls(&admin, acls).await?;
    Ok(admin.create_acls(acls).await?)
}

/// Deletes the rules that match the filter.
///
/// The filter needs `resource_type`, `pattern_type`, `operation` and `permission`. Each may be ANY.
#[utoipa::path(delete, path = "/v3/clusters/{cluster_id}/acls", params(AclFields), responses((status = 200, body = DeletedAcls)))]
async fn delete_acls(call: Call, Params(fields): Params<AclFields>) -> Result<Json<DeletedAcls>, ApiError> {
    let AclFields { resource_type, pattern_type, operation, permission, .. } = &fields;
    if [resource_type, pattern_type, operation, permission].into_iter().any(|field| given(field).is_none()) {
        let text =
            "To delete ACLs, name resource_type, pattern_type, operation and permission. ANY matches all.";
        return Err(ApiError::new(BAD_REQUEST, text));
    }
    let deleted = call.access.admin().delete_acls(&[fields.filter()?]).await?;
    Ok(Json(DeletedAcls { data: deleted.into_iter().map(|acl| data(&call, acl)).collect() }))
}

impl AclFields {
    fn filter(&self) -> Result<AclFilter, ApiError> {
        Ok(AclFilter {
            resource_type: choice("resource_type", &self.resource_type, ResourceType::VALUES)?,
            name: given(&self.resource_name).map(str::to_owned),
            pattern_type: choice("pattern_type", &self.pattern_type, PatternType::VALUES)?,
            principal: given(&self.principal).map(str::to_owned),
            host: given(&self.host).map(str::to_owned),
            operation: choice("operation", &self.operation, AclOperation::VALUES)?,
            permission: choice("permission", &self.permission, AclPermission::VALUES)?,
        })
    }

    fn rule(self) -> Result<Acl, ApiError> {
        let AclFilter { resource_type, name, pattern_type, principal, host, operation, permission } =
            self.filter()?;
        let needed = |field: &str| {
            ApiError::new(BAD_REQUEST, format!("A new ACL needs {field}, and not ANY or MATCH."))
        };
        let open = [
            ("resource_type", resource_type == ResourceType::Any),
            ("pattern_type", matches!(pattern_type, PatternType::Any | PatternType::Match)),
            ("operation", operation == AclOperation::Any),
            ("permission", permission == AclPermission::Any),
        ];
        if let Some((field, _)) = open.into_iter().find(|(_, is_open)| *is_open) {
            return Err(needed(field));
        }
        let text = |field, value: Option<String>| {
            value.ok_or_else(|| ApiError::new(BAD_REQUEST, format!("A new ACL needs {field}.")))
        };
        let resource = ResourcePattern { resource_type, name: text("resource_name", name)?, pattern_type };
        Ok(Acl {
            resource,
            principal: text("principal", principal)?,
            host: text("host", host)?,
            operation,
            permission,
        })
    }
}

fn given(field: &Option<String>) -> Option<&str> {
    field.as_deref().filter(|text| !text.is_empty())
}

/// The value with this name in any case, or ANY if there is no name.
fn choice<T: Copy + Default + ToString>(
    field: &str,
    name: &Option<String>,
    values: &[T],
) -> Result<T, ApiError> {
    let Some(name) = given(name) else { return Ok(T::default()) };
    values.iter().copied().find(|value| value.to_string().eq_ignore_ascii_case(name)).ok_or_else(|| {
        let names: Vec<String> = values.iter().map(T::to_string).collect();
        ApiError::new(BAD_REQUEST, format!("{field} must be one of {}, not {name:?}.", names.join(", ")))
    })
}

/// The filter that selects exactly this rule.
fn query(Acl { resource, principal, host, operation, permission }: &Acl) -> String {
    format!(
        "resource_type={}&resource_name={}&pattern_type={}&principal={}&host={}&operation={operation}&permission={permission}",
        resource.resource_type,
        escaped(&resource.name),
        resource.pattern_type,
        escaped(principal),
        escaped(host),
    )
}

fn data(call: &Call, acl: Acl) -> AclData {
    AclData {
        head: call.root.part("acls").head_with_query("KafkaAcl", &query(&acl)),
        cluster_id: call.cluster_id(),
        resource_type: acl.resource.resource_type.name(),
        resource_name: acl.resource.name,
        pattern_type: acl.resource.pattern_type.name(),
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation.name(),
        permission: acl.permission.name(),
    }
}
