//! The stream of a replication slot. The server sends WAL and keepalives, and the client answers with its position.

use std::fmt::{self, Display};
use std::str::FromStr;
use std::time::SystemTime;

use bytes::{BufMut, Bytes};

use super::{Connection, Error, Reader, Result};

/// PostgreSQL counts time from the year 2000.
pub const UNIX_MICROS_AT_2000: i64 = 946_684_800_000_000;

/// A position in the write-ahead log. Its text is `16/B374D848`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lsn(pub u64);

impl Display for Lsn {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:X}/{:X}", self.0 >> 32, self.0 as u32)
    }
}

impl FromStr for Lsn {
    type Err = ();

    fn from_str(text: &str) -> Result<Lsn, ()> {
        let (high, low) = text.split_once('/').ok_or(())?;
        let half = |digits| u32::from_str_radix(digits, 16).map(u64::from).map_err(drop);
        Ok(Lsn(half(high)? << 32 | half(low)?))
    }
}

/// A message of the stream.
#[derive(Debug)]
pub enum Replicated {
    /// A message of the output plugin, for the WAL record at `lsn`.
    Data { lsn: Lsn, data: Bytes },
    /// The server has read the log up to `lsn`.
    Keepalive { lsn: Lsn, wants_reply: bool },
}

impl Replicated {
    pub(super) fn read(body: Bytes) -> Result<Replicated> {
        let mut reader = Reader(body);
        let (tag, lsn) = (reader.u8()?, Lsn(reader.u64()?));
        match tag {
            b'w' => reader.bytes(16).map(|_| Replicated::Data { lsn, data: reader.0 }),
            b'k' => reader
                .u64()
                .and(reader.u8())
                .map(|reply| Replicated::Keepalive { lsn, wants_reply: reply != 0 }),
            _ => Err(Error::protocol("an unknown message of replication")),
        }
    }
}

impl Connection {
    /// Runs a `START_REPLICATION` command.
    pub async fn start_replication(&mut self, command: &str) -> Result<()> {
        self.start_query(command)?;
        loop {
            match self.message().await? {
                (b'W', _) => return Ok(()),
                (b'Z', _) => return Err(Error::protocol("no stream of replication")),
                _ => {}
            }
        }
    }

    /// The next message of the stream. The future may be dropped and made again.
    pub async fn replicated(&mut self) -> Result<Replicated> {
        loop {
            match self.message().await.inspect_err(|_| self.wire.is_broken = true)? {
                (b'd', body) => return Replicated::read(body),
                (b'c' | b'C' | b'Z', _) => {
                    self.wire.is_broken = true;
                    return Err(Error::lost(
                        "PostgreSQL has ended the replication, as it does when it shuts down",
                    ));
                }
                _ => {}
            }
        }
    }

    /// Tells the server that the client has `received` the log up to one position, and does not need it before
    /// `flushed`. A position of 0 changes nothing. With `wants_reply`, the server answers with a keepalive.
    pub async fn send_status(&mut self, received: Lsn, flushed: Lsn, wants_reply: bool) -> Result<()> {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64;
        let buffer = &mut self.wire.outgoing;
        buffer.put_u8(b'd');
        buffer.put_u32(38);
        buffer.put_u8(b'r');
        [received, flushed, flushed].iter().for_each(|lsn| buffer.put_u64(lsn.0));
        buffer.put_i64(now - UNIX_MICROS_AT_2000);
        buffer.put_u8(u8::from(wants_reply));
        self.wire.send().await
    }
}
