//! The limits of tiered storage belong to the node, however its partitions are spread over the shards.

use super::*;
use crate::cluster::bucket::Health;
use crate::support::batch;

const TOPICS: usize = 24;

/// A node with 8 shards and the tiered topics `t0`, `t1` and so on.
fn cluster(property: Option<(&str, &str)>) -> Tiered {
    let mut cluster = Cluster::new(3, 8);
    cluster.properties.extend(property.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let mut test = Tiered::on(cluster, &[1], &[]);
    for number in 0..TOPICS {
        test.cluster.create_topic(&format!("t{number}"), &[1], &TOPIC_CONFIGS);
    }
    test.cluster.pass(ROUND_MS);
    test
}

impl Tiered {
    /// Closes this many segments of a new topic.
    fn fill(&mut self, topic: usize, segments: usize) {
        for _ in 0..4 * segments + 1 {
            let mut request = produce_request(batch(&[&"x".repeat(VALUE_BYTES)]), 1, 30_000);
            request.topic_data[0].name = format!("t{topic}").into();
            assert_eq!(produced(Some(self.call(10, request))).error_code, 0);
        }
    }

    /// Returns whether the read has needed a download.
    fn read_start(&mut self, topic: usize) -> bool {
        let before = self.cluster.bucket.reads.len();
        let partition = fetch_request::FetchPartition { partition_max_bytes: 100_000, ..Default::default() };
        let topic = fetch_request::FetchTopic {
            topic: format!("t{topic}").into(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request =
            FetchRequest { max_wait_ms: 500, min_bytes: 1, topics: vec![topic], ..Default::default() };
        let Response::Fetch(response) = self.call(12, request) else { panic!() };
        assert!(!response.responses[0].partitions[0].records.bytes().unwrap().is_empty());
        self.cluster.bucket.reads.len() > before
    }
}

#[test]
fn the_node_runs_as_many_uploads_as_its_pool_size() {
    for pool_size in [2, 20] {
        let mut test = cluster(Some(("remote.log.manager.copier.thread.pool.size", &pool_size.to_string())));
        test.cluster.bucket.health = Health::Hanging;
        for topic in 0..TOPICS {
            test.fill(topic, 1);
        }
        test.cluster.pass(ROUND_MS);
        assert_eq!(test.cluster.bucket.hanging_calls(), pool_size);
        test.cluster.bucket.health = Health::Up;
        test.cluster.pass(5 * ROUND_MS);
        assert_eq!(test.cluster.bucket.segment_count(), TOPICS);
    }
}

#[test]
fn uploads_have_the_rate_of_the_node_in_one_partition_and_in_many() {
    // A segment has 4,300 bytes, so the rate allows about five in ten seconds.
    for (topics, segments) in [(1, 48), (TOPICS, 2)] {
        let mut test = cluster(Some(("remote.log.manager.copy.max.bytes.per.second", "2000")));
        for topic in 0..topics {
            test.fill(topic, segments);
        }
        test.cluster.pass(60_000);
        let uploaded = test.cluster.bucket.segment_count();
        assert!((26..=36).contains(&uploaded), "{uploaded} segments of {topics} topics");
    }
}

#[test]
fn an_idle_shard_gives_up_its_cache_for_one_that_reads() {
    let mut test = cluster(None);
    test.cluster.properties.retain(|(name, _)| name != "barnabas.remote.cache.bytes");
    test.cluster.kill(1, false);
    test.cluster.start(1);
    let shard = |topic: usize| {
        let topic_id = test.cluster.topic_id(&format!("t{topic}"));
        broker::shard_of(&types::TopicIdPartition { topic_id, partition: 0 }, 8)
    };
    let other = (1..TOPICS).find(|topic| shard(*topic) != shard(0)).unwrap();
    test.fill(0, 1);
    test.fill(other, 1);
    test.cluster.pass(3 * ROUND_MS);

    assert!(test.read_start(0));
    test.cluster.pass(20_000);
    assert!(!test.read_start(0), "nobody has needed the memory");
    assert!(test.read_start(other));
    assert!(!test.read_start(0), "both shards have a share");
    test.cluster.pass(8_000);
    assert!(!test.read_start(other));
    test.cluster.pass(8_000);
    assert!(test.read_start(0));
}
