//! Encodes and decodes each message of the quorum, and compares it with the original. Uses the newest
//! version, which has every field.

use bytes::Bytes;
use protocol::{ApiKey, Reader, Request, Response, Writer};
use raft::{
    Answer, Body, Endpoint, EpochEnd, Fetched, RaftErrorCode, ReplicaKey, SnapshotChunk, SnapshotId,
    VersionRange,
};
use types::{LeaderEpoch, NodeId, Offset, Uuid};

use super::wire;
use super::wire_answers;
use super::wire_requests;

const CLUSTER: &str = "AAAAAAAAAAAAAAAAAAAAAw";

fn key(id: i32) -> ReplicaKey {
    ReplicaKey::new(NodeId(id), Uuid::from_halves(7, i64::from(id)))
}

fn endpoint(port: u16) -> Endpoint {
    Endpoint { listener: "CONTROLLER".into(), host: "here".into(), port }
}

fn requests() -> Vec<(i16, raft::Request)> {
    let snapshot = SnapshotId { end_offset: Offset(90), epoch: LeaderEpoch(3) };
    vec![
        (
            2,
            raft::Request::Vote(raft::VoteRequest {
                candidate: key(1),
                epoch: LeaderEpoch(5),
                last_epoch: LeaderEpoch(4),
                last_offset: Offset(77),
                pre_vote: true,
                voter: Some(key(2)),
            }),
        ),
        (
            1,
            raft::Request::BeginQuorumEpoch(raft::BeginQuorumEpochRequest {
                leader: NodeId(1),
                epoch: LeaderEpoch(5),
                endpoints: vec![endpoint(1), endpoint(2)],
                voter: Some(key(2)),
            }),
        ),
        (
            1,
            raft::Request::EndQuorumEpoch(raft::EndQuorumEpochRequest {
                leader: NodeId(1),
                epoch: LeaderEpoch(5),
                endpoints: vec![endpoint(1)],
                candidates: vec![key(3), key(2)],
            }),
        ),
        (
            18,
            raft::Request::Fetch(raft::FetchRequest {
                replica: key(1),
                epoch: LeaderEpoch(5),
                offset: Offset(77),
                last_epoch: LeaderEpoch(4),
                max_wait_ms: 500,
                max_bytes: 1000,
                high_watermark: Offset(70),
            }),
        ),
        (
            1,
            raft::Request::FetchSnapshot(raft::FetchSnapshotRequest {
                replica: key(1),
                epoch: LeaderEpoch(5),
                id: snapshot,
                position: 9,
                max_bytes: 1000,
            }),
        ),
        (
            1,
            raft::Request::AddVoter(raft::AddVoterRequest {
                voter: key(4),
                endpoints: vec![endpoint(4)],
                ack_when_committed: false,
            }),
        ),
        (0, raft::Request::RemoveVoter(raft::RemoveVoterRequest { voter: key(4) })),
        (
            0,
            raft::Request::UpdateVoter(raft::UpdateVoterRequest {
                epoch: LeaderEpoch(5),
                voter: key(4),
                endpoints: vec![endpoint(4)],
                supported: VersionRange { min: 0, max: 1 },
            }),
        ),
    ]
}

#[test]
fn requests_are_unchanged_by_encoding_and_decoding() {
    for (version, original) in requests() {
        let request = wire_requests::to_wire(original.clone(), CLUSTER, 2000);
        let api_key = request.api_key();
        assert_eq!(api_key.previous_stable_versions().max, version, "{api_key}");
        let mut writer = Writer::new();
        request.encode(version, &mut writer).expect("encoded");
        let bytes = writer.into_bytes().expect("no file ranges");
        let request = Request::decode(api_key, version, &mut Reader::new(bytes)).expect("decoded");
        let decoded = wire::to_raft(&request, version, CLUSTER).expect("a request of the quorum's protocol");
        assert!(matches!(&decoded, Ok(decoded) if *decoded == original), "{original:?}: {decoded:?}");
    }
}

