//! WriteTxnMarkers: a transaction coordinator, or `kafka-transactions.sh abort`, ends transactions in partitions that
//! this node leads. The reply for a marker waits until all in-sync replicas have the marker.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::message::{MarkerPart, Part, PartReply, PartitionPlace};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WriteTxnMarkersRequest};
use protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
};
use protocol::{ErrorCode, Response};
use storage::Marker;
use types::{ProducerEpoch, ProducerId};

use crate::handlers::produce::Pending;
use crate::shard::{Answer, Origin, Shard, Turn};

/// From this level of `transaction.version` on, the coordinator bumps the producer epoch with every transaction.
const RAISES_EPOCH_SINCE: i8 = 2;

pub(crate) fn handle(
    shard: &mut Shard,
    turn: &mut Turn,
    call: Call,
    request: WriteTxnMarkersRequest,
) -> Answer {
    let authorized = match shard.is_authorized(&call, Operation::Alter, Resource::Cluster) {
        true => Ok(()),
        false => shard.authorize(&call, Operation::ClusterAction, Resource::Cluster),
    };
    let timeout_ms = shard.node.settings.request_timeout_ms;
    let mut parts: Vec<(ShardId, MarkerPart)> = Vec::new();
    let mut response = WriteTxnMarkersResponse::default();
    let mut place = 0;
    for wanted in request.markers {
        let marker = marker(&wanted);
        let mut result = WritableTxnMarkerResult { producer_id: wanted.producer_id, topics: Vec::new() };
        for topic in wanted.topics {
            let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
            for (p, &partition_index) in topic.partition_indexes.iter().enumerate() {
                let mut error_code = 0;
                match authorized.and_then(|()| shard.cluster.resolve_name(&topic.name, partition_index)) {
                    Err(error) => error_code = error.code(),
                    Ok((id, owner)) => {
                        let item = ((place, p as u32), id, marker);
                        match parts.iter_mut().find(|(at, _)| *at == owner) {
                            Some((_, part)) => part.items.push(item),
                            None => parts.push((owner, MarkerPart { timeout_ms, items: vec![item] })),
                        }
                    }
                }
                partitions.push(WritableTxnMarkerPartitionResult { partition_index, error_code });
            }
            result.topics.push(WritableTxnMarkerTopicResult { name: topic.name, partitions });
            place += 1;
        }
        response.markers.push(result);
    }
    let response = Response::WriteTxnMarkers(response);
    if parts.is_empty() {
        return Answer::Response(response);
    }
    let id = shard.begin_gather(call, response, parts.len());
    for (owner, part) in parts {
        shard.send_part(turn, owner, id, Part::Markers(part));
    }
    Answer::Later
}

pub(crate) fn marker(wanted: &WritableTxnMarker) -> Marker {
    Marker {
        producer_id: ProducerId(wanted.producer_id),
        producer_epoch: ProducerEpoch(wanted.producer_epoch),
        coordinator_epoch: wanted.coordinator_epoch,
        commit: wanted.transaction_result,
        raises_epoch: wanted.transaction_version >= RAISES_EPOCH_SINCE,
    }
}

/// Appends the markers for partitions of this shard.
pub(crate) fn run_part(shard: &mut Shard, turn: &mut Turn, origin: Origin, part: MarkerPart) {
    let (mut results, mut pending) = (Vec::new(), Vec::new());
    for (place, id, marker) in part.items {
        let slot = shard.partitions.slot(&id);
        let appended = slot.ok_or_else(|| shard.cluster.missing_partition_error(&id)).and_then(|slot| {
            let appended = shard.append_marker(turn, slot, marker)?;
            let need = appended.need.map(|need| Pending { place, slot, need, required: appended.end_offset });
            pending.extend(need);
            Ok(())
        });
        let error_code = appended.err().unwrap_or(ErrorCode::None).code();
        results.push((
            place,
            PartitionProduceResponse { index: id.partition, error_code, ..Default::default() },
        ));
    }
    if pending.is_empty() {
        shard.reply_part(turn, origin, PartReply::Produce(results));
    } else {
        shard.wait_for_acks(turn, origin, results, pending, part.timeout_ms);
    }
}

/// Copies the results of one part into the response. Here, the first element of a `PartitionPlace` is the topic's
/// index, counted across all markers in the request. The second element is the partition's index within that topic.
pub(crate) fn fill(
    response: &mut WriteTxnMarkersResponse,
    results: Vec<(PartitionPlace, PartitionProduceResponse)>,
) {
    for ((t, p), result) in results {
        let mut topics = response.markers.iter_mut().flat_map(|marker| &mut marker.topics);
        let topic = topics.nth(t as usize);
        if let Some(answer) = topic.and_then(|topic| topic.partitions.get_mut(p as usize)) {
            answer.error_code = result.error_code;
        }
    }
}
