//! The compression codecs, in the formats that Kafka's Java client writes and reads.
//!
//! A length stored in the compressed data is never trusted for allocating memory. The output buffer grows as data is
//! actually decompressed, and decompression fails when the output exceeds the caller's limit.

mod buffer;
mod gzip;
mod lz4;
mod snappy;
mod xxhash;
mod zstd;
mod zstd_frame;

use std::fmt;
use std::str::FromStr;

use buffer::Buffer;
pub(crate) use lz4::with_header_checksum as repair_lz4_header;
pub(crate) use snappy::check_snappy_versions;

/// The codec of a batch's records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Codec {
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Codec {
    pub const ALL: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

    pub fn from_id(id: u8) -> Option<Codec> {
        Codec::ALL.get(usize::from(id)).copied()
    }

    /// The codec's id, as stored in a batch's attributes field.
    pub fn id(self) -> u8 {
        self as u8
    }

    pub fn name(self) -> &'static str {
        match self {
            Codec::None => "none",
            Codec::Gzip => "gzip",
            Codec::Snappy => "snappy",
            Codec::Lz4 => "lz4",
            Codec::Zstd => "zstd",
        }
    }

    /// Kafka's default, smallest and largest level; `None` for codecs without levels.
    pub fn levels(self) -> Option<Levels> {
        match self {
            Codec::None | Codec::Snappy => None,
            Codec::Gzip => Some(Levels { default: -1, min: 1, max: 9 }),
            Codec::Lz4 => Some(Levels { default: 9, min: 1, max: 17 }),
            Codec::Zstd => Some(Levels { default: 3, min: -131072, max: 22 }),
        }
    }
}

impl fmt::Display for Codec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The error for a name that is not one of Kafka's compression codecs.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Unknown compression name: {0}")]
pub struct UnknownCodec(pub String);

impl FromStr for Codec {
    type Err = UnknownCodec;

    fn from_str(name: &str) -> Result<Codec, UnknownCodec> {
        let found = Codec::ALL.into_iter().find(|codec| codec.name() == name);
        found.ok_or_else(|| UnknownCodec(name.into()))
    }
}

/// The compression levels that a codec supports. The default level is always valid, even if it lies outside the range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Levels {
    pub default: i32,
    pub min: i32,
    pub max: i32,
}

impl Levels {
    pub fn allows(self, level: i32) -> bool {
        level == self.default || (self.min..=self.max).contains(&level)
    }
}

/// A codec and its level.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Compression {
    codec: Codec,
    level: i32,
}

impl Compression {
    pub const NONE: Compression = Compression { codec: Codec::None, level: 0 };

    /// Uses the codec's default level.
    pub fn new(codec: Codec) -> Compression {
        Compression { codec, level: codec.levels().map_or(0, |levels| levels.default) }
    }

    /// Uses the given compression level. Returns `None` if it is outside the codec's allowed levels.
    pub fn with_level(codec: Codec, level: i32) -> Option<Compression> {
        codec.levels().is_none_or(|levels| levels.allows(level)).then_some(Compression { codec, level })
    }

    pub fn codec(self) -> Codec {
        self.codec
    }

    pub fn level(self) -> i32 {
        self.level
    }
}

