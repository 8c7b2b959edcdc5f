//! The LZ4 frame format as used by Kafka's Java client. The writer produces independent 64 KiB blocks, without block or
//! content checksums. As in Java, the reader rejects linked blocks, reserved bits, dictionary ids, and incorrect header
//! or block checksums. It ignores the content checksum.

use std::io;

use lz4::block::{self, CompressionMode};

use super::xxhash::xxh32;
use super::{Buffer, CompressionError};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
const VERSION: u8 = 0x40;
const INDEPENDENT: u8 = 0x20;
const BLOCK_CHECKSUM: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
const RESERVED: u8 = 0x03;
/// The value in an LZ4 frame header that selects 64 KiB blocks.
const BLOCK_SIZE_CODE: u8 = 4;
const BLOCK_SIZE: usize = 1 << 16;
const STORED: u32 = 1 << 31;
/// Kafka's default level. Java uses the fast compressor for this level, and the high compression one for all others.
const FAST_LEVEL: i32 = 9;

const PREMATURE: CompressionError = CompressionError::Corrupt("lz4: Stream ended prematurely");

pub fn compress(input: &[u8], level: i32, out: &mut Vec<u8>) -> io::Result<()> {
    let mode = match level {
        FAST_LEVEL => CompressionMode::DEFAULT,
        level => CompressionMode::HIGHCOMPRESSION(level),
    };
    let descriptor = [VERSION | INDEPENDENT, BLOCK_SIZE_CODE << 4];
    out.extend_from_slice(&MAGIC);
    out.extend_from_slice(&descriptor);
    out.push(header_checksum(&descriptor));
    let mut buffer = vec![0; block::compress_bound(BLOCK_SIZE.min(input.len()))?];
    for block in input.chunks(BLOCK_SIZE) {
        let size = block::compress_to_buffer(block, Some(mode), false, &mut buffer)?;
        match buffer.get(..size).filter(|compressed| compressed.len() < block.len()) {
            Some(compressed) => {
                out.extend_from_slice(&(size as u32).to_le_bytes());
                out.extend_from_slice(compressed);
            }
            None => {
                out.extend_from_slice(&(block.len() as u32 | STORED).to_le_bytes());
                out.extend_from_slice(block);
            }
        }
    }
    out.extend_from_slice(&[0; 4]);
    Ok(())
}

fn header_checksum(descriptor: &[u8]) -> u8 {
    (xxh32(descriptor) >> 8) as u8
}

/// Copies a frame and corrects its header checksum. Clients compute it wrongly in message format 0 (KIP-57).
pub fn with_header_checksum(frame: &[u8]) -> Vec<u8> {
    let has_size = frame.get(MAGIC.len()).is_some_and(|flags| flags & CONTENT_SIZE != 0);
    let checksum_at = MAGIC.len() + if has_size { 10 } else { 2 };
    let mut copy = frame.to_vec();
    if let Some([descriptor @ .., checksum]) = copy.get_mut(MAGIC.len()..=checksum_at) {
        *checksum = header_checksum(descriptor);
    }
    copy
}

pub struct Reader<'a> {
    rest: &'a [u8],
    flags: u8,
    block_size_max: usize,
    finished: bool,
}

