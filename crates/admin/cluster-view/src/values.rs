//! Helpers for the values in responses, many of which can be unknown.

use std::collections::BTreeMap;
use std::time::SystemTime;

use client::AclOperation;

/// Whether Kafka's set of authorized operations has this one. A broker that does not tell gets the benefit of the doubt.
pub fn allows(operations: i32, operation: AclOperation) -> bool {
    operations == i32::MIN || operations & (1 << operation as i8) != 0
}

/// Kafka sends a negative number for an unknown value.
pub fn known<T: Default + PartialOrd>(value: T) -> Option<T> {
    (value >= T::default()).then_some(value)
}

/// The sum of the known values, or None if no value is known.
pub fn sum(values: impl IntoIterator<Item = Option<i64>>) -> Option<i64> {
    let mut sum = None;
    for value in values {
        let Some(value) = value else { continue };
        sum = Some(value.saturating_add(sum.unwrap_or(0)));
    }
    sum
}

/// The sum, or None if a value is unknown or there is none. A sum that lacks a part would look better than it is.
pub fn complete_sum(values: impl IntoIterator<Item = Option<i64>>) -> Option<i64> {
    values.into_iter().reduce(|total, value| Some(total?.saturating_add(value?))).flatten()
}

/// Collects the values of each key.
pub fn grouped<K: Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, Vec<V>> {
    let mut groups: BTreeMap<K, Vec<V>> = BTreeMap::new();
    pairs.into_iter().for_each(|(key, value)| groups.entry(key).or_default().push(value));
    groups
}

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_millis() as i64)
}
