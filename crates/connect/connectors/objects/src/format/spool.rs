//! Keeps the bytes of open files out of memory. The files of a batch share one temporary file without a name, so a
//! crash leaves nothing behind, and a thousand open files need one descriptor.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::os::unix::fs::FileExt;
use std::sync::{Arc, OnceLock};

const COPY_BYTES: usize = 256 << 10;

/// The temporary file. It is made when the first block needs it.
#[derive(Clone, Default)]
pub struct Disk(Arc<OnceLock<File>>);

impl Disk {
    fn file(&self) -> io::Result<&File> {
        match self.0.get() {
            Some(file) => Ok(file),
            None => tempfile::tempfile().map(|file| self.0.get_or_init(|| file)),
        }
    }

    /// Returns the position of the bytes. Only the task's thread appends.
    fn append(&self, bytes: &[u8]) -> io::Result<u64> {
        let mut file = self.file()?;
        let position = file.stream_position()?;
        file.write_all(bytes).map(|()| position)
    }
}

/// The bytes of one file: blocks on the disk, then `tail`.
pub struct Spool {
    disk: Disk,
    blocks: Vec<(u64, usize)>,
    pub tail: Vec<u8>,
}

impl Spool {
    pub fn new(disk: Disk) -> Spool {
        Spool { disk, blocks: Vec::new(), tail: Vec::new() }
    }

    pub fn spill(&mut self) -> io::Result<()> {
        let position = self.disk.append(&self.tail).map_err(|error| {
            let folder = std::env::temp_dir();
            io::Error::other(format!(
                "Cannot keep an open file in {}: {error}. Set TMPDIR to a directory with free space.",
                folder.display()
            ))
        })?;
        self.blocks.push((position, std::mem::take(&mut self.tail).len()));
        Ok(())
    }

    pub fn copy_to(&self, out: &mut dyn Write) -> io::Result<()> {
        let mut buffer = Vec::new();
        for &(position, size) in &self.blocks {
            for done in (0..size).step_by(COPY_BYTES) {
                buffer.resize(COPY_BYTES.min(size - done), 0);
                self.disk.file()?.read_exact_at(&mut buffer, position + done as u64)?;
                out.write_all(&buffer)?;
            }
        }
        out.write_all(&self.tail)
    }
}

impl Write for Spool {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.tail.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
