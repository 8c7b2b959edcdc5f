//! SCRAM users (KIP-554). A password is salted and hashed here, so the cluster never sees it.

use axum::http::StatusCode;
use client::{Admin, Error, ErrorCode, Str};
use gateway::{Access, ApiError, Body, Params};
use protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use protocol::messages::describe_user_scram_credentials_request::UserName;
use protocol::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};
use sasl::ScramHash;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::list::{Answer, List, ListQuery};

/// The mechanisms, with their numbers in the protocol.
pub const MECHANISMS: [(i8, ScramHash); 2] = [(1, ScramHash::Sha256), (2, ScramHash::Sha512)];
const ITERATIONS: i32 = 4096;
const SALT_BYTES: usize = 24;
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

/// All users, or the one with this name if it exists.
pub async fn users(admin: &Admin, name: Option<&str>) -> Result<Vec<ScramUser>, ApiError> {
    // An empty list means all users, as null does. Kafka 4.3 does not answer null if the caller lacks the right.
    let users = Some(name.map(|name| UserName { name: Str::from(name) }).into_iter().collect());
    let response = admin.call(&DescribeUserScramCredentialsRequest { users }).await?;
    Error::check(response.error_code, response.error_message.as_ref())?;
    let mut found = Vec::new();
    for mut result in response.results {
        if ErrorCode::from(result.error_code) == ErrorCode::ResourceNotFound {
            continue;
        }
        Error::check(result.error_code, result.error_message.as_ref())?;
        result.credential_infos.sort_by_key(|info| info.mechanism);
        let name = |number| {
            MECHANISMS.iter().find(|(of, _)| *of == number).map_or("UNKNOWN", |(_, hash)| hash.mechanism())
        };
        let infos = result.credential_infos.iter();
        let (mechanisms, iterations) =
            infos.map(|info| (name(info.mechanism).to_owned(), info.iterations)).unzip();
        found.push(ScramUser { name: result.user.to_string(), mechanisms, iterations });
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(found)
}

/// The mechanisms that a user has, each with its iterations.
async fn credentials(admin: &Admin, name: &str) -> Result<Vec<((i8, ScramHash), i32)>, ApiError> {
    let user = users(admin, Some(name)).await?.pop();
    let user = user.ok_or_else(|| ApiError::not_found(format!("The user {name} does not exist.")))?;
    let known = |name: &str| MECHANISMS.into_iter().find(|(_, hash)| hash.mechanism() == name);
    let pairs = user.mechanisms.iter().zip(user.iterations);
    Ok(pairs.filter_map(|(name, iterations)| Some((known(name)?, iterations))).collect())
}

/// A request may name a user only once, so each mechanism takes a request of its own.
async fn alter(admin: &Admin, request: AlterUserScramCredentialsRequest) -> Result<(), ApiError> {
    let results = admin.call(&request).await?.results;
    Ok(results.iter().try_for_each(|one| Error::check(one.error_code, one.error_message.as_ref()))?)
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

    async fn store(
        &self,
        admin: &Admin,
        (mechanism, hash): (i8, ScramHash),
        iterations: i32,
    ) -> Result<(), ApiError> {
        let failed = |error: &dyn std::error::Error| ApiError::new(500, error.to_string());
        let (password, mut salt) = (self.password.clone(), [0; SALT_BYTES]);
        platform::fill_random(&mut salt).map_err(|error| failed(&error))?;
        let hashing = move || hash.salted_password(password.as_bytes(), &salt, iterations.unsigned_abs());
        let salted_password =
            tokio::task::spawn_blocking(hashing).await.map_err(|error| failed(&error))?.into();
        let (name, salt) = (Str::from(&self.name), salt.to_vec().into());
        let upsertions =
            vec![ScramCredentialUpsertion { name, mechanism, iterations, salt, salted_password }];
        alter(admin, AlterUserScramCredentialsRequest { upsertions, deletions: Vec::new() }).await
    }
}

/// Lists the SCRAM users.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<ScramUser>)))]
pub async fn list_users(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<ScramUser>, ApiError> {
    query.answer("users", users(&access.admin(), None).await?)
}

/// Creates a user for SCRAM-SHA-256 and SCRAM-SHA-512.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path)), request_body = UserPassword, responses((status = 201)))]
pub async fn create_user(access: Access, Body(user): Body<UserPassword>) -> Result<StatusCode, ApiError> {
    user.check()?;
    let admin = access.admin();
    if !users(&admin, Some(&user.name)).await?.is_empty() {
        return Err(ApiError::new(
            409,
            format!("The user {} exists. Change its password instead.", user.name),
        ));
    }
    for mechanism in MECHANISMS {
        user.store(&admin, mechanism, ITERATIONS).await?;
    }
    Ok(StatusCode::CREATED)
}

/// Changes the password of a user, for all mechanisms that the user has.
#[utoipa::path(put, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path)), request_body = UserPassword, responses((status = 204)))]
pub async fn change_password(access: Access, Body(user): Body<UserPassword>) -> Result<StatusCode, ApiError> {
    user.check()?;
    let admin = access.admin();
    for (mechanism, iterations) in credentials(&admin, &user.name).await? {
        user.store(&admin, mechanism, iterations).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Deletes a user. Its ACLs and quotas stay.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/users",
    params(("cluster_id" = String, Path), NamedUser), responses((status = 204)))]
pub async fn delete_user(access: Access, Params(user): Params<NamedUser>) -> Result<StatusCode, ApiError> {
    let admin = access.admin();
    for ((mechanism, _), _) in credentials(&admin, &user.name).await? {
        let deletions = vec![ScramCredentialDeletion { name: Str::from(&user.name), mechanism }];
        alter(&admin, AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}
