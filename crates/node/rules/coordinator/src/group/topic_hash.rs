//! The hash of the topics that a consumer or streams group uses (KIP-1101). When it changes, the group needs a new
//! assignment. It is computed exactly as in Kafka, so a group keeps its epoch when it moves between Kafka and Barnabas.

use protocol::Str;
use xxhash_rust::xxh3::xxh3_64;

use crate::runtime::Topics;

/// The hash of the topics with these names, which must be sorted. Topics that do not exist are left out.
pub(crate) fn metadata_hash<'a>(names: impl Iterator<Item = &'a Str>, topics: &dyn Topics) -> i64 {
    let hashes: Vec<u8> =
        names.filter_map(|name| topic_hash(name, topics)).flat_map(u64::to_le_bytes).collect();
    if hashes.is_empty() { 0 } else { xxh3_64(&hashes) as i64 }
}

fn topic_hash(name: &str, topics: &dyn Topics) -> Option<u64> {
    let (most, least) = topics.id(name)?.halves();
    let count = topics.partition_count(name)?;
    // The first byte is the version of the format.
    let mut bytes = vec![0];
    bytes.extend(most.to_le_bytes());
    bytes.extend(least.to_le_bytes());
    put_string(&mut bytes, name);
    bytes.extend(count.to_le_bytes());
    for partition in 0..count {
        bytes.extend(partition.to_le_bytes());
        let mut racks = topics.racks(name, partition);
        racks.sort();
        for rack in racks {
            bytes.extend(length(&rack));
            put_string(&mut bytes, &rack);
        }
    }
    Some(xxh3_64(&bytes))
}

fn put_string(bytes: &mut Vec<u8>, text: &str) {
    bytes.extend(text.encode_utf16().flat_map(u16::to_le_bytes));
    bytes.extend(length(text));
}

fn length(text: &str) -> [u8; 4] {
    (text.encode_utf16().count() as i32).to_le_bytes()
}
