//! A record that waits in the buffer of a suppression or of a join with a grace, in the format of the JVM's changelogs:
//!
//! ```text
//! timestamp i64, offset i64, topic, partition i32, header count i32, (name, value)..., prior, old, new, buffer time i64
//! ```
//!
//! A text or a value is a length i32 and its bytes. The length -1 is a null, and the length -2 says that `old` equals
//! `prior`.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use streams_topology::{
    BoxError, Destination, Header, Headers, Item, Origin, Outcome, RecordContext, RecordMetadata, SerdeOf,
    TaskContext,
};

const NULL: i32 = -1;
const SAME_AS_PRIOR: i32 = -2;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Buffered {
    pub timestamp: i64,
    pub offset: i64,
    pub topic: Bytes,
    pub partition: i32,
    pub headers: Headers,
    /// The value that the nodes downstream of a suppression know.
    pub prior: Option<Bytes>,
    pub old: Option<Bytes>,
    pub new: Option<Bytes>,
    /// The time from which a suppression counts the wait.
    pub buffer_time: i64,
}

impl Buffered {
    /// A record without values that comes from where the current record of the task comes from.
    pub fn new(context: &TaskContext, timestamp: i64, headers: Headers) -> Buffered {
        let (topic, partition, offset) = match context.metadata() {
            Some(metadata) => {
                (Bytes::copy_from_slice(metadata.topic.as_bytes()), metadata.partition, metadata.offset)
            }
            None => (Bytes::new(), -1, -1),
        };
        Buffered {
            timestamp,
            offset,
            topic,
            partition,
            headers,
            prior: None,
            old: None,
            new: None,
            buffer_time: 0,
        }
    }

    /// What processors downstream see as the origin of the record.
    pub fn context(&self) -> RecordContext {
        let metadata = (self.offset >= 0).then(|| RecordMetadata {
            topic: String::from_utf8_lossy(&self.topic).as_ref().into(),
            partition: self.partition,
            offset: self.offset,
        });
        RecordContext { timestamp: self.timestamp, headers: self.headers.clone(), metadata }
    }

    /// The bytes that count against the limit of a suppression, by the JVM's estimate.
    pub fn size(&self) -> usize {
        let length = |value: &Option<Bytes>| value.as_ref().map_or(0, Bytes::len);
        let headers: usize = self.headers.iter().map(|header| header.key.len() + length(&header.value)).sum();
        let old = if self.old == self.prior { 0 } else { length(&self.old) };
        28 + self.topic.len() + headers + length(&self.prior) + old + length(&self.new)
    }

    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(self.size() + 20 + 8 * self.headers.len());
        out.put_i64(self.timestamp);
        out.put_i64(self.offset);
        put_sized(&mut out, Some(&self.topic));
        out.put_i32(self.partition);
        out.put_i32(self.headers.len() as i32);
        for header in &self.headers {
            put_sized(&mut out, Some(header.key.as_bytes()));
            put_sized(&mut out, header.value.as_deref());
        }
        put_sized(&mut out, self.prior.as_deref());
        if self.old.is_some() && self.old == self.prior {
            out.put_i32(SAME_AS_PRIOR);
        } else {
            put_sized(&mut out, self.old.as_deref());
        }
        put_sized(&mut out, self.new.as_deref());
        out.put_i64(self.buffer_time);
        out.into()
    }

    pub fn decode(mut bytes: Bytes) -> Result<Buffered, BoxError> {
        let buffered = Buffered::read(&mut bytes).filter(|_| bytes.is_empty());
        Ok(buffered.ok_or("a buffered record is damaged, or a Kafka Streams before 2.6 has written it")?)
    }

    fn read(bytes: &mut Bytes) -> Option<Buffered> {
        let (timestamp, offset) = (bytes.try_get_i64().ok()?, bytes.try_get_i64().ok()?);
        let (topic, partition) = (take_sized(bytes)??, bytes.try_get_i32().ok()?);
        let mut headers = Headers::new();
        for _ in 0..bytes.try_get_i32().ok()? {
            let key = String::from_utf8_lossy(&take_sized(bytes)??).as_ref().into();
            headers.push(Header { key, value: take_sized(bytes)? });
        }
        let prior = take_sized(bytes)?;
        let old = if bytes.starts_with(&SAME_AS_PRIOR.to_be_bytes()) {
            bytes.advance(4);
            prior.clone()
        } else {
            take_sized(bytes)?
        };
        let (new, buffer_time) = (take_sized(bytes)?, bytes.try_get_i64().ok()?);
        Some(Buffered { timestamp, offset, topic, partition, headers, prior, old, new, buffer_time })
    }
}

