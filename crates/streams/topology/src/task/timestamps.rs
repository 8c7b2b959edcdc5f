//! Timestamp extractors: they give each input record its time.

use std::any::{Any, type_name};
use std::fmt;
use std::sync::Arc;

use crate::record::Parcel;
use crate::{BoxError, ConsumerRecord, Item, Record};

/// Gives each input record its time. A record that gets a negative time is dropped.
#[derive(Clone, Debug, Default)]
pub enum TimestampExtractor {
    /// The record's timestamp. The task fails if it is negative.
    #[default]
    FailOnInvalid,
    /// The record's timestamp.
    LogAndSkip,
    /// The record's timestamp, or the partition's highest timestamp so far if it is negative.
    UsePartitionTime,
    /// The clock's time when the record is read.
    WallClock,
    /// A function, from `from_value`, `from_record` or `from_raw`.
    Custom(CustomExtractor),
}

type Extract = dyn Fn(&ConsumerRecord, &dyn Parcel, i64) -> Result<i64, BoxError> + Send + Sync;

/// The function of a [`TimestampExtractor`].
#[derive(Clone)]
pub struct CustomExtractor(Arc<Extract>);

impl fmt::Debug for CustomExtractor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

impl TimestampExtractor {
    /// Takes the time from the deserialized value. A record without a value keeps its timestamp.
    pub fn from_value<V: Item>(extract: impl Fn(&V) -> i64 + Send + Sync + 'static) -> TimestampExtractor {
        TimestampExtractor::Custom(CustomExtractor(Arc::new(move |raw, parcel, _| match parcel.value() {
            Some(value) => Ok(extract(value.downcast_ref().ok_or_else(wrong_type::<V>)?)),
            None => Ok(raw.timestamp),
        })))
    }

    /// Takes the time from the deserialized record and the partition's highest timestamp so far, or -1.
    pub fn from_record<K: Item, V: Item>(
        extract: impl Fn(&Record<K, V>, i64) -> i64 + Send + Sync + 'static,
    ) -> TimestampExtractor {
        TimestampExtractor::Custom(CustomExtractor(Arc::new(move |_, parcel, partition_time| {
            let record = (parcel as &dyn Any).downcast_ref::<Option<Record<K, V>>>().and_then(Option::as_ref);
            Ok(extract(record.ok_or_else(wrong_type::<Record<K, V>>)?, partition_time))
        })))
    }

    /// Takes the time from the record as it was read and the partition's highest timestamp so far, or -1.
    pub fn from_raw(
        extract: impl Fn(&ConsumerRecord, i64) -> i64 + Send + Sync + 'static,
    ) -> TimestampExtractor {
        TimestampExtractor::Custom(CustomExtractor(Arc::new(move |raw, _, time| Ok(extract(raw, time)))))
    }

    pub(super) fn extract(
        &self,
        raw: &ConsumerRecord,
        parcel: &dyn Parcel,
        partition_time: i64,
        now: i64,
    ) -> Result<i64, BoxError> {
        match self {
            TimestampExtractor::Custom(CustomExtractor(extract)) => extract(raw, parcel, partition_time),
            TimestampExtractor::WallClock => Ok(now),
            _ if raw.timestamp >= 0 => Ok(raw.timestamp),
            TimestampExtractor::LogAndSkip => Ok(raw.timestamp),
            TimestampExtractor::UsePartitionTime if partition_time >= 0 => Ok(partition_time),
            _ => Err(format!(
                "the record has the negative timestamp {}: use another timestamp extractor",
                raw.timestamp
            )
            .into()),
        }
    }
}

fn wrong_type<T>() -> BoxError {
    format!("the timestamp extractor takes {}, but the source reads another type", type_name::<T>()).into()
}
