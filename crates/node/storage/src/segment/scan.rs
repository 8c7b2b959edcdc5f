//! Reads the batches of a `.log` file in order: only their headers, or whole batches with their checksums.

use std::io::IoSlice;
use std::sync::Arc;

use platform::File;
use records::legacy::{Message, message_size};
use records::{Batch, BatchError, HEADER_SIZE, Header};

use crate::error::is_disk_full;

/// Bytes read at once when whole batches are needed.
const BATCHES_WINDOW_SIZE: usize = 512 << 10;
/// Bytes read at once when headers are enough. One read covers several small batches; large batches are skipped.
const HEADERS_WINDOW_SIZE: usize = 8 << 10;
/// The largest batch that Kafka's settings allow.
const BATCH_MAX: u64 = i32::MAX as u64;

/// A read buffer that holds part of a file. The same window is reused for a whole scan.
pub(crate) struct Window {
    bytes: Vec<u8>,
    start: u64,
    /// Number of bytes in `bytes` that were read from the file.
    filled: usize,
    size: usize,
    /// Whether every byte that is read is also written back, so that the next sync makes it durable (see
    /// `Window::for_recovery`).
    rewrites: bool,
    /// The position in the current file from which recovery could not write back the bytes that it had read, because
    /// the disk was full.
    pub(crate) unwritten_from: Option<u64>,
}

impl Window {
    pub(crate) fn for_batches() -> Window {
        Window {
            bytes: Vec::new(),
            start: 0,
            filled: 0,
            size: BATCHES_WINDOW_SIZE,
            rewrites: false,
            unwritten_from: None,
        }
    }

    /// Creates a window for recovery. It reads whole batches and writes every byte back to the same position. This is
    /// necessary because, after a failed sync, the kernel marks pages as clean although they never reached the disk. A
    /// restarted process can then read bytes that exist only in the page cache, and a sync does not make them durable
    /// unless they are written again.
    pub(crate) fn for_recovery() -> Window {
        Window { rewrites: true, ..Window::for_batches() }
    }

    pub(crate) fn for_headers() -> Window {
        Window::of_size(HEADERS_WINDOW_SIZE)
    }

    pub(crate) fn of_size(size: usize) -> Window {
        Window { size, ..Window::for_batches() }
    }

    /// Discards the buffered bytes, so that the window can be used for another file.
    pub(crate) fn reset(&mut self) {
        self.filled = 0;
    }

    /// The bytes from `position` on: at least `count`, or fewer if the file ends before that.
    pub(crate) fn bytes_from(
        &mut self,
        file: &Arc<dyn File>,
        position: u64,
        count: usize,
        end: u64,
    ) -> std::io::Result<&[u8]> {
        let count = usize::try_from(end.saturating_sub(position)).unwrap_or(usize::MAX).min(count);
        let inside =
            position.checked_sub(self.start).filter(|skip| *skip <= self.filled as u64).unwrap_or(u64::MAX);
        let held = usize::try_from(inside).ok().and_then(|skip| self.filled.checked_sub(skip)).unwrap_or(0);
        if held < count {
            let left = usize::try_from(end.saturating_sub(position)).unwrap_or(usize::MAX);
            let wanted = count.max(self.size).min(left);
            if self.bytes.len() < wanted {
                self.bytes.resize(wanted, 0);
            }
            self.filled = file.read_at(self.bytes.get_mut(..wanted).unwrap_or_default(), position)?;
            self.start = position;
            if self.rewrites {
                let read = self.bytes.get(..self.filled).unwrap_or_default();
                if !rewrite(file, read, position)? {
                    self.unwritten_from.get_or_insert(position);
                }
            }
        }
        let skip = usize::try_from(position - self.start).unwrap_or(usize::MAX);
        Ok(self.bytes.get(skip..self.filled).unwrap_or_default())
    }
}

