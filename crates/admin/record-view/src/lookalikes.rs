//! Bytes that only look as if they began with a schema id.
//!
//! A Java `Long` from 2²⁴ on is a zero byte, a positive id and three more bytes, which may even fit that schema. The bytes
//! cannot tell the two apart, so the subjects of the schema decide.

use std::ops::Range;

use barnabas_schema_client::SchemaId;

/// The years 2000 to 2099, in milliseconds.
const WINDOW_TIMES: Range<i64> = 946_684_800_000..4_102_444_800_000;

/// Whether the bytes can be a `Long`, or a windowed key of Kafka Streams with an `Integer` or a `Long`. Such a key ends
/// with a time, with a time and a sequence number, or with two times. An `Integer` alone is too short for an id.
pub fn may_be_number(bytes: &[u8]) -> bool {
    let is_window = |suffix: &[u8]| {
        matches!(suffix.len(), 8 | 12 | 16)
            && suffix.first_chunk().is_some_and(|time| WINDOW_TIMES.contains(&i64::from_be_bytes(*time)))
    };
    bytes.len() == 8 || bytes.get(4..).is_some_and(is_window) || bytes.get(8..).is_some_and(is_window)
}

/// Whether the id is what the start of a hash, a UUID or UTF-16 text would give. Registries count from small numbers.
pub fn may_be_random(id: SchemaId) -> bool {
    !matches!(id, SchemaId::Id(..0x100_0000))
}

/// What a subject says about the keys or the values of a topic. The best evidence sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    Own,
    /// The subject names no topic, or one of which this may be a copy, as `orders.dlq` is of `orders`.
    Possible,
    Foreign,
}

/// `side` is `key` or `value`.
pub fn relation(subject: &str, topic: &str, side: &str) -> Relation {
    let Some((owner, its_side @ ("key" | "value"))) = subject.rsplit_once('-') else {
        return Relation::Possible;
    };
    let words = |name: &str| format!("-{}-", name.replace(['.', '_'], "-"));
    if its_side != side || !words(topic).contains(&words(owner)) {
        Relation::Foreign
    } else if owner == topic {
        Relation::Own
    } else {
        Relation::Possible
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_subject_of_another_topic_or_side_is_foreign() {
        for (subject, topic, expected) in [
            ("orders-key", "orders", Relation::Own),
            ("orders-key", "orders.dlq", Relation::Possible),
            ("new_orders-key", "eu.new_orders", Relation::Possible),
            ("shop.OrderId", "orders", Relation::Possible),
            ("orders-value", "orders", Relation::Foreign),
            ("orders-key", "borders", Relation::Foreign),
            ("orders-eu-key", "orders", Relation::Foreign),
        ] {
            assert_eq!(relation(subject, topic, "key"), expected, "{subject} {topic}");
        }
    }
}