impl<'a> Reader<'a> {
    pub fn new(input: &'a [u8]) -> Result<Reader<'a>, CompressionError> {
        let mut reader = Reader { rest: input, flags: 0, block_size_max: 0, finished: false };
        reader.read_header()?;
        Ok(reader)
    }

    fn read_header(&mut self) -> Result<(), CompressionError> {
        if self.take(4)? != MAGIC {
            return Err(CompressionError::Corrupt("lz4: Stream unsupported (invalid magic bytes)"));
        }
        let descriptor = self.rest;
        let [flags, block] = self.array()?;
        check_descriptor(flags, block).map_err(CompressionError::Corrupt)?;
        let extra = if flags & CONTENT_SIZE != 0 { 8 } else { 0 };
        self.take(extra)?;
        let descriptor = descriptor.get(..2 + extra).ok_or(PREMATURE)?;
        let [checksum] = self.array()?;
        if checksum != header_checksum(descriptor) {
            return Err(CompressionError::Corrupt("lz4: Stream frame descriptor corrupted"));
        }
        self.flags = flags;
        self.block_size_max = 1 << (2 * (block >> 4) + 8);
        Ok(())
    }

    /// Decompresses the next block into the start of `buffer`. Returns the decompressed size, or 0 if no blocks are
    /// left.
    pub fn next_block(&mut self, buffer: &mut Buffer) -> Result<usize, CompressionError> {
        let mut filled = 0;
        while filled == 0 && !self.finished {
            let word = u32::from_le_bytes(self.array()?);
            let size = (word & !STORED) as usize;
            if size == 0 {
                self.finished = true;
                let trailer = if self.flags & CONTENT_CHECKSUM != 0 { 4 } else { 0 };
                self.take(trailer)?;
                break;
            }
            if size > self.block_size_max {
                return Err(CompressionError::Corrupt("lz4: Block size exceeded max"));
            }
            let block = self.take(size)?;
            if self.flags & BLOCK_CHECKSUM != 0 && u32::from_le_bytes(self.array()?) != xxh32(block) {
                return Err(CompressionError::Corrupt("lz4: Block checksum mismatch"));
            }
            filled = self.expand(block, word & STORED != 0, buffer)?;
        }
        Ok(filled)
    }

    fn expand(&self, block: &[u8], stored: bool, buffer: &mut Buffer) -> Result<usize, CompressionError> {
        if stored {
            buffer.first_bytes(block.len()).copy_from_slice(block);
            return Ok(block.len());
        }
        // One compressed byte expands to at most 255 bytes. Use that to limit the allocation for a small block,
        // regardless of the block size claimed by the header.
        let size_max = self.block_size_max.min(block.len().saturating_mul(255));
        // The thread keeps its buffer, so it grows only if a block does not fit. The library reports that as corruption.
        let mut capacity = buffer.bytes().len().max(BLOCK_SIZE).min(size_max);
        loop {
            match block::decompress_to_buffer(block, Some(capacity as i32), buffer.first_bytes(capacity)) {
                Ok(size) => return Ok(size),
                Err(_) if capacity < size_max => capacity = capacity.saturating_mul(2).min(size_max),
                Err(_) => return Err(CompressionError::Corrupt("lz4: corrupt block")),
            }
        }
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], CompressionError> {
        let (taken, rest) = self.rest.split_at_checked(count).ok_or(PREMATURE)?;
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], CompressionError> {
        self.take(N)?.first_chunk().copied().ok_or(PREMATURE)
    }
}

fn check_descriptor(flags: u8, block: u8) -> Result<(), &'static str> {
    if flags & RESERVED != 0 {
        return Err("lz4: Reserved bits must be 0");
    }
    if flags & INDEPENDENT == 0 {
        return Err("lz4: Dependent block stream is unsupported");
    }
    if flags >> 6 != 1 {
        return Err("lz4: Version is unsupported");
    }
    if block & 0x8f != 0 {
        return Err("lz4: Reserved field must be 0");
    }
    if !(4..=7).contains(&(block >> 4)) {
        return Err("lz4: Block size value must be between 4 and 7");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compression::{Codec, decompress};

    /// One block in a frame that allows blocks of 4 MiB, as franz-go writes it.
    fn frame_with_large_blocks(content: &[u8]) -> Vec<u8> {
        let descriptor = [VERSION | INDEPENDENT, 7 << 4];
        let block = block::compress(content, None, false).unwrap();
        let size = (block.len() as u32).to_le_bytes();
        [&MAGIC[..], &descriptor, &[header_checksum(&descriptor)], &size, &block, &[0; 4]].concat()
    }

    #[test]
    fn the_buffer_grows_with_the_content_and_not_with_the_largest_possible_block() {
        let _of_earlier_tests = Buffer::take();
        let mut buffer = Buffer::take();
        for size in [20_000, BLOCK_SIZE, BLOCK_SIZE + 1, 1_000_000, 4 << 20] {
            let content: Vec<u8> =
                (0..).flat_map(|n: u32| format!("event {n},").into_bytes()).take(size).collect();
            let frame = frame_with_large_blocks(&content);
            assert_eq!(Reader::new(&frame).unwrap().next_block(&mut buffer).unwrap(), size);
            assert!(buffer.bytes().starts_with(&content));
            assert!(buffer.bytes().len() <= BLOCK_SIZE.max(2 * size), "{size}: {}", buffer.bytes().len());
        }
        let too_large = frame_with_large_blocks(&vec![0; (4 << 20) + 1]);
        assert!(Reader::new(&too_large).unwrap().next_block(&mut buffer).is_err());
    }

    /// A match at distance 0 copies bytes onto themselves. In Java's library that has revealed a reused buffer.
    #[test]
    fn no_block_shows_the_bytes_of_an_earlier_batch() {
        let mut secret = Vec::new();
        compress(&[b's'; 60_000], FAST_LEVEL, &mut secret).unwrap();
        let header = &secret[..7];
        for length in [0, 5, 14, 15 + 40, 15 + 254] {
            let lengths = if length < 15 {
                vec![0x10 | length as u8, b'a', 0, 0]
            } else {
                vec![0x1f, b'a', 0, 0, (length - 15) as u8]
            };
            for literals in [12, 200] {
                let end = if literals < 15 { vec![literals << 4] } else { vec![0xf0, literals - 15] };
                let block = [&lengths[..], &end, &vec![b'b'; literals.into()]].concat();
                let frame = [header, &(block.len() as u32).to_le_bytes(), &block, &[0; 4]].concat();
                decompress(Codec::Lz4, &secret, usize::MAX).unwrap();
                let output = decompress(Codec::Lz4, &frame, usize::MAX).unwrap();
                assert!(!output.contains(&b's'), "{length}, {literals}: {output:?}");
            }
        }
    }
}
