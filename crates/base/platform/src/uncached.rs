//! A file that is read with `O_DIRECT`, which needs aligned positions and buffers.

use std::fs;
use std::io::{self, ErrorKind, IoSlice};
use std::os::fd::RawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use rustix::fs::OFlags;

use crate::File;
use crate::os::OsFile;

/// The largest logical block of common disks.
const ALIGNMENT: usize = 4096;

#[derive(Debug)]
struct UncachedFile(fs::File);

/// Falls back to ordinary reads on a file system that refuses the flag, or this alignment.
pub(crate) fn open(path: &Path) -> io::Result<Arc<dyn File>> {
    let direct = fs::File::options().read(true).custom_flags(OFlags::DIRECT.bits().cast_signed()).open(path);
    let is_refused = |error: &io::Error| error.kind() == ErrorKind::InvalidInput;
    match direct.map(UncachedFile) {
        Ok(file) if !file.read_at(&mut [0], 0).is_err_and(|error| is_refused(&error)) => Ok(Arc::new(file)),
        Err(error) if !is_refused(&error) => Err(error),
        _ => Ok(Arc::new(OsFile::new(fs::File::open(path)?))),
    }
}

impl File for UncachedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let lead = (position % ALIGNMENT as u64) as usize;
        let size = (lead + buffer.len()).next_multiple_of(ALIGNMENT);
        let mut memory = vec![0; size + ALIGNMENT];
        let start = memory.as_ptr().addr().wrapping_neg() % ALIGNMENT;
        let blocks = &mut memory[start..start + size];
        let mut filled = 0;
        // Only the end of the file makes a read end inside a block.
        while filled < size && filled % ALIGNMENT == 0 {
            match self.0.read_at(&mut blocks[filled..], position - lead as u64 + filled as u64) {
                Ok(0) => break,
                Ok(read) => filled += read,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        let count = filled.saturating_sub(lead).min(buffer.len());
        buffer[..count].copy_from_slice(&blocks[lead..lead + count]);
        Ok(count)
    }

    fn write_at(&self, _: &mut [IoSlice<'_>], _: u64) -> io::Result<()> {
        Err(ErrorKind::PermissionDenied.into())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn set_size(&self, _: u64) -> io::Result<()> {
        Err(ErrorKind::PermissionDenied.into())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn raw_fd(&self) -> Option<RawFd> {
        None
    }
}
