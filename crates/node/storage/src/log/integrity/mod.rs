//! Verification and repair (decision 0043). What is known about the bytes of one segment is in its `Trust`. `Integrity`
//! has the work that is under way, and what the log needs from its owner.
//!
//! Invariants:
//! - A reader gets only batches that this process has lately written or verified.
//! - The result of a verification or a repair counts only if no segment was truncated or replaced since it began.
//! - No record is removed before its replacement is on the disk.

mod repair;
mod scan_checkpoint;
mod verification;
mod verified_read;
mod verifiers;

use types::Offset;

pub use repair::{RepairScope, RepairStep};
pub use scan_checkpoint::ScanCheckpoint;
pub use verification::{Damage, Verification};
pub(super) use verified_read::Readable;
pub use verified_read::Verify;

use crate::segment::Cursor;

#[derive(Debug, Default)]
pub(super) struct Integrity {
    needs_attention: bool,
    /// Whether a segment may have a `SegmentDamage`.
    may_have_damage: bool,
    /// The base offset of a segment, the end of the span to extend, and by how many bytes.
    ahead: Vec<(Offset, Cursor, u64)>,
    /// The base offset of the segment that waits for its upload.
    upload: Option<Offset>,
    is_verifying_upload: bool,
    /// The base offset of the first segment whose damaged batches the state of the producers lacks.
    unreplayed: Option<Offset>,
    /// The small files that were found damaged and are restored, until the owner is told.
    restored_files: Vec<Damage>,
    /// How often segments have been replaced.
    swap_count: u32,
    running_repair: Option<Box<repair::RunningRepair>>,
}

impl Integrity {
    pub(super) fn on_file_restored(&mut self, damage: Damage) {
        self.restored_files.retain(|earlier| earlier.file != damage.file);
        self.restored_files.push(damage);
        self.needs_attention = true;
    }

    pub(super) fn may_have_damage(&self) -> bool {
        self.may_have_damage
    }

    pub(super) fn on_swap(&mut self) {
        self.swap_count = self.swap_count.wrapping_add(1);
    }

    /// Called when a replay of the producers has had to skip damage in the segment `base`.
    pub(super) fn on_unreplayed(&mut self, base: Offset) {
        self.unreplayed = Some(self.unreplayed.map_or(base, |earlier| earlier.min(base)));
    }
}
