//! Reads numbers and slices from bytes, with a check of every length.

use std::io::Read;

use bytes::Bytes;
use connect_api::{Error, Result};

/// No value of a column is larger.
const INFLATED_BYTES_MAX: u64 = 1 << 30;

pub fn damaged() -> Error {
    Error::data("the event is damaged, or has a format that the connector does not know")
}

/// The bytes that are not read yet.
pub struct Input(pub Bytes);

impl Input {
    pub fn take(&mut self, count: u64) -> Result<Bytes> {
        let count = usize::try_from(count).ok().filter(|count| *count <= self.0.len()).ok_or_else(damaged)?;
        Ok(self.0.split_to(count))
    }

    pub fn byte(&mut self) -> Result<u8> {
        self.little(1).map(|byte| byte as u8)
    }

    /// An unsigned integer of up to 8 bytes, the least significant first.
    pub fn little(&mut self, size: u64) -> Result<u64> {
        Ok(self.take(size)?.iter().rev().fold(0, |number, &byte| number << 8 | u64::from(byte)))
    }

    /// The same, the most significant first.
    pub fn big(&mut self, size: u64) -> Result<u64> {
        Ok(self.take(size)?.iter().fold(0, |number, &byte| number << 8 | u64::from(byte)))
    }

    /// The protocol's integer of variable length.
    pub fn packed(&mut self) -> Result<u64> {
        match self.byte()? {
            0xfc => self.little(2),
            0xfd => self.little(3),
            0xfe => self.little(8),
            small => Ok(small.into()),
        }
    }

    /// Bytes after their packed length.
    pub fn packed_bytes(&mut self) -> Result<Bytes> {
        let count = self.packed()?;
        self.take(count)
    }

    /// Bytes after their length, which has `size` bytes.
    pub fn counted(&mut self, size: u64) -> Result<Bytes> {
        let count = self.little(size)?;
        self.take(count)
    }

    /// The rest, as MariaDB compresses events and columns: a header, the full length, and zlib or bare deflate.
    pub fn inflate(mut self) -> Result<Bytes> {
        let header = self.byte()?;
        if header == 0 {
            return Ok(self.0);
        }
        let (length, mut plain) = (self.big((header & 7).into())?.min(INFLATED_BYTES_MAX), Vec::new());
        let read = if header & 8 == 0 {
            flate2::bufread::ZlibDecoder::new(&self.0[..]).take(length).read_to_end(&mut plain)
        } else {
            flate2::bufread::DeflateDecoder::new(&self.0[..]).take(length).read_to_end(&mut plain)
        };
        read.ok().filter(|count| *count as u64 == length).ok_or_else(damaged)?;
        Ok(plain.into())
    }
}

pub fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

pub fn wrong_checksum() -> Error {
    Error::failed("an event has a wrong checksum, so the server's binlog is damaged. Take a new snapshot")
        .permanent()
}
