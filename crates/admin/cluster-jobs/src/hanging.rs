//! Hanging transactions (KIP-664): a partition holds them open, but no coordinator is going to end them.
//! Coordinators list only the transactional ids that the caller may describe, so the transactions of others look hanging.

use std::collections::{BTreeMap, BTreeSet};

use client::messages::describe_producers_request::TopicRequest;
use client::messages::describe_producers_response::ProducerState;
use client::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use client::messages::{DescribeProducersRequest, ListTransactionsRequest, WriteTxnMarkersRequest};
use client::{Admin, Error, ErrorCode, TopicPartition};

const BATCH_PARTITIONS: usize = 2000;

/// A partition, and a producer that has a transaction open in it.
pub type Open = (TopicPartition, ProducerState);

/// The transactions that are open in partitions of one broker.
pub async fn open_in(admin: &Admin, broker: i32, partitions: &[TopicPartition]) -> Result<Vec<Open>, Error> {
    let mut found = Vec::new();
    for batch in partitions.chunks(BATCH_PARTITIONS) {
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for partition in batch {
            topics.entry(&partition.topic).or_default().push(partition.partition);
        }
        let topics = topics
            .into_iter()
            .map(|(name, partition_indexes)| TopicRequest { name: name.into(), partition_indexes })
            .collect();
        for topic in admin.call_node(broker, &DescribeProducersRequest { topics }).await?.topics {
            for result in topic.partitions {
                // A topic that has just been deleted, or that its leader has not heard of yet, holds no transaction.
                if ErrorCode::from(result.error_code) != ErrorCode::UnknownTopicOrPartition {
                    Error::check(result.error_code, result.error_message.as_ref())?;
                }
                let partition =
                    TopicPartition { topic: topic.name.as_str().into(), partition: result.partition_index };
                let open = result
                    .active_producers
                    .into_iter()
                    .filter(|producer| producer.current_txn_start_offset >= 0);
                found.extend(open.map(|producer| (partition.clone(), producer)));
            }
        }
    }
    Ok(found)
}

/// Those of a broker's open transactions that hang.
pub async fn among(admin: &Admin, broker: i32, open: Vec<Open>) -> Result<Vec<Open>, Error> {
    let key = |(partition, producer): &Open| (partition.clone(), producer.current_txn_start_offset);
    let suspects = BTreeSet::from_iter(without_coordinator(admin, open).await?.iter().map(key));
    // A transaction may have ended between the two questions, so the partitions are asked again.
    let mut partitions = Vec::from_iter(suspects.iter().map(|(partition, _)| partition.clone()));
    partitions.dedup();
    let mut still_open = open_in(admin, broker, &partitions).await?;
    still_open.retain(|open| suspects.contains(&key(open)));
    Ok(still_open)
}

/// Leaves out the transactions to whose partition a coordinator is going to write a marker.
pub async fn without_coordinator(admin: &Admin, mut open: Vec<Open>) -> Result<Vec<Open>, Error> {
    if open.is_empty() {
        return Ok(open);
    }
    let producer_id_filters = open.iter().map(|(_, producer)| producer.producer_id).collect();
    let filters = ListTransactionsRequest { producer_id_filters, ..Default::default() };
    for (_, listed) in admin.list_transactions(&filters).await? {
        let topics = match admin.describe_transaction(&listed.transactional_id).await {
            Err(Error::Broker(ErrorCode::TransactionalIdNotFound, _)) => continue,
            described => described?.1.topics,
        };
        open.retain(|(TopicPartition { topic, partition }, producer)| {
            producer.producer_id != listed.producer_id
                || !topics.iter().any(|known| known.topic == **topic && known.partitions.contains(partition))
        });
    }
    Ok(open)
}

/// Writes the abort marker into one partition.
pub async fn abort(admin: &Admin, leader: i32, (partition, producer): &Open) -> Result<(), Error> {
    let name = (&*partition.topic).into();
    let marker = WritableTxnMarker {
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch as i16,
        // The epoch is -1 if the producer has no marker in this partition yet.
        coordinator_epoch: producer.coordinator_epoch.max(0),
        transaction_result: false,
        topics: vec![WritableTxnMarkerTopic { name, partition_indexes: vec![partition.partition] }],
        ..Default::default()
    };
    let response = admin.call_node(leader, &WriteTxnMarkersRequest { markers: vec![marker] }).await?;
    let topics = response.markers.iter().flat_map(|marker| &marker.topics);
    topics.flat_map(|topic| &topic.partitions).try_for_each(|result| Error::check(result.error_code, None))
}
