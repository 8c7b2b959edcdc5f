//! ListOffsets: the offset of a partition for a timestamp. Negative timestamps stand for special offsets,
//! such as the earliest and the latest one.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::message::{OffsetLookup, PartitionOperation};
use protocol::extensions::{cut, repair};
use protocol::messages::list_offsets_request::ListOffsetsRequest;
use protocol::messages::list_offsets_response::{ListOffsetsResponse, ListOffsetsTopicResponse};
use protocol::{ErrorCode, Response};

use super::Broker;
use super::parts::push_operation;
use crate::partitions::{
    EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST, LATEST_TIERED, MAX_TIMESTAMP,
    empty_offset_result,
};
use crate::runtime::{Answer, Turn};

/// The replica id with which a tool asks any replica, as in Kafka.
const DEBUGGING_REPLICA: i32 = -2;
const ISOLATION_LEVEL_SINCE: i16 = 2;

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: ListOffsetsRequest,
) -> Answer {
    // A client that cannot choose an isolation level must not start beyond the records that it can fetch.
    let is_old_client = call.api_version < ISOLATION_LEVEL_SINCE && request.replica_id == -1;
    let read_committed =
        request.isolation_level == 1 || is_old_client && broker.cluster.layers().has_safe_defaults();
    let mut response = ListOffsetsResponse::default();
    let mut parts = Vec::new();
    for (t, topic) in request.topics.into_iter().enumerate() {
        let authorized = broker.authorize(&call, Operation::Describe, Resource::Topic(&topic.name));
        let mut seen = BTreeSet::new();
        let mut answers = Vec::with_capacity(topic.partitions.len());
        for (p, wanted) in topic.partitions.iter().enumerate() {
            let mut answer = empty_offset_result(wanted.partition_index);
            let look_up = OffsetLookup {
                timestamp: wanted.timestamp,
                read_committed,
                is_client: request.replica_id == -1,
                allows_follower: request.replica_id == DEBUGGING_REPLICA,
                current_leader_epoch: wanted.current_leader_epoch,
                api_version: call.api_version,
                timeout_ms: request.timeout_ms,
            };
            // Kafka refuses the first copy too, but every release of Barnabas has answered it.
            let is_repeated = !seen.insert(wanted.partition_index) && call.api_version > 0;
            let found = match authorized {
                Err(error) => Err(error),
                Ok(()) if is_repeated => Err(ErrorCode::InvalidRequest),
                Ok(()) if matches!(wanted.timestamp, cut::PIN | cut::END) => broker
                    .authorize(&call, Operation::ClusterAction, Resource::Cluster)
                    .and_then(|()| broker.cluster.resolve_name(&topic.name, wanted.partition_index)),
                Ok(()) if repair::is_command(wanted.timestamp) => {
                    authorize_repair(broker, &call, &topic.name, wanted.timestamp)
                        .and_then(|()| broker.cluster.resolve_name(&topic.name, wanted.partition_index))
                }
                Ok(()) if !is_known(wanted.timestamp, call.api_version) => Err(ErrorCode::UnsupportedVersion),
                Ok(()) => broker.cluster.resolve_name(&topic.name, wanted.partition_index),
            };
            match found {
                Err(error) => answer.error_code = error.code(),
                Ok((id, owner)) => {
                    let place = (t as u32, p as u32);
                    push_operation(&mut parts, owner, place, id, PartitionOperation::ListOffset(look_up));
                }
            }
            answers.push(answer);
        }
        response.topics.push(ListOffsetsTopicResponse { name: topic.name, partitions: answers });
    }
    broker.scatter(turn, call, Response::ListOffsets(response), parts)
}

fn authorize_repair(broker: &Broker, call: &Call, topic: &str, command: i64) -> Result<(), ErrorCode> {
    match command {
        repair::VERIFY | repair::DIGEST_RANGE | ..=repair::DIGEST_AT => {
            broker.authorize(call, Operation::Alter, Resource::Cluster)
        }
        repair::GIVE_UP => broker.authorize(call, Operation::Delete, Resource::Topic(topic)),
        _ => Ok(()),
    }
}

/// Whether the timestamp is valid in this request version. Newer versions define additional special (negative)
/// timestamps.
fn is_known(timestamp: i64, version: i16) -> bool {
    match timestamp {
        0.. | LATEST | EARLIEST => true,
        protocol::LATEST_AND_EARLIEST => version == 0,
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        _ => false,
    }
}
