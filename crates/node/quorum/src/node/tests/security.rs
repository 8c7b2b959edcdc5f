//! Tests the requests that any controller answers locally, and the errors that a node returns because it has no
//! authorizer, SASL or delegation tokens.

use actor::event::{ConnectionId, ListenerId};
use actor::message::RequestContext;
use actor::response_error::first_error;
use protocol::messages as m;
use protocol::{ApiKey, ErrorCode, Request, Response};

use super::Node;
use crate::rpc::envelope;

pub(super) const CONNECTION: ConnectionId = ConnectionId(7);
const BROKER: i8 = 4;

pub(super) fn started() -> Node {
    let mut node = Node::new();
    node.open(CONNECTION);
    node
}

pub(super) fn ask(node: &mut Node, api_version: i16, request: impl Into<Request>) -> Response {
    let request = request.into();
    let api_key = request.api_key();
    assert!(crate::subsystems::listener::served().any(|(served, _)| served == api_key), "{api_key:?}");
    node.call(CONNECTION, api_version, request)
}

fn creation() -> m::create_acls_request::AclCreation {
    m::create_acls_request::AclCreation {
        resource_type: 2,
        resource_name: "t".into(),
        resource_pattern_type: 3,
        principal: "User:a".into(),
        host: "*".into(),
        operation: 3,
        permission_type: 3,
    }
}

#[test]
fn security_requests_are_refused_like_on_a_plaintext_listener_of_kafka() {
    let mut node = started();
    let filters = vec![m::delete_acls_request::DeleteAclsFilter::default()];
    for (version, request, expected) in [
        (3, Request::DescribeAcls(Default::default()), ErrorCode::SecurityDisabled),
        (
            3,
            Request::CreateAcls(m::CreateAclsRequest { creations: vec![creation()] }),
            ErrorCode::SecurityDisabled,
        ),
        (3, Request::DeleteAcls(m::DeleteAclsRequest { filters }), ErrorCode::SecurityDisabled),
        (1, Request::SaslHandshake(Default::default()), ErrorCode::IllegalSaslState),
        (2, Request::SaslAuthenticate(Default::default()), ErrorCode::IllegalSaslState),
        (3, Request::CreateDelegationToken(Default::default()), ErrorCode::DelegationTokenRequestNotAllowed),
        (2, Request::RenewDelegationToken(Default::default()), ErrorCode::DelegationTokenRequestNotAllowed),
        (2, Request::ExpireDelegationToken(Default::default()), ErrorCode::DelegationTokenRequestNotAllowed),
        (
            3,
            Request::DescribeDelegationToken(Default::default()),
            ErrorCode::DelegationTokenRequestNotAllowed,
        ),
    ] {
        let response = ask(&mut node, version, request);
        assert_eq!(first_error(&response), expected, "{response:?}");
    }
    assert!(node.images.last().unwrap().0.acls.is_empty());
}

#[test]
fn a_forwarded_token_request_tells_whether_its_client_has_used_a_token() {
    check_forwarded_renewal(false, ErrorCode::DelegationTokenAuthDisabled);
    check_forwarded_renewal(true, ErrorCode::DelegationTokenRequestNotAllowed);
}

fn check_forwarded_renewal(is_token_authenticated: bool, expected: ErrorCode) {
    let mut node = started();
    let context = RequestContext {
        connection: CONNECTION,
        listener: ListenerId(0),
        peer: "127.0.0.1:5".parse().unwrap(),
        client_id: None,
        principal: "User:a".into(),
        api_version: 2,
        acts_as_node: false,
        is_token_authenticated,
    };
    let inner = Request::RenewDelegationToken(Default::default());
    let Response::Envelope(answer) = ask(&mut node, 0, envelope::wrap(&inner, &context).unwrap()) else {
        panic!()
    };
    let answer = envelope::unwrap_answer(answer, ApiKey::RenewDelegationToken, 2).unwrap();
    assert_eq!(first_error(&answer), expected);
}

/// One user's described SCRAM credentials: the user name, the error code, and each mechanism with its iteration count.
type Described = (String, ErrorCode, Vec<(i8, i32)>);

