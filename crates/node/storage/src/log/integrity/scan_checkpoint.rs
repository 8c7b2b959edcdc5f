//! The file in which a log remembers how far the background scan has come. It is not synced, because its loss only
//! makes the scan begin again.

use std::io::IoSlice;

use platform::OpenMode;
use types::Offset;

use crate::log::Log;

const FILE: &str = "scan-checkpoint";
const VERSION: i64 = 0;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScanCheckpoint {
    /// When the last whole scan has ended.
    pub finished_ms: i64,
    /// Where an unfinished scan continues.
    pub next_offset: Offset,
}

impl Log {
    pub fn scan_checkpoint(&self) -> ScanCheckpoint {
        let bytes = self.folder.file_system.read(&self.folder.path.join(FILE)).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let numbers: Option<Vec<i64>> = text.split_whitespace().map(|word| word.parse().ok()).collect();
        match numbers.as_deref() {
            Some(&[VERSION, finished_ms, next]) => ScanCheckpoint { finished_ms, next_offset: Offset(next) },
            _ => ScanCheckpoint::default(),
        }
    }

    pub fn write_scan_checkpoint(&self, ScanCheckpoint { finished_ms, next_offset }: ScanCheckpoint) {
        // The size is fixed, so the file needs no truncation.
        let text = format!("{VERSION}\n{finished_ms:020} {:020}\n", next_offset.0);
        let file = self.folder.file_system.open(&self.folder.path.join(FILE), OpenMode::CreateOrOpen);
        let _ = file.and_then(|file| file.write_at(&mut [IoSlice::new(text.as_bytes())], 0));
    }
}
