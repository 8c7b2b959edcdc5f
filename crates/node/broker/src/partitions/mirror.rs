//! A partition that is a mirror's copy: its position, its epochs, and the writes that it refuses (decision 0031).

use mirror_rules::Position;
use mirror_rules::state::Phase;
use protocol::ErrorCode;
use types::{LeaderEpoch, Offset, ProducerId};

use super::append::Appended;
use super::log::{AppendOrigin, AppendRefused};
use super::partition::Partition;

impl Partition {
    pub fn position(&self) -> Position {
        let end = self.log.log_end_offset();
        Position { end_offset: end.0, epoch: self.log.epoch_of(end.plus(-1)) }
    }

    /// The end of an epoch, for OffsetForLeaderEpoch and for followers. A mirrored log has no entry for the leader's own
    /// epoch, so an epoch above its last one is not from the future.
    pub(crate) fn end_of_epoch(&self, epoch: LeaderEpoch) -> (LeaderEpoch, Offset) {
        match self.log.stored.latest_epoch() {
            Some(latest) if self.mirror.is_some() && latest < epoch && epoch <= self.replica.leader_epoch => {
                (latest, self.log.log_end_offset())
            }
            // All records are deleted, and their epochs with them. A follower may still have one.
            None if self.mirror.is_some() => (epoch, self.log.log_end_offset()),
            _ => self.log.end_offset_for_epoch(epoch),
        }
    }

    /// The outcome of a write that does not come from the partition's mirror.
    #[cold]
    pub(crate) fn refuse_while_mirrored(&self, origin: AppendOrigin) -> Result<Appended, AppendRefused> {
        if let AppendOrigin::Marker(marker) = origin
            && !self.has_open_transaction(marker.producer_id)
        {
            // The transaction could not write here, so it needs no marker, which would take an offset of the source.
            return Ok(self.unchanged());
        }
        if self.mirror == Some(Phase::Stopping) {
            // Every client retries this, and the topic is about to accept it.
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let text = format!(
            "The topic {} is a mirror, and accepts no producers until `barnabas mirror promote` or `barnabas mirror failover`.",
            self.topic
        );
        Err(refusal_with_text(ErrorCode::PolicyViolation, text))
    }

    pub(crate) fn has_open_transaction(&self, id: ProducerId) -> bool {
        self.log.stored.open_transactions().any(|(producer, _)| producer == id)
    }

    pub(crate) fn unchanged(&self) -> Appended {
        Appended {
            base_offset: self.log.log_end_offset(),
            end_offset: self.log.log_end_offset(),
            log_append_time_ms: -1,
            log_start_offset: self.log.log_start_offset(),
            need: None,
            rolled: false,
        }
    }
}

pub(crate) fn refusal_with_text(error: ErrorCode, text: String) -> AppendRefused {
    AppendRefused { message: Some(text), ..error.into() }
}
