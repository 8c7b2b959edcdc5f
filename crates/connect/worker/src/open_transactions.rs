//! Finds an open transaction that holds back a reader of committed records. To the reader it looks like an idle topic.

use std::collections::BTreeMap;
use std::time::Duration;

use client::messages::DescribeProducersRequest;
use client::messages::describe_producers_request::TopicRequest;
use client::{Admin, Cluster, IsolationLevel, LATEST, TopicPartition, list_offsets};
use tokio::time::{Instant, timeout};

/// Watches the partitions of one reader.
#[derive(Default)]
pub struct OpenTransactions {
    /// The last stable offset of each partition that had an open transaction at the last check.
    open: BTreeMap<TopicPartition, i64>,
    checked: Option<Instant>,
    stall: Option<String>,
}

impl OpenTransactions {
    /// The time between two checks.
    pub const INTERVAL: Duration = crate::health::SLOW;

    /// Describes a transaction that was open at the last two checks. It asks the brokers only if a check is due.
    pub async fn stall(&mut self, cluster: &Cluster, partitions: &[TopicPartition]) -> Option<&str> {
        if self.checked.is_none_or(|time| time.elapsed() >= Self::INTERVAL) {
            self.checked = Some(Instant::now());
            // The reader reports an outage itself.
            self.stall = timeout(Self::INTERVAL, self.check(cluster, partitions)).await.unwrap_or_default();
        }
        self.stall.as_deref()
    }

    async fn check(&mut self, cluster: &Cluster, partitions: &[TopicPartition]) -> Option<String> {
        let wanted = Vec::from_iter(partitions.iter().map(|partition| (partition.clone(), LATEST)));
        // In this order, a record that arrives between the two requests does not look like a transaction.
        let ends = list_offsets(cluster, IsolationLevel::ReadUncommitted, &wanted).await;
        let stable = list_offsets(cluster, IsolationLevel::ReadCommitted, &wanted).await;
        let earlier = std::mem::take(&mut self.open);
        for (partition, stable) in stable {
            if let (Ok(stable), Some(Ok(end))) = (stable, ends.get(&partition))
                && stable.offset < end.offset
            {
                self.open.insert(partition, stable.offset);
            }
        }
        let (partition, offset) =
            self.open.iter().find(|(partition, offset)| earlier.get(partition) == Some(offset))?;
        let producer = producer_id(cluster, partition, *offset).await;
        let of_producer = producer.map(|id| format!(" of the producer {id}")).unwrap_or_default();
        Some(format!(
            "An open transaction{of_producer} holds back the records of {partition} from offset {offset} on. Reading \
             continues when it ends. If it hangs, abort it with kafka-transactions.sh."
        ))
    }
}

/// Old brokers do not tell.
async fn producer_id(cluster: &Cluster, partition: &TopicPartition, start_offset: i64) -> Option<i64> {
    let leader = cluster.leader(&partition.topic, partition.partition).await.ok()?;
    let topic =
        TopicRequest { name: (&*partition.topic).into(), partition_indexes: vec![partition.partition] };
    let request = DescribeProducersRequest { topics: vec![topic] };
    let response = Admin::new(cluster.clone()).call_node(leader.0, &request).await.ok()?;
    let producers = &response.topics.first()?.partitions.first()?.active_producers;
    Some(producers.iter().find(|producer| producer.current_txn_start_offset == start_offset)?.producer_id)
}