/// The reason why compression or decompression failed.
#[derive(Debug, thiserror::Error)]
pub enum CompressionError {
    #[error("Unknown compression type id: {0}")]
    Unknown(u8),
    #[error("the decompressed data has more than {0} bytes")]
    TooLarge(usize),
    #[error("{0}")]
    Corrupt(&'static str),
    #[error("{codec}: {error}")]
    Codec { codec: Codec, error: std::io::Error },
}

/// Compresses `input` and appends the result to `out`.
pub fn compress(compression: Compression, input: &[u8], out: &mut Vec<u8>) -> Result<(), CompressionError> {
    let level = compression.level;
    let failed = |error| CompressionError::Codec { codec: compression.codec, error };
    match compression.codec {
        Codec::None => {
            out.extend_from_slice(input);
            Ok(())
        }
        Codec::Gzip => gzip::compress(input, level, out).map_err(failed),
        Codec::Snappy => snappy::compress(input, out),
        Codec::Lz4 => lz4::compress(input, level, out).map_err(failed),
        Codec::Zstd => zstd::compress(input, level, out).map_err(failed),
    }
}

/// Decompresses all of `input`. Fails with `TooLarge` if the result has more than `bytes_max` bytes.
pub fn decompress(codec: Codec, input: &[u8], bytes_max: usize) -> Result<Vec<u8>, CompressionError> {
    let mut decompressor = Decompressor::new(codec, input, bytes_max)?;
    let mut out = Vec::with_capacity(input.len().saturating_mul(3).min(bytes_max).min(1 << 20));
    loop {
        decompressor.advance()?;
        match decompressor.piece() {
            [] => return Ok(out),
            piece => out.extend_from_slice(piece),
        }
    }
}

/// A streaming decompressor. It holds only one piece of the output in memory at a time, plus the codec's own window.
pub struct Decompressor<'a> {
    codec: Codec,
    reader: CodecReader<'a>,
    buffer: Buffer,
    filled: usize,
    bytes_max: usize,
    left: usize,
}

enum CodecReader<'a> {
    None(&'a [u8]),
    Gzip(Box<gzip::Reader<'a>>),
    Snappy(snappy::Reader<'a>),
    Lz4(lz4::Reader<'a>),
    Zstd(zstd::Reader<'a>),
}

/// How many decompressed bytes to read from the gzip decoder at a time, as in Kafka's Java code.
const GZIP_PIECE_SIZE: usize = 16 << 10;
/// One block. A frame that states its size and fits is decompressed without a copy through the window.
const ZSTD_PIECE_SIZE: usize = 128 << 10;

impl<'a> Decompressor<'a> {
    pub fn new(codec: Codec, input: &'a [u8], bytes_max: usize) -> Result<Self, CompressionError> {
        let failed = |error| CompressionError::Codec { codec, error };
        let reader = match codec {
            Codec::None => CodecReader::None(input),
            Codec::Gzip => CodecReader::Gzip(Box::new(gzip::Reader::new(input))),
            Codec::Snappy => CodecReader::Snappy(snappy::Reader::new(input)),
            Codec::Lz4 => CodecReader::Lz4(lz4::Reader::new(input)?),
            Codec::Zstd => CodecReader::Zstd(zstd::Reader::new(input).map_err(failed)?),
        };
        Ok(Decompressor { codec, reader, buffer: Buffer::take(), filled: 0, bytes_max, left: bytes_max })
    }

    /// Returns the bytes that the last call to `advance` decompressed. Empty before the first call and at the end of
    /// the input.
    pub fn piece(&self) -> &[u8] {
        self.buffer.bytes().get(..self.filled).unwrap_or_default()
    }

    /// Decompresses the next piece.
    pub fn advance(&mut self) -> Result<(), CompressionError> {
        self.filled = 0;
        let filled = self.fill()?;
        self.left = self.left.checked_sub(filled).ok_or(CompressionError::TooLarge(self.bytes_max))?;
        self.filled = filled;
        Ok(())
    }

    fn fill(&mut self) -> Result<usize, CompressionError> {
        let buffer = &mut self.buffer;
        // Allow one byte more than the limit, so that output that exceeds the limit can be detected.
        let limit = self.left.saturating_add(1);
        let codec = self.codec;
        let failed = |error| CompressionError::Codec { codec, error };
        match &mut self.reader {
            CodecReader::None(rest) => {
                let (piece, behind) = rest.split_at(rest.len().min(limit));
                *rest = behind;
                buffer.first_bytes(piece.len()).copy_from_slice(piece);
                Ok(piece.len())
            }
            CodecReader::Gzip(reader) => {
                reader.read(buffer.first_bytes(GZIP_PIECE_SIZE.min(limit))).map_err(failed)
            }
            CodecReader::Zstd(reader) => {
                reader.read(buffer.first_bytes(ZSTD_PIECE_SIZE.min(limit))).map_err(failed)
            }
            CodecReader::Snappy(reader) => reader.next_block(buffer, self.left, self.bytes_max),
            CodecReader::Lz4(reader) => reader.next_block(buffer),
        }
    }
}
