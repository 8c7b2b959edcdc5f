//! Tests a controller with an authorizer: the errors that clients receive, the ACL APIs, and the audit entries.

use std::sync::Arc;

use actor::audit::AuditKind;
use actor::authorizer::Operation;
use actor::event::{ConnectionId, Event};
use actor::message::RequestContext;
use actor::response_error::first_error;
use metadata::acl::{self, ALL, ALLOW, ANY, DENY, LITERAL, MATCH, PREFIXED};
use metadata::configs::authorizer::{CLASS_NAME, STANDARD_AUTHORIZER, SUPER_USERS};
use platform::memory::MemoryFileSystem;
use protocol::messages as m;
use protocol::messages::create_acls_request::AclCreation;
use protocol::{ApiKey, ErrorCode, Request, Response};

use super::security::{CONNECTION, ask};
use super::{DYNAMIC, Node, format_with, formatted};
use crate::rpc::envelope;

const BROKER: &str = "User:broker";
const CLIENT: &str = "User:a";
const CLUSTER: (i8, &str) = (acl::CLUSTER, acl::CLUSTER_NAME);
pub(crate) const TOPIC: (i8, &str) = (acl::TOPIC, "t");

/// Starts a node, with a connection of the super user `BROKER` to its controller.
fn start_on(file_system: &Arc<MemoryFileSystem>, quorum: (&str, &str)) -> Node {
    let properties = [quorum, (CLASS_NAME, STANDARD_AUTHORIZER), (SUPER_USERS, BROKER)];
    let mut node = Node::start_in(file_system, 1, 1, &properties, usize::MAX);
    node.open(CONNECTION);
    log_in(&mut node, BROKER);
    node
}

fn started() -> Node {
    start_on(&formatted(), DYNAMIC)
}

fn log_in(node: &mut Node, principal: &str) {
    node.step(Event::ClientCertificate { connection: CONNECTION, principal: principal.into() });
}

pub(crate) fn entry(operation: Operation, (resource_type, name): (i8, &str)) -> AclCreation {
    AclCreation {
        resource_type,
        resource_name: name.into(),
        resource_pattern_type: LITERAL,
        principal: CLIENT.into(),
        host: "10.0.0.0/8".into(),
        operation: operation as i8,
        permission_type: ALLOW,
    }
}

fn create_acls(node: &mut Node, creations: &[AclCreation]) -> ErrorCode {
    first_error(&ask(node, 3, m::CreateAclsRequest { creations: creations.to_vec() }))
}

fn allow(node: &mut Node, operation: Operation, resource: (i8, &str)) {
    assert_eq!(create_acls(node, &[entry(operation, resource)]), ErrorCode::None);
}

fn context(api_version: i16) -> RequestContext {
    RequestContext {
        connection: ConnectionId(1),
        peer: "10.1.2.3:5".parse().unwrap(),
        principal: CLIENT.into(),
        acts_as_node: false,
        is_token_authenticated: false,
        ..RequestContext::for_own_request(api_version)
    }
}

/// Sends the request inside an Envelope request, as a forwarding broker would.
fn forward_as(node: &mut Node, request: &Request, context: &RequestContext) -> Response {
    let Response::Envelope(answer) = ask(node, 0, envelope::wrap(request, context).unwrap()) else {
        panic!()
    };
    assert_eq!(answer.error_code, 0);
    envelope::unwrap_answer(answer, request.api_key(), context.api_version).unwrap()
}

fn forward(node: &mut Node, request: &Request) -> Response {
    forward_as(node, request, &context(request.api_key().previous_stable_versions().max))
}

fn creation(names: &[&str]) -> Request {
    let topic = |name: &&str| m::create_topics_request::CreatableTopic {
        name: (*name).into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    m::CreateTopicsRequest {
        topics: names.iter().map(topic).collect(),
        timeout_ms: 1000,
        ..Default::default()
    }
    .into()
}

fn alteration(resource_type: i8, name: &str, config: &str, value: &str) -> Request {
    let configs = vec![m::incremental_alter_configs_request::AlterableConfig {
        name: config.into(),
        config_operation: 0,
        value: Some(value.into()),
    }];
    let resource_name = name.into();
    let resource =
        m::incremental_alter_configs_request::AlterConfigsResource { resource_type, resource_name, configs };
    m::IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }.into()
}

