//! Whether a partition accepts an append, and how the outcome appears in a Produce response.

use protocol::messages::produce_response::{BatchIndexAndErrorMessage, PartitionProduceResponse};
use protocol::{ErrorCode, Str};
use records::Header;
use types::Offset;

use super::log::AppendRefused;
use super::partition::{AckNeed, Partition};
use crate::runtime::Turn;

/// How long after a refused batch those that were sent behind it can still arrive.
const BEHIND_REFUSAL_MS: i64 = 2000;

/// The result of an append. For a duplicate batch, it contains the offsets of the original batch in the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Appended {
    pub base_offset: Offset,
    /// The offset after the last record.
    pub end_offset: Offset,
    /// -1 if the records keep their own timestamps.
    pub log_append_time_ms: i64,
    pub log_start_offset: Offset,
    /// The condition that must still be met before the records are acknowledged; `None` if there is none.
    pub need: Option<AckNeed>,
    /// True if the append rolled the log to a new segment. The previous segment must now be flushed.
    pub rolled: bool,
}

impl AppendRefused {
    pub fn describe(self, answer: &mut PartitionProduceResponse) {
        fail_produce_result(answer, self.error);
        answer.error_message = self.message.map(Str::from);
        answer.record_errors = self
            .records
            .into_iter()
            .map(|(batch_index, message)| BatchIndexAndErrorMessage {
                batch_index,
                batch_index_error_message: Some(Str::from(message)),
            })
            .collect();
    }
}

impl Partition {
    /// For a while, a gap in a producer's sequence gets this error too.
    pub(crate) fn note_refusal(&mut self, turn: &Turn, error: ErrorCode) {
        self.last_refusal = Some((error, turn.after_ms(BEHIND_REFUSAL_MS)));
    }

    pub(crate) fn recent_refusal(&self, turn: &Turn) -> Option<ErrorCode> {
        let (error, until_us) = self.last_refusal?;
        (turn.now.monotonic_us < until_us).then_some(error)
    }

    /// The log accepts any sequence from an unknown producer, whose state may have expired. If the producer is new
    /// instead, its earlier batches can then never be appended. Transactions have their own check, in `admission`.
    pub(crate) fn may_overtake_first_batch(&self, records: &[u8]) -> bool {
        first_header(records).is_some_and(|batch| {
            batch.has_producer_id()
                && !batch.is_transactional()
                && batch.base_sequence() > 0
                && self.log.stored.producers().get(batch.producer_id()).is_none()
        })
    }
}

/// The refusals that end by themselves, so that producers retry them.
pub(crate) fn check_writable(partition: &Partition, acks: i16) -> Result<(), ErrorCode> {
    partition.check_leader(-1)?;
    if partition.is_isolated {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if partition.awaits_recovery_points.is_some() {
        // The log cannot accept records until its recovery point is checkpointed. Use NOT_LEADER_OR_FOLLOWER for
        // this temporary condition, because every client retries it.
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if acks == -1 && !partition.replica.has_enough_in_sync() {
        return Err(ErrorCode::NotEnoughReplicas);
    }
    Ok(())
}

pub(crate) fn empty_produce_result(index: i32) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        base_offset: -1,
        log_append_time_ms: -1,
        log_start_offset: -1,
        ..Default::default()
    }
}

pub(crate) fn fail_produce_result(answer: &mut PartitionProduceResponse, error: ErrorCode) {
    answer.error_code = error.code();
    answer.base_offset = -1;
    answer.log_append_time_ms = -1;
    answer.log_start_offset = -1;
}

pub(crate) fn first_header(records: &[u8]) -> Option<Header<'_>> {
    Header::parse(records).ok()?
}

/// Returns the batch header if the batch is transactional. As in Kafka, a batch without a producer id is never treated
/// as transactional.
pub(crate) fn transactional_header(records: &[u8]) -> Option<Header<'_>> {
    first_header(records).filter(|batch| batch.is_transactional() && batch.has_producer_id())
}

/// Builds the error result for a batch that was rejected before it reached the log, and counts it in the metrics.
pub(crate) fn refuse_batch(turn: &mut Turn, index: i32, refusal: AppendRefused) -> PartitionProduceResponse {
    let all = &mut turn.metrics.all_topics;
    all.produce_requests += 1;
    all.failed_produce_requests += 1;
    let mut answer = empty_produce_result(index);
    refusal.describe(&mut answer);
    answer
}
