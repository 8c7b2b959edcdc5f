//! ACLs by who may do what: one row for all operations of a principal on a resource. REST v3 creates and deletes them.

use std::collections::BTreeMap;

use client::{Acl, AclFilter, Admin, ErrorCode};
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::list::{Answer, List, ListQuery};

#[derive(Debug, Serialize, ToSchema)]
pub struct AclRow {
    pub principal: String,
    pub permission: &'static str,
    pub operations: Vec<String>,
    pub resource_type: &'static str,
    pub pattern_type: &'static str,
    pub resource_name: String,
    pub host: String,
}
crate::columns!(AclRow: principal, permission, operations, resource_type, pattern_type, resource_name, host);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct PrincipalFilter {
    /// Keeps the rules of exactly this principal, such as `User:ann`.
    principal: Option<String>,
}

/// All rules, sorted by principal. `None` if the cluster has no authorizer.
pub async fn acls(admin: &Admin) -> Result<Option<Vec<AclRow>>, ApiError> {
    let acls = match admin.acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            return Err(crate::rights::lacks_on_cluster("Describe"));
        }
        acls => acls?,
    };
    let mut operations: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for Acl { resource, principal, host, operation, permission } in acls {
        operations.entry((principal, resource, permission, host)).or_default().push(operation.to_string());
    }
    let rows = operations.into_iter().map(|((principal, resource, permission, host), operations)| AclRow {
        principal,
        permission: permission.name(),
        operations,
        resource_type: resource.resource_type.name(),
        pattern_type: resource.pattern_type.name(),
        resource_name: resource.name,
        host,
    });
    Ok(Some(rows.collect()))
}

/// Lists who may do what. `has_authorizer` is false if the cluster allows everything to everyone.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/acls",
    params(("cluster_id" = String, Path), ListQuery, PrincipalFilter), responses((status = 200, body = List<AclRow>)))]
pub async fn list_acls(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<PrincipalFilter>,
) -> Result<Answer<AclRow>, ApiError> {
    let rows = acls(&access.admin()).await?;
    let has_authorizer = rows.is_some();
    let mut rows = rows.unwrap_or_default();
    rows.retain(|row| filter.principal.as_ref().is_none_or(|principal| row.principal == *principal));
    Ok(query.answer("acls", rows)?.with("has_authorizer", has_authorizer))
}
