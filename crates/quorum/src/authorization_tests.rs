//! These tests install an authorizer that denies selected operations, and check the errors that clients receive.

use std::cell::RefCell;
use std::sync::Arc;

use actor::authorizer::{Operation, Resource};
use actor::event::{ConnectionId, ListenerId};
use actor::message::RequestContext;
use actor::response_error::first_error;
use platform::memory::MemoryFileSystem;
use protocol::messages as m;
use protocol::{ApiKey, ErrorCode, Request, Response, Str};

use crate::envelope;
use crate::security_tests::{ask, started};
use crate::tests::{Node, format_directory};

type Refused = (&'static str, Operation, Resource<'static>);

const BROKER: &str = "User:ANONYMOUS";
const CLIENT: &str = "User:a";

thread_local! {
    static REFUSED: RefCell<Vec<Refused>> = const { RefCell::new(Vec::new()) };
}

pub(crate) fn authorize(principal: &str, operation: Operation, resource: Resource<'_>) -> bool {
    REFUSED.with_borrow(|refused| !refused.contains(&(principal, operation, resource)))
}

fn refuse(refused: &[Refused]) {
    REFUSED.with_borrow_mut(|all| all.splice(.., refused.iter().copied()).for_each(drop));
}

fn context(api_version: i16) -> RequestContext {
    RequestContext {
        connection: ConnectionId(1),
        listener: ListenerId(0),
        peer: "127.0.0.1:5".parse().unwrap(),
        client_id: None,
        principal: CLIENT.into(),
        api_version,
    }
}

/// Sends the request inside an Envelope request, as a forwarding broker would.
fn forward(node: &mut Node, request: &Request) -> Response {
    let version = request.api_key().versions().max;
    let Response::Envelope(answer) = ask(node, 0, envelope::wrap(request, &context(version)).unwrap()) else {
        panic!()
    };
    assert_eq!(answer.error_code, 0);
    envelope::unwrap_answer(answer, request.api_key(), version).unwrap()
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

fn alteration(resource_type: i8, name: &str) -> Request {
    let configs = vec![m::incremental_alter_configs_request::AlterableConfig {
        name: "retention.ms".into(),
        config_operation: 0,
        value: Some("1000".into()),
    }];
    let resource_name = name.into();
    let resource =
        m::incremental_alter_configs_request::AlterConfigsResource { resource_type, resource_name, configs };
    m::IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }.into()
}

fn partitions(name: &str) -> Request {
    let topic = m::create_partitions_request::CreatePartitionsTopic {
        name: name.into(),
        count: 3,
        assignments: None,
    };
    m::CreatePartitionsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false }.into()
}

fn description(name: &str) -> Request {
    let resource = m::describe_configs_request::DescribeConfigsResource {
        resource_type: 2,
        resource_name: name.into(),
        configuration_keys: None,
    };
    m::DescribeConfigsRequest { resources: vec![resource], ..Default::default() }.into()
}

fn deletion(name: &'static str) -> Request {
    let topic = m::delete_topics_request::DeleteTopicState {
        name: Some(Str::from_static(name)),
        ..Default::default()
    };
    m::DeleteTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() }.into()
}

