//! Delivers transaction markers from this shard's coordinators to the partition leaders. Other brokers receive them in
//! WriteTxnMarkers requests, and shards of this node receive them as messages. This module makes one attempt and
//! reports one result per partition; retrying is up to the coordinator.

use std::collections::BTreeMap;

use actor::config::NodeConfig;
use actor::event::ShardId;
use actor::message::{MarkerPart, Part, PartitionPlace, WorkId};
use coordinator::transaction::{MarkerOutcome, MarkerResult, MarkersId, TransactionMarkers};
use platform::Random;
use protocol::messages::WriteTxnMarkersRequest;
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::{ErrorCode, Request, Response, Str};
use storage::Marker;
use types::{NodeId, ProducerEpoch, ProducerId, TopicIdPartition};

use super::Transactions;
use crate::cluster::Cluster;
use crate::runtime::{Channel, Item, LocalPart, Turn};

/// The lane (range of connection ids) for sending transaction markers. It distinguishes these connections from others
/// that the shard opens.
const LANE: u8 = 2;
/// From this level of `transaction.version` on, the coordinator bumps the producer epoch with every transaction.
const RAISES_EPOCH_SINCE: i8 = 2;

/// Where the marker of a partition goes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Destination {
    Shard(ShardId),
    Broker(NodeId),
    /// The partition is missing from the metadata, so it has been deleted. This node's metadata cannot simply be out of
    /// date: the partition was in the metadata when it joined the transaction, and any later coordinator was elected by
    /// even newer metadata.
    Deleted,
}

/// One transaction's marker, addressed to all of its partitions that share a destination.
pub(crate) struct Delivery {
    /// The coordinator's partition of `__transaction_state`.
    coordinator: TopicIdPartition,
    id: MarkersId,
    marker: WritableTxnMarker,
}

impl Item for Delivery {
    type Key = i64;

    fn key(&self) -> i64 {
        self.marker.producer_id
    }

    fn request(items: &[Delivery]) -> Request {
        WriteTxnMarkersRequest { markers: items.iter().map(|item| item.marker.clone()).collect() }.into()
    }
}

impl Delivery {
    fn add(&mut self, name: &Str, partition: i32) {
        let topics = &mut self.marker.topics;
        match topics.last_mut().filter(|topic| topic.name == *name) {
            Some(topic) => topic.partition_indexes.push(partition),
            None => {
                topics.push(WritableTxnMarkerTopic { name: name.clone(), partition_indexes: vec![partition] })
            }
        }
    }

    fn partitions(&self) -> impl Iterator<Item = (&Str, i32)> {
        let topics = self.marker.topics.iter();
        topics.flat_map(|topic| topic.partition_indexes.iter().map(|partition| (&topic.name, *partition)))
    }
}

/// Tracks the markers that are being delivered, and the results that have not been reported to their coordinators yet.
pub(crate) struct MarkerSender {
    pub(super) channel: Channel<Delivery>,
    unsent: Vec<Delivery>,
    /// The markers that shards of this node are writing.
    local: BTreeMap<WorkId, Delivery>,
    results: Vec<(TopicIdPartition, MarkersId, Vec<MarkerResult>)>,
}

impl MarkerSender {
    pub fn new(node: &NodeConfig, random: Random) -> MarkerSender {
        let channel = Channel::new(node, "txn-marker-sender", LANE, random);
        MarkerSender { channel, unsent: Vec::new(), local: BTreeMap::new(), results: Vec::new() }
    }

    pub fn has_work(&self) -> bool {
        !self.unsent.is_empty() || !self.results.is_empty()
    }

    /// Handles the reply from a shard of this node. `results` is in the same order as the partitions of the delivery.
    pub fn on_local_reply(&mut self, id: WorkId, results: &[(PartitionPlace, PartitionProduceResponse)]) {
        let Some(delivery) = self.local.remove(&id) else { return };
        let mut codes = results.iter().map(|(_, result)| result.error_code);
        self.finish(&delivery, |_, _| outcome(codes.next()));
    }

    fn on_response(&mut self, deliveries: &[Delivery], response: Option<&Response>) {
        let mut codes = BTreeMap::new();
        if let Some(Response::WriteTxnMarkers(response)) = response {
            for marker in &response.markers {
                for topic in &marker.topics {
                    let key = |partition| (marker.producer_id, topic.name.clone(), partition);
                    codes.extend(
                        topic.partitions.iter().map(|one| (key(one.partition_index), one.error_code)),
                    );
                }
            }
        }
        for delivery in deliveries {
            self.finish(delivery, |topic, partition| {
                outcome(codes.get(&(delivery.key(), topic.clone(), partition)).copied())
            });
        }
    }

