//! Tests of the warnings about nodes with another cluster id.

use actor::event::{ConnectionId, Effect, Level};
use actor::turn::Turn;
use raft::{Answer, Body, FetchRequest, RaftErrorCode, ReplicaKey};
use types::{LeaderEpoch, NodeId, Offset};

use super::security::started;
use super::{Node, frame, time};
use crate::rpc::wire_requests::to_wire;

const OWN: &str = "AAAAAAAAAAAAAAAAAAAAAw";
const OTHER: &str = "BBBBBBBBBBBBBBBBBBBBBw";

fn warnings(effects: Vec<Effect>) -> Vec<String> {
    let warning = |effect| match effect {
        Effect::Log { level: Level::Warning, text } => Some(text),
        _ => None,
    };
    effects.into_iter().filter_map(warning).collect()
}

/// Sends a Fetch request for the metadata log as node 2, with the given cluster id.
fn effects_of_fetch(node: &mut Node, cluster_id: &str, now_ms: u64) -> Vec<Effect> {
    let fetch = FetchRequest {
        replica: ReplicaKey::without_directory(NodeId(2)),
        epoch: LeaderEpoch(1),
        offset: Offset(0),
        last_epoch: LeaderEpoch(0),
        max_wait_ms: 0,
        max_bytes: 1000,
        high_watermark: Offset(-1),
    };
    let event = frame(ConnectionId(7), 17, &to_wire(raft::Request::Fetch(fetch), cluster_id, 0));
    let mut effects = Vec::new();
    node.quorum.step(time(now_ms), event, &mut effects);
    effects
}

fn fetch(node: &mut Node, cluster_id: &str, now_ms: u64) -> Vec<String> {
    warnings(effects_of_fetch(node, cluster_id, now_ms))
}

#[test]
fn a_node_of_another_cluster_is_a_finding_while_it_tries_to_join() {
    let mut node = started();
    for (cluster_id, now_ms, expected) in
        [(OTHER, 1000, Some(1)), (OTHER, 10_000, None), (OWN, 20_000, None), (OWN, 25_000, Some(0))]
    {
        let raised =
            effects_of_fetch(&mut node, cluster_id, now_ms).into_iter().find_map(|effect| match effect {
                Effect::Findings { kind: "cluster_id_mismatch", findings } => Some(findings.len()),
                _ => None,
            });
        assert_eq!(raised, expected, "{now_ms}");
    }
}

#[test]
fn a_node_of_another_cluster_is_named_once_a_minute() {
    let mut node = started();
    assert_eq!(fetch(&mut node, OWN, 1000), [""; 0]);
    let told = fetch(&mut node, OTHER, 1000);
    let expected = format!("node 2 (127.0.0.1) has the cluster id {OTHER}, but this node has {OWN}. ");
    assert!(told.len() == 1 && told[0].starts_with(&expected), "{told:?}");
    assert_eq!(fetch(&mut node, OTHER, 60_999), [""; 0]);
    assert_eq!(fetch(&mut node, OTHER, 61_000), told);
}

#[test]
fn a_refused_node_says_why() {
    let mut node = started();
    let top = RaftErrorCode::INCONSISTENT_CLUSTER_ID;
    let epoch = LeaderEpoch(-1);
    let answer = Answer { top, code: top, leader: None, epoch, endpoint: None, body: Body::Nothing };
    let mut told = |now_ms| {
        let mut effects = Vec::new();
        let turn = &mut Turn { now: time(now_ms), effects: &mut effects };
        node.quorum.replica.on_peer_answer(NodeId(3), &answer, turn);
        warnings(effects)
    };
    assert_eq!((told(1000), told(5999)), (vec![], vec![]));
    let text = told(6000).concat();
    assert!(text.contains(&format!("has another cluster id than this node, which has {OWN}. ")), "{text}");
    assert_eq!(told(6001), [""; 0]);
}
