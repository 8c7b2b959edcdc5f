//! The Snappy codec. It supports Java's xerial framing with blocks of 32 KiB, as well as the unframed format that some
//! other clients send.

use super::{Buffer, CompressionError};

const MAGIC: &[u8; 8] = b"\x82SNAPPY\0";
const HEADER_SIZE: usize = 16;
const BLOCK_SIZE: usize = 32 * 1024;
/// The largest factor by which a block can expand, given that a copy element of three bytes produces at most 64 bytes.
/// A block that claims a higher factor is corrupt, and no memory is allocated for it.
const EXPANSION_MAX: usize = 22;

const CORRUPT: CompressionError = CompressionError::Corrupt("snappy: corrupt block");

pub fn compress(input: &[u8], out: &mut Vec<u8>) -> Result<(), CompressionError> {
    out.extend_from_slice(MAGIC);
    out.extend_from_slice(&1i32.to_be_bytes());
    out.extend_from_slice(&1i32.to_be_bytes());
    let mut encoder = snap::raw::Encoder::new();
    for block in input.chunks(BLOCK_SIZE) {
        let start = out.len();
        out.resize(start + 4 + snap::raw::max_compress_len(block.len()), 0);
        let place = out.get_mut(start + 4..).unwrap_or_default();
        let size = encoder.compress(block, place).map_err(|_| CORRUPT)?;
        out.truncate(start + 4 + size);
        if let Some(length) = out.get_mut(start..).and_then(|rest| rest.first_chunk_mut()) {
            *length = (size as u32).to_be_bytes();
        }
    }
    Ok(())
}

/// Checks the versions of joined streams, without decompressing. Java's consumers fail at a version below 1, except in
/// the first header. `Reader` accepts any version, so that a batch that is already stored stays readable.
pub fn check_snappy_versions(input: &[u8]) -> Result<(), CompressionError> {
    let mut reader = Reader::new(input);
    reader.version_min = 1;
    while reader.next_compressed()?.is_some() {}
    Ok(())
}

pub struct Reader<'a> {
    rest: &'a [u8],
    framed: bool,
    version_min: i32,
    decoder: snap::raw::Decoder,
}

impl<'a> Reader<'a> {
    pub fn new(input: &'a [u8]) -> Reader<'a> {
        let framed = input.starts_with(MAGIC) && input.len() >= HEADER_SIZE;
        let rest = if framed { input.get(HEADER_SIZE..).unwrap_or_default() } else { input };
        Reader { rest, framed, version_min: i32::MIN, decoder: snap::raw::Decoder::new() }
    }

    /// Decompresses the next block into the start of `buffer`. Returns the decompressed size, or 0 if no blocks are
    /// left.
    pub fn next_block(
        &mut self,
        buffer: &mut Buffer,
        left: usize,
        bytes_max: usize,
    ) -> Result<usize, CompressionError> {
        while let Some(block) = self.next_compressed()? {
            let size = snap::raw::decompress_len(block).map_err(|_| CORRUPT)?;
            if size > left {
                return Err(CompressionError::TooLarge(bytes_max));
            }
            if size > block.len().saturating_mul(EXPANSION_MAX) {
                return Err(CORRUPT);
            }
            self.decoder.decompress(block, buffer.first_bytes(size)).map_err(|_| CORRUPT)?;
            if size > 0 {
                return Ok(size);
            }
        }
        Ok(0)
    }

    fn next_compressed(&mut self) -> Result<Option<&'a [u8]>, CompressionError> {
        if !self.framed {
            let block = std::mem::take(&mut self.rest);
            return Ok((!block.is_empty()).then_some(block));
        }
        // Skip any stream headers. Snappy streams may be concatenated, so a header can precede any block.
        while self.rest.starts_with(MAGIC) {
            let header = self.take(HEADER_SIZE)?;
            let version = header.strip_prefix(MAGIC).and_then(|rest| rest.first_chunk()).ok_or(CORRUPT)?;
            if i32::from_be_bytes(*version) < self.version_min {
                return Err(CompressionError::Corrupt("snappy: unsupported version of a stream"));
            }
        }
        if self.rest.is_empty() {
            return Ok(None);
        }
        let length = self.take(4)?.first_chunk().copied().map(u32::from_be_bytes).ok_or(CORRUPT)?;
        self.take(length as usize).map(Some)
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], CompressionError> {
        let cut = CompressionError::Corrupt("snappy: stream ended prematurely");
        let (taken, rest) = self.rest.split_at_checked(count).ok_or(cut)?;
        self.rest = rest;
        Ok(taken)
    }
}
