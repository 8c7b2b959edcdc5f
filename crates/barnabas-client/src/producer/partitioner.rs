//! Chooses the partition of a record.

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use crate::properties::invalid;
use crate::random::Random;
use crate::{Error, ProducerRecord, Properties, TopicMetadata};

type Choose = dyn Fn(&ProducerRecord, &TopicMetadata) -> Option<i32> + Send + Sync;

/// Replaces the partitioner of Kafka's Java client, for records that name no partition.
///
/// ```
/// # use barnabas_client::*;
/// # async fn example(cluster: Cluster) -> Result<(), Error> {
/// let partitioner = Some(Partitioner::named("consistent_random")?);
/// let producer = Producer::new(cluster, ProducerConfig { partitioner, ..Default::default() });
/// let by_first_byte = Partitioner::custom(|record, topic| {
///     let first = *record.key.as_ref()?.first()?;
///     Some(i32::from(first) % topic.partitions.len() as i32)
/// });
/// # Ok(()) }
/// ```
#[derive(Clone)]
pub struct Partitioner(Arc<AssertUnwindSafe<Box<Choose>>>);

impl Partitioner {
    /// One of librdkafka's partitioners: `consistent` (CRC-32), `murmur2` or `fnv1a`, each also with the suffix
    /// `_random`, which spreads records without a key, or `random`. librdkafka's default is `consistent_random`.
    pub fn named(name: &str) -> Result<Partitioner, Error> {
        let hash: fn(Option<&[u8]>) -> Option<u32> = match name {
            "consistent" => |key| Some(crc32(key.unwrap_or_default())),
            // Only this one treats an empty key as no key.
            "consistent_random" => |key| key.filter(|key| !key.is_empty()).map(crc32),
            "fnv1a" => |key| Some(fnv1a(key.unwrap_or_default())),
            "fnv1a_random" => |key| key.map(fnv1a),
            "murmur2" => |key| Some(positive_murmur2(key.unwrap_or_default())),
            "murmur2_random" => |key| key.map(positive_murmur2),
            "random" => |_| None,
            _ => {
                let names =
                    "consistent, consistent_random, fnv1a, fnv1a_random, murmur2, murmur2_random, random";
                return Err(invalid("partitioner", name, Some(&format!("String must be one of: {names}"))));
            }
        };
        Ok(Partitioner::custom(move |record, topic| {
            let partition = hash(record.key.as_deref())?.checked_rem(topic.partitions.len() as u32)?;
            Some(partition.cast_signed())
        }))
    }

    /// `send` calls `choose` once for each record, and fails if the topic lacks the returned partition. With `None`,
    /// the record goes where records without a key go.
    pub fn custom(
        choose: impl Fn(&ProducerRecord, &TopicMetadata) -> Option<i32> + Send + Sync + 'static,
    ) -> Partitioner {
        // A panic leaves nothing half done, because no lock is held and no memory is reserved yet.
        Partitioner(Arc::new(AssertUnwindSafe(Box::new(choose))))
    }

    pub(crate) fn from_properties(properties: &Properties) -> Result<Option<Partitioner>, Error> {
        properties.get("partitioner").map(|name| Partitioner::named(name.trim())).transpose()
    }

    pub(super) fn partition(
        &self,
        record: &ProducerRecord,
        topic: &TopicMetadata,
    ) -> Result<Option<i32>, Error> {
        let choose: &Choose = &*self.0.0;
        match choose(record, topic) {
            Some(partition) if topic.partition(partition).is_none() => Err(Error::Unwritable(format!(
                "The partitioner has chosen a missing partition. {}",
                topic.missing_partition(partition)
            ))),
            chosen => Ok(chosen),
        }
    }
}

impl fmt::Debug for Partitioner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Partitioner").finish_non_exhaustive()
    }
}

/// The partitions that the default partitioners of Java, librdkafka and Sarama choose for a key.
pub fn usual_partitions(key: &[u8], partitions: i32) -> [i32; 3] {
    let of_hash = |hash: u32| hash.checked_rem(partitions.cast_unsigned()).unwrap_or(0).cast_signed();
    [positive_murmur2(key), crc32(key), fnv1a(key)].map(of_hash)
}

fn crc32(key: &[u8]) -> u32 {
    crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32IsoHdlc, key) as u32
}

