//! Reads the batches of one partition.

use bytes::Bytes;
use client::{Cluster, Connection, TopicPartition};
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use records::Batches;

use super::RETRY_TIME;
use crate::requests::{self, Asked, Results};

const FETCH_BYTES_MAX: i32 = 4 << 20;
/// The last version of Fetch that names topics.
const VERSION_MAX: i16 = 12;

pub struct Reader<'a> {
    cluster: &'a Cluster,
    name: &'a TopicPartition,
    offsets: std::ops::Range<i64>,
    fetched: Bytes,
}

impl<'a> Reader<'a> {
    pub fn new(cluster: &'a Cluster, name: &'a TopicPartition, offsets: std::ops::Range<i64>) -> Reader<'a> {
        Reader { cluster, name, offsets, fetched: Bytes::new() }
    }

    /// The next batch that has records and begins before the end.
    pub async fn next(&mut self) -> Result<Option<Bytes>, client::Error> {
        let mut has_fetched = false;
        while !self.offsets.is_empty() {
            let Some(batch) = Batches::new(&self.fetched).next() else {
                if std::mem::replace(&mut has_fetched, true) {
                    let text = format!("{} has no batch at offset {}", self.name, self.offsets.start);
                    return Err(client::Error::Malformed(text));
                }
                let wanted = [(self.name.clone(), self.offsets.start)].into();
                let fetched =
                    requests::all(requests::at_leaders(self.cluster, wanted, RETRY_TIME, fetch).await)?;
                self.fetched = fetched.into_values().next().unwrap_or_default();
                continue;
            };
            let batch = batch.map_err(|error| client::Error::Malformed(format!("{}: {error}", self.name)))?;
            has_fetched = false;
            let is_wanted = batch.record_count() > 0 && batch.base_offset().0 < self.offsets.end;
            self.offsets.start = batch.next_offset().0;
            let size = batch.size();
            let bytes = self.fetched.split_to(size);
            if is_wanted {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }
}

async fn fetch(connection: &Connection, asked: &Asked<i64>) -> Results<Bytes> {
    let mut results = Results::new();
    for (name, (_, fetch_offset)) in asked {
        let partition = FetchPartition {
            partition: name.partition,
            fetch_offset: *fetch_offset,
            partition_max_bytes: FETCH_BYTES_MAX,
            ..Default::default()
        };
        let topic =
            FetchTopic { topic: (*name.topic).into(), partitions: vec![partition], ..Default::default() };
        let request = FetchRequest { max_bytes: FETCH_BYTES_MAX, topics: vec![topic], ..Default::default() };
        let result = connection.call_at_most(&request, VERSION_MAX).await.and_then(|response| {
            client::Error::check(response.error_code, None)?;
            // A broker that throttles sends no partition.
            let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
            let data =
                data.ok_or_else(|| client::Error::TimedOut("a quota holds the fetch back".to_owned()))?;
            client::Error::check(data.error_code, None).map(|()| data.records.bytes().unwrap_or_default())
        });
        results.insert(name.clone(), result);
    }
    results
}