fn deletion(topics: &[(Option<&str>, types::Uuid)]) -> Request {
    let topic = |(name, topic_id): &(Option<&str>, _)| m::delete_topics_request::DeleteTopicState {
        name: name.map(Into::into),
        topic_id: *topic_id,
    };
    m::DeleteTopicsRequest {
        topics: topics.iter().map(topic).collect(),
        timeout_ms: 1000,
        ..Default::default()
    }
    .into()
}

#[test]
fn forwarded_requests_are_authorized_for_the_client_and_its_address() {
    use ErrorCode::{ClusterAuthorizationFailed as OnCluster, TopicAuthorizationFailed as OnTopic};
    let topic =
        m::create_partitions_request::CreatePartitionsTopic { name: "t".into(), count: 3, assignments: None };
    let partitions =
        m::CreatePartitionsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false };
    let of_group = alteration(32, "g", "consumer.session.timeout.ms", "50000");
    let acls = m::CreateAclsRequest { creations: vec![entry(Operation::Read, TOPIC)] };
    for (request, operation, resource, refusal) in [
        (creation(&["u"]), Operation::Create, (acl::TOPIC, "u"), OnTopic),
        (creation(&["u"]), Operation::Create, CLUSTER, OnTopic),
        (partitions.into(), Operation::Alter, TOPIC, OnTopic),
        (alteration(2, "t", "retention.ms", "1"), Operation::AlterConfigs, TOPIC, OnTopic),
        (of_group, Operation::AlterConfigs, (acl::GROUP, "g"), ErrorCode::GroupAuthorizationFailed),
        (alteration(4, "", "log.retention.ms", "1"), Operation::AlterConfigs, CLUSTER, OnCluster),
        (deletion(&[(Some("t"), types::Uuid::ZERO)]), Operation::Delete, TOPIC, OnTopic),
        (Request::ElectLeaders(Default::default()), Operation::Alter, CLUSTER, OnCluster),
        (acls.into(), Operation::Alter, CLUSTER, OnCluster),
        (Request::ListPartitionReassignments(Default::default()), Operation::Describe, CLUSTER, OnCluster),
    ] {
        let node = &mut started();
        assert_eq!(first_error(&ask(node, 7, creation(&["t"]))), ErrorCode::None);
        assert_eq!(first_error(&forward(node, &request)), refusal, "{request:?}");
        allow(node, operation, resource);
        let version = request.api_key().previous_stable_versions().max;
        let elsewhere = RequestContext { peer: "11.1.2.3:5".parse().unwrap(), ..context(version) };
        assert_eq!(first_error(&forward_as(node, &request, &elsewhere)), refusal, "{request:?}");
        assert_eq!(first_error(&forward(node, &request)), ErrorCode::None, "{request:?}");
    }
}