#[test]
fn forwarded_requests_are_authorized_for_the_client() {
    let topic = Resource::Topic("t");
    let (on_cluster, on_topic) = (ErrorCode::ClusterAuthorizationFailed, ErrorCode::TopicAuthorizationFailed);
    let group = Resource::Group("g");
    for (request, refused, expected) in [
        (
            creation(&["t"]),
            &[(Operation::Create, Resource::Cluster), (Operation::Create, topic)][..],
            on_topic,
        ),
        (partitions("t"), &[(Operation::Alter, topic)], on_topic),
        (alteration(2, "t"), &[(Operation::AlterConfigs, topic)], on_topic),
        (alteration(32, "g"), &[(Operation::AlterConfigs, group)], ErrorCode::GroupAuthorizationFailed),
        (alteration(4, "1"), &[(Operation::AlterConfigs, Resource::Cluster)], on_cluster),
        (deletion("t"), &[(Operation::Delete, Resource::Cluster), (Operation::Delete, topic)], on_topic),
        (Request::ElectLeaders(Default::default()), &[(Operation::Alter, Resource::Cluster)], on_cluster),
        (Request::UpdateFeatures(Default::default()), &[(Operation::Alter, Resource::Cluster)], on_cluster),
        (Request::AddRaftVoter(Default::default()), &[(Operation::Alter, Resource::Cluster)], on_cluster),
        (
            Request::AlterClientQuotas(Default::default()),
            &[(Operation::AlterConfigs, Resource::Cluster)],
            ErrorCode::None, // The request has no entries, so its response has no place for an error.
        ),
    ] {
        let mut node = started();
        refuse(&[]);
        if !matches!(request, Request::CreateTopics(_)) {
            assert_eq!(first_error(&forward(&mut node, &creation(&["t"]))), ErrorCode::None);
        }
        let of =
            |principal| refused.iter().map(move |(operation, resource)| (principal, *operation, *resource));
        refuse(&of(CLIENT).collect::<Vec<_>>());
        let response = forward(&mut node, &request);
        assert_eq!(first_error(&response), expected, "{response:?}");
        refuse(&of(BROKER).collect::<Vec<_>>());
        let response = forward(&mut node, &request);
        let error = first_error(&response);
        assert!(error != on_cluster && error != on_topic, "the broker is not the client: {response:?}");
    }
    refuse(&[]);
}

#[test]
fn only_the_refused_topics_are_not_created() {
    let mut node = started();
    refuse(&[
        (CLIENT, Operation::Create, Resource::Cluster),
        (CLIENT, Operation::Create, Resource::Topic("u")),
    ]);
    let Response::CreateTopics(response) = forward(&mut node, &creation(&["t", "u", "v"])) else { panic!() };
    refuse(&[]);
    let results: Vec<_> =
        response.topics.iter().map(|topic| (&*topic.name, ErrorCode::from(topic.error_code))).collect();
    let expected =
        [("t", ErrorCode::None), ("v", ErrorCode::None), ("u", ErrorCode::TopicAuthorizationFailed)];
    assert_eq!(results, expected);
    let image = &node.images.last().unwrap().0;
    assert!(image.topics.by_name("t").is_some() && image.topics.by_name("u").is_none());
}

#[test]
fn requests_of_this_nodes_clients_are_authorized() {
    let file_system = Arc::new(MemoryFileSystem::new(1));
    format_directory(&*file_system);
    let mut node = Node::start(&file_system, 1, 1);
    refuse(&[(CLIENT, Operation::Alter, Resource::Cluster)]);
    node.ask_for_client(context(2), Request::UpdateFeatures(Default::default()));
    refuse(&[]);
    node.ask_for_client(context(2), Request::UpdateFeatures(Default::default()));
    let errors: Vec<_> = node.replies.iter().map(first_error).collect();
    assert_eq!(errors, [ErrorCode::ClusterAuthorizationFailed, ErrorCode::None]);
}

#[test]
fn requests_on_the_controllers_listener_are_authorized() {
    let mut node = started();
    let topic = Resource::Topic("t");
    for (version, request, operation, resource) in [
        (1, Request::DescribeCluster(Default::default()), Operation::Alter, Resource::Cluster),
        (0, Request::Envelope(Default::default()), Operation::ClusterAction, Resource::Cluster),
        (3, Request::DescribeAcls(Default::default()), Operation::Describe, Resource::Cluster),
        (2, Request::BrokerHeartbeat(Default::default()), Operation::ClusterAction, Resource::Cluster),
        (2, Request::Vote(Default::default()), Operation::ClusterAction, Resource::Cluster),
        (4, description("t"), Operation::DescribeConfigs, topic),
    ] {
        refuse(&[(BROKER, operation, resource)]);
        let api_key: ApiKey = request.api_key();
        let response = ask(&mut node, version, request);
        assert_eq!(first_error(&response), resource.refusal(), "{api_key:?}: {response:?}");
    }
    refuse(&[]);
}
