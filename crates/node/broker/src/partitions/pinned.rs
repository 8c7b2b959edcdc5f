//! What a leader does for the cut of a backup: it pins its log, tells its end, and reads it as it was pinned.

use actor::fetch_part::{PartitionFetch, PartitionFetchResult};
use actor::message::OffsetLookup;
use protocol::extensions::cut::PIN;
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use protocol::{ErrorCode, Records};
use types::{LeaderEpoch, Offset};

use super::{Partition, ReadBudget, empty_offset_result};

const PIN_MS_MAX: i32 = 3_600_000;

impl Partition {
    /// Answers the timestamps `cut::PIN` and `cut::END`.
    pub fn look_up_for_cut(
        &mut self,
        wanted: &OffsetLookup,
        now_ms: i64,
    ) -> Result<ListOffsetsPartitionResponse, ErrorCode> {
        self.check_leader(wanted.current_leader_epoch)?;
        // Until then, the high watermark can be below markers that the previous leader has acknowledged.
        if !self.replica.has_reached_epoch_start() {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        let high_watermark = self.replica.high_watermark();
        let mut result = empty_offset_result(self.id.partition);
        if wanted.timestamp == PIN {
            let until_ms = now_ms.saturating_add(wanted.timeout_ms.min(PIN_MS_MAX).into());
            self.log.stored.pin(high_watermark, now_ms..until_ms);
            result.timestamp = self.log.log_start_offset().0;
            result.offset = self.last_stable_offset().0;
        } else {
            result.offset = high_watermark.0;
            result.leader_epoch = self.log.epoch_of(high_watermark.plus(-1));
        }
        Ok(result)
    }

    /// Reads for `cut::PINNED_READER`, which also gets empty batches: its cut may lie directly after one.
    #[cold]
    pub(super) fn read_pinned(
        &mut self,
        item: &PartitionFetch,
        budget: ReadBudget,
    ) -> Result<PartitionFetchResult, ErrorCode> {
        let offset = Offset(item.fetch_offset);
        let high_watermark = self.replica.high_watermark();
        let start = self.log.stored.pinned_start_offset();
        let mut outcome = self.empty_outcome();
        outcome.log_start_offset = start.0;
        outcome.last_stable_offset = self.log.stored.pinned_stable_offset(high_watermark).0;
        let is_start_pinned = start < self.log.log_start_offset();
        if is_start_pinned && offset <= self.log.log_start_offset() && item.last_fetched_epoch >= 0 {
            let epoch = LeaderEpoch(item.last_fetched_epoch);
            let end = self.log.stored.pinned_epoch_end(epoch);
            if end.epoch != epoch || end.end_offset < offset {
                return Err(ErrorCode::OffsetOutOfRange);
            }
        } else {
            outcome.diverging = self.divergence(item)?;
        }
        if outcome.diverging.is_none() {
            let read =
                self.log.stored.read_pinned(offset, budget.limit_for(item), high_watermark, budget.is_unused);
            let read = read.map_err(|error| self.log.on_read_error(error))?;
            outcome.size = read.size();
            outcome.has_more = read.is_shortened;
            outcome.records = read.slice.map_or(Records::Empty, Records::from);
        }
        Ok(outcome)
    }
}
