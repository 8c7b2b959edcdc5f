//! SCRAM users (KIP-554).

use axum::Json;
use axum::http::StatusCode;
use client::Admin;
use cluster_jobs::users::{self, MECHANISMS, UsedByNodes, mechanism_name};
use gateway::{Access, ApiError, Body, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::list::{Answer, List, ListQuery};

const TEXT_BYTES_MAX: usize = 1024;

#[derive(Debug, Serialize, ToSchema)]
pub struct ScramUser {
    pub name: String,
    pub mechanisms: Vec<String>,
    /// For each of the mechanisms.
    pub iterations: Vec<i32>,
}
crate::columns!(ScramUser: name, mechanisms, iterations);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UserPassword {
    name: String,
    password: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct NamedUser {
    name: String,
}

/// The mechanisms that a user has.
async fn mechanisms(admin: &Admin, name: &str) -> Result<Vec<i8>, ApiError> {
    let credentials = users::credentials(admin, name).await?;
    if credentials.is_empty() {
        return Err(ApiError::not_found(format!("The user {name} does not exist.")));
    }
    Ok(credentials.iter().map(|info| info.mechanism).collect())
}

impl UserPassword {
    fn check(&self) -> Result<(), ApiError> {
        if [&self.name, &self.password].iter().any(|text| text.is_empty() || text.len() > TEXT_BYTES_MAX) {
            return Err(ApiError::bad_request(format!(
                "The name and the password need 1 to {TEXT_BYTES_MAX} bytes."
            )));
        }
        Ok(())
    }
}

/// Tells whether the nodes authenticate as a user, whose deletion or new password would then cut them off.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/users/used-by-nodes",
    params(("cluster_id" = String, Path), NamedUser), responses((status = 200, body = UsedByNodes)))]
pub async fn used_by_nodes(access: Access, Params(user): Params<NamedUser>) -> Json<UsedByNodes> {
    Json(users::used_by_nodes(&access.admin(), &user.name).await)
}

/// Lists the SCRAM users.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<ScramUser>)))]
pub async fn list_users(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<ScramUser>, ApiError> {
    let rows = users::describe(&access.admin(), None).await?.into_iter().map(|(name, infos)| ScramUser {
        name,
        mechanisms: infos.iter().map(|info| mechanism_name(info.mechanism).to_owned()).collect(),
        iterations: infos.iter().map(|info| info.iterations).collect(),
    });
    query.answer("users", rows.collect())
}

/// Creates a user for SCRAM-SHA-256 and SCRAM-SHA-512.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path)), request_body = UserPassword, responses((status = 201)))]
pub async fn create_user(access: Access, Body(user): Body<UserPassword>) -> Result<StatusCode, ApiError> {
    user.check()?;
    cluster_jobs::access_rules::check_user(&user.name)?;
    let admin = access.admin();
    if !users::credentials(&admin, &user.name).await?.is_empty() {
        return Err(ApiError::new(
            409,
            format!("The user {} exists. Change its password instead.", user.name),
        ));
    }
    for (mechanism, _) in MECHANISMS {
        users::set_password(&admin, &user.name, mechanism, &user.password, None).await?;
    }
    Ok(StatusCode::CREATED)
}

/// Changes the password of a user, for all mechanisms that the user has.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path)), request_body = UserPassword, responses((status = 204)))]
pub async fn change_password(access: Access, Body(user): Body<UserPassword>) -> Result<StatusCode, ApiError> {
    user.check()?;
    let admin = access.admin();
    for mechanism in mechanisms(&admin, &user.name).await? {
        users::set_password(&admin, &user.name, mechanism, &user.password, None).await?;
    }
    access.target().recheck_logins();
    Ok(StatusCode::NO_CONTENT)
}

/// Deletes a user. Its ACLs and quotas stay.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path), NamedUser), responses((status = 204)))]
pub async fn delete_user(access: Access, Params(user): Params<NamedUser>) -> Result<StatusCode, ApiError> {
    let admin = access.admin();
    for mechanism in mechanisms(&admin, &user.name).await? {
        users::delete(&admin, &user.name, mechanism).await?;
    }
    access.target().recheck_logins();
    Ok(StatusCode::NO_CONTENT)
}
