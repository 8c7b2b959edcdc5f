//! Zstandard compression. Data is compressed in a single call, so that the zstd frame header includes the content size
//! and declares a window no larger than the content.

use std::cell::Cell;
use std::io::{self, Read};

use zstd::stream::raw::{DParameter, Decoder, Operation};

use super::zstd_frame::frame_sizes;

/// Accept decompression windows of up to 128 MiB, as the Java library does. A producer at compression level 22 declares
/// a window that large, however little data it sends.
const WINDOW_LOG_MAX: u32 = 27;
/// Windows up to this size are allocated without checking that the zstd frame can fill them. This covers compression
/// levels up to 19.
const SMALL_WINDOW: u64 = 8 << 20;
/// The library ignores the window of a frame whose content fits the output buffer. A frame whose window is too large, or
/// may be too small, is therefore read in pieces of Java's size, so that it is refused if a consumer could not read it.
const CONSUMER_PIECE: usize = 16 << 10;

thread_local! {
    /// A new decoder costs more than a small batch does.
    static SPARE: Cell<Option<Decoder<'static>>> = const { Cell::new(None) };
}

pub fn compress(input: &[u8], level: i32, out: &mut Vec<u8>) -> io::Result<()> {
    out.extend_from_slice(&zstd::bulk::compress(input, level)?);
    Ok(())
}

pub enum Reader<'a> {
    Streaming {
        decoder: ReusedDecoder,
        rest: &'a [u8],
        is_frame_complete: bool,
        piece_max: usize,
    },
    /// The entire decompressed content. It is decompressed in one call when it is smaller than the window that the zstd
    /// frame declares.
    Whole(io::Cursor<Vec<u8>>),
}

impl<'a> Reader<'a> {
    /// Creates a reader. A header of a few bytes can claim any window or content size, so a large buffer is allocated
    /// only if the frame has enough blocks to fill it.
    pub fn new(input: &'a [u8]) -> io::Result<Reader<'a>> {
        let sizes = frame_sizes(input);
        if let Some(sizes) = sizes
            && sizes.window > SMALL_WINDOW
            && sizes.window <= 1 << WINDOW_LOG_MAX
            && sizes.content_max < sizes.window
            && !sizes.outgrows_window
        {
            let capacity = usize::try_from(sizes.content_max).unwrap_or(usize::MAX);
            return Ok(Reader::Whole(io::Cursor::new(zstd::bulk::decompress(input, capacity)?)));
        }
        // The sizes of an incomplete frame are unknown, so it is allowed only a small window. This does no harm,
        // because decompressing such a frame fails with any window size.
        let has_large_window = sizes.is_some_and(|sizes| sizes.window > SMALL_WINDOW);
        let window_matters =
            sizes.is_some_and(|sizes| sizes.window > 1 << WINDOW_LOG_MAX || sizes.outgrows_window);
        if window_matters {
            // A used decoder may have a buffer beyond this window, in which it would find matches that a new one refuses.
            let _ = SPARE.try_with(Cell::take);
        }
        let decoder = ReusedDecoder::take(has_large_window)?;
        let piece_max = if window_matters { CONSUMER_PIECE } else { usize::MAX };
        Ok(Reader::Streaming { decoder, rest: input, is_frame_complete: false, piece_max })
    }

    pub fn read(&mut self, piece: &mut [u8]) -> io::Result<usize> {
        let (decoder, rest, is_frame_complete, piece_max) = match self {
            Reader::Streaming { decoder, rest, is_frame_complete, piece_max } => {
                (decoder, rest, is_frame_complete, *piece_max)
            }
            Reader::Whole(content) => return content.read(piece),
        };
        let (piece, _) = piece.split_at_mut(piece.len().min(piece_max));
        let decoder = decoder.decoder.as_mut().expect("only the drop takes the decoder");
        while !(rest.is_empty() && *is_frame_complete) {
            let status = decoder.run_on_buffers(rest, piece)?;
            *rest = rest.get(status.bytes_read..).unwrap_or_default();
            *is_frame_complete = status.remaining == 0;
            if status.bytes_written > 0 {
                return Ok(status.bytes_written);
            }
            if status.bytes_read == 0 {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "incomplete frame"));
            }
        }
        Ok(0)
    }
}

/// The thread's decoder. It is given back unless it has allocated a large window.
pub struct ReusedDecoder {
    decoder: Option<Decoder<'static>>,
    has_large_window: bool,
}

