//! Builds the responses to ShareFetch and ShareAcknowledge.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use protocol::messages::share_fetch_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
};
use protocol::messages::{ShareAcknowledgeResponse, ShareFetchResponse, share_acknowledge_response};
use protocol::{ApiKey, ErrorCode, Records, Response, Str};
use types::{NodeId, Uuid};

use super::Broker;
use crate::runtime::Answer;
use crate::subsystems::shares::ShareCall;

/// The answer that refuses a whole ShareFetch or ShareAcknowledge.
pub(crate) fn refusal(call: &Call, error: ErrorCode, message: Option<&'static str>) -> Answer {
    let error_message = Some(Str::from_static(message.unwrap_or(error.message())));
    answer(call, ShareFetchResponse { error_code: error.code(), error_message, ..Default::default() })
}

impl Broker {
    pub(super) fn share_response(&self, ShareCall { call, session, results, .. }: ShareCall) -> Answer {
        let acquisition_lock_timeout_ms = self.shares.lock_duration_ms(&session.group);
        let mut response = ShareFetchResponse { acquisition_lock_timeout_ms, ..Default::default() };
        let mut leaders = Vec::new();
        for (id, mut result) in results {
            self.hide_forbidden_records(&call, id.topic_id, &mut result);
            if [result.error_code, result.acknowledge_error_code]
                .contains(&ErrorCode::NotLeaderOrFollower.code())
            {
                let leader = self.cluster.leader_of(&id);
                let (leader_id, leader_epoch) = leader.map_or((-1, -1), |(node, epoch)| (node.0, epoch.0));
                result.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
                leaders.push(NodeId(leader_id));
            }
            match response.responses.last_mut().filter(|topic| topic.topic_id == id.topic_id) {
                Some(topic) => topic.partitions.push(result),
                None => response
                    .responses
                    .push(ShareFetchableTopicResponse { topic_id: id.topic_id, partitions: vec![result] }),
            }
        }
        // The client may have lost the permission while its fetch waited.
        if let Err(error) = self.authorize(&call, Operation::Read, Resource::Group(&session.group)) {
            return refusal(&call, error, None);
        }
        for at in self.cluster.endpoints(&leaders, self.listener_name(&call)) {
            response.node_endpoints.push(NodeEndpoint {
                node_id: at.node.0,
                host: at.host,
                port: at.port.into(),
                rack: at.rack,
            });
        }
        answer(&call, response)
    }

    /// Removes the records of a topic that the client may no longer read. They come back when their locks end.
    fn hide_forbidden_records(&self, call: &Call, topic_id: Uuid, result: &mut PartitionData) {
        if !result.acquired_records.is_empty()
            && let Err(error) = self.permissions().authorize_topic_id(call, Operation::Read, topic_id)
        {
            (result.error_code, result.records, result.acquired_records) =
                (error.code(), Records::Empty, Vec::new());
        }
    }
}

/// The response to a ShareAcknowledge has those fields of a ShareFetch response that concern acknowledgements.
fn answer(call: &Call, response: ShareFetchResponse) -> Answer {
    use share_acknowledge_response as to;
    if call.api_key == ApiKey::ShareFetch {
        return Response::ShareFetch(response).into();
    }
    let partition = |one: PartitionData| to::PartitionData {
        partition_index: one.partition_index,
        error_code: one.acknowledge_error_code,
        error_message: one.acknowledge_error_message,
        current_leader: to::LeaderIdAndEpoch {
            leader_id: one.current_leader.leader_id,
            leader_epoch: one.current_leader.leader_epoch,
        },
    };
    let topic = |topic: ShareFetchableTopicResponse| to::ShareAcknowledgeTopicResponse {
        topic_id: topic.topic_id,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    };
    let endpoint =
        |NodeEndpoint { node_id, host, port, rack }| to::NodeEndpoint { node_id, host, port, rack };
    Answer::Response(Response::ShareAcknowledge(ShareAcknowledgeResponse {
        throttle_time_ms: 0,
        error_code: response.error_code,
        error_message: response.error_message,
        acquisition_lock_timeout_ms: response.acquisition_lock_timeout_ms,
        responses: response.responses.into_iter().map(topic).collect(),
        node_endpoints: response.node_endpoints.into_iter().map(endpoint).collect(),
    }))
}