fn fetched() -> Fetched {
    Fetched {
        high_watermark: Offset(70),
        log_start_offset: Offset(2),
        diverging: None,
        snapshot: None,
        records: Bytes::from_static(b"some bytes"),
    }
}

fn answers() -> Vec<(ApiKey, Body)> {
    let snapshot = SnapshotId { end_offset: Offset(90), epoch: LeaderEpoch(3) };
    let diverging = EpochEnd { epoch: LeaderEpoch(2), end_offset: Offset(50) };
    let chunk = SnapshotChunk { id: snapshot, size: 100, position: 9, bytes: Bytes::from_static(b"part") };
    vec![
        (ApiKey::Vote, Body::Vote { granted: true }),
        (ApiKey::BeginQuorumEpoch, Body::BeginQuorumEpoch),
        (ApiKey::EndQuorumEpoch, Body::EndQuorumEpoch),
        (ApiKey::Fetch, Body::Fetch(fetched())),
        (
            ApiKey::Fetch,
            Body::Fetch(Fetched { diverging: Some(diverging), records: Bytes::new(), ..fetched() }),
        ),
        (
            ApiKey::Fetch,
            Body::Fetch(Fetched { snapshot: Some(snapshot), records: Bytes::new(), ..fetched() }),
        ),
        (ApiKey::FetchSnapshot, Body::FetchSnapshot(chunk)),
        (ApiKey::UpdateRaftVoter, Body::UpdateVoter),
    ]
}

/// Encodes `answer` and decodes it as the receiver would. The records of the result are in memory.
fn received(answer: &Answer, api_key: ApiKey) -> Option<Answer> {
    let version = api_key.previous_stable_versions().max;
    let mut writer = Writer::new();
    wire::from_raft(api_key, answer.clone(), version).encode(version, &mut writer).expect("encoded");
    let bytes = writer.into_bytes().expect("no file ranges");
    let decoded = Response::decode(api_key, version, &mut Reader::new(bytes)).expect("decoded");
    wire_answers::from_wire(decoded, "CONTROLLER")
}

#[test]
fn answers_are_unchanged_by_encoding_and_decoding() {
    for (api_key, body) in answers() {
        for (code, leader) in
            [(RaftErrorCode::NONE, Some(NodeId(1))), (RaftErrorCode::FENCED_LEADER_EPOCH, None)]
        {
            let endpoint = leader.map(|_| endpoint(3));
            let answer = Answer {
                top: RaftErrorCode::NONE,
                code,
                leader,
                epoch: LeaderEpoch(5),
                endpoint,
                body: body.clone(),
            };
            assert_eq!(received(&answer, api_key), Some(answer), "{api_key}");
        }
    }
}

#[test]
fn an_answer_with_an_error_for_the_whole_request_has_no_partition() {
    for api_key in
        [ApiKey::Vote, ApiKey::BeginQuorumEpoch, ApiKey::EndQuorumEpoch, ApiKey::Fetch, ApiKey::FetchSnapshot]
    {
        let top = RaftErrorCode::INCONSISTENT_CLUSTER_ID;
        let epoch = LeaderEpoch(-1);
        let answer = Answer { top, code: top, leader: None, epoch, endpoint: None, body: Body::Nothing };
        assert_eq!(received(&answer, api_key), Some(answer), "{api_key}");
    }
}

#[test]
fn a_response_without_exactly_one_partition_is_no_answer() {
    for response in [
        Response::Vote(Default::default()),
        Response::Fetch(Default::default()),
        Response::Fetch(protocol::messages::FetchResponse {
            responses: vec![Default::default(), Default::default()],
            ..Default::default()
        }),
        Response::Metadata(Default::default()),
    ] {
        assert_eq!(wire_answers::from_wire(response, "CONTROLLER"), None);
    }
}