impl ReusedDecoder {
    fn take(has_large_window: bool) -> io::Result<ReusedDecoder> {
        let mut decoder = SPARE.try_with(Cell::take).ok().flatten().map_or_else(Decoder::new, Ok)?;
        // The last input may have ended within a frame.
        decoder.reinit()?;
        let window_log_max = if has_large_window { WINDOW_LOG_MAX } else { SMALL_WINDOW.ilog2() };
        decoder.set_parameter(DParameter::WindowLogMax(window_log_max))?;
        Ok(ReusedDecoder { decoder: Some(decoder), has_large_window })
    }
}

impl Drop for ReusedDecoder {
    fn drop(&mut self) {
        if !self.has_large_window {
            // A thread that is ending keeps nothing.
            let _ = SPARE.try_with(|spare| spare.set(self.decoder.take()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    fn decompress(input: &[u8]) -> io::Result<(Vec<u8>, bool)> {
        let mut reader = Reader::new(input)?;
        let (mut out, mut piece) = (Vec::new(), [0; 1000]);
        loop {
            match reader.read(&mut piece)? {
                0 => return Ok((out, matches!(reader, Reader::Whole(_)))),
                size => out.extend_from_slice(&piece[..size]),
            }
        }
    }

    #[test]
    fn a_large_window_is_granted_if_the_blocks_can_fill_it() {
        let small: Vec<u8> = (0..300_000u32).map(|n| (n.wrapping_mul(n) >> 7) as u8).collect();
        let large = vec![7; 40 << 20];
        for (input, level, at_once) in
            [(&small, 3, false), (&small, 19, false), (&small, 22, true), (&large, 20, false)]
        {
            let mut encoder = zstd::stream::write::Encoder::new(Vec::new(), level).unwrap();
            encoder.write_all(input).unwrap();
            let frame = encoder.finish().unwrap();
            let (out, was_at_once) = decompress(&frame).unwrap();
            assert!(out == *input, "level {level}");
            assert_eq!(was_at_once, at_once, "level {level}, {} bytes", input.len());
            assert!(decompress(&frame[..frame.len() - 1]).is_err());
            let twice = frame.repeat(2);
            assert!(decompress(&twice).unwrap().0 == input.repeat(2));
        }
    }

    #[test]
    fn too_large_a_window_is_refused_even_if_the_content_fits_one_piece() {
        // One run-length block of 100,000 bytes, with a window of 8 MiB or of 256 MiB.
        for (window, expected) in [(13 << 3, Some(100_000)), (18 << 3, None)] {
            let head = [0x28, 0xb5, 0x2f, 0xfd, 0x80, window];
            let block = ((100_000u32 << 3) | 3).to_le_bytes();
            let frame = [&head[..], &100_000u32.to_le_bytes(), &block[..3], &[7]].concat();
            let read = Reader::new(&frame).unwrap().read(&mut vec![0; 128 << 10]);
            assert_eq!(read.ok(), expected);
        }
    }

    #[test]
    fn a_match_beyond_the_window_is_refused_even_if_the_content_fits_one_piece() {
        let mut random = platform::Random::new(1);
        let content = Vec::from_iter((0..50_000).map(|_| random.next_u64() as u8)).repeat(2);
        let mut encoder = zstd::stream::write::Encoder::new(Vec::new(), 3).unwrap();
        for block in content.chunks(1000) {
            encoder.write_all(block).unwrap();
            encoder.flush().unwrap();
        }
        let read = |input: &[u8]| {
            let (mut reader, mut piece) = (Reader::new(input)?, vec![0; 128 << 10]);
            std::iter::repeat_with(|| reader.read(&mut piece))
                .take_while(|read| !matches!(read, Ok(0)))
                .sum::<io::Result<usize>>()
        };
        let original = encoder.finish().unwrap();
        // Windows of 128 KiB and of 1 KiB. The first must not leave its buffer to the second.
        for (window, expected) in [(7 << 3, Some(100_000)), (0, None)] {
            let with_size = [&[0x80, window][..], &100_000u32.to_le_bytes()].concat();
            for header in [with_size, vec![0, window]] {
                assert_eq!(read(&original).ok(), Some(100_000));
                assert_eq!(read(&[&original[..4], &header, &original[6..]].concat()).ok(), expected);
            }
        }
    }

    #[test]
    fn a_claimed_size_that_no_block_fills_takes_no_memory() {
        for (megabytes, at_once) in [(100u32, true), (129, false)] {
            let head = [&[0x28, 0xb5, 0x2f, 0xfd, 0xa0][..], &(megabytes << 20).to_le_bytes()].concat();
            let lie = [&head[..], &[9, 0, 0, 7]].concat();
            let refused = decompress(&lie);
            assert!(refused.is_err(), "{megabytes} MiB, {at_once}");
        }
    }
}
