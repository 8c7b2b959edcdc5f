//! Lag in seconds: the age of the record at a committed offset. It takes a fetch of one batch, of which only the header
//! is read. The times are remembered, so a group that stands still costs one fetch in all.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};

use client::messages::FetchRequest;
use client::messages::fetch_request::{FetchPartition, FetchTopic};
use client::{AclOperation, Cluster, TimestampType, Uuid};
use cluster_view::topics::Topic;
use cluster_view::{allows, ask_at_most, known, now_ms};
use records::Header;
use records::legacy::{FIRST_EPOCH, convert_fetched};

/// The last version of Fetch that has the names of topics.
const VERSION_WITH_NAMES: i16 = 12;
const REMEMBERED_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug)]
enum Written {
    At(i64),
    /// The marker of a transaction, which no consumer sees.
    Marker,
    Unknown,
}

/// When the records at some offsets were written.
#[derive(Default)]
pub struct Ages(Mutex<HashMap<(Uuid, i32, i64), Written>>);

impl Ages {
    /// The age in seconds of the first record in `unread`. It is 0 only if no record is left to read, and None if the user
    /// may not read the topic. A fetch takes one from `budget`, and is left out if the budget is used up.
    pub async fn seconds(
        &self,
        cluster: &Cluster,
        (topic, partition): (&Topic, i32),
        unread: Range<i64>,
        budget: &mut usize,
    ) -> Option<f64> {
        for offset in unread {
            match self.written(cluster, (topic, partition), offset, budget).await? {
                Written::At(time) => return Some(now_ms().saturating_sub(time).max(1) as f64 / 1000.0),
                Written::Marker => {}
                Written::Unknown => return None,
            }
        }
        Some(0.0)
    }

    async fn written(
        &self,
        cluster: &Cluster,
        (topic, partition): (&Topic, i32),
        offset: i64,
        budget: &mut usize,
    ) -> Option<Written> {
        let key = (topic.id, partition, offset);
        if let Some(written) = self.remembered().get(&key) {
            return Some(*written);
        }
        allows(topic.operations, AclOperation::Read).then_some(())?;
        *budget = budget.checked_sub(1)?;
        let written = fetch(cluster, topic, partition, offset).await?;
        let mut remembered = self.remembered();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.clear();
        }
        // A topic without an id cannot be told from others.
        if !topic.id.is_zero() {
            remembered.insert(key, written);
        }
        Some(written)
    }

    fn remembered(&self) -> MutexGuard<'_, HashMap<(Uuid, i32, i64), Written>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A broker sends the first batch whole, whatever the limit is.
async fn fetch(cluster: &Cluster, topic: &Topic, partition: i32, fetch_offset: i64) -> Option<Written> {
    let leader = topic.partition(partition)?.leader?;
    let wanted = FetchPartition { partition, fetch_offset, partition_max_bytes: 1, ..Default::default() };
    let topics =
        vec![FetchTopic { topic: topic.name.clone(), partitions: vec![wanted], ..Default::default() }];
    let request = FetchRequest { max_bytes: 1, topics, ..Default::default() };
    let response = ask_at_most(cluster, leader, &request, VERSION_WITH_NAMES).await.ok()?;
    let found = response.responses.first()?.partitions.first()?;
    let bytes = convert_fetched(found.records.bytes()?, FIRST_EPOCH);
    Some(of_header(&Header::parse(&bytes).ok()??, fetch_offset))
}

/// A record inside a batch gets the time of the batch's newest record.
fn of_header(header: &Header<'_>, offset: i64) -> Written {
    if header.is_control() {
        return Written::Marker;
    }
    let is_first = offset <= header.base_offset().0 && header.delete_horizon_ms().is_none();
    let time = match header.timestamp_type() {
        TimestampType::CreateTime if is_first => header.base_timestamp(),
        _ => header.max_timestamp(),
    };
    known(time).map_or(Written::Unknown, Written::At)
}
