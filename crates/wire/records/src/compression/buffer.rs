//! The output buffer of a decompressor. Each thread reuses one, because clearing a new one costs more than decompressing
//! a small batch.

use std::cell::Cell;

/// The largest block of LZ4. A larger buffer is not kept.
const KEPT_BYTES_MAX: usize = 4 << 20;

thread_local! {
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// It has the bytes of earlier batches, so only what a codec has just written may be read.
pub struct Buffer(Vec<u8>);

impl Buffer {
    pub fn take() -> Buffer {
        Buffer(SPARE.try_with(Cell::take).unwrap_or_default())
    }

    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// The first `size` bytes, with any content.
    pub fn first_bytes(&mut self, size: usize) -> &mut [u8] {
        if self.0.len() < size {
            // Unlike `resize`, this does not copy the old content.
            self.0 = vec![0; size];
        }
        self.0.get_mut(..size).unwrap_or_default()
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if self.0.len() <= KEPT_BYTES_MAX {
            // A thread that is ending keeps nothing.
            let _ = SPARE.try_with(|spare| spare.set(std::mem::take(&mut self.0)));
        }
    }
}
