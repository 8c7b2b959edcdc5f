//! Scatter-gather for requests whose partitions are spread over several shards. Each shard receives its part of the
//! request and replies, and the response is sent once all replies have been merged. No timeout is needed here, because
//! a shard always replies to a part.

use actor::call::Call;
use actor::event::ShardId;
use actor::message::{Message, Part, PartReply, PartitionOperation, PartitionPlace, WorkId};
use protocol::Response;
use types::TopicIdPartition;

use super::Requests;
use crate::handlers::{self, Broker};
use crate::runtime::{Answer, NEVER, Origin, Turn};

/// A response that is being assembled from the partial results of shards.
#[derive(Debug)]
pub(crate) struct Gather {
    pub call: Call,
    pub response: Response,
    /// The number of partial results that have not arrived yet.
    pub missing: usize,
    /// The `acks` of a Produce request; 1 for all other requests.
    pub acks: i16,
}

/// Operations on partitions, grouped by the shard that owns them.
pub(crate) type Scattered = Vec<(ShardId, Vec<(PartitionPlace, TopicIdPartition, PartitionOperation)>)>;

impl Requests {
    /// Registers a `Gather` that merges `missing` partial results into `response` and then answers the call. Returns
    /// its id.
    pub(crate) fn begin_gather(
        &mut self,
        turn: &mut Turn,
        call: Call,
        response: Response,
        missing: usize,
    ) -> WorkId {
        debug_assert!(missing > 0, "only a reply ends a gather");
        let id = turn.new_work();
        self.gathers.insert(id, NEVER, Gather { call, response, missing, acks: 1 });
        id
    }
}

impl Broker {
    pub(crate) fn send_part(&mut self, turn: &mut Turn, to: ShardId, id: WorkId, part: Part) {
        if to == self.cluster.shard {
            self.on_part(turn, Origin::Gather(id), part);
        } else {
            turn.send_part(&self.cluster, to, id, part);
        }
    }

    /// Runs the operations on this shard's partitions, sends the others to their owners, and responds when
    /// all are done.
    pub(crate) fn scatter(
        &mut self,
        turn: &mut Turn,
        call: Call,
        mut response: Response,
        parts: Scattered,
    ) -> Answer {
        let mut elsewhere = Vec::new();
        for (owner, operations) in parts {
            if owner == self.cluster.shard && !self.remote.needs_lookup(&self.partitions, &operations) {
                let outcomes = self.run_operations(turn, operations);
                handlers::fill(&mut response, PartReply::Partitions(outcomes));
            } else {
                elsewhere.push((owner, operations));
            }
        }
        if elsewhere.is_empty() {
            return Answer::Response(response);
        }
        let id = self.requests.begin_gather(turn, call, response, elsewhere.len());
        for (owner, operations) in elsewhere {
            self.send_part(turn, owner, id, Part::Partitions(operations));
        }
        Answer::Later
    }