fn put_sized(out: &mut Vec<u8>, bytes: Option<&[u8]>) {
    out.put_i32(bytes.map_or(NULL, |bytes| bytes.len() as i32));
    out.put_slice(bytes.unwrap_or_default());
}

/// `None` if the bytes are damaged, and `Some(None)` for a null.
pub(crate) fn take_sized(bytes: &mut Bytes) -> Option<Option<Bytes>> {
    match bytes.try_get_i32().ok()? {
        NULL => Some(None),
        length => {
            Some(Some(bytes.split_to(usize::try_from(length).ok().filter(|length| *length <= bytes.len())?)))
        }
    }
}

/// A serde with the topic that it is told, for keys and values that are part of a larger format. A schema registry
/// derives its subject from that topic.
#[derive(Clone)]
pub(crate) struct Codec<T> {
    serde: SerdeOf<T>,
    topic: Arc<str>,
    is_key: bool,
}

impl<T: Item> Codec<T> {
    pub fn of_keys(serde: &SerdeOf<T>, topic: &str) -> Codec<T> {
        Codec { serde: serde.clone(), topic: topic.into(), is_key: true }
    }

    pub fn of_values(serde: &SerdeOf<T>, topic: &str) -> Codec<T> {
        Codec { serde: serde.clone(), topic: topic.into(), is_key: false }
    }

    /// Puts the application id in front of the topic.
    pub fn init(&mut self, context: &TaskContext) {
        self.topic = format!("{}-{}", context.application_id(), self.topic).into();
    }

    pub fn set_topic(&mut self, topic: &str) {
        self.topic = topic.into();
    }

    pub fn is_null(&self, item: &T) -> bool {
        self.serde.is_null(item)
    }

    pub fn append(&self, item: &T, headers: &mut Headers, out: &mut Vec<u8>) -> Outcome {
        self.serde.serialize(&mut Destination { topic: &self.topic, is_key: self.is_key, headers }, item, out)
    }

    pub fn write(&self, item: &T, headers: &mut Headers) -> Result<Bytes, BoxError> {
        let mut out = Vec::new();
        self.append(item, headers, &mut out)?;
        Ok(out.into())
    }

    pub fn read(&self, bytes: &[u8], headers: &Headers) -> Result<T, BoxError> {
        self.serde.deserialize(&Origin { topic: &self.topic, is_key: self.is_key, headers }, bytes)
    }
}

/// Runs `action` as if the task were processing the record `buffered`.
/// An error or a panic of `action` goes to the handler as one of that record.
pub(crate) fn with_context_of<C: std::ops::DerefMut<Target = TaskContext>>(
    key: &Bytes,
    buffered: &Buffered,
    context: &mut C,
    action: impl FnOnce(&mut C) -> Outcome,
) -> Outcome {
    let current = context.replace_record_context(buffered.context());
    let outcome = streams_topology::catch_panic(|| action(context));
    let own = context.replace_record_context(current);
    outcome.or_else(|error| {
        Ok(context.handle_buffered(own, (Some(key.clone()), buffered.new.clone()), error)?)
    })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::option;
    use proptest::prelude::*;

    use super::*;

    fn value() -> impl Strategy<Value = Option<Bytes>> {
        option::of(vec(0..2_u8, 0..3).prop_map(Bytes::from))
    }

    proptest! {
        #[test]
        fn a_record_is_read_back_only_if_it_is_whole(
            (prior, old, new) in (value(), value(), value()),
            headers in vec(("[a-zü]{0,3}", value()), 0..3),
            (timestamp, buffer_time) in any::<(i64, i64)>(),
        ) {
            let headers = headers.into_iter().map(|(key, value)| Header { key: key.as_str().into(), value }).collect();
            let buffered = Buffered { timestamp, offset: 7, topic: "in".into(), partition: 3, headers, prior, old, new, buffer_time };
            let bytes = buffered.encode();
            prop_assert!((0..bytes.len()).all(|end| Buffered::decode(bytes.slice(..end)).is_err()));
            prop_assert_eq!(Buffered::decode(bytes).unwrap(), buffered);
        }
    }
}
