//! Requests whose partitions belong to several shards: runs the part of this shard, and merges the results of
//! all parts into the response. The handler of each API does the work.

use actor::call::Call;
use actor::event::ShardId;
use actor::message::{PartReply, PartitionOperation, PartitionOutcome, PartitionPlace};
use protocol::Response;
use protocol::extensions::{cut, repair};
use types::TopicIdPartition;

use super::requests::gather::Scattered;
use super::{Broker, share_activity};
use crate::handlers;
use crate::partitions::failed_offset_result;
use crate::runtime::{Answer, Turn};

/// Runs one operation on a partition of this shard.
pub(crate) fn operate(
    broker: &mut Broker,
    turn: &mut Turn,
    id: TopicIdPartition,
    operation: PartitionOperation,
) -> PartitionOutcome {
    match operation {
        PartitionOperation::ListOffset(look_up) if matches!(look_up.timestamp, cut::PIN | cut::END) => {
            let partition =
                broker.partitions.get_mut(&id).ok_or_else(|| broker.cluster.missing_partition_error(&id));
            let found = partition.and_then(|partition| partition.look_up_for_cut(&look_up, turn.now.wall_ms));
            PartitionOutcome::ListOffset(
                found.unwrap_or_else(|error| failed_offset_result(id.partition, error)),
            )
        }
        PartitionOperation::ListOffset(look_up) if repair::is_command(look_up.timestamp) => {
            let partition =
                broker.partitions.get(&id).ok_or_else(|| broker.cluster.missing_partition_error(&id));
            let found = partition.and_then(|partition| broker.repairs.on_command(turn, partition, &look_up));
            PartitionOutcome::ListOffset(
                found.unwrap_or_else(|error| failed_offset_result(id.partition, error)),
            )
        }
        PartitionOperation::ListOffset(look_up) => {
            let logs = &mut broker.logs.tiered_logs(&broker.cluster, &mut broker.partitions);
            PartitionOutcome::ListOffset(broker.remote.look_up_offset(logs, &id, &look_up, None))
        }
        PartitionOperation::EpochEnd { leader_epoch, current_leader_epoch } => PartitionOutcome::EpochEnd(
            handlers::offset_for_leader_epoch::end_of(broker, &id, leader_epoch, current_leader_epoch),
        ),
        PartitionOperation::Move { directory } => {
            let error = broker.log_directories().move_replica(turn, &id, directory).err().unwrap_or_default();
            PartitionOutcome::Moves(error.code())
        }
        PartitionOperation::DescribeProducers => {
            PartitionOutcome::DescribeProducers(handlers::describe_producers::describe(broker, &id))
        }
    }
}

/// Merges one shard's partial result into the response for the client.
pub(crate) fn fill(response: &mut Response, reply: PartReply) {
    match (response, reply) {
        (Response::Produce(response), PartReply::Produce(results)) => {
            handlers::produce::fill(response, results)
        }
        (Response::WriteTxnMarkers(response), PartReply::Produce(results)) => {
            handlers::write_txn_markers::fill(response, results)
        }
        (response, PartReply::Partitions(outcomes)) => {
            outcomes.into_iter().for_each(|(place, outcome)| fill_partition(response, place, outcome));
        }
        (response, PartReply::Response(part)) => merge(response, *part),
        _ => debug_assert!(false, "a reply has the kind of its request"),
    }
}

fn fill_partition(response: &mut Response, (t, p): PartitionPlace, outcome: PartitionOutcome) {
    let (t, p) = (t as usize, p as usize);
    match (response, outcome) {
        (Response::ListOffsets(response), PartitionOutcome::ListOffset(outcome)) => {
            put(response.topics.get_mut(t).map(|topic| &mut topic.partitions), p, outcome);
        }
        (Response::OffsetForLeaderEpoch(response), PartitionOutcome::EpochEnd(outcome)) => {
            put(response.topics.get_mut(t).map(|topic| &mut topic.partitions), p, outcome);
        }
        (Response::DeleteRecords(response), PartitionOutcome::DeleteRecords(outcome)) => {
            put(response.topics.get_mut(t).map(|topic| &mut topic.partitions), p, outcome);
        }
        (Response::AlterReplicaLogDirs(response), PartitionOutcome::Moves(error_code)) => {
            let partitions = response.results.get_mut(t).map(|topic| &mut topic.partitions);
            if let Some(result) = partitions.and_then(|partitions| partitions.get_mut(p)) {
                result.error_code = error_code;
            }
        }
        (Response::DescribeProducers(response), PartitionOutcome::DescribeProducers(outcome)) => {
            put(response.topics.get_mut(t).map(|topic| &mut topic.partitions), p, outcome);
        }
        _ => debug_assert!(false, "an outcome has the kind of its request"),
    }
}

fn put<T>(places: Option<&mut Vec<T>>, index: usize, value: T) {
    if let Some(place) = places.and_then(|places| places.get_mut(index)) {
        *place = value;
    }
}

