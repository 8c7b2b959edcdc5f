//! The content of a new object: bytes and ranges of files, which are read only while they are sent.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;

use crate::{Error, Result};

type ReadAt = dyn Fn(&mut [u8], u64) -> io::Result<()> + Send + Sync;

/// Pieces that are joined in the order in which they were pushed.
#[derive(Clone, Default)]
pub struct Content {
    /// Each with its range in the object.
    pieces: Vec<(Range<u64>, Piece)>,
}

#[derive(Clone)]
enum Piece {
    Bytes(Bytes),
    Reader(Arc<ReadAt>),
}

impl Content {
    pub fn push_bytes(&mut self, bytes: Bytes) {
        self.push(bytes.len() as u64, Piece::Bytes(bytes));
    }

    pub fn push_file(&mut self, file: Arc<File>, range: Range<u64>) {
        let size = range.end.saturating_sub(range.start);
        self.push_reader(size, move |buffer, position| file.read_exact_at(buffer, range.start + position));
    }

    /// `read` fills the whole buffer from a position within the piece. It may block, and runs on several threads at once.
    pub fn push_reader(
        &mut self,
        size: u64,
        read: impl Fn(&mut [u8], u64) -> io::Result<()> + Send + Sync + 'static,
    ) {
        self.push(size, Piece::Reader(Arc::new(read)));
    }

    pub fn size(&self) -> u64 {
        self.pieces.last().map_or(0, |(range, _)| range.end)
    }

    fn push(&mut self, size: u64, piece: Piece) {
        let start = self.size();
        if size > 0 {
            self.pieces.push((start..start + size, piece));
        }
    }

    fn pieces_from(&self, position: u64) -> &[(Range<u64>, Piece)] {
        &self.pieces[self.pieces.partition_point(|(range, _)| range.end <= position)..]
    }

    /// The range without a copy, if it is in memory in one piece.
    pub(crate) fn slice(&self, wanted: &Range<u64>) -> Option<Bytes> {
        match self.pieces_from(wanted.start).first() {
            None => Some(Bytes::new()),
            Some((range, Piece::Bytes(bytes))) if wanted.end <= range.end => {
                Some(bytes.slice((wanted.start - range.start) as usize..(wanted.end - range.start) as usize))
            }
            Some(_) => None,
        }
    }

    /// Fills the buffer, which must not reach beyond the content. Blocks.
    pub(crate) fn read(&self, mut buffer: &mut [u8], mut position: u64) -> Result<()> {
        for (range, piece) in self.pieces_from(position) {
            if buffer.is_empty() {
                break;
            }
            let size = (range.end - position).min(buffer.len() as u64) as usize;
            let (target, rest) = buffer.split_at_mut(size);
            let within = position - range.start;
            match piece {
                Piece::Bytes(bytes) => target.copy_from_slice(&bytes[within as usize..][..size]),
                Piece::Reader(read) => read(target, within).map_err(|error| {
                    Error::Failed(format!("cannot read the local data to upload: {error}"))
                })?,
            }
            buffer = rest;
            position += size as u64;
        }
        Ok(())
    }
}

impl From<Bytes> for Content {
    fn from(bytes: Bytes) -> Content {
        let mut content = Content::default();
        content.push_bytes(bytes);
        content
    }
}

impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Content {
        Bytes::from(bytes).into()
    }
}
