//! WriteTxnMarkers: a transaction coordinator, or `kafka-transactions.sh abort`, ends transactions in partitions that
//! this node leads. The reply for a marker waits until all in-sync replicas have the marker.

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::message::{MarkerPart, Part, PartReply, PartitionPlace};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::write_txn_markers_request::WriteTxnMarkersRequest;
use protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
};
use protocol::{ErrorCode, Response};

use super::Broker;
use super::produce::Pending;
use crate::runtime::{Answer, Origin, Turn};
use crate::subsystems::transactions::marker_of;

pub(crate) fn handle(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: WriteTxnMarkersRequest,
) -> Answer {
    let authorized = match broker.is_authorized(&call, Operation::Alter, Resource::Cluster) {
        true => Ok(()),
        false => broker.authorize(&call, Operation::ClusterAction, Resource::Cluster),
    };
    let timeout_ms = broker.cluster.node.settings.request_timeout_ms;
    let mut parts: Vec<(ShardId, MarkerPart)> = Vec::new();
    let mut response = WriteTxnMarkersResponse::default();
    let mut place = 0;
    for wanted in request.markers {
        let marker = marker_of(&wanted);
        let mut result = WritableTxnMarkerResult { producer_id: wanted.producer_id, topics: Vec::new() };
        for topic in wanted.topics {
            let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
            for (p, &partition_index) in topic.partition_indexes.iter().enumerate() {
                let mut error_code = 0;
                match authorized.and_then(|()| broker.cluster.resolve_name(&topic.name, partition_index)) {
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
    let id = broker.requests.begin_gather(turn, call, response, parts.len());
    for (owner, part) in parts {
        broker.send_part(turn, owner, id, Part::Markers(part));
    }
    Answer::Later
}

/// Appends the markers for partitions of this shard.
pub(crate) fn run_part(broker: &mut Broker, turn: &mut Turn, origin: Origin, part: MarkerPart) {
    let (mut results, mut pending) = (Vec::new(), Vec::new());
    for (place, id, marker) in part.items {
        let slot = broker.partitions.slot(&id);
        let appended = slot.ok_or_else(|| broker.cluster.missing_partition_error(&id)).and_then(|slot| {
            let appended = broker.append_marker(turn, slot, marker)?;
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
        broker.reply_part(turn, origin, PartReply::Produce(results));
    } else {
        broker.requests.wait_for_acks(
            turn,
            &mut broker.partitions,
            origin,
            results,
            pending,
            part.timeout_ms,
        );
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