    pub(crate) fn on_part(&mut self, turn: &mut Turn, origin: Origin, part: Part) {
        match part {
            Part::Produce(part) => handlers::produce::run_part(self, turn, origin, part),
            Part::Fetch(part) => {
                let (fetches, mut reader) = self.fetch_reader();
                let outcomes = fetches.run_part(turn, &mut reader, origin, part);
                self.reply_part(turn, origin, PartReply::Fetch(outcomes));
            }
            Part::ReplicaFetch(part) => {
                let (fetches, mut reader) = self.fetch_reader();
                let outcomes = fetches.run_replica_part(turn, &mut reader, origin, part);
                self.reply_part(turn, origin, PartReply::ReplicaFetch(outcomes));
            }
            Part::DeleteRecords(part) => handlers::delete_records::run_part(self, turn, origin, part),
            Part::Markers(part) => handlers::write_txn_markers::run_part(self, turn, origin, part),
            Part::Partitions(operations) if self.remote.needs_lookup(&self.partitions, &operations) => {
                self.remote.begin_lookups(turn, origin, &operations);
            }
            Part::Partitions(operations) => {
                let outcomes = self.run_operations(turn, operations);
                self.reply_part(turn, origin, PartReply::Partitions(outcomes));
            }
            Part::Group { partition, context, request } => {
                self.run_group_request(turn, origin, partition, context, *request);
            }
            Part::Transaction { partition, context, request } => {
                self.run_transaction_request(turn, origin, &partition, &context, *request);
            }
            Part::ShareState { partition, context, request } => {
                self.run_share_state_request(turn, origin, &partition, &context, &request);
            }
            Part::ShareFetch(part) => {
                let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
                self.shares.run_fetch_part(turn, logs, &mut self.remote, origin, part)
            }
            Part::ShareAcknowledge(part) => {
                self.shares.run_acknowledge_part(turn, &self.cluster, &self.partitions, origin, *part)
            }
            Part::ShareActivity { context, groups } => {
                let response = self.share_activity(&context, &groups, turn.now.monotonic_us);
                self.answer_origin(turn, origin, response);
            }
            Part::LegacyClients => {
                let response = handlers::shard_status::legacy_clients(turn);
                self.answer_origin(turn, origin, response);
            }
            Part::Clients => {
                let response = handlers::diagnostics::clients(self);
                self.answer_origin(turn, origin, response);
            }
            Part::TieredStatus { context } => {
                let response = handlers::shard_status::tiered_topics(self, &context);
                self.answer_origin(turn, origin, response);
            }
            Part::DescribeLogDirs(request) => {
                let response = handlers::describe_log_dirs::describe(self, &request);
                self.answer_origin(turn, origin, Response::DescribeLogDirs(response));
            }
        }
    }

    pub(crate) fn reply_part(&mut self, turn: &mut Turn, origin: Origin, reply: PartReply) {
        match origin {
            Origin::Gather(id) => self.on_part_reply(turn, id, reply),
            Origin::There(shard, id) => turn.send(shard, Message::PartReply { id, reply }),
        }
    }

    pub(crate) fn on_part_reply(&mut self, turn: &mut Turn, id: WorkId, reply: PartReply) {
        let Some(reply) = self.remote.on_part_reply(id, reply) else { return };
        let reply = match reply {
            PartReply::Fetch(outcomes) => {
                let completed = self.fetches.on_reply(id, outcomes);
                return self.deliver_fetch(turn, completed);
            }
            PartReply::ReplicaFetch(outcomes) => {
                let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
                let completed = self.fetches.on_replica_reply(turn, logs, id, outcomes);
                return self.deliver_fetch(turn, completed);
            }
            PartReply::ShareFetch(reply) => {
                let logs = &mut self.logs.open_logs(&self.cluster, &mut self.partitions);
                self.shares.on_fetch_reply(turn, logs, &mut self.remote, id, *reply);
                return self.deliver_share_results(turn);
            }
            PartReply::ShareAcknowledge(results) => {
                self.shares.on_acknowledge_reply(id, results);
                return self.deliver_share_results(turn);
            }
            other => other,
        };
        let Some(gather) = self.requests.gathers.get_mut(id) else {
            // No `Gather` has this id, so the reply is not for a client request. It answers a part that this shard sent
            // while validating schemas, for a share group, or while handling a transaction.
            let Some(reply) = self.shares.on_part_reply(id, reply) else { return };
            if !self.validation.is_join(id) {
                self.transactions.on_part_reply(id, reply);
            } else if let Some((origin, reply)) = self.validation.join_validated(id, reply) {
                self.reply_part(turn, origin, reply);
            }
            return;
        };
        handlers::fill(&mut gather.response, reply);
        gather.missing = gather.missing.saturating_sub(1);
        if gather.missing > 0 {
            return;
        }
        if let Some(Gather { call, response, acks, .. }) = self.requests.gathers.take(id) {
            let answer = handlers::finished(self, turn, &call, acks, response);
            self.answer(turn, call, answer);
        }
    }

    fn run_operations(
        &mut self,
        turn: &mut Turn,
        operations: Vec<(PartitionPlace, TopicIdPartition, PartitionOperation)>,
    ) -> Vec<(PartitionPlace, actor::message::PartitionOutcome)> {
        let mut run = |(place, id, operation)| (place, handlers::operate(self, turn, id, operation));
        operations.into_iter().map(&mut run).collect()
    }
}
