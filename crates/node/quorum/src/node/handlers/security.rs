//! Requests that any controller answers locally, whether it is active or not. They describe effective configs and
//! stored credentials. Other security requests get the errors that Kafka returns when it has no authorizer, or when no
//! login is due.

use actor::dynamic_configs::DynamicConfigs;
use actor::event::ActorId;
use actor::requests::describe_configs::{self, Known};
use actor::requests::{acls, alter_configs, broker_loggers, scram};
use actor::turn::Turn;
use metadata::controller::{ScramKeys, ScramMechanism};
use metadata::image::ConfigResource;
use protocol::messages as m;
use protocol::{ErrorCode, Request, Response, Str};
use sasl::ScramHash;

use crate::node::Quorum;
use crate::rpc::caller::Caller;

const NO_AUTHORIZER: &str = "No Authorizer is configured.";

impl Quorum {
    /// Answers a request that any controller can serve, whether or not it is the active one. Returns `None` for all
    /// other requests.
    pub(crate) fn answer_locally(&self, request: &Request, caller: &Caller) -> Option<Response> {
        let image = self.images.head();
        Some(match request {
            Request::DescribeConfigs(request) => {
                let dynamic = &DynamicConfigs::new(image, &self.node);
                let known = Known { image, dynamic, node: &self.node, loggers: &self.loggers };
                Response::DescribeConfigs(describe_configs::describe(known, request))
            }
            Request::DescribeCluster(request) => {
                Response::DescribeCluster(self.describe_cluster(request, caller))
            }
            Request::DescribeUserScramCredentials(request) => {
                Response::DescribeUserScramCredentials(scram::describe(image, request))
            }
            Request::DescribeAcls(request) => acls::describe(&self.node.settings, &image.acls, request),
            Request::CreateAcls(request) if self.refuses_acl_changes(caller) => refused_creations(request),
            Request::DeleteAcls(request) if self.refuses_acl_changes(caller) => refused_deletions(request),
            request => return refuse_sasl(request),
        })
    }

    /// Changes the levels of this node's loggers, which are not stored in the metadata. Returns `None` if the request
    /// is about any other resource.
    pub(crate) fn alter_loggers(&mut self, request: &mut Request, turn: &mut Turn<'_>) -> Option<Response> {
        let Request::IncrementalAlterConfigs(asked) = &*request else { return None };
        let mut types = asked.resources.iter().map(|resource| resource.resource_type);
        if asked.resources.is_empty() || !types.all(|one| one == ConfigResource::BROKER_LOGGER) {
            return None;
        }
        let own = (ActorId::Quorum, &*self.node);
        let answered = broker_loggers::alter_loggers(&mut self.loggers, request, own, turn.effects);
        let response = Response::IncrementalAlterConfigs(m::IncrementalAlterConfigsResponse::default());
        Some(alter_configs::add_local_answers(response, answered))
    }

    /// Whether this node rejects CreateAcls and DeleteAcls because it has no authorizer. If another node is the active
    /// controller, requests from this node's clients are forwarded instead, because that node may have one.
    fn refuses_acl_changes(&self, caller: &Caller) -> bool {
        let is_decided_elsewhere = caller.is_own() && self.active.is_none();
        !is_decided_elsewhere && self.node.settings.authorizer.is_none()
    }
}

fn refused_creations(request: &m::CreateAclsRequest) -> Response {
    let result = |_: &_| m::create_acls_response::AclCreationResult {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some(Str::from_static(NO_AUTHORIZER)),
    };
    let results = request.creations.iter().map(result).collect();
    Response::CreateAcls(m::CreateAclsResponse { results, ..Default::default() })
}

fn refused_deletions(request: &m::DeleteAclsRequest) -> Response {
    let result = |_: &_| m::delete_acls_response::DeleteAclsFilterResult {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some(Str::from_static(NO_AUTHORIZER)),
        ..Default::default()
    };
    let filter_results = request.filters.iter().map(result).collect();
    Response::DeleteAcls(m::DeleteAclsResponse { filter_results, ..Default::default() })
}

/// Rejects the SASL requests of a client that needs no login, or has a session that it cannot renew now.
fn refuse_sasl(request: &Request) -> Option<Response> {
    let not_now = ErrorCode::IllegalSaslState.code();
    Some(match request {
        Request::SaslHandshake(_) => {
            Response::SaslHandshake(m::SaslHandshakeResponse { error_code: not_now, ..Default::default() })
        }
        Request::SaslAuthenticate(_) => Response::SaslAuthenticate(m::SaslAuthenticateResponse {
            error_code: not_now,
            error_message: Some(Str::from_static(
                "SaslAuthenticate request received after successful authentication",
            )),
            ..Default::default()
        }),
        _ => return None,
    })
}

/// Derives the SCRAM StoredKey and ServerKey from a salted password (RFC 5802).
pub(crate) fn scram_keys(mechanism: ScramMechanism, salted_password: &[u8]) -> ScramKeys {
    let hash = match mechanism {
        ScramMechanism::Sha256 => ScramHash::Sha256,
        ScramMechanism::Sha512 => ScramHash::Sha512,
    };
    ScramKeys {
        stored_key: hash.stored_key(salted_password).into(),
        server_key: hash.server_key(salted_password).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(text: &str) -> Vec<u8> {
        (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
    }

    /// The password is `pencil`, with the salt and the 4,096 iterations of RFC 7677. Python's hashlib
    /// computed the keys.
    #[test]
    fn scram_keys_match_those_of_rfc_7677() {
        for (mechanism, salted, stored, server) in [
            (
                ScramMechanism::Sha256,
                "c4a49510323ab4f952cac1fa99441939e78ea74d6be81ddf7096e87513dc615d",
                "586e5df283e6dceb5c3e791d8b8528ec191e664045ce971792e2e6b5bb13e2a6",
                "c1f3cbc1c13a9d35a14c0990eed97629ea225863e566a4314ab99f3f00e5d9d5",
            ),
            (
                ScramMechanism::Sha512,
                "f16efe1be67f1d09502ebd5ed9262fddffba5a377ab4f0b687e5ed5ba0f50686\
                 b8a4ae166476da8ab3b951d2fa9238b63998f45461bc33a464814949cec9631d",
                "e8002e6f7d3ae446119b216933644dc2a2be7869eb918b8459b5e7d7d2ec1260\
                 6aceef106825cd735170a675fd3611f684affad1dce3f43a0ee43bd590e1dbbe",
                "8d91db6230b5687874fe129bc7206e1858c3ae08e02934f57ac03b6b05a229c4\
                 59d28ff46f5c9611e6c179256490215ec1ff759cb0df285db89af0f99e613aac",
            ),
        ] {
            let keys = scram_keys(mechanism, &hex(salted));
            assert_eq!(keys.stored_key, hex(stored), "{mechanism:?}");
            assert_eq!(keys.server_key, hex(server), "{mechanism:?}");
        }
    }
}