/// Writes bytes back to the position that they were read from. Returns false if the file system needs new space for the
/// overwrite and is full. In that case the bytes may exist only in the page cache, and a sync will not make them
/// durable.
pub(crate) fn rewrite(file: &Arc<dyn File>, bytes: &[u8], position: u64) -> std::io::Result<bool> {
    match file.write_at(&mut [IoSlice::new(bytes)], position) {
        Err(error) if is_disk_full(&error) => Ok(false),
        written => written.map(|()| true),
    }
}

/// The error text for records of old Kafka versions.
pub(crate) const OLD_FORMAT: &str = "messages of format 0 or 1 are not converted yet";

/// The result of a scan at one position.
pub(crate) enum Scanned<'a> {
    /// The header of a batch. If `Scan::verify` is set, the batch is also known to be complete and to have a valid
    /// checksum.
    Batch(Header<'a>),
    /// The end of the scanned bytes.
    End,
    /// Bytes that are not a batch, or an incomplete or damaged batch.
    Damaged(String),
    /// A record of message format 0 or 1 with the right checksum.
    OldFormat(Message<'a>),
}

pub(crate) struct Scan<'w> {
    pub(crate) file: &'w Arc<dyn File>,
    pub(crate) window: &'w mut Window,
    /// End of the bytes to scan.
    pub(crate) end: u64,
    /// Whether to read whole batches and verify their checksums, instead of reading only headers.
    pub(crate) verify: bool,
}

impl Scan<'_> {
    pub(crate) fn batch_at(&mut self, position: u64) -> std::io::Result<Scanned<'_>> {
        if position >= self.end {
            return Ok(Scanned::End);
        }
        let left = self.end - position;
        let verify = self.verify;
        let bytes = self.window.bytes_from(self.file, position, HEADER_SIZE, self.end)?;
        let size = match Header::parse(bytes) {
            Ok(Some(header)) => header.size() as u64,
            Ok(None) => return Ok(Scanned::Damaged("the batch header is cut off".into())),
            Err(BatchError::OldMagic(_)) => return self.old_message_at(position),
            Err(error) => return Ok(Scanned::Damaged(error.to_string())),
        };
        if size > left || size > BATCH_MAX {
            return Ok(Scanned::Damaged(format!(
                "the batch has {size} bytes, but the file only {left} more"
            )));
        }
        let wanted = if verify { size as usize } else { HEADER_SIZE };
        let bytes = self.window.bytes_from(self.file, position, wanted, self.end)?;
        if verify {
            match Batch::first(bytes) {
                Ok(Some(batch)) => {
                    if let Err(error) = batch.verify_crc() {
                        return Ok(Scanned::Damaged(error.to_string()));
                    }
                }
                Ok(None) => return Ok(Scanned::Damaged("the batch is cut off".into())),
                Err(error) => return Ok(Scanned::Damaged(error.to_string())),
            }
        }
        match Header::parse(bytes) {
            Ok(Some(header)) => Ok(Scanned::Batch(header)),
            _ => Ok(Scanned::Damaged("the batch header is cut off".into())),
        }
    }

    /// Returns the bytes of the batch at `position`. `size` must be the size in the header that `batch_at` returned.
    pub(crate) fn bytes_at(&mut self, position: u64, size: usize) -> std::io::Result<&[u8]> {
        let bytes = self.window.bytes_from(self.file, position, size, self.end)?;
        Ok(bytes.get(..size).unwrap_or_default())
    }

    /// Half-written bytes can look like a message of an old format, but they have no valid checksum.
    #[cold]
    fn old_message_at(&mut self, position: u64) -> std::io::Result<Scanned<'_>> {
        let left = self.end - position;
        let bytes = self.window.bytes_from(self.file, position, HEADER_SIZE, self.end)?;
        let Some(size) = message_size(bytes).filter(|size| *size as u64 <= left) else {
            return Ok(Scanned::Damaged("the message is cut off".into()));
        };
        Ok(match Message::first(self.bytes_at(position, size)?) {
            Ok(message) => Scanned::OldFormat(message),
            Err(error) => Scanned::Damaged(error.to_string()),
        })
    }
}
