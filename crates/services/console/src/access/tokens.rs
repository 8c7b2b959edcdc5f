//! Delegation tokens. A token's HMAC is its password: only the answer that creates the token has it.

use axum::Json;
use axum::http::StatusCode;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use client::{Admin, Error, ErrorCode, Str};
use gateway::{Access, ApiError, Body, Params};
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::describe_delegation_token_response::DescribedDelegationToken;
use protocol::messages::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::list::{Answer, List, ListQuery};

/// As a period in a request: the cluster's default, or for an expiry, now.
const NO_PERIOD: i64 = -1;

/// Times are milliseconds since 1970.
#[derive(Debug, Serialize, ToSchema)]
pub struct DelegationToken {
    pub id: String,
    owner: String,
    requester: String,
    renewers: Vec<String>,
    issued_at: i64,
    expires_at: i64,
    /// Renewals cannot move the expiry past this time.
    renewable_until: i64,
    #[serde(skip)]
    hmac: Bytes,
}
crate::columns!(DelegationToken: id, owner, requester, renewers, issued_at, expires_at, renewable_until);

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// Such as `User:ann`. The caller unless given.
    owner: Option<String>,
    #[serde(default)]
    renewers: Vec<String>,
    /// The cluster's limit unless given.
    #[schema(value_type = Option<u64>)]
    lifetime_ms: Option<std::num::NonZeroU64>,
}

/// The user name and the password for SCRAM authentication with `tokenauth=true`.
#[derive(Serialize, ToSchema)]
pub struct CreatedToken {
    id: String,
    hmac: String,
    expires_at: i64,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct NamedToken {
    id: String,
}

fn row(token: DescribedDelegationToken) -> DelegationToken {
    DelegationToken {
        id: token.token_id.to_string(),
        owner: format!("{}:{}", token.principal_type, token.principal_name),
        requester: format!(
            "{}:{}",
            token.token_requester_principal_type, token.token_requester_principal_name
        ),
        renewers: token
            .renewers
            .iter()
            .map(|one| format!("{}:{}", one.principal_type, one.principal_name))
            .collect(),
        issued_at: token.issue_timestamp,
        expires_at: token.expiry_timestamp,
        renewable_until: token.max_timestamp,
        hmac: token.hmac,
    }
}

/// The tokens that the caller may see, newest first.
pub async fn tokens(admin: &Admin) -> Result<Vec<DelegationToken>, Error> {
    let response = admin.call(&DescribeDelegationTokenRequest { owners: None }).await?;
    Error::check(response.error_code, None)?;
    let mut rows: Vec<_> = response.tokens.into_iter().map(row).collect();
    rows.sort_by(|a, b| (b.issued_at, &a.id).cmp(&(a.issued_at, &b.id)));
    Ok(rows)
}

/// Why tokens cannot be used at all, if the error says that.
pub fn unavailable(error: &Error) -> Option<&'static str> {
    match error.code()? {
        ErrorCode::DelegationTokenAuthDisabled => Some("no_secret"),
        ErrorCode::DelegationTokenRequestNotAllowed => Some("no_login"),
        _ => None,
    }
}

async fn hmac(admin: &Admin, id: &str) -> Result<Bytes, ApiError> {
    let token = tokens(admin).await?.into_iter().find(|token| token.id == id);
    token.map(|token| token.hmac).ok_or_else(|| ApiError::not_found(format!("You have no token {id}.")))
}

fn principal(text: &str) -> Result<(Str, Str), ApiError> {
    match text.trim().split_once(':') {
        Some((kind, name)) if !name.is_empty() => Ok((Str::from(kind), Str::from(name))),
        _ => Err(ApiError::bad_request(format!("{text:?} is not a principal: write it like User:ann."))),
    }
}

/// Lists the tokens that the caller may see.
///
/// `unavailable` is `no_secret` if the cluster has no secret for tokens, and `no_login` if the caller's authentication method
/// may not manage them.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/tokens",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<DelegationToken>)))]
pub async fn list_tokens(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<DelegationToken>, ApiError> {
    match tokens(&access.admin()).await {
        Ok(rows) => query.answer("tokens", rows),
        Err(error) => {
            Ok(query.answer("tokens", Vec::new())?.with("unavailable", unavailable(&error).ok_or(error)?))
        }
    }
}

/// Creates a token.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/tokens",
    params(("cluster_id" = String, Path)), request_body = NewToken, responses((status = 201, body = CreatedToken)))]
pub async fn create_token(
    access: Access,
    Body(new): Body<NewToken>,
) -> Result<(StatusCode, Json<CreatedToken>), ApiError> {
    let (owner_principal_type, owner_principal_name) =
        new.owner.as_deref().map(principal).transpose()?.unzip();
    let renewer = |text: &String| {
        principal(text)
            .map(|(principal_type, principal_name)| CreatableRenewers { principal_type, principal_name })
    };
    let request = CreateDelegationTokenRequest {
        owner_principal_type,
        owner_principal_name,
        renewers: new.renewers.iter().map(renewer).collect::<Result<_, _>>()?,
        max_lifetime_ms: new.lifetime_ms.and_then(|ms| ms.get().try_into().ok()).unwrap_or(NO_PERIOD),
    };
    let created = access.admin().call(&request).await?;
    Error::check(created.error_code, None)?;
    let (id, hmac) = (created.token_id.to_string(), BASE64_STANDARD.encode(&created.hmac));
    Ok((StatusCode::CREATED, Json(CreatedToken { id, hmac, expires_at: created.expiry_timestamp_ms })))
}

/// Renews a token for the cluster's usual period.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/tokens/renew",
    params(("cluster_id" = String, Path), NamedToken), responses((status = 204)))]
pub async fn renew_token(access: Access, Params(token): Params<NamedToken>) -> Result<StatusCode, ApiError> {
    let admin = access.admin();
    let request =
        RenewDelegationTokenRequest { hmac: hmac(&admin, &token.id).await?, renew_period_ms: NO_PERIOD };
    Error::check(admin.call(&request).await?.error_code, None)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Lets a token expire now.
#[utoipa::path(delete, path = "/api/clusters/{cluster_id}/tokens",
    params(("cluster_id" = String, Path), NamedToken), responses((status = 204)))]
pub async fn expire_token(access: Access, Params(token): Params<NamedToken>) -> Result<StatusCode, ApiError> {
    let admin = access.admin();
    let hmac = hmac(&admin, &token.id).await?;
    Error::check(
        admin
            .call(&ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: NO_PERIOD })
            .await?
            .error_code,
        None,
    )?;
    Ok(StatusCode::NO_CONTENT)
}
