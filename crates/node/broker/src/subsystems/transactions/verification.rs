//! Verifies with the coordinator that partitions belong to a producer's transaction, using the inter-broker versions of
//! AddPartitionsToTxn (KIP-890). For clients that use `transaction.version` 2, the same request also adds the
//! partitions to the transaction. Every verification gets exactly one result.

use std::collections::BTreeMap;

use actor::config::NodeConfig;
use actor::message::{Part, RequestContext, TransactionalProducer, WorkId};
use actor::served_apis::served_versions;
use platform::Random;
use protocol::messages::AddPartitionsToTxnRequest;
use protocol::messages::add_partitions_to_txn_request::{
    AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};
use types::{ProducerId, TopicIdPartition};

use super::Transactions;
use crate::cluster::{Cluster, InternalTopic, shard_of};
use crate::runtime::{Channel, Item, LocalPart, Turn};

/// Verifications and markers use separate connections. A coordinator may hold a verification request until markers have
/// been written, so those markers must not be queued behind it on the same connection.
const LANE: u8 = 3;

/// The coordinator's verification result for each partition. `ErrorCode::None` means that the partition belongs to the
/// transaction. A partition with no entry has no valid result yet, so `admission` requests one if the partition needs
/// verification.
pub(crate) type Verdicts = BTreeMap<TopicIdPartition, ErrorCode>;

/// A single verification request to a transaction coordinator.
pub(super) struct Verification {
    pub producer: TransactionalProducer,
    /// True if the coordinator should add missing partitions to the transaction instead of only verifying them.
    pub adds_partitions: bool,
    /// The partitions to verify, each with its topic name, grouped by topic.
    pub partitions: Vec<(Str, TopicIdPartition)>,
}

impl Item for Verification {
    type Key = Str;

    fn key(&self) -> Str {
        self.producer.transactional_id.clone()
    }

    fn request(items: &[Verification]) -> Request {
        let transactions = items.iter().map(Verification::transaction).collect();
        AddPartitionsToTxnRequest { transactions, ..Default::default() }.into()
    }
}

impl Verification {
    fn transaction(&self) -> AddPartitionsToTxnTransaction {
        let topics = self.partitions.chunk_by(|a, b| a.0 == b.0).map(|topic| AddPartitionsToTxnTopic {
            name: topic[0].0.clone(),
            partitions: topic.iter().map(|(_, id)| id.partition).collect(),
        });
        AddPartitionsToTxnTransaction {
            transactional_id: self.key(),
            producer_id: self.producer.id.0,
            producer_epoch: self.producer.epoch.0,
            verify_only: !self.adds_partitions,
            topics: topics.collect(),
        }
    }
}

/// Tracks the verifications that are waiting for a response, and the responses that have not been handled yet.
pub(super) struct Verifier {
    pub channel: Channel<Verification>,
    /// The pending verifications whose coordinator is on this node.
    local: BTreeMap<WorkId, Verification>,
    results: Vec<(ProducerId, Verdicts)>,
}

impl Verifier {
    pub fn new(node: &NodeConfig, random: Random) -> Verifier {
        let channel = Channel::new(node, "txn-verifier", LANE, random);
        Verifier { channel, local: BTreeMap::new(), results: Vec::new() }
    }

    pub fn on_local_reply(&mut self, id: WorkId, response: &Response) {
        if let Some(asked) = self.local.remove(&id) {
            self.on_response(&asked, Some(response));
        }
    }

    fn on_response(&mut self, asked: &Verification, response: Option<&Response>) {
        let Some(Response::AddPartitionsToTxn(response)) = response else {
            return self.finish(asked, |_, _| ErrorCode::NetworkException);
        };
        let mut codes = BTreeMap::new();
        let mut results = response.results_by_transaction.iter();
        let result = results.find(|result| result.transactional_id == asked.producer.transactional_id);
        for topic in result.into_iter().flat_map(|result| &result.topic_results) {
            for one in &topic.results_by_partition {
                codes.insert((topic.name.as_str(), one.partition_index), one.partition_error_code);
            }
        }
        let otherwise = match ErrorCode::from(response.error_code) {
            ErrorCode::None => ErrorCode::NetworkException,
            // It is this broker that lacks authorization, not the client, so passing the error on unchanged would
            // mislead the client.
            ErrorCode::ClusterAuthorizationFailed => ErrorCode::InvalidTxnState,
            error => error,
        };
        self.finish(asked, |topic, partition| {
            codes.get(&(topic, partition)).map_or(otherwise, |code| ErrorCode::from(*code))
        });
    }

    fn finish(&mut self, asked: &Verification, verdict: impl Fn(&str, i32) -> ErrorCode) {
        let verdicts = asked.partitions.iter().map(|(topic, id)| (*id, verdict(topic, id.partition)));
        self.results.push((asked.producer.id, verdicts.collect()));
    }
}

impl Transactions {
    /// Starts a verification with the producer's coordinator. The result is passed to `on_verdicts` at the end of this
    /// turn or a later turn.
    pub(super) fn verify(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        asked: Verification,
    ) -> Option<LocalPart> {
        let partition = InternalTopic::TransactionState.partition_of(cluster, &asked.key());
        let leader = partition.and_then(|id| cluster.leader_of(&id)).map(|(leader, _)| leader);
        match partition.zip(leader) {
            Some((partition, leader)) if leader == cluster.node.node_id => {
                let context =
                    RequestContext::for_own_request(served_versions(ApiKey::AddPartitionsToTxn).max);
                let request = Box::new(Verification::request(std::slice::from_ref(&asked)));
                let (id, owner) = (turn.new_work(), shard_of(&partition, cluster.node.shards));
                self.verifier.local.insert(id, asked);
                return Some(LocalPart {
                    to: owner,
                    id,
                    part: Part::Transaction { partition, context, request },
                });
            }
            Some((_, leader)) if cluster.is_alive(leader.0) => {
                self.verifier.channel.push(leader, asked);
            }
            _ => self.verifier.finish(&asked, |_, _| ErrorCode::CoordinatorNotAvailable),
        }
        None
    }

    /// Sends the queued questions, and returns the answers that have arrived. Pass each to `on_verdicts`.
    pub fn take_verdicts(&mut self, turn: &mut Turn, cluster: &Cluster) -> Vec<(ProducerId, Verdicts)> {
        let verifier = &mut self.verifier;
        if !verifier.channel.is_idle() {
            for (asked, response) in verifier.channel.poll(turn, cluster) {
                asked.iter().for_each(|asked| verifier.on_response(asked, response.as_ref()));
            }
        }
        std::mem::take(&mut verifier.results)
    }

    pub fn has_verifications(&self) -> bool {
        !self.verifier.channel.is_idle() || !self.verifier.results.is_empty()
    }
}
