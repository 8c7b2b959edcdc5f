//! Where the mirror of each partition has ended.

use client::TopicPartition;
use records::Batch;

use super::RETRY_TIME;
use super::reader::Reader;
use crate::coordinator::endings::copied_ends;
use crate::requests::{self, Bound, all};
use crate::{Destination, MirroredTopic, Result};

pub struct PartitionEnd {
    pub name: TopicPartition,
    /// The offset after the last record of the source.
    pub end_offset: i64,
    pub aborted_transactions: usize,
}

/// The topics must be stopped.
pub async fn partition_ends(
    destination: &Destination,
    topics: &[MirroredTopic],
) -> Result<Vec<PartitionEnd>> {
    let own = &destination.admin.cluster;
    let copied = copied_ends(own, topics, RETRY_TIME).await?;
    let current =
        all(
            requests::offsets_at_leaders(own, copied.keys().cloned(), Bound::HighWatermark, RETRY_TIME).await
        )?;
    let mut ends = Vec::new();
    for (name, end_offset) in copied {
        // The markers of the ending come before the first record of a producer.
        let mut reader = Reader::new(own, &name, end_offset..current[&name]);
        let mut aborted_transactions = 0;
        while reader
            .next()
            .await?
            .is_some_and(|bytes| Batch::exact(&bytes).is_ok_and(|batch| batch.is_control()))
        {
            aborted_transactions += 1;
        }
        ends.push(PartitionEnd { name, end_offset, aborted_transactions });
    }
    Ok(ends)
}
