//! The requests about delegation tokens (KIP-48), as far as brokers and controllers handle them alike: who may make
//! them, their error responses, and DescribeDelegationToken.

use std::collections::BTreeSet;

use metadata::image::MetadataImage;
use protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use protocol::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
    DescribeDelegationTokenResponse, ExpireDelegationTokenResponse, RenewDelegationTokenResponse,
};
use protocol::records::metadata::DelegationTokenRecord;
use protocol::{ErrorCode, Request, Response, Str};

use crate::authentication::{ANONYMOUS, TokenKey};
use crate::authorizer::{Access, Operation, Resource};
use crate::connection::ClientConnection;

/// The value of the times in a response without a token.
const NO_TIME: i64 = -1;

/// Whether the client has proved who it is, with a login or a certificate. A token is no such proof, because it could
/// then prolong itself.
pub fn may_use_tokens(connection: &ClientConnection) -> bool {
    !connection.is_token_authenticated && (connection.login.is_some() || *connection.principal != *ANONYMOUS)
}

/// Answers a request that the active controller need not see: a description, or a request that the client may not make.
pub fn answer(
    request: &Request,
    access: &Access<'_>,
    may_use_tokens: bool,
    image: &MetadataImage,
    key: Option<&TokenKey>,
) -> Option<Response> {
    let requester = access.client.principal;
    let refuse = |error| refusal(request, requester, error);
    if !may_use_tokens {
        return refuse(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    match (request, key) {
        (Request::CreateDelegationToken(create), _) if owner(create, requester) != requester => {
            let owner = owner(create, requester);
            access.check(Operation::CreateTokens, Resource::User(&owner)).err().and_then(refuse)
        }
        (Request::DescribeDelegationToken(request), Some(key)) => Some(describe(request, access, image, key)),
        (Request::DescribeDelegationToken(_), None) => refuse(ErrorCode::DelegationTokenAuthDisabled),
        _ => None,
    }
}

/// The principal for which a new token stands: the one that the request names, or else the requester.
pub fn owner(request: &CreateDelegationTokenRequest, requester: &str) -> String {
    match request.owner_principal_name.as_deref() {
        None | Some("") => requester.to_owned(),
        Some(name) => format!("{}:{name}", request.owner_principal_type.as_deref().unwrap_or_default()),
    }
}

/// The response with this error. `None` if the request is not about tokens.
pub fn refusal(request: &Request, requester: &str, error: ErrorCode) -> Option<Response> {
    let (error_code, expiry_timestamp_ms) = (error.code(), NO_TIME);
    Some(match request {
        Request::CreateDelegationToken(request) => {
            let no_token = DelegationTokenRecord {
                owner: owner(request, requester).into(),
                requester: requester.into(),
                issue_timestamp: NO_TIME,
                expiration_timestamp: NO_TIME,
                max_timestamp: NO_TIME,
                ..Default::default()
            };
            Response::CreateDelegationToken(CreateDelegationTokenResponse {
                error_code,
                ..created(&no_token)
            })
        }
        Request::RenewDelegationToken(_) => {
            let response =
                RenewDelegationTokenResponse { error_code, expiry_timestamp_ms, throttle_time_ms: 0 };
            Response::RenewDelegationToken(response)
        }
        Request::ExpireDelegationToken(_) => {
            let response =
                ExpireDelegationTokenResponse { error_code, expiry_timestamp_ms, throttle_time_ms: 0 };
            Response::ExpireDelegationToken(response)
        }
        Request::DescribeDelegationToken(_) => {
            Response::DescribeDelegationToken(DescribeDelegationTokenResponse {
                error_code,
                ..Default::default()
            })
        }
        _ => return None,
    })
}

/// The response to CreateDelegationToken, without the HMAC.
pub fn created(token: &DelegationTokenRecord) -> CreateDelegationTokenResponse {
    let (principal_type, principal_name) = split(&token.owner);
    let (token_requester_principal_type, token_requester_principal_name) = split(&token.requester);
    CreateDelegationTokenResponse {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp_ms: token.issue_timestamp,
        expiry_timestamp_ms: token.expiration_timestamp,
        max_timestamp_ms: token.max_timestamp,
        token_id: token.token_id.clone(),
        ..Default::default()
    }
}

/// Lists the tokens that the client has a part in or may describe, of those that the named principals have a part in.
fn describe(
    request: &DescribeDelegationTokenRequest,
    access: &Access<'_>,
    image: &MetadataImage,
    key: &TokenKey,
) -> Response {
    let wanted: Option<BTreeSet<String>> = request.owners.as_ref().map(|owners| {
        owners.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name)).collect()
    });
    let is_listed = |token: &&DelegationTokenRecord| {
        let mut parties = [&token.owner, &token.requester].into_iter().chain(&token.renewers);
        wanted.as_ref().is_none_or(|wanted| parties.clone().any(|party| wanted.contains(&**party)))
            && (parties.any(|party| **party == *access.client.principal)
                || access.allows(Operation::Describe, Resource::DelegationToken(&token.token_id))
                || access.allows(Operation::DescribeTokens, Resource::User(&token.owner)))
    };
    let tokens =
        image.delegation_tokens.values().filter(is_listed).map(|token| described(token, key)).collect();
    Response::DescribeDelegationToken(DescribeDelegationTokenResponse { tokens, ..Default::default() })
}

