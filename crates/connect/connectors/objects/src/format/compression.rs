//! Compression of a whole file.

use std::io::{self, Write};

use flate2::write::GzEncoder;

/// The start of a stream of snappy-java: a name, the version, and the least version that can read it.
const SNAPPY_HEADER: &[u8] = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    None,
    Gzip(u32),
    Snappy,
    Zstd,
}

impl Compression {
    /// `level` is gzip's. -1 is its default.
    pub fn named(name: &str, level: i64) -> Compression {
        match &*name.to_ascii_lowercase() {
            "gzip" => Compression::Gzip(level.try_into().unwrap_or(6)),
            "snappy" => Compression::Snappy,
            "zstd" => Compression::Zstd,
            _ => Compression::None,
        }
    }

    pub fn extension(self) -> &'static str {
        match self {
            Compression::None => "",
            Compression::Gzip(_) => ".gz",
            Compression::Snappy => ".snappy",
            Compression::Zstd => ".zst",
        }
    }

    pub(super) fn stream(
        self,
        out: &mut dyn Write,
        fill: &dyn Fn(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        match self {
            Compression::None => fill(out),
            Compression::Gzip(level) => {
                let mut encoder = GzEncoder::new(out, flate2::Compression::new(level));
                fill(&mut encoder).and_then(|()| encoder.try_finish())
            }
            Compression::Snappy => out.write_all(SNAPPY_HEADER).and_then(|()| fill(&mut SnappyBlocks(out))),
            Compression::Zstd => {
                let mut encoder = zstd::Encoder::new(out, 0)?;
                fill(&mut encoder).and_then(|()| encoder.do_finish())
            }
        }
    }
}

struct SnappyBlocks<'a>(&'a mut dyn Write);

impl Write for SnappyBlocks<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(32 << 10);
        let block = snap::raw::Encoder::new().compress_vec(&bytes[..taken])?;
        self.0.write_all(&(block.len() as u32).to_be_bytes())?;
        self.0.write_all(&block).map(|()| taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
