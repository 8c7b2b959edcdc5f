//! Writes a new file in pieces, with `O_DIRECT` where the file system allows it. A copy in the page cache would cost
//! five times the processor time, and would evict the records that consumers are about to read.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;

use rustix::fs::{OFlags, fcntl_setfl};

/// Each direct write waits for the disk or the file server, so small ones would be slow.
pub const PIECE_BYTES: usize = 2 << 20;
/// What `O_DIRECT` demands of an address on common file systems.
const ALIGNMENT: usize = 4096;

pub struct PieceWriter<'a> {
    file: &'a File,
    size: u64,
    buffer: Vec<u8>,
    is_direct: bool,
}

impl PieceWriter<'_> {
    pub fn new(file: &File, size: u64) -> PieceWriter<'_> {
        let is_direct = size >= PIECE_BYTES as u64 && try_direct(file);
        let buffer = vec![0; size.min(PIECE_BYTES as u64) as usize + ALIGNMENT];
        PieceWriter { file, size, buffer, is_direct }
    }

    /// The buffer for the piece at `position`, a multiple of `PIECE_BYTES`.
    pub fn piece(&mut self, position: u64) -> &mut [u8] {
        let start = self.buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT;
        let size = (self.size - position).min(PIECE_BYTES as u64) as usize;
        &mut self.buffer[start..][..size]
    }

    pub fn write(&mut self, position: u64) -> io::Result<()> {
        let file = self.file;
        match file.write_all_at(self.piece(position), position) {
            // The last piece is seldom aligned, and a file system may have stricter rules.
            Err(error) if self.is_direct && error.kind() == ErrorKind::InvalidInput => {
                fcntl_setfl(file, OFlags::empty())?;
                self.is_direct = false;
                self.write(position)
            }
            outcome => outcome,
        }
    }
}

#[cfg(target_os = "linux")]
fn try_direct(file: &File) -> bool {
    fcntl_setfl(file, OFlags::DIRECT).is_ok()
}

#[cfg(not(target_os = "linux"))]
fn try_direct(_: &File) -> bool {
    false
}
