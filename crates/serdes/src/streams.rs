//! A serializer and a deserializer as one serde of Barnabas Streams.

use std::sync::Arc;

use streams_topology::{BoxError, Destination, Origin, Outage, Outcome, Serde, SerdeOf};

use crate::{Decode, Deserializer, Encode, Error, Part, Serializer};

/// A serde for keys or values. It reads the schema id from a header or from the data, and writes it into the data.
pub fn stream_serde<T: Encode + Decode>(serializer: Serializer, deserializer: Deserializer) -> SerdeOf<T> {
    if serializer.has_id_in_header() {
        tracing::warn!("id_in_header has no effect in Streams: name the topics in stream_serde_with_headers");
    }
    stream_serde_with_headers(serializer, deserializer, &[])
}

/// Like [`stream_serde`], but records for these output topics get the schema's GUID in a header. The topics must be
/// named because the same serde also writes to stores, which keep no headers.
pub fn stream_serde_with_headers<T: Encode + Decode>(
    serializer: Serializer,
    deserializer: Deserializer,
    topics: &[&str],
) -> SerdeOf<T> {
    let header_topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
    Arc::new(WithSchema { serializer, deserializer, header_topics })
}

struct WithSchema {
    serializer: Serializer,
    deserializer: Deserializer,
    header_topics: Vec<String>,
}

impl<T: Encode + Decode> Serde<T> for WithSchema {
    fn serialize(&self, to: &mut Destination, value: &T, out: &mut Vec<u8>) -> Outcome {
        let id_in_header = self.header_topics.iter().any(|topic| topic == to.topic);
        self.serializer
            .append((to.topic, part(to.is_key)), value, id_in_header, to.headers, out)
            .map_err(boxed)
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<T, BoxError> {
        let headers = if has_foreign_headers(from.topic) { &[] } else { from.headers };
        self.deserializer.read(part(from.is_key), headers, bytes).map_err(boxed)
    }
}

/// A registry that is down or refuses the login says nothing about the record.
fn boxed(error: Error) -> BoxError {
    let is_outage = error.is_retriable() || matches!(error, Error::Refused { status: 401 | 403, .. });
    if is_outage { Box::new(Outage(error.into())) } else { error.into() }
}

fn part(is_key: bool) -> Part {
    if is_key { Part::Key } else { Part::Value }
}

/// A join reads a stored value, or the primary key of a subscription, with the headers of another record.
fn has_foreign_headers(topic: &str) -> bool {
    topic.ends_with("-changelog") || topic.ends_with("-topic-pk")
}
