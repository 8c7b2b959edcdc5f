//! Invalid requests about nodes, features, the quorum, credentials and ACLs.

use bytes::Bytes;
use metadata::acl::{self, ALL, ALLOW, ANY, LITERAL, MATCH};
use metadata::features::{GROUP_VERSION, METADATA_VERSION};
use protocol::ErrorCode::{
    self, BrokerIdNotRegistered, DelegationTokenRequestNotAllowed, DuplicateResource, IllegalSaslState,
    InconsistentClusterId, InvalidPrincipalType, InvalidRegistration, InvalidRequest, InvalidUpdateVersion,
    MismatchedEndpointType, PolicyViolation, PrincipalDeserializationFailure, ResourceNotFound,
    SecurityDisabled, UnacceptableCredential, UnsupportedEndpointType, UnsupportedSaslMechanism,
    UnsupportedVersion,
};
use protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use protocol::messages::broker_registration_request::{Feature, Listener};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_delegation_token_request::CreatableRenewers;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::describe_user_scram_credentials_request::UserName;
use protocol::messages::update_features_request::FeatureUpdateKey;
use protocol::messages::*;
use protocol::{Request, RequestHeader, Writer};
use types::Uuid;

use super::row::{Call, Row, Target, call, changed, some};
use super::{ABSENT, UNKNOWN_ID, UNKNOWN_NODE};
use crate::model::Model;
use crate::node::CLUSTER;

const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;
const SHA_256: i8 = 1;
const PRINCIPAL: &str = "User:never-allowed";

pub fn rows(model: &Model) -> Vec<Row> {
    let mut rows = [brokers(), controllers(), credentials()].concat();
    rows.extend(if model.permissions.has_authorizer {
        [acls(), tokens()].concat()
    } else {
        without_security()
    });
    if model.records_directories {
        rows.extend(log_directories());
    }
    rows
}

pub fn probes(model: &Model) -> Vec<Row> {
    let mut probes = vec![("no credential was stored", ResourceNotFound, describe_users(1))];
    if model.permissions.has_authorizer {
        probes.push(("no ACL was stored", ErrorCode::None, describe_acls(ANY)));
    }
    probes
}

fn brokers() -> Vec<Row> {
    let software = ApiVersionsRequest { client_software_name: "a b".into(), ..Default::default() };
    vec![
        ("invalid software name", InvalidRequest, call(software)),
        ("controllers from a broker", MismatchedEndpointType, describe_cluster(2)),
        ("unknown endpoint type", UnsupportedEndpointType, describe_cluster(3)),
        ("unknown broker", BrokerIdNotRegistered, call(UnregisterBrokerRequest { broker_id: UNKNOWN_NODE })),
        ("unknown upgrade type", InvalidUpdateVersion, update(GROUP_VERSION, 1, 0)),
        ("negative level", InvalidUpdateVersion, update(GROUP_VERSION, -1, SAFE_DOWNGRADE)),
        ("unknown level", InvalidUpdateVersion, update(METADATA_VERSION, 999, UPGRADE)),
        ("unknown feature", InvalidUpdateVersion, update("no.such.version", 1, UPGRADE)),
        ("downgrade that loses records", InvalidUpdateVersion, update(METADATA_VERSION, 7, SAFE_DOWNGRADE)),
        ("unsafe downgrade", InvalidUpdateVersion, update(METADATA_VERSION, 7, UNSAFE_DOWNGRADE)),
    ]
}