    fn finish(&mut self, delivery: &Delivery, mut outcome: impl FnMut(&Str, i32) -> MarkerOutcome) {
        let results = delivery.partitions().map(|(topic, partition)| MarkerResult {
            topic: topic.clone(),
            partition,
            outcome: outcome(topic, partition),
        });
        self.results.push((delivery.coordinator, delivery.id, results.collect()));
    }
}

fn outcome(code: Option<i16>) -> MarkerOutcome {
    code.map_or(MarkerOutcome::Undelivered, |code| MarkerOutcome::Answered(ErrorCode::from(code)))
}

impl Transactions {
    /// Queues a coordinator's markers, to be sent at the end of the turn.
    pub fn queue_markers(
        &mut self,
        coordinator: TopicIdPartition,
        TransactionMarkers { id, marker }: TransactionMarkers,
    ) {
        self.markers.unsent.push(Delivery { coordinator, id, marker });
    }

    /// Whether markers or their results are on their way.
    pub fn has_markers(&self) -> bool {
        self.markers.has_work() || !self.markers.channel.is_idle()
    }

    /// The queued markers, split by the leaders of their partitions. Pass each to `deliver`.
    pub fn take_unsent_markers(&mut self, cluster: &Cluster) -> Vec<BTreeMap<Destination, Delivery>> {
        let unsent = std::mem::take(&mut self.markers.unsent);
        unsent.iter().map(|whole| split_by_leader(cluster, whole)).collect()
    }

    /// Sends the markers for other brokers, and returns the results that have arrived, with their coordinator's partition.
    pub fn take_marker_results(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
    ) -> Vec<(TopicIdPartition, MarkersId, Vec<MarkerResult>)> {
        let sender = &mut self.markers;
        for (deliveries, response) in sender.channel.poll(turn, cluster) {
            sender.on_response(&deliveries, response.as_ref());
        }
        std::mem::take(&mut sender.results)
    }

    /// Returns the part that the caller must send, if this node leads the partitions.
    pub fn deliver(
        &mut self,
        turn: &mut Turn,
        cluster: &Cluster,
        destination: Destination,
        delivery: Delivery,
    ) -> Option<LocalPart> {
        let sender = &mut self.markers;
        match destination {
            Destination::Deleted => sender.finish(&delivery, |_, _| MarkerOutcome::PartitionDeleted),
            Destination::Broker(leader) => sender.channel.push(leader, delivery),
            Destination::Shard(shard) => {
                let items = delivery.partitions().zip(0..).map(|((topic, partition), place)| {
                    let topic = cluster.topic_by_name(topic).expect("`destination` has found the topic");
                    ((0, place), topic.partition(partition), marker_of(&delivery.marker))
                });
                let part = MarkerPart {
                    timeout_ms: cluster.node.settings.request_timeout_ms,
                    items: items.collect(),
                };
                let id = turn.new_work();
                self.markers.local.insert(id, delivery);
                return Some(LocalPart { to: shard, id, part: Part::Markers(part) });
            }
        }
        None
    }
}

fn split_by_leader(cluster: &Cluster, whole: &Delivery) -> BTreeMap<Destination, Delivery> {
    let empty = || Delivery { marker: WritableTxnMarker { topics: Vec::new(), ..whole.marker }, ..*whole };
    let mut parts = BTreeMap::new();
    for (topic, partition) in whole.partitions() {
        parts.entry(destination(cluster, topic, partition)).or_insert_with(empty).add(topic, partition);
    }
    parts
}

fn destination(cluster: &Cluster, topic: &str, partition: i32) -> Destination {
    let Ok((id, shard)) = cluster.shard_for_name(topic, partition) else {
        return Destination::Deleted;
    };
    match cluster.leader_of(&id).map_or(NodeId::NONE, |(leader, _)| leader) {
        leader if leader == cluster.node.node_id => Destination::Shard(shard),
        // A leaderless partition needs no special case, because a request to `NodeId::NONE` fails just like a
        // request to an unreachable broker.
        leader => Destination::Broker(leader),
    }
}

pub(crate) fn marker_of(wanted: &WritableTxnMarker) -> Marker {
    Marker {
        producer_id: ProducerId(wanted.producer_id),
        producer_epoch: ProducerEpoch(wanted.producer_epoch),
        coordinator_epoch: wanted.coordinator_epoch,
        commit: wanted.transaction_result,
        raises_epoch: wanted.transaction_version >= RAISES_EPOCH_SINCE,
    }
}