/// librdkafka follows Sarama, which takes the absolute value of the signed hash.
fn fnv1a(key: &[u8]) -> u32 {
    let step = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
    key.iter().fold(0x811c_9dc5, step).cast_signed().unsigned_abs()
}

fn positive_murmur2(key: &[u8]) -> u32 {
    murmur2(key).cast_unsigned() & 0x7fff_ffff
}

/// Kafka's murmur2 of a key's bytes (seed 0x9747b28c), the same in all its clients.
pub fn murmur2(bytes: &[u8]) -> i32 {
    const M: u32 = 0x5bd1_e995;
    let mut h = 0x9747_b28c_u32 ^ bytes.len() as u32;
    let (words, rest) = bytes.as_chunks::<4>();
    for word in words {
        let mut k = u32::from_le_bytes(*word).wrapping_mul(M);
        k ^= k >> 24;
        h = h.wrapping_mul(M) ^ k.wrapping_mul(M);
    }
    if !rest.is_empty() {
        let tail = rest.iter().rev().fold(0, |tail: u32, byte| tail << 8 | u32::from(*byte));
        h = (h ^ tail).wrapping_mul(M);
    }
    h ^= h >> 13;
    h = h.wrapping_mul(M);
    (h ^ (h >> 15)) as i32
}

/// The partition of a key.
pub fn partition_of_key(key: &[u8], partitions: i32) -> i32 {
    (murmur2(key) & 0x7fff_ffff).checked_rem(partitions).unwrap_or(0)
}

/// Tracks which partition of a topic currently receives the records that have no key.
#[derive(Clone, Debug, Default)]
pub struct Sticky {
    partition: Option<i32>,
    bytes: usize,
    turn: u32,
}

impl Sticky {
    /// Keeps returning the same partition until `batch_bytes` have been assigned to it, so that batches fill up
    /// (KIP-794). `available` lists the partitions that have a leader, or all partitions if none of them has a leader.
    pub fn next(&mut self, available: &[i32], batch_bytes: usize, size: usize, random: &Random) -> i32 {
        self.stay(batch_bytes, size, |partition| available.contains(&partition)).unwrap_or_else(|| {
            let partition = available.get(random.below(available.len())).copied().unwrap_or(0);
            self.partition = Some(partition);
            self.bytes = size;
            partition
        })
    }

    /// The part of `next` that most records need, and that does not look at all partitions.
    pub fn stay(
        &mut self,
        batch_bytes: usize,
        size: usize,
        is_available: impl Fn(i32) -> bool,
    ) -> Option<i32> {
        let partition = self.partition.filter(|it| self.bytes < batch_bytes && is_available(*it))?;
        self.bytes += size;
        Some(partition)
    }

    /// The next partition in turn.
    pub fn round_robin(&mut self, available: &[i32]) -> i32 {
        let turn = self.turn as usize;
        self.turn = self.turn.wrapping_add(1);
        turn.checked_rem(available.len()).and_then(|index| available.get(index)).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_partitions_are_those_of_other_clients() {
        // CRC-32 gives 0xe8b7be43 for this key, and FNV-1a gives 0xe40c292c.
        assert_eq!(usual_partitions(b"a", 1000), [partition_of_key(b"a", 1000), 907, 76]);
    }

    #[test]
    fn murmur2_matches_that_of_kafka() {
        // These values are from Kafka's own test of murmur2.
        for (key, hash) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            ("abc", 479_470_107),
        ] {
            assert_eq!(murmur2(key.as_bytes()), hash, "{key}");
        }
    }

    #[test]
    fn partition_without_keys_stays_until_a_batch_is_full() {
        let (mut sticky, random) = (Sticky::default(), Random::seeded(7));
        let parts = [0, 1, 2, 3];
        let first = sticky.next(&parts, 100, 60, &random);
        assert_eq!(sticky.next(&parts, 100, 60, &random), first);
        let later: Vec<i32> = (0..40).map(|_| sticky.next(&parts, 100, 100, &random)).collect();
        assert!(parts.iter().all(|partition| later.contains(partition)));
        assert_eq!(sticky.next(&[2], 100, 1, &random), 2);
    }

    #[test]
    fn round_robin_takes_turns() {
        let mut sticky = Sticky::default();
        let turns: Vec<i32> = (0..5).map(|_| sticky.round_robin(&[0, 1, 2])).collect();
        assert_eq!(turns, [0, 1, 2, 0, 1]);
    }
}