fn described(node: &mut Node, users: &[&str]) -> Vec<Described> {
    let name = |user: &&str| m::describe_user_scram_credentials_request::UserName { name: (*user).into() };
    let users = Some(users.iter().map(name).collect());
    let request = m::DescribeUserScramCredentialsRequest { users };
    let Response::DescribeUserScramCredentials(answer) = ask(node, 0, request) else { panic!() };
    let one = |one: m::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult| {
        let kept = one.credential_infos.iter().map(|info| (info.mechanism, info.iterations)).collect();
        (one.user.to_string(), ErrorCode::from(one.error_code), kept)
    };
    answer.results.into_iter().map(one).collect()
}

#[test]
fn scram_credentials_are_stored_described_and_deleted() {
    use m::alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion};
    let mut node = started();
    let upsertion = |user: &str, iterations| ScramCredentialUpsertion {
        name: user.into(),
        mechanism: 1,
        iterations,
        salt: bytes::Bytes::from_static(b"salt"),
        salted_password: bytes::Bytes::from_static(&[1; 32]),
    };
    let request = m::AlterUserScramCredentialsRequest {
        upsertions: vec![upsertion("alice", 4096), upsertion("bob", 1)],
        ..Default::default()
    };
    let Response::AlterUserScramCredentials(answer) = ask(&mut node, 0, request) else { panic!() };
    let errors: Vec<_> = answer.results.iter().map(|one| ErrorCode::from(one.error_code)).collect();
    assert_eq!(errors, [ErrorCode::None, ErrorCode::UnacceptableCredential]);
    let alice = ("alice".to_owned(), ErrorCode::None, vec![(1, 4096)]);
    assert_eq!(described(&mut node, &[]), std::slice::from_ref(&alice));
    assert_eq!(
        described(&mut node, &["bob", "alice", "carol", "carol"]),
        [
            alice,
            ("bob".to_owned(), ErrorCode::ResourceNotFound, vec![]),
            ("carol".to_owned(), ErrorCode::DuplicateResource, vec![]),
        ]
    );
    let kept = node.images.last().unwrap().0.scram.values().next().cloned().unwrap();
    assert_eq!((kept.stored_key.len(), kept.server_key.len()), (32, 32));
    let deletions = vec![ScramCredentialDeletion { name: "alice".into(), mechanism: 1 }];
    let request = m::AlterUserScramCredentialsRequest { deletions, ..Default::default() };
    assert_eq!(first_error(&ask(&mut node, 0, request)), ErrorCode::None);
    assert!(described(&mut node, &[]).is_empty());
}

/// Looks up the value and source of one broker config through DescribeConfigs.
fn config(node: &mut Node, broker: &str, name: &str) -> Result<(Option<String>, i8), ErrorCode> {
    let resource = m::describe_configs_request::DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: broker.into(),
        configuration_keys: Some(vec![name.into()]),
    };
    let request = m::DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let Response::DescribeConfigs(answer) = ask(node, 4, request) else { panic!() };
    let result = &answer.results[0];
    match ErrorCode::from(result.error_code) {
        ErrorCode::None => {
            let found = result.configs.first().expect("the config");
            Ok((found.value.as_ref().map(|value| value.to_string()), found.config_source))
        }
        error => Err(error),
    }
}

#[test]
fn described_configs_come_from_the_node_and_from_the_metadata_log() {
    const DYNAMIC_BROKER: i8 = 2;
    const DYNAMIC_DEFAULT: i8 = 3;
    const STATIC: i8 = 4;
    let mut node = started();
    assert_eq!(config(&mut node, "1", "log.dirs"), Ok((Some("/data".to_owned()), STATIC)));
    assert_eq!(config(&mut node, "2", "log.dirs"), Err(ErrorCode::InvalidRequest));
    let change = |name: &str, value: &str| m::incremental_alter_configs_request::AlterableConfig {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    for (broker, name, value) in
        [("", "max.connections", "1000"), ("1", "max.connections", "2000"), ("", "num.io.threads", "9")]
    {
        let resource = m::incremental_alter_configs_request::AlterConfigsResource {
            resource_type: BROKER,
            resource_name: broker.into(),
            configs: vec![change(name, value)],
        };
        let request = m::IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        assert_eq!(first_error(&ask(&mut node, 1, request)), ErrorCode::None, "{broker} {name}");
    }
    for (broker, name, value, source) in [
        ("", "max.connections", "1000", DYNAMIC_DEFAULT),
        ("1", "max.connections", "2000", DYNAMIC_BROKER),
        ("1", "num.io.threads", "9", DYNAMIC_DEFAULT),
    ] {
        assert_eq!(config(&mut node, broker, name), Ok((Some(value.to_owned()), source)), "{broker} {name}");
    }
}