#[test]
fn dead_letters_need_write_and_their_copies_need_alter_on_the_cluster() {
    use ErrorCode::{
        ClusterAuthorizationFailed as OnCluster, None as Allowed, TopicAuthorizationFailed as OnTopic,
    };
    use metadata::configs::group::{DEAD_LETTER_COPIES as COPIES, DEAD_LETTER_TOPIC as NAME};
    let node = &mut started();
    let set =
        |node: &mut Node, config, value| first_error(&forward(node, &alteration(32, "g", config, value)));
    let replace = |node: &mut Node, name: &str, value: &str| {
        use m::alter_configs_request::{AlterConfigsResource, AlterableConfig};
        let configs = vec![AlterableConfig { name: name.into(), value: Some(value.into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 32, resource_name: "g".into(), configs }];
        first_error(&forward(node, &m::AlterConfigsRequest { resources, validate_only: false }.into()))
    };
    allow(node, Operation::AlterConfigs, (acl::GROUP, "g"));
    assert_eq!([set(node, NAME, "dlq.a"), replace(node, NAME, "dlq.a")], [OnTopic; 2]);
    allow(node, Operation::Write, (acl::TOPIC, "dlq.a"));
    assert_eq!([set(node, NAME, " dlq.a "), replace(node, NAME, "dlq.a")], [Allowed; 2]);
    assert_eq!([set(node, COPIES, " TRUE"), replace(node, COPIES, "true")], [OnCluster; 2]);

    // The copies that a super user has switched on cannot be sent elsewhere, but they can be stopped.
    assert_eq!(first_error(&ask(node, 1, alteration(32, "g", COPIES, "true"))), Allowed);
    assert_eq!(set(node, NAME, "dlq.a"), OnCluster);
    assert_eq!(
        [set(node, "share.delivery.count.limit", "3"), set(node, NAME, ""), set(node, COPIES, "false")],
        [Allowed; 3]
    );
    allow(node, Operation::Alter, CLUSTER);
    assert_eq!(
        [set(node, COPIES, "true"), set(node, NAME, "dlq.a"), set(node, NAME, "dlq.b")],
        [Allowed, Allowed, OnTopic]
    );
}

#[test]
fn a_controller_is_unregistered_at_the_levels_of_kafka_4_4() {
    let node = &mut started();
    let unregistration = |controller_id| Request::from(m::UnregisterControllerRequest { controller_id });
    let unregister = |node: &mut Node, id| first_error(&forward_as(node, &unregistration(id), &context(0)));
    let is_listed = |node: &mut Node| {
        let Response::ApiVersions(listed) = ask(node, 0, m::ApiVersionsRequest::default()) else { panic!() };
        listed.api_keys.iter().any(|api| api.api_key == ApiKey::UnregisterController.code())
    };
    assert_eq!(unregister(node, 2), ErrorCode::ClusterAuthorizationFailed);
    allow(node, Operation::Alter, CLUSTER);
    assert_eq!((unregister(node, 2), is_listed(node)), (ErrorCode::UnsupportedVersion, false));
    let update = m::update_features_request::FeatureUpdateKey {
        feature: "metadata.version".into(),
        max_version_level: 33,
        ..Default::default()
    };
    let upgrade = m::UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    assert_eq!((first_error(&ask(node, 2, upgrade)), is_listed(node)), (ErrorCode::None, true));
    let registration = m::ControllerRegistrationRequest { controller_id: 2, ..Default::default() };
    assert_eq!(first_error(&ask(node, 0, registration)), ErrorCode::None);
    assert_eq!(
        [1, 2, 2].map(|id| unregister(node, id)),
        [ErrorCode::InvalidRequest, ErrorCode::None, ErrorCode::ControllerIdNotRegistered]
    );
}

#[test]
fn only_the_refused_topics_are_not_created() {
    let node = &mut started();
    ["t", "v"].into_iter().for_each(|name| allow(node, Operation::Create, (acl::TOPIC, name)));
    let Response::CreateTopics(response) = forward(node, &creation(&["t", "u", "v"])) else { panic!() };
    let results: Vec<_> =
        response.topics.iter().map(|topic| (&*topic.name, ErrorCode::from(topic.error_code))).collect();
    assert_eq!(
        results,
        [("t", ErrorCode::None), ("v", ErrorCode::None), ("u", ErrorCode::TopicAuthorizationFailed)]
    );
    let image = &node.images.last().unwrap().0;
    assert!(image.topics.by_name("t").is_some() && image.topics.by_name("u").is_none());
}

#[test]
fn a_deletion_does_not_reveal_that_a_name_and_an_id_belong_together() {
    let node = &mut started();
    ask(node, 7, creation(&["t"]));
    let id = node.images.last().unwrap().0.topics.id("t").unwrap();
    let request = deletion(&[(Some("t"), types::Uuid::ZERO), (None, id), (Some("none"), types::Uuid::ZERO)]);
    let Response::DeleteTopics(response) = forward(node, &request) else { panic!() };
    let results: Vec<_> =
        response.responses.iter().map(|one| (one.name.as_deref(), one.error_code)).collect();
    assert_eq!(results, [(Some("t"), 29), (None, 29), (Some("none"), 29)]);
}

#[test]
fn the_clients_of_this_node_are_authorized_but_the_node_is_not() {
    let node = &mut started();
    node.ask_for_client(context(7), creation(&["t"]));
    node.ask_for_client(RequestContext { acts_as_node: true, ..context(7) }, creation(&["own"]));
    allow(node, Operation::Create, TOPIC);
    node.ask_for_client(context(7), creation(&["t"]));
    let errors: Vec<_> = node.replies.iter().map(first_error).collect();
    assert_eq!(errors, [ErrorCode::TopicAuthorizationFailed, ErrorCode::None, ErrorCode::None]);
}

#[test]
fn the_requests_of_nodes_need_cluster_action() {
    let node = &mut started();
    let everything = AclCreation { operation: ALL, host: "*".into(), ..entry(Operation::Alter, CLUSTER) };
    let denial =
        AclCreation { permission_type: DENY, host: "*".into(), ..entry(Operation::ClusterAction, CLUSTER) };
    create_acls(node, &[everything, denial]);
    log_in(node, CLIENT);
    for request in [
        Request::Envelope(Default::default()),
        Request::Fetch(Default::default()),
        Request::FetchSnapshot(Default::default()),
        Request::Vote(Default::default()),
        Request::BeginQuorumEpoch(Default::default()),
        Request::EndQuorumEpoch(Default::default()),
        Request::UpdateRaftVoter(Default::default()),
        Request::AlterPartition(Default::default()),
        Request::BrokerRegistration(Default::default()),
        Request::BrokerHeartbeat(Default::default()),
        Request::ControllerRegistration(Default::default()),
        Request::AllocateProducerIds(Default::default()),
        Request::AssignReplicasToDirs(Default::default()),
        alteration(8, "1", "kafka", "DEBUG"),
    ] {
        let api_key: ApiKey = request.api_key();
        let response = ask(node, api_key.previous_stable_versions().max, request);
        assert_eq!(first_error(&response), ErrorCode::ClusterAuthorizationFailed, "{api_key}");
    }
}

#[test]
fn a_controller_without_a_leader_serves_only_super_users() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    format_with(&*file_system, false);
    let node = &mut start_on(&file_system, ("controller.quorum.voters", "1@a:9093,2@b:9093,3@c:9093"));
    let mut errors = |principal| {
        log_in(node, principal);
        [(3, Request::DescribeAcls(everything())), (2, Request::Vote(Default::default()))]
            .map(|(version, request)| first_error(&ask(node, version, request)))
    };
    assert_eq!(errors(CLIENT), [ErrorCode::NotController, ErrorCode::UnknownServerError]);
    assert_eq!(errors(BROKER), [ErrorCode::None, ErrorCode::InvalidRequest]);
}

