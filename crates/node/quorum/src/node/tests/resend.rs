//! Tests of the requests that this node's clients have pending when it loses the leadership.

use std::collections::VecDeque;

use actor::authorizer::Operation;
use actor::event::{ConnectionId, Event, ShardId};
use actor::response_error::first_error;
use metadata::configs::authorizer::{CLASS_NAME, STANDARD_AUTHORIZER, SUPER_USERS};
use protocol::messages::CreateAclsRequest;
use protocol::{ErrorCode, Response};

use super::authorization::{TOPIC, deletion_of_acls, entry, everything};
use super::{DYNAMIC, Node, formatted, image_applied, time, vote_request};

fn leader_and_vote() -> (Node, Event) {
    let file_system = formatted();
    let properties = [DYNAMIC, (CLASS_NAME, STANDARD_AUTHORIZER), (SUPER_USERS, "User:ANONYMOUS")];
    let mut node = Node::start_in(&file_system, 1, 1, &properties, usize::MAX);
    let vote = vote_request(&mut node);
    (node, vote)
}

/// Waits until the only voter has elected itself again, and the sessions of other brokers have expired.
fn lead_again(node: &mut Node) {
    let held = node.held_flushes.take().unwrap_or_default();
    node.carry_out(held.into());
    for _ in 0..300 {
        node.tick_after(100);
    }
}

fn errors(node: &Node) -> Vec<ErrorCode> {
    node.replies.iter().map(first_error).collect()
}

#[test]
fn a_request_is_decided_again_if_the_leadership_is_lost_before_its_commit() {
    let (mut node, vote) = leader_and_vote();
    node.held_flushes = Some(VecDeque::new());
    node.create_topic("one");
    node.step(vote);
    assert!(node.quorum.active.is_none());
    assert!(node.replies.is_empty(), "{:?}", node.replies);

    lead_again(&mut node);
    assert_eq!(errors(&node), [ErrorCode::TopicAlreadyExists]);
    assert_eq!(node.topics(), ["one"]);
}

#[test]
fn a_committed_request_succeeds_although_the_leadership_is_lost() {
    let (mut node, vote) = leader_and_vote();
    node.slow_shards = true;
    node.create_topic("one");
    let offset = node.images.last().unwrap().1;
    node.step(vote);
    node.step(image_applied(ShardId(0), offset));
    assert_eq!(errors(&node), [ErrorCode::None]);
}

#[test]
fn a_request_gets_a_response_if_the_leadership_is_lost_just_before_its_append() {
    let (mut node, vote) = leader_and_vote();
    // Raft steps down, but the actor has not processed its outputs yet.
    node.quorum.on_event(vote, &mut actor::turn::Turn { now: time(1), effects: &mut Vec::new() });
    assert!(node.quorum.active.is_some());
    node.create_topic("one");
    lead_again(&mut node);
    assert_eq!(errors(&node), [ErrorCode::None]);
    assert_eq!(node.topics(), ["one"]);
}

#[test]
fn a_deleted_acl_stays_deleted_when_its_creation_is_sent_again() {
    let (mut node, vote) = leader_and_vote();
    // The creation is committed, but its response waits for this broker.
    node.join(ConnectionId(8));
    node.ask(3, CreateAclsRequest { creations: vec![entry(Operation::Read, TOPIC)] }.into());
    node.held_flushes = Some(VecDeque::new());
    node.ask(3, deletion_of_acls(metadata::acl::LITERAL, Some(TOPIC.1)).into());
    node.step(vote);
    assert_eq!(errors(&node), []);

    lead_again(&mut node);
    assert_eq!(errors(&node), [ErrorCode::None; 2]);
    let described = node.call(ConnectionId(8), 3, everything().into());
    let Response::DescribeAcls(described) = described else { panic!("{described:?}") };
    assert_eq!((described.error_code, described.resources.len()), (0, 0));
}