fn described(token: &DelegationTokenRecord, key: &TokenKey) -> DescribedDelegationToken {
    let renewer =
        |(principal_type, principal_name)| DescribedDelegationTokenRenewer { principal_type, principal_name };
    let (principal_type, principal_name) = split(&token.owner);
    let (token_requester_principal_type, token_requester_principal_name) = split(&token.requester);
    DescribedDelegationToken {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp: token.issue_timestamp,
        expiry_timestamp: token.expiration_timestamp,
        max_timestamp: token.max_timestamp,
        token_id: token.token_id.clone(),
        hmac: key.hmac(&token.token_id),
        renewers: token.renewers.iter().map(|principal| renewer(split(principal))).collect(),
    }
}

/// The type and the name of a principal.
fn split(principal: &str) -> (Str, Str) {
    let (kind, name) = principal.split_once(':').unwrap_or(("User", principal));
    (kind.into(), name.into())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
    use protocol::records::metadata::{AccessControlEntryRecord, MetadataRecord};
    use types::Uuid;

    use super::*;
    use crate::authorizer::{Authorizer, Client, Refusals};
    use crate::response_error::first_error;

    /// The only ACLs: `auditor` describes the token `second`, and `admin` creates and describes the tokens of `ann`.
    fn ask(user: &str, request: impl Into<Request>) -> Option<Response> {
        let token = |id: &str, owner: &str, requester: &str, renewer: &str| {
            let [owner, requester, renewer] =
                [owner, requester, renewer].map(|name| format!("User:{name}").into());
            let renewers = vec![renewer];
            (
                id.into(),
                DelegationTokenRecord {
                    token_id: id.into(),
                    owner,
                    requester,
                    renewers,
                    ..Default::default()
                },
            )
        };
        let tokens = [token("first", "ann", "ann", "cron"), token("second", "bob", "robot", "cron")];
        let mut image = MetadataImage { delegation_tokens: Arc::new(tokens.into()), ..Default::default() };
        for (number, (user, operation, resource)) in (0..).zip([
            ("auditor", Operation::Describe, Resource::DelegationToken("second")),
            ("admin", Operation::CreateTokens, Resource::User("User:ann")),
            ("admin", Operation::DescribeTokens, Resource::User("User:ann")),
        ]) {
            let acl = AccessControlEntryRecord {
                id: Uuid::from_halves(1, number),
                resource_type: resource.type_code(),
                resource_name: resource.name().into(),
                pattern_type: 3,
                principal: format!("User:{user}").into(),
                host: "*".into(),
                operation: operation as i8,
                permission_type: 3,
            };
            image.apply(&MetadataRecord::AccessControlEntry(acl), number, &mut Default::default()).unwrap();
        }
        let class = [("authorizer.class.name".to_owned(), "StandardAuthorizer".to_owned())];
        let (request, authorizer) = (request.into(), Authorizer::from_properties(&class.into()));
        let access = Access {
            authorizer: authorizer.as_ref(),
            acls: &image.acls,
            client: Client { principal: &format!("User:{user}"), address: [127, 0, 0, 1].into() },
            api_key: request.api_key(),
            refusals: &Refusals::default(),
        };
        answer(&request, &access, true, &image, TokenKey::new("secret").as_ref())
    }

    #[test]
    fn a_client_sees_its_own_tokens_and_those_that_an_acl_shows_it() {
        for (user, owners, expected) in [
            ("ann", None, &["first"][..]),
            ("robot", None, &["second"]),
            ("cron", None, &["first", "second"]),
            ("auditor", None, &["second"]),
            ("admin", None, &["first"]),
            ("eve", None, &[]),
            ("eve", Some(&["ann"][..]), &[]),
            ("cron", Some(&["robot"]), &["second"]),
            ("cron", Some(&[]), &[]),
        ] {
            let owner = |name: &&str| DescribeDelegationTokenOwner {
                principal_type: "User".into(),
                principal_name: (*name).into(),
            };
            let request =
                DescribeDelegationTokenRequest { owners: owners.map(|all| all.iter().map(owner).collect()) };
            let Some(Response::DescribeDelegationToken(response)) = ask(user, request) else { panic!() };
            let ids: Vec<&str> = response.tokens.iter().map(|token| &*token.token_id).collect();
            assert_eq!(ids, expected, "{user} {owners:?}");
        }
    }

    #[test]
    fn a_token_for_another_owner_needs_an_acl() {
        for (user, owner, is_refused) in [
            ("eve", "", false),
            ("eve", "eve", false),
            ("eve", "ann", true),
            ("admin", "ann", false),
            ("admin", "bob", true),
        ] {
            let request = CreateDelegationTokenRequest {
                owner_principal_type: Some("User".into()),
                owner_principal_name: Some(owner.into()),
                ..Default::default()
            };
            let expected = is_refused.then_some(ErrorCode::DelegationTokenAuthorizationFailed);
            assert_eq!(ask(user, request).as_ref().map(first_error), expected, "{user} for {owner}");
        }
    }
}