#[test]
fn a_request_that_is_too_large_for_its_envelope_is_not_forwarded() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    format_with(&*file_system, false);
    let voters = ("controller.quorum.voters", "1@a:9093,2@b:9093,3@c:9093");
    let mut node =
        Node::start_in(&file_system, 1, 1, &[voters, ("socket.request.max.bytes", "1000")], usize::MAX);
    node.ask_for_client(context(7), creation(&["small"]));
    assert!(node.replies.is_empty(), "the request waits for a controller");
    node.ask_for_client(context(7), creation(&[&"x".repeat(950)]));
    assert_eq!(node.replies.iter().map(first_error).collect::<Vec<_>>(), [ErrorCode::MessageTooLarge]);
}

pub(crate) fn everything() -> m::DescribeAclsRequest {
    m::DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    }
}

pub(crate) fn deletion_of_acls(pattern_type_filter: i8, name: Option<&str>) -> m::DeleteAclsRequest {
    let filter = m::delete_acls_request::DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: name.map(Into::into),
        pattern_type_filter,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    m::DeleteAclsRequest { filters: vec![filter] }
}

#[test]
fn acls_are_created_once_and_found_by_filters() {
    let node = &mut started();
    let on = |name, resource_pattern_type| AclCreation {
        resource_pattern_type,
        ..entry(Operation::Read, (acl::TOPIC, name))
    };
    let all = [
        on("*", LITERAL),
        on("a", PREFIXED),
        on("ab", LITERAL),
        on("ab", PREFIXED),
        on("abc", PREFIXED),
        on("ab", LITERAL),
    ];
    assert_eq!([create_acls(node, &all), create_acls(node, &all)], [ErrorCode::None; 2]);
    let names = |node: &mut Node, pattern_type_filter, name: Option<&str>| {
        let request = m::DescribeAclsRequest {
            pattern_type_filter,
            resource_name_filter: name.map(Into::into),
            ..everything()
        };
        let Response::DescribeAcls(response) = ask(node, 3, request) else { panic!() };
        let names = response.resources.iter().flat_map(|one| one.acls.iter().map(|_| &*one.resource_name));
        names.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(names(node, ANY, None), "* a ab ab abc");
    assert_eq!(names(node, PREFIXED, None), "a ab abc");
    assert_eq!(names(node, ANY, Some("ab")), "ab ab");
    assert_eq!(names(node, LITERAL, Some("ab")), "ab");
    assert_eq!(names(node, MATCH, Some("ab")), "* a ab ab");
    assert_eq!(first_error(&ask(node, 3, deletion_of_acls(0, None))), ErrorCode::InvalidRequest);
    assert_eq!(first_error(&ask(node, 3, deletion_of_acls(MATCH, Some("ab")))), ErrorCode::None);
    assert_eq!(names(node, ANY, None), "abc");
}

#[test]
fn invalid_acls_are_refused() {
    let (node, valid) = (&mut started(), || entry(Operation::Read, TOPIC));
    for invalid in [
        AclCreation { resource_type: ANY, ..valid() },
        AclCreation { resource_type: 8, ..valid() },
        AclCreation { resource_type: acl::CLUSTER, ..valid() },
        AclCreation { resource_pattern_type: MATCH, ..valid() },
        AclCreation { operation: 16, ..valid() },
        AclCreation { permission_type: -3, ..valid() },
        AclCreation { resource_name: "".into(), ..valid() },
        AclCreation { principal: "a".into(), ..valid() },
        AclCreation { host: "".into(), ..valid() },
        AclCreation { host: "10.0.0.0/33".into(), ..valid() },
    ] {
        assert_eq!(
            create_acls(node, std::slice::from_ref(&invalid)),
            ErrorCode::InvalidRequest,
            "{invalid:?}"
        );
    }
    let many: Vec<_> =
        (0..=10_000).map(|n| AclCreation { resource_name: n.to_string().into(), ..valid() }).collect();
    assert_eq!(create_acls(node, &many), ErrorCode::PolicyViolation);
    assert!(node.images.last().unwrap().0.acls.is_empty());
}

#[test]
fn changes_and_refusals_are_audited_without_secrets() {
    let node = &mut started();
    allow(node, Operation::Create, TOPIC);
    forward(node, &creation(&["t", "u"]));
    forward(node, &creation(&["t"]));
    ask(node, 1, alteration(2, "t", "retention.ms", "secret"));
    let upsertion = m::alter_user_scram_credentials_request::ScramCredentialUpsertion {
        name: "b".into(),
        mechanism: 1,
        iterations: 4096,
        salt: "secret".into(),
        salted_password: vec![7; 32].into(),
    };
    ask(node, 0, m::AlterUserScramCredentialsRequest { upsertions: vec![upsertion], ..Default::default() });
    ask(node, 3, everything());
    ask(node, 3, deletion_of_acls(ANY, None));
    let lines = |kind| {
        let entries = node.audit.iter().filter(move |entry| entry.kind == kind);
        let lines = entries.map(|entry| {
            let details: Vec<&str> = entry.details.iter().map(|(_, value)| value.as_str()).collect();
            format!("{} {} {}", entry.principal, entry.address, details.join("|"))
        });
        lines.collect::<Vec<_>>()
    };
    assert_eq!(lines(AuditKind::Refusal), ["User:a 10.1.2.3 CreateTopics|Create|Topic:u|no ACL allows it"]);
    let expected = [
        "User:broker 127.0.0.1 CreateAcls|Topic:LITERAL:t|Allow User:a Create from 10.0.0.0/8|OK",
        "User:a 10.1.2.3 CreateTopics|Topic:t|OK",
        "User:a 10.1.2.3 CreateTopics|Topic:u|TOPIC_AUTHORIZATION_FAILED",
        "User:a 10.1.2.3 CreateTopics|Topic:t|TOPIC_ALREADY_EXISTS",
        "User:broker 127.0.0.1 IncrementalAlterConfigs|Topic:t|retention.ms|INVALID_CONFIG",
        "User:broker 127.0.0.1 AlterUserScramCredentials|User:b|OK",
        "User:broker 127.0.0.1 DeleteAcls|Topic:LITERAL:t|Allow User:a Create from 10.0.0.0/8|OK",
    ];
    assert_eq!(lines(AuditKind::Change), expected);
}
