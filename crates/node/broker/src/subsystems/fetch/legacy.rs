//! Fetch v0 to v3, whose clients read only message formats 0 and 1. The partition's shard reads the batches into memory
//! and converts them, so these responses are smaller than others.

use actor::fetch_part::{FetchConditions, PartitionFetch, PartitionFetchResult};
use bytes::Bytes;
use platform::Random;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_response::AbortedTransaction;
use protocol::{ErrorCode, Records, RecordsPart};

use records::legacy::{CONVERTED_BYTES_MAX, DownConverter};
use records::{Batches, Refusal};
use types::{Offset, TopicIdPartition};

use super::Reader;
use super::limit::into_parts;
use crate::partitions::ReadBudget;
use crate::runtime::Turn;

/// Limits the memory of a response, and the time for which its conversion keeps the shard from other clients.
const RESPONSE_BYTES_MAX: i32 = 4 << 20;
/// A waiting fetch converts its records again whenever new ones arrive, so it must not collect many.
const MIN_BYTES_MAX: i32 = 16 << 10;
/// An old client advances only by messages, so one fetch must get past any run of markers and empty batches.
const SKIP_READS_MAX: usize = 1024;
const SKIP_READ_BYTES: i32 = 64 << 10;

#[cold]
pub(crate) fn adapt_request(request: &mut FetchRequest, version: i16, random: &mut Random) {
    // No broker of a KRaft cluster replicates with these versions.
    request.replica_id = -1;
    let expects_more = version < 3 || request.max_bytes > RESPONSE_BYTES_MAX;
    request.max_bytes = request.max_bytes.min(RESPONSE_BYTES_MAX);
    request.min_bytes = request.min_bytes.min(MIN_BYTES_MAX);
    // Such a client may always name the same partitions first. The others would starve.
    if expects_more {
        rotate(&mut request.topics, random);
        for topic in &mut request.topics {
            rotate(&mut topic.partitions, random);
        }
    }
}

fn rotate<T>(items: &mut [T], random: &mut Random) {
    if items.len() > 1 {
        items.rotate_left(random.below(items.len() as u64) as usize);
    }
}

impl Reader<'_> {
    #[cold]
    pub(super) fn read_messages(
        &mut self,
        turn: &mut Turn,
        id: &TopicIdPartition,
        item: &PartitionFetch,
        conditions: &FetchConditions,
        budget: &mut ReadBudget,
    ) -> PartitionFetchResult {
        let limit = budget.limit_for(item);
        if limit == 0 && !budget.is_unused {
            return self.read_batches(turn, id, item, conditions, budget);
        }
        let magic = i8::from(conditions.api_version >= 2);
        let mut converter = DownConverter::new(magic, Offset(item.fetch_offset), limit as usize);
        let mut next = PartitionFetch { max_bytes: limit as i32, ..item.clone() };
        let mut failure =
            (ErrorCode::UnsupportedForMessageFormat, "too many batches have no records".to_owned());
        for _ in 0..SKIP_READS_MAX {
            // The first batch is read whatever its size is, because some of its records may fit.
            let mut outcome =
                self.read_batches(turn, id, &next, conditions, &mut ReadBudget::new(next.max_bytes));
            if outcome.size == 0 {
                return outcome;
            }
            let aborted = std::mem::take(&mut outcome.aborted);
            let converted = convert(&mut converter, std::mem::take(&mut outcome.records), aborted);
            if !converter.messages.is_empty() {
                return with_messages(outcome, converter, limit, budget);
            }
            if let Err(cause) = converted {
                failure = cause;
                break;
            }
            next.fetch_offset = converter.next_offset.0;
            next.max_bytes = SKIP_READ_BYTES;
        }
        let cause = format!("cannot convert to message format {magic} for an old client: {}", failure.1);
        self.warn_unreadable(turn, id, next.fetch_offset, &cause);
        PartitionFetchResult::failed(failure.0)
    }
}

fn convert(
    converter: &mut DownConverter,
    records: Records,
    mut aborted: Vec<AbortedTransaction>,
) -> Result<(), (ErrorCode, String)> {
    for part in into_parts(records) {
        let bytes = match part {
            RecordsPart::Bytes(bytes) => bytes,
            RecordsPart::File(slice) => {
                slice.read().map_err(|error| (ErrorCode::KafkaStorageError, error.to_string()))?.into()
            }
        };
        push_committed(converter, &bytes, &mut aborted).map_err(|refusal| match refusal {
            Refusal::TooLarge { max, .. } => {
                (ErrorCode::MessageTooLarge, format!("a batch exceeds {max} bytes"))
            }
            _ => (ErrorCode::CorruptMessage, refusal.to_string()),
        })?;
        if converter.is_full {
            break;
        }
    }
    Ok(())
}

/// Converts the batches that belong to no aborted transaction, and forgets each transaction at its marker.
fn push_committed(
    converter: &mut DownConverter,
    bytes: &[u8],
    aborted: &mut Vec<AbortedTransaction>,
) -> Result<(), Refusal> {
    for batch in Batches::new(bytes) {
        let batch = batch.map_err(Refusal::Corrupt)?;
        let has_batch = |transaction: &AbortedTransaction| {
            transaction.producer_id == batch.producer_id().0
                && transaction.first_offset <= batch.base_offset().0
        };
        if batch.is_control() {
            aborted.retain(|transaction| !has_batch(transaction));
        }
        if batch.is_transactional() && aborted.iter().any(has_batch) {
            converter.next_offset = converter.next_offset.max(batch.next_offset());
            continue;
        }
        converter.push(batch.bytes(), CONVERTED_BYTES_MAX)?;
        if converter.is_full {
            break;
        }
    }
    Ok(())
}

fn with_messages(
    mut outcome: PartitionFetchResult,
    mut converter: DownConverter,
    limit: u64,
    budget: &mut ReadBudget,
) -> PartitionFetchResult {
    // Only the first message of a response may exceed the limits (KIP-74).
    if converter.messages.len() as u64 > limit && !budget.is_unused {
        converter.messages.clear();
    }
    outcome.size = converter.messages.len() as u64;
    outcome.has_more |= converter.is_full || outcome.size == 0;
    outcome.records = Bytes::from(converter.messages).into();
    budget.take(outcome.size.max(converter.scanned_bytes as u64));
    outcome
}