fn controllers() -> Vec<Row> {
    let other_cluster = AddRaftVoterRequest { cluster_id: some(ABSENT), ..Default::default() };
    let forwardable = || CreateTopicsRequest::default().into();
    let rows = [
        ("brokers from a controller", MismatchedEndpointType, describe_cluster(1)),
        ("another cluster", InconsistentClusterId, register(|r| r.cluster_id = ABSENT.into())),
        ("migration from ZooKeeper", BrokerIdNotRegistered, register(|r| r.is_migrating_zk_broker = true)),
        ("no metadata.version", InvalidRegistration, register(|r| r.features.clear())),
        ("unknown security protocol", InvalidRegistration, register(add_unknown_listener)),
        ("unknown levels", UnsupportedVersion, register(|r| r.features[0].min_supported_version = 999)),
        ("another cluster", InconsistentClusterId, call(other_cluster)),
        ("no partition", InvalidRequest, call(VoteRequest::default())),
        ("no partition", InvalidRequest, call(BeginQuorumEpochRequest::default())),
        ("no partition", InvalidRequest, call(EndQuorumEpochRequest::default())),
        ("no partition", InvalidRequest, call(FetchRequest::default())),
        ("no partition", InvalidRequest, call(FetchSnapshotRequest::default())),
        ("no request", UnsupportedVersion, call(EnvelopeRequest::default())),
        ("request for brokers", InvalidRequest, envelope(ListGroupsRequest::default().into(), &[0; 4])),
        ("short address", InvalidRequest, envelope(forwardable(), &[0; 3])),
        ("no principal", PrincipalDeserializationFailure, envelope(forwardable(), &[0; 4])),
    ];
    rows.into_iter().map(|(what, error, call)| (what, error, call.to(Target::Controller))).collect()
}

fn log_directories() -> Vec<Row> {
    vec![
        ("no log directory", InvalidRegistration, register(|r| r.log_dirs.clear())),
        ("log directory twice", InvalidRegistration, register(|r| r.log_dirs.extend_from_within(..))),
        ("reserved directory id", InvalidRegistration, register(|r| r.log_dirs[0] = Uuid::from_halves(0, 1))),
    ]
}

fn credentials() -> Vec<Row> {
    let deletions = vec![ScramCredentialDeletion { name: ABSENT.into(), mechanism: SHA_256 }];
    let deletion = AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() };
    vec![
        ("empty user", UnacceptableCredential, store_credentials(&[""], SHA_256, 4096)),
        ("user twice", DuplicateResource, store_credentials(&[ABSENT; 2], SHA_256, 4096)),
        ("unknown mechanism", UnsupportedSaslMechanism, store_credentials(&[ABSENT], 9, 4096)),
        ("too few iterations", UnacceptableCredential, store_credentials(&[ABSENT], SHA_256, 4095)),
        ("too many iterations", UnacceptableCredential, store_credentials(&[ABSENT], SHA_256, 16_385)),
        ("unknown user", ResourceNotFound, call(deletion)),
        ("user twice", DuplicateResource, describe_users(2)),
        ("listener without SASL", IllegalSaslState, call(SaslHandshakeRequest::default())),
        ("listener without SASL", IllegalSaslState, call(SaslAuthenticateRequest::default())),
    ]
}

fn acls() -> Vec<Row> {
    vec![
        ("any resource type", InvalidRequest, create_acl(|a| a.resource_type = ANY)),
        ("pattern type of filters", InvalidRequest, create_acl(|a| a.resource_pattern_type = MATCH)),
        ("unknown operation", InvalidRequest, create_acl(|a| a.operation = 99)),
        ("misnamed cluster", InvalidRequest, create_acl(|a| a.resource_type = acl::CLUSTER)),
        ("empty name", InvalidRequest, create_acl(|a| a.resource_name = "".into())),
        ("principal without a type", InvalidRequest, create_acl(|a| a.principal = ABSENT.into())),
        ("empty host", InvalidRequest, create_acl(|a| a.host = "".into())),
        ("invalid network", InvalidRequest, create_acl(|a| a.host = "10.0.0.0/33".into())),
        ("unknown resource type", InvalidRequest, delete_acls(99)),
        ("unknown operation", InvalidRequest, describe_acls(99)),
    ]
}

/// Only the runs with an authorizer give a client the principal that tokens need.
fn tokens() -> Vec<Row> {
    vec![
        ("renewer is no user", InvalidPrincipalType, create_token("Group", ABSENT)),
        ("long name of a renewer", PolicyViolation, create_token("User", &"x".repeat(3000))),
    ]
}

