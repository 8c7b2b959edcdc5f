//! Compares single records of the two clusters. A source that was restored from an older copy can give the same offsets
//! and leader epochs to other records, so only the contents tell.

use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;
use client::raw::Connection;
use client::{Error, ErrorCode, TopicPartition};
use futures_util::{StreamExt, stream};
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use records::Batches;
use records::legacy::{FIRST_EPOCH, convert_fetched};

use crate::requests::{Asked, Results};

pub const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;
/// The last version of Fetch that names topics.
const VERSION_MAX: i16 = 12;
const REQUESTS_IN_FLIGHT: usize = 32;
/// A broker that still downloads a remote segment responds without records.
const EMPTY_FETCHES_MAX: usize = 20;
const DOWNLOAD_WAIT_MS: i32 = 500;

/// A hash of the record at an offset. `None` if there is none, as after compaction.
pub type Digest = Option<u64>;

pub fn differ(copy: Digest, original: Digest) -> bool {
    copy.zip(original).is_some_and(|(copy, original)| copy != original)
}

/// Each partition has a request of its own, since only the first of a request gets a batch above its limit.
pub async fn digests(connection: &Connection, asked: &Asked<i64>) -> Results<Digest> {
    let read = asked
        .iter()
        .map(async |(name, (_, offset))| (name.clone(), read_digest(connection, name, *offset).await));
    stream::iter(read).buffered(REQUESTS_IN_FLIGHT).collect().await
}

pub async fn read_digest(
    connection: &Connection,
    name: &TopicPartition,
    offset: i64,
) -> Result<Digest, Error> {
    match fetch(connection, name, offset, 1).await {
        Ok(bytes) => Ok(digest(&bytes, offset)),
        Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => Ok(None),
        Err(error) => Err(error),
    }
}

fn digest(bytes: &[u8], offset: i64) -> Digest {
    let batch = Batches::new(bytes).next()?.ok()?;
    let data = batch.data(DECOMPRESSED_BYTES_MAX).ok()?;
    let record = batch.records(&data).map_while(Result::ok).find(|record| record.offset.0 == offset)?;
    let mut hasher = DefaultHasher::new();
    (record.timestamp, record.key, record.value).hash(&mut hasher);
    Some(hasher.finish())
}

pub async fn fetch(
    connection: &Connection,
    name: &TopicPartition,
    fetch_offset: i64,
    max_bytes: i32,
) -> Result<Bytes, Error> {
    let partition = FetchPartition {
        partition: name.partition,
        fetch_offset,
        partition_max_bytes: max_bytes,
        ..Default::default()
    };
    let topic = FetchTopic { topic: (*name.topic).into(), partitions: vec![partition], ..Default::default() };
    let mut request = FetchRequest { max_bytes, topics: vec![topic], ..Default::default() };
    for _ in 0..EMPTY_FETCHES_MAX {
        let response = connection.call_at_most(&request, VERSION_MAX).await?;
        Error::check(response.error_code, None)?;
        // A broker that throttles sends no partition.
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or_else(|| Error::TimedOut("a quota holds the fetch back".to_owned()))?;
        Error::check(data.error_code, None)?;
        let bytes = convert_fetched(data.records.bytes().unwrap_or_default(), FIRST_EPOCH);
        if !bytes.is_empty() || fetch_offset >= data.high_watermark {
            return Ok(bytes);
        }
        request.min_bytes = 1;
        request.max_wait_ms = DOWNLOAD_WAIT_MS;
    }
    Ok(Bytes::new())
}
