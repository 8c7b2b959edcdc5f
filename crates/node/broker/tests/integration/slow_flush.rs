//! Replication while the flush of a topic with `flush.messages=1` is slow, as behind the sync of a large segment.

use crate::cluster::Cluster;
use crate::replication::{produce_request, produced};
use crate::support::batch;

#[test]
fn only_the_topic_that_needs_the_flush_waits_for_it() {
    // With one shard, both topics share a fetcher.
    let mut cluster = Cluster::new(2, 1);
    cluster.create_topic("t", &[1, 2], &[]);
    cluster.create_topic("durable", &[1, 2], &[("flush.messages", "1")]);
    let (ordinary, durable) = (cluster.connect(1, 0), cluster.connect(1, 0));
    cluster.pass(1000);

    cluster.hold_flushes();
    let mut request = produce_request(batch(&["a"]), -1, 30_000);
    request.topic_data[0].name = "durable".into();
    cluster.send(durable, 10, request);
    for offset in 0..20 {
        cluster.send(ordinary, 10, produce_request(batch(&["b"]), -1, 30_000));
        cluster.pass(5);
        assert_eq!(produced(cluster.take_reply(ordinary)).base_offset, offset);
    }
    assert!(cluster.take_reply(durable).is_none());

    // The follower's pending fetch lacks the partition, and must end soon although the other topic is idle.
    cluster.release_flushes();
    cluster.pass(25);
    assert_eq!(produced(cluster.take_reply(durable)).error_code, 0);
}
