//! Builds one segment from the intact batches of the original and from the copies in a patch. A worker runs its steps.

use std::collections::VecDeque;
use std::fmt;
use std::io::IoSlice;
use std::ops::Range;
use std::sync::Arc;

use platform::File;

use crate::cleaner::{Kept, Output, Source};
use crate::error::Result;
use crate::segment::{AbortCheck, Window};

const BUFFER_BYTES: usize = 1 << 20;
/// The unit in which a disk fails.
const BLOCK_BYTES: u64 = 4096;
/// The offset, the length, the leader epoch and the magic of a batch.
const UNCHECKED_BYTES: usize = 17;

pub(crate) enum Part {
    Batches(Source),
    /// Damaged bytes of the original. They stay in the segment if no replica has a copy, or else go into the file.
    Damaged {
        positions: Range<u64>,
        is_first: bool,
        aside: Option<Aside>,
    },
}

pub(crate) enum Aside {
    Into(Arc<dyn File>, u64),
    Dropped,
}

pub struct Rewrite {
    pub(crate) original: Option<Arc<dyn File>>,
    pub(crate) parts: VecDeque<Part>,
    pub(crate) output: Output,
    /// Gives the entries of the transaction index. Without it, the output has those of the original.
    pub(crate) aborts: Option<AbortCheck>,
    pub(crate) index_interval: u32,
    pub(crate) window: Window,
    pub(crate) outcome: Option<Result<()>>,
}

impl fmt::Debug for Rewrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rewrite({:?})", self.output.offsets)
    }
}

impl Rewrite {
    pub fn is_done(&self) -> bool {
        self.outcome.is_some()
    }

    /// Does one step of about `bytes`. This blocks, so it must run on a worker.
    pub fn run(&mut self, bytes: u64) {
        let mut copied = 0;
        while self.outcome.is_none() && copied < bytes {
            match self.copy_next() {
                Ok(Some(size)) => copied += size,
                Ok(None) => {
                    self.outcome = Some(self.output.write_batches(1).and_then(|_| self.output.finish()))
                }
                Err(error) => self.outcome = Some(Err(error)),
            }
        }
    }

    /// Returns the size of what it has copied, and `None` at the end.
    fn copy_next(&mut self) -> Result<Option<u64>> {
        self.output.write_batches(BUFFER_BYTES)?;
        match self.parts.front_mut() {
            None => {
                self.original = None;
                return Ok(None);
            }
            Some(Part::Batches(source)) => {
                if let Some(batch) = source.next_batch(&mut self.window)? {
                    let aborted = self.aborts.as_mut().and_then(|aborts| aborts.on_batch(&batch));
                    self.output.add(&batch, &Kept::Everything, aborted, self.index_interval)?;
                    return Ok(Some(batch.size() as u64));
                }
            }
            Some(Part::Damaged { positions, is_first, aside }) if !positions.is_empty() => {
                let size = (BLOCK_BYTES - positions.start % BLOCK_BYTES).max(UNCHECKED_BYTES as u64);
                let mut bytes = vec![0; size.min(positions.end - positions.start) as usize];
                // What cannot be read becomes zeros.
                let _ = self.original.as_ref().map(|file| file.read_at(&mut bytes, positions.start));
                positions.start += bytes.len() as u64;
                match aside {
                    Some(Aside::Into(file, position)) => {
                        // The repair matters more than this copy.
                        let _ = file.write_at(&mut [IoSlice::new(&bytes)], *position);
                        *position += bytes.len() as u64;
                        // The original goes when the new segment replaces it.
                        if positions.is_empty() {
                            let _ = file.sync();
                        }
                    }
                    Some(Aside::Dropped) => {}
                    None => {
                        // Recovery takes the offsets of a new segment for the range that it replaces.
                        if std::mem::take(is_first) {
                            bytes.iter_mut().take(UNCHECKED_BYTES).for_each(|byte| *byte = 0);
                        }
                        self.output.add_damaged(&bytes);
                    }
                }
                return Ok(Some(bytes.len() as u64));
            }
            Some(Part::Damaged { .. }) => {}
        }
        self.parts.pop_front();
        self.window.reset();
        Ok(Some(0))
    }
}
