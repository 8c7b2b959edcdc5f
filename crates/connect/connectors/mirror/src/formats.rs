//! The records of MirrorMaker's own topics, in the bytes of Java's classes. Strings have a length of 16 bits.

use client::protocol::{EncodeError, Reader, Writer};
use client::{Bytes, Str, TopicPartition};

const VERSION: i16 = 0;

/// A key and a value.
pub type Encoded = Result<(Bytes, Bytes), EncodeError>;

fn encode(write: impl FnOnce(&mut Writer, &mut Writer)) -> Encoded {
    let (mut key, mut value) = (Writer::new(), Writer::new());
    write(&mut key, &mut value);
    Ok((key.into_bytes()?, value.into_bytes()?))
}

/// `None` for a tombstone, and for bytes that are too short.
fn decode<T>(
    key: Option<Bytes>,
    value: Option<Bytes>,
    read: impl FnOnce(&mut Reader, &mut Reader) -> Option<T>,
) -> Option<T> {
    let (mut key, mut value) = (Reader::new(key?), Reader::new(value?));
    read(&mut key, &mut value).filter(|_| !key.failed() && !value.failed())
}

fn write_partition(key: &mut Writer, partition: &TopicPartition) {
    key.string(&Str::from(&*partition.topic));
    key.i32(partition.partition);
}

fn read_partition(key: &mut Reader) -> TopicPartition {
    TopicPartition { topic: key.string().as_str().into(), partition: key.i32() }
}

pub fn heartbeat(source: &str, target: &str, time_ms: i64) -> Encoded {
    encode(|key, value| {
        key.string(&source.into());
        key.string(&target.into());
        value.i16(VERSION);
        value.i64(time_ms);
    })
}

/// An offset on the source, and the offset on the target that corresponds to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetPair {
    pub upstream: i64,
    pub downstream: i64,
}

impl OffsetPair {
    fn write(self, value: &mut Writer) {
        value.i64(self.upstream);
        value.i64(self.downstream);
    }

    fn read(value: &mut Reader) -> Option<OffsetPair> {
        let pair = OffsetPair { upstream: value.i64(), downstream: value.i64() };
        (pair.upstream >= 0 && pair.downstream >= 0).then_some(pair)
    }
}

/// Says where the copy of one record is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetSync {
    /// On the source.
    pub partition: TopicPartition,
    pub offsets: OffsetPair,
}

impl OffsetSync {
    pub fn encode(&self) -> Encoded {
        encode(|key, value| {
            write_partition(key, &self.partition);
            self.offsets.write(value);
        })
    }

    pub fn decode(key: Option<Bytes>, value: Option<Bytes>) -> Option<OffsetSync> {
        decode(key, value, |key, value| {
            Some(OffsetSync { partition: read_partition(key), offsets: OffsetPair::read(value)? })
        })
    }
}

/// Says where a group continues on the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    pub group: String,
    /// On the target.
    pub partition: TopicPartition,
    pub offsets: OffsetPair,
    pub metadata: String,
}

impl Checkpoint {
    pub fn encode(&self) -> Encoded {
        encode(|key, value| {
            key.string(&Str::from(&self.group));
            write_partition(key, &self.partition);
            value.i16(VERSION);
            self.offsets.write(value);
            value.string(&Str::from(&self.metadata));
        })
    }

    pub fn decode(key: Option<Bytes>, value: Option<Bytes>) -> Option<Checkpoint> {
        decode(key, value, |key, value| {
            (value.i16() == VERSION).then_some(())?;
            let (group, partition) = (key.string().to_string(), read_partition(key));
            Some(Checkpoint {
                group,
                partition,
                offsets: OffsetPair::read(value)?,
                metadata: value.string().to_string(),
            })
        })
    }
}