fn without_security() -> Vec<Row> {
    vec![
        ("no authorizer", SecurityDisabled, create_acl(|_| {})),
        ("no authorizer", SecurityDisabled, delete_acls(ANY)),
        ("no authorizer", SecurityDisabled, describe_acls(ANY)),
        ("no login", DelegationTokenRequestNotAllowed, call(CreateDelegationTokenRequest::default())),
        ("no login", DelegationTokenRequestNotAllowed, call(RenewDelegationTokenRequest::default())),
    ]
}

/// The endpoint type 1 stands for brokers, and 2 for controllers.
fn describe_cluster(endpoint_type: i8) -> Call {
    call(DescribeClusterRequest { endpoint_type, ..Default::default() }).versions(1, 2)
}

fn update(feature: &str, max_version_level: i16, upgrade_type: i8) -> Call {
    let update =
        FeatureUpdateKey { feature: feature.into(), max_version_level, upgrade_type, ..Default::default() };
    call(UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() }).versions(1, 2)
}

fn register(change: fn(&mut BrokerRegistrationRequest)) -> Call {
    let levels =
        Feature { name: METADATA_VERSION.into(), min_supported_version: 1, max_supported_version: 999 };
    let request = BrokerRegistrationRequest {
        broker_id: UNKNOWN_NODE,
        cluster_id: CLUSTER.into(),
        features: vec![levels],
        log_dirs: vec![UNKNOWN_ID],
        ..Default::default()
    };
    call(changed(request, change)).to(Target::Controller)
}

fn add_unknown_listener(request: &mut BrokerRegistrationRequest) {
    request.listeners.push(Listener { security_protocol: 99, ..Default::default() });
}

/// An envelope without a principal.
fn envelope(request: Request, address: &'static [u8]) -> Call {
    let api_version = request.api_key().previous_stable_versions().max;
    let header =
        RequestHeader { api_key: request.api_key().code(), api_version, correlation_id: 0, client_id: None };
    let mut writer = Writer::new();
    header.encode(&mut writer).expect("a header");
    request.encode(api_version, &mut writer).expect("an empty request");
    let request_data = writer.into_bytes().expect("no files in a request");
    call(EnvelopeRequest {
        request_data,
        request_principal: None,
        client_host_address: Bytes::from_static(address),
    })
}

fn store_credentials(users: &[&str], mechanism: i8, iterations: i32) -> Call {
    let upsertion = |&name: &&str| ScramCredentialUpsertion {
        name: name.into(),
        mechanism,
        iterations,
        ..Default::default()
    };
    call(AlterUserScramCredentialsRequest {
        deletions: Vec::new(),
        upsertions: users.iter().map(upsertion).collect(),
    })
}

/// Names the same user `count` times.
fn describe_users(count: usize) -> Call {
    call(DescribeUserScramCredentialsRequest { users: Some(vec![UserName { name: ABSENT.into() }; count]) })
}

fn create_token(renewer_type: &str, renewer_name: &str) -> Call {
    let renewer =
        CreatableRenewers { principal_type: renewer_type.into(), principal_name: renewer_name.into() };
    call(CreateDelegationTokenRequest { renewers: vec![renewer], ..Default::default() })
}

fn create_acl(change: fn(&mut AclCreation)) -> Call {
    let valid = AclCreation {
        resource_type: acl::TOPIC,
        resource_name: ABSENT.into(),
        resource_pattern_type: LITERAL,
        principal: PRINCIPAL.into(),
        host: "*".into(),
        operation: ALL,
        permission_type: ALLOW,
    };
    call(CreateAclsRequest { creations: vec![changed(valid, change)] })
}

fn delete_acls(resource_type_filter: i8) -> Call {
    let filter = DeleteAclsFilter {
        resource_type_filter,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: some(PRINCIPAL),
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    call(DeleteAclsRequest { filters: vec![filter] })
}

fn describe_acls(operation: i8) -> Call {
    call(DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: some(PRINCIPAL),
        host_filter: None,
        operation,
        permission_type: ANY,
    })
}
