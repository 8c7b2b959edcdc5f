//! Reads the batches of one partition.

use bytes::Bytes;
use client::raw::Connection;
use client::{Cluster, TopicPartition};
use records::Batches;

use super::RETRY_TIME;
use crate::contents;
use crate::requests::{self, Asked, Results};

const FETCH_BYTES_MAX: i32 = 4 << 20;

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
    for (name, (_, offset)) in asked {
        results.insert(name.clone(), contents::fetch(connection, name, *offset, FETCH_BYTES_MAX).await);
    }
    results
}