/// Merges the response of one shard into the response for the client.
pub(crate) fn merge(response: &mut Response, part: Response) {
    match (response, part) {
        (Response::ListGroups(all), Response::ListGroups(part)) => {
            all.groups.extend(part.groups);
            keep_first_error(&mut all.error_code, part.error_code);
        }
        (Response::DescribeGroups(all), Response::DescribeGroups(part)) => all.groups.extend(part.groups),
        (Response::ConsumerGroupDescribe(all), Response::ConsumerGroupDescribe(part)) => {
            all.groups.extend(part.groups)
        }
        (Response::StreamsGroupDescribe(all), Response::StreamsGroupDescribe(part)) => {
            all.groups.extend(part.groups)
        }
        (Response::ShareGroupDescribe(all), Response::ShareGroupDescribe(part)) => {
            all.groups.extend(part.groups)
        }
        (Response::DescribeShareGroupOffsets(all), Response::DescribeShareGroupOffsets(part)) => {
            all.groups.extend(part.groups)
        }
        // `all` has the topics that the client may not read. An error of the group replaces them.
        (Response::AlterShareGroupOffsets(all), Response::AlterShareGroupOffsets(part))
            if part.error_code == 0 =>
        {
            all.responses.extend(part.responses)
        }
        (Response::DeleteShareGroupOffsets(all), Response::DeleteShareGroupOffsets(part))
            if part.error_code == 0 =>
        {
            all.responses.extend(part.responses)
        }
        (Response::InitializeShareGroupState(all), Response::InitializeShareGroupState(part)) => {
            all.results.extend(part.results)
        }
        (Response::ReadShareGroupState(all), Response::ReadShareGroupState(part)) => {
            all.results.extend(part.results)
        }
        (Response::WriteShareGroupState(all), Response::WriteShareGroupState(part)) => {
            all.results.extend(part.results)
        }
        (Response::DeleteShareGroupState(all), Response::DeleteShareGroupState(part)) => {
            all.results.extend(part.results)
        }
        (Response::ReadShareGroupStateSummary(all), Response::ReadShareGroupStateSummary(part)) => {
            all.results.extend(part.results)
        }
        (Response::DeleteGroups(all), Response::DeleteGroups(part)) => all.results.extend(part.results),
        (Response::OffsetFetch(all), Response::OffsetFetch(part)) if !part.groups.is_empty() => {
            all.groups.extend(part.groups);
        }
        // `all` already contains error entries for the topics that the client may not read. Keep them, and append the
        // part's topics.
        (Response::OffsetCommit(all), Response::OffsetCommit(part)) if !all.topics.is_empty() => {
            all.topics.extend(part.topics);
        }
        (Response::OffsetDelete(all), Response::OffsetDelete(part)) => {
            handlers::groups::merge_offset_delete(all, part);
        }
        (Response::DescribeLogDirs(all), Response::DescribeLogDirs(part)) => {
            handlers::describe_log_dirs::merge(all, part);
        }
        (Response::TxnOffsetCommit(all), Response::TxnOffsetCommit(part)) => all.topics.extend(part.topics),
        (Response::AddPartitionsToTxn(all), Response::AddPartitionsToTxn(part)) => {
            all.results_by_transaction.extend(part.results_by_transaction);
        }
        (Response::DescribeTransactions(all), Response::DescribeTransactions(part)) => {
            all.transaction_states.extend(part.transaction_states);
        }
        (Response::ListTransactions(all), Response::ListTransactions(part)) => {
            all.transaction_states.extend(part.transaction_states);
            keep_first_error(&mut all.error_code, part.error_code);
        }
        (Response::DescribeConfigs(all), Response::DescribeConfigs(part)) => share_activity::merge(all, part),
        (whole, part) => *whole = part,
    }
}

fn keep_first_error(all: &mut i16, part: i16) {
    if *all == 0 {
        *all = part;
    }
}

/// Finalizes a response once the results of all parts have been merged into it.
pub(crate) fn finished(
    broker: &mut Broker,
    turn: &mut Turn,
    call: &Call,
    acks: i16,
    response: Response,
) -> Answer {
    match response {
        Response::Produce(response) => handlers::produce::finish(broker, turn, call, acks, response),
        Response::JoinGroup(response) => {
            Answer::Response(handlers::groups::finish_join(call.api_version, response))
        }
        Response::ListGroups(response) => {
            Answer::Response(handlers::groups::finish_list(broker, call, response))
        }
        Response::StreamsGroupDescribe(response) => {
            handlers::streams_groups::finish_describe(broker, call, response).into()
        }
        Response::ConsumerGroupDescribe(response) => {
            handlers::consumer_groups::finish_describe(broker, call, response).into()
        }
        Response::ShareGroupDescribe(response) => {
            handlers::share_groups::finish_describe(broker, call, response).into()
        }
        Response::DescribeShareGroupOffsets(response) => {
            broker.shares.describe_offsets(turn, &broker.cluster, *call, response)
        }
        Response::TxnOffsetCommit(response) => {
            handlers::txn_offset_commit::finish(call.api_version, response).into()
        }
        Response::DescribeTransactions(response) => {
            handlers::transactions::finish_describe(broker, call, response).into()
        }
        Response::ListTransactions(response) => {
            handlers::transactions::finish_list(broker, call, response).into()
        }
        response => Answer::Response(response),
    }
}

/// Adds an operation to the list for `owner`, the shard that owns the partition.
pub(crate) fn push_operation(
    parts: &mut Scattered,
    owner: ShardId,
    place: PartitionPlace,
    id: TopicIdPartition,
    operation: PartitionOperation,
) {
    match parts.iter_mut().find(|(shard, _)| *shard == owner) {
        Some((_, operations)) => operations.push((place, id, operation)),
        None => parts.push((owner, vec![(place, id, operation)])),
    }
}
