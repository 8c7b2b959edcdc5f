//! The order in which Java's hash tables list their entries. Kafka's assignors visit members, topics and partitions
//! in this order, so an assignor needs it to give the same results.

use types::Uuid;

const TABLE_SIZE_MIN: usize = 16;

/// Java's `String.hashCode`.
pub fn string_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)))
}

pub(crate) fn uuid_hash(id: Uuid) -> i32 {
    let (most, least) = id.halves();
    let both = most ^ least;
    (both >> 32) as i32 ^ both as i32
}

/// The number of buckets in a Java hash table after `count` entries were added one by one.
pub(crate) fn table_size(count: usize) -> usize {
    (count * 4).div_ceil(3).next_power_of_two().max(TABLE_SIZE_MIN)
}

/// The number of buckets in a Java `HashSet` that was created by copying a collection of `count` entries.
pub(crate) fn copied_table_size(count: usize) -> usize {
    (count * 4 / 3 + 1).next_power_of_two().max(TABLE_SIZE_MIN)
}

/// The bucket that a Java hash table uses for `hash`. Java iterates over buckets in ascending order, and within a
/// bucket in insertion order.
pub(crate) fn bucket(hash: i32, table_size: usize) -> usize {
    let hash = hash as u32;
    (hash ^ (hash >> 16)) as usize & (table_size - 1)
}

/// The position of a key in the tables of Kafka's coordinators, which use Fibonacci hashing. Kafka lists groups and
/// their members in this order, except for keys that share a slot.
pub(crate) fn timeline_position(key: &str) -> u64 {
    (i64::from(string_hash(key)) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
