//! A pin keeps a log as it was at one moment, until a backup has copied it. The cleaner then removes no record in favor
//! of a later one, and the records that DeleteRecords hides stay on the disk. Retention by size and age goes on.
//! A pin is only in memory, and expires.

use std::ops::Range;

use types::{LeaderEpoch, Offset};

use super::Log;
use crate::leader_epochs::{EpochEnd, LeaderEpochs};

const PINS_MAX: usize = 8;

#[derive(Debug)]
pub(super) struct Pin {
    start_offset: Offset,
    last_stable_offset: Offset,
    /// The log forgets the epochs below its start.
    epochs: LeaderEpochs,
    /// A range, so that a clock that is set back ends the pin too.
    valid_ms: Range<i64>,
}

impl Log {
    /// Adds a pin. The oldest one counts, because several brokers may begin the same backup, and any of them may win.
    /// An empty range of wall times removes all pins.
    pub fn pin(&mut self, high_watermark: Offset, valid_ms: Range<i64>) {
        if valid_ms.is_empty() {
            self.pins = Vec::new();
            return;
        }
        self.expire_pins(valid_ms.start);
        self.pins.retain(|pin| pin.epochs.latest() == self.epochs.latest());
        self.pins.truncate(PINS_MAX - 1);
        self.pins.push(Pin {
            start_offset: self.start_offset,
            last_stable_offset: self.last_stable_offset(high_watermark),
            epochs: LeaderEpochs::new(self.epochs.entries().to_vec()),
            valid_ms,
        });
    }

    pub(super) fn expire_pins(&mut self, now_ms: i64) {
        self.pins.retain(|pin| pin.valid_ms.contains(&now_ms));
    }

    /// The log start offset, or less if the pin keeps deleted records.
    pub fn pinned_start_offset(&self) -> Offset {
        let Some(pin) = self.pins.first() else { return self.start_offset };
        pin.start_offset.max(self.first_segment_base()).min(self.start_offset)
    }

    /// The cleaner has looked at no record from this offset on.
    pub fn pinned_stable_offset(&self, high_watermark: Offset) -> Offset {
        let current = self.last_stable_offset(high_watermark);
        self.pins.first().map_or(current, |pin| pin.last_stable_offset.min(current))
    }

    /// `Log::end_offset_for_epoch` with the epochs of deleted records.
    pub fn pinned_epoch_end(&self, epoch: LeaderEpoch) -> EpochEnd {
        self.pins.first().map_or(&self.epochs, |pin| &pin.epochs).end_offset(epoch, self.end_offset)
    }
}
