//! Assigns partitions to shards. The mapping is deterministic, so all actors agree on it without exchanging messages.

use actor::event::ShardId;
use types::TopicIdPartition;

/// Consecutive partitions of a topic are on consecutive shards. The shard of the first partition depends on
/// the topic id, so that topics with few partitions are spread over all shards.
pub fn shard_of(partition: &TopicIdPartition, shards: u16) -> ShardId {
    if shards <= 1 {
        return ShardId(0);
    }
    let (most, least) = partition.topic_id.halves();
    let first = mix(most as u64 ^ mix(least as u64)) % u64::from(shards);
    let index = u64::from(partition.partition.unsigned_abs());
    ShardId(((first + index) % u64::from(shards)) as u16)
}

/// Adds the shard to the client id of a connection to another broker, for `shard_of_follower` there.
pub fn follower_client_id(name: &str, shard: ShardId, shards: u16) -> String {
    if shards <= 1 { name.to_owned() } else { format!("{name}-shard-{}-of-{shards}", shard.0) }
}

/// The shard that owns all partitions of the follower's shard. There is one if the follower has as many shards as this
/// broker, or a multiple of that.
pub fn shard_of_follower(client_id: &str, shards: u16) -> Option<ShardId> {
    let (shard, count) = client_id.rsplit_once("-shard-")?.1.split_once("-of-")?;
    let is_aligned = count.parse::<u16>().ok()?.checked_rem(shards)? == 0;
    is_aligned.then_some(ShardId(shard.parse::<u16>().ok()? % shards))
}

/// The finalizer of splitmix64: every input bit affects every output bit.
fn mix(value: u64) -> u64 {
    let z = (value ^ (value >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    #[test]
    fn partitions_of_a_topic_are_spread_evenly() {
        for shards in [1u16, 2, 3, 16] {
            let mut counts = vec![0; usize::from(shards)];
            for partition in 0..48 {
                let id = TopicIdPartition { topic_id: Uuid([7; 16]), partition };
                counts[usize::from(shard_of(&id, shards).0)] += 1;
            }
            assert!(counts.iter().all(|&n| n == 48 / usize::from(shards)), "{counts:?}");
        }
    }

    #[test]
    fn a_follower_is_sent_to_the_shard_of_its_partitions_or_nowhere() {
        for (theirs, own, is_sent) in
            [(4, 4, true), (12, 3, true), (2, 4, false), (6, 4, false), (1, 4, false)]
        {
            for number in 0..100 {
                let id = TopicIdPartition {
                    topic_id: Uuid::from_halves(number / 10, 1),
                    partition: number as i32,
                };
                let client_id = follower_client_id("broker-1-fetcher", shard_of(&id, theirs), theirs);
                assert_eq!(shard_of_follower(&client_id, own), is_sent.then(|| shard_of(&id, own)));
            }
        }
        for client_id in ["", "a-shard-", "a-shard-x-of-4", "a-shard-1-of-99999", "broker-1-fetcher-0"] {
            assert_eq!(shard_of_follower(client_id, 4), None);
        }
    }

    #[test]
    fn first_partitions_of_topics_are_spread() {
        let mut counts = [0; 4];
        for n in 0..400u64 {
            let topic_id = Uuid::from_halves(n as i64, 1);
            counts[usize::from(shard_of(&TopicIdPartition { topic_id, partition: 0 }, 4).0)] += 1;
        }
        assert!(counts.iter().all(|&n| n > 60), "{counts:?}");
    }
}
