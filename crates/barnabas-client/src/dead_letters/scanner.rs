//! Reads the committed records of a range or of single offsets, one partition at a time.

use std::ops::Range;
use std::time::Duration;

use protocol::ErrorCode;
use tokio::time::Instant;
use types::{TopicPartition, Uuid};

use super::needing;
use crate::boxed::BoxFuture;
use crate::raw::PartitionReader;
use crate::{
    Cluster, ConsumerConfig, ConsumerRecord, EARLIEST, Error, IsolationLevel, LATEST, list_offsets, retry,
};

/// If the next wanted offset is further ahead than this, the reader jumps to it.
const SKIPPED_RECORDS_MAX: i64 = 2000;

pub type Visitor<'a> = &'a mut (dyn FnMut(ConsumerRecord) + Send);

pub struct Scanner {
    pub cluster: Cluster,
    reader: PartitionReader,
}

impl Scanner {
    pub fn new(cluster: &Cluster) -> Scanner {
        let config = ConsumerConfig {
            isolation_level: IsolationLevel::ReadCommitted,
            fetch_max_wait: Duration::from_millis(5),
            ..Default::default()
        };
        Scanner { cluster: cluster.clone(), reader: PartitionReader::new(cluster, config) }
    }

    pub async fn end(&self, partition: &TopicPartition, isolation: IsolationLevel) -> Result<i64, Error> {
        offset(&self.cluster, partition, LATEST, isolation).await
    }

    pub async fn read_range(
        &mut self,
        partition: &TopicPartition,
        from: i64,
        end: i64,
        each: Visitor<'_>,
    ) -> Result<(), Error> {
        let outcome = self.read(partition, end, &|position| Some(position.max(from)), each).await;
        outcome.map_err(|error| needing(error, "Read", &partition.topic))
    }

    /// Visits the records with these sorted offsets, as far as they exist below `end`.
    pub async fn read_offsets(
        &mut self,
        partition: &TopicPartition,
        offsets: &[i64],
        end: i64,
        each: Visitor<'_>,
    ) -> Result<(), Error> {
        let next = |position| offsets.get(offsets.partition_point(|offset| *offset < position)).copied();
        self.read(partition, end, &next, each).await.map_err(|error| needing(error, "Read", &partition.topic))
    }

    /// `next` gives the first wanted offset at or after a position.
    fn read<'a>(
        &'a mut self,
        partition: &'a TopicPartition,
        end: i64,
        next: &'a (dyn Fn(i64) -> Option<i64> + Sync),
        each: Visitor<'a>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let (mut position, mut progress) = (0, Instant::now());
            while let Some(wanted) = next(position).filter(|wanted| *wanted < end) {
                if self.reader.position(partition).is_none_or(|at| wanted - at > SKIPPED_RECORDS_MAX) {
                    self.reader.read_from(partition, wanted);
                }
                let before = self.reader.position(partition);
                if !self.reader.poll()?.is_empty() {
                    position = position.max(
                        offset(&self.cluster, partition, EARLIEST, IsolationLevel::ReadUncommitted).await?,
                    );
                }
                let records = self.reader.next_records(partition)?.into_iter();
                records
                    .filter(|one| one.offset < end && next(one.offset) == Some(one.offset))
                    .for_each(&mut *each);
                match self.reader.position(partition) {
                    Some(at) if Some(at) != before => (position, progress) = (at, Instant::now()),
                    _ if progress.elapsed() > self.cluster.config().request_timeout => {
                        return Err(Error::TimedOut(format!(
                            "{partition} could not be read at offset {wanted}. Its leader is unavailable, or a transaction is open."
                        )));
                    }
                    Some(_) => self.reader.wait().await,
                    None => {}
                }
            }
            self.reader.remove(partition);
            Ok(())
        })
    }
}

/// The id of a partition's topic, and the offsets that the partition has. They are empty if it does not exist.
pub async fn stored(cluster: &Cluster, partition: &TopicPartition) -> Result<(Uuid, Range<i64>), Error> {
    cluster.forget(&partition.topic);
    let topic_id = match cluster.topic(&partition.topic).await {
        Ok(topic) if topic.partition(partition.partition).is_some() => topic.id,
        Ok(_)
        | Err(Error::Broker(ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException, _)) => {
            return Ok((Uuid::ZERO, 0..0));
        }
        Err(error) => return Err(needing(error, "Read", &partition.topic)),
    };
    let isolation = IsolationLevel::ReadUncommitted;
    let start = offset(cluster, partition, EARLIEST, isolation).await?;
    Ok((topic_id, start..offset(cluster, partition, LATEST, isolation).await?))
}

async fn offset(
    cluster: &Cluster,
    partition: &TopicPartition,
    time: i64,
    isolation: IsolationLevel,
) -> Result<i64, Error> {
    let attempt = || async {
        let listed = list_offsets(cluster, isolation, &[(partition.clone(), time)]).await.remove(partition);
        listed.unwrap_or(Err(Error::Broker(ErrorCode::UnknownServerError, None))).map(|listed| listed.offset)
    };
    let found = retry::within(cluster.config(), cluster.config().request_timeout, attempt).await;
    found.map_err(|error| error.naming_topic(&partition.topic))
}
