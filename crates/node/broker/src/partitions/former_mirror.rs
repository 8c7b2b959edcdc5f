//! A log that was mirrored has the state of the source's producers. An id that this cluster gave out before its first
//! mirror may be one of theirs, so its owner must not write under that state: its records would pass as duplicates.

use mirror_rules::{ENDING_EPOCH_GAP, PRODUCER_IDS_MIN};
use protocol::ErrorCode;
use records::Header;
use types::ProducerId;

use super::append::Appended;
use super::log::{AppendOrigin, AppendRefused};
use super::mirror::refusal_with_text;
use super::partition::Partition;

impl Partition {
    /// The outcome of a write by a producer whose id may be the source's. `None` if the write goes on as usual.
    #[cold]
    pub(crate) fn check_old_producer(
        &self,
        records: &[u8],
        origin: AppendOrigin,
    ) -> Option<Result<Appended, AppendRefused>> {
        if let AppendOrigin::Marker(marker) = origin {
            // The source's epochs could refuse the marker, and its coordinator would never finish.
            let is_needless = is_old(marker.producer_id) && !self.has_open_transaction(marker.producer_id);
            return is_needless.then(|| Ok(self.unchanged()));
        }
        let header = Header::parse(records).ok()??;
        let id = header.producer_id();
        if !is_old(id) {
            return None;
        }
        if header.is_transactional() {
            let text = format!(
                "The topic {} was a mirror, and the producer id {id} may be in use in its source. Restart the producer.",
                self.topic
            );
            return Some(Err(refusal_with_text(ErrorCode::InvalidProducerEpoch, text)));
        }
        let entry = self.log.stored.producers().get(id)?;
        let written_in = self.log.epoch_of(entry.last_batch()?.last_offset);
        let is_copied = self.replica.leader_epoch.0.saturating_sub(written_in) >= ENDING_EPOCH_GAP;
        // Clients respond to this error with a new epoch, whose first batch replaces the state on every replica.
        let must_bump = is_copied && header.producer_epoch() <= entry.epoch;
        must_bump.then(|| Err(ErrorCode::UnknownProducerId.into()))
    }
}

fn is_old(id: ProducerId) -> bool {
    (0..PRODUCER_IDS_MIN).contains(&id.0)
}
