//! The requests of the table about share groups. They come last, because they create groups that lists would show.

use client::messages::*;

use super::table::{Case, Facts, TOPIC, case};
use crate::message;

const QUEUE: &str = "queue";

pub fn cases(facts: &Facts) -> Vec<Case> {
    [of_offsets(), of_consumers(facts), of_state()].into_iter().flatten().collect()
}

fn of_offsets() -> Vec<Case> {
    let topic = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestTopic {
        topic_name: "missing".into(),
        partitions: vec![0],
    };
    let group = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup {
        group_id: QUEUE.into(),
        topics: Some(vec![topic]),
    };
    let altered = alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic {
        topic_name: "missing".into(),
        partitions: vec![Default::default()],
    };
    let deleted = delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic {
        topic_name: "missing".into(),
    };
    vec![
        case(
            "Describe Group:queue, Describe Topic:missing",
            DescribeShareGroupOffsetsRequest { groups: vec![group] },
        ),
        case(
            "Read Group:queue, Read Topic:missing",
            AlterShareGroupOffsetsRequest { group_id: QUEUE.into(), topics: vec![altered] },
        ),
        case(
            "Delete Group:queue, Read Topic:missing",
            DeleteShareGroupOffsetsRequest { group_id: QUEUE.into(), topics: vec![deleted] },
        ),
    ]
}

fn of_consumers(&Facts { topic_id, .. }: &Facts) -> Vec<Case> {
    let (group_id, member_id) = (|| Some("fetchers".into()), || Some("AAAAAAAAAAAAAAAAAAAABw".into()));
    let heartbeat = message!(ShareGroupHeartbeatRequest {
        group_id: QUEUE.into(),
        member_id: "member".into(),
        subscribed_topic_names: Some(vec![TOPIC.into()]),
    });
    let describe =
        ShareGroupDescribeRequest { group_ids: vec![QUEUE.into()], include_authorized_operations: true };
    // The partition does not exist, so that the answer does not depend on the share coordinator's start.
    let partitions = vec![message!(share_fetch_request::FetchPartition { partition_index: 99 })];
    let fetch = message!(ShareFetchRequest {
        group_id: group_id(),
        member_id: member_id(),
        max_records: 1,
        batch_size: 1,
        topics: vec![share_fetch_request::FetchTopic { topic_id, partitions }],
    });
    let acknowledge = message!(ShareAcknowledgeRequest {
        group_id: Some(QUEUE.into()),
        member_id: member_id(),
        share_session_epoch: 1
    });
    vec![
        case("Read Group:queue, Describe Topic:orders", heartbeat),
        case("Describe Group:queue", describe),
        case("Read Group:fetchers, Read Topic:orders", fetch),
        case("Read Group:queue", acknowledge),
    ]
}

fn of_state() -> Vec<Case> {
    macro_rules! state {
        ($request:ident, $topic:path) => {{
            use $topic as Topic;
            let topics = vec![message!(Topic { partitions: vec![Default::default()] })];
            case("ClusterAction Cluster", $request { group_id: "".into(), topics })
        }};
    }
    vec![
        state!(InitializeShareGroupStateRequest, initialize_share_group_state_request::InitializeStateData),
        state!(ReadShareGroupStateRequest, read_share_group_state_request::ReadStateData),
        state!(WriteShareGroupStateRequest, write_share_group_state_request::WriteStateData),
        state!(DeleteShareGroupStateRequest, delete_share_group_state_request::DeleteStateData),
        state!(
            ReadShareGroupStateSummaryRequest,
            read_share_group_state_summary_request::ReadStateSummaryData
        ),
    ]
}
