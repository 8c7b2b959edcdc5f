//! Keys in windows and sessions, as they appear in users' topics.

use std::sync::Arc;

use super::{Data, Destination, Origin, Serde, SerdeOf};
use crate::{BoxError, Item, Outcome, Session, Windowed};

/// Writes the key and then the window's start. The end is not written, so a reader needs the window's size.
pub fn windowed<K: Item>(inner: SerdeOf<K>, size_ms: i64) -> SerdeOf<Windowed<K>> {
    Arc::new(WindowedSerde { inner, size_ms: Some(size_ms) })
}

/// Writes the key, the session's end and then its start.
pub fn session<K: Item>(inner: SerdeOf<K>) -> SerdeOf<Session<K>> {
    Arc::new(SessionSerde(inner))
}

/// The default serde can only write, because it does not know the size.
impl<K: Data> Data for Windowed<K> {
    fn serde() -> SerdeOf<Windowed<K>> {
        Arc::new(WindowedSerde { inner: K::serde(), size_ms: None })
    }
}

impl<K: Data> Data for Session<K> {
    fn serde() -> SerdeOf<Session<K>> {
        session(K::serde())
    }
}

struct WindowedSerde<K> {
    inner: SerdeOf<K>,
    size_ms: Option<i64>,
}

impl<K: Item> Serde<Windowed<K>> for WindowedSerde<K> {
    fn serialize(&self, to: &mut Destination, value: &Windowed<K>, out: &mut Vec<u8>) -> Outcome {
        self.inner.serialize(to, &value.key, out)?;
        out.extend_from_slice(&value.start.to_be_bytes());
        Ok(())
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<Windowed<K>, BoxError> {
        let size_ms =
            self.size_ms.ok_or("the window size is unknown: pass serdes::windowed(key_serde, size_ms)")?;
        let (key, start) = split_time(bytes)?;
        Ok(Windowed { key: self.inner.deserialize(from, key)?, start, end: start.saturating_add(size_ms) })
    }

    fn partitioned_length(&self, length: usize) -> usize {
        length.saturating_sub(8)
    }
}

struct SessionSerde<K>(SerdeOf<K>);

impl<K: Item> Serde<Session<K>> for SessionSerde<K> {
    fn serialize(&self, to: &mut Destination, value: &Session<K>, out: &mut Vec<u8>) -> Outcome {
        self.0.serialize(to, &value.key, out)?;
        out.extend_from_slice(&value.end.to_be_bytes());
        out.extend_from_slice(&value.start.to_be_bytes());
        Ok(())
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<Session<K>, BoxError> {
        let (rest, start) = split_time(bytes)?;
        let (key, end) = split_time(rest)?;
        Ok(Session { key: self.0.deserialize(from, key)?, start, end })
    }

    fn partitioned_length(&self, length: usize) -> usize {
        length.saturating_sub(16)
    }
}

fn split_time(bytes: &[u8]) -> Result<(&[u8], i64), BoxError> {
    let (rest, time) = bytes.split_last_chunk().ok_or("the key is too short to hold a window")?;
    Ok((rest, i64::from_be_bytes(*time)))
}
