//! Keeps a fetch response within its size limit. Each shard, and each read after a change, may have taken the whole
//! limit. The client gets the records that are left out with its next fetch.

use actor::fetch_part::{FetchConditions, PartitionFetchResult};
use platform::FileSlice;
use protocol::{ErrorCode, Records, RecordsPart};
use records::LOG_OVERHEAD;

/// The first partition that has records keeps them, even if they exceed the limit (KIP-74).
pub(super) fn keep_within_limit<'a>(
    outcomes: impl Iterator<Item = &'a mut PartitionFetchResult>,
    conditions: &FetchConditions,
) {
    let mut remaining = conditions.max_bytes.max(0) as u64;
    let mut is_first = true;
    for outcome in outcomes.filter(|outcome| outcome.size > 0) {
        debug_assert_eq!(outcome.size, outcome.records.size(), "the size is that of the records");
        if !is_first && outcome.size > remaining {
            shorten(outcome, remaining, conditions.needs_whole_batches);
        }
        is_first = false;
        remaining = remaining.saturating_sub(outcome.size);
    }
}

/// Keeps what fits. Otherwise a trickle of records in an earlier partition could starve this one.
#[cold]
fn shorten(outcome: &mut PartitionFetchResult, limit: u64, needs_whole_batches: bool) {
    if outcome.error.is_error() {
        // These are the producers of deleted records, which a follower needs whole. It asks again.
        *outcome = PartitionFetchResult::failed(ErrorCode::ReplicaNotAvailable);
        return;
    }
    let parts = into_parts(std::mem::take(&mut outcome.records));
    outcome.size = 0;
    if limit == 0 {
        return;
    }
    // Clients report an incomplete first batch as a record that is too large.
    let Some(first) = parts.first().and_then(first_batch_size).filter(|size| *size <= limit) else { return };
    // Finding the last batch that fits would take a read per batch. A part of a small one costs a quota little.
    let is_large = first > limit / 2;
    outcome.size = if needs_whole_batches && is_large { first } else { limit };
    outcome.records = prefix(&parts, outcome.size);
}

pub(super) fn into_parts(records: Records) -> Vec<RecordsPart> {
    match records {
        Records::Empty | Records::Null => Vec::new(),
        Records::Bytes(bytes) => vec![RecordsPart::Bytes(bytes)],
        Records::File(slice) => vec![RecordsPart::File(slice)],
        Records::Many(parts) => parts,
    }
}

/// The read has just found this batch, so its header is in the page cache. `None` if it has been truncated since.
fn first_batch_size(part: &RecordsPart) -> Option<u64> {
    let length = match first_bytes(part, LOG_OVERHEAD as u64) {
        RecordsPart::Bytes(bytes) => *bytes.last_chunk()?,
        RecordsPart::File(slice) => *slice.read().ok()?.last_chunk()?,
    };
    Some(u64::from(u32::from_be_bytes(length)) + LOG_OVERHEAD as u64)
}

fn prefix(parts: &[RecordsPart], mut size: u64) -> Records {
    let mut kept = Vec::new();
    for part in parts {
        kept.push(first_bytes(part, size));
        size = size.saturating_sub(part.size());
        if size == 0 {
            break;
        }
    }
    Records::Many(kept)
}

fn first_bytes(part: &RecordsPart, size_max: u64) -> RecordsPart {
    let size = size_max.min(part.size());
    match part {
        RecordsPart::Bytes(bytes) => RecordsPart::Bytes(bytes.slice(..size as usize)),
        RecordsPart::File(slice) => RecordsPart::File(FileSlice { size, ..slice.clone() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three batches of 100 bytes, each in its own part.
    fn outcome(error: ErrorCode) -> PartitionFetchResult {
        let mut batch = vec![0; 100];
        batch[LOG_OVERHEAD - 1] = 88;
        let records = Records::Many(vec![RecordsPart::Bytes(batch.into()); 3]);
        PartitionFetchResult { records, size: 300, ..PartitionFetchResult::failed(error) }
    }

    #[test]
    fn records_are_shortened_unless_their_first_batch_is_too_large() {
        for (limit, needs_whole_batches, expected) in [
            (0, false, 0),
            (99, false, 0),
            (100, false, 100),
            (250, false, 250),
            (150, true, 100),
            (250, true, 250),
        ] {
            let mut outcome = outcome(ErrorCode::None);
            shorten(&mut outcome, limit, needs_whole_batches);
            assert_eq!((outcome.size, outcome.records.size()), (expected, expected), "{limit}");
        }
    }

    #[test]
    fn a_follower_asks_again_for_producers_that_do_not_fit() {
        let mut outcome = outcome(ErrorCode::OffsetOutOfRange);
        shorten(&mut outcome, 250, false);
        assert_eq!((outcome.error, outcome.size), (ErrorCode::ReplicaNotAvailable, 0));
    }
}
