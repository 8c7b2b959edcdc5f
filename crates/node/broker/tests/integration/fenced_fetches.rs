//! A follower whose fetch is fenced, because the leader learns of a new leader epoch first.

use crate::cluster::Cluster;
use crate::replication::{produce_request, produced};
use crate::support::batch;

#[test]
fn fenced_follower_fetches_as_soon_as_it_has_the_new_epoch() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(2, shards);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        // These idle topics keep a fetch waiting at the leader, whichever shard has the fenced partition.
        for name in ["a", "b", "c", "d"] {
            cluster.create_topic(name, &[1, 2], &[]);
        }
        cluster.pass(5000);
        cluster.image_receivers = Some([1].into());
        cluster.elect(topic, 1, &[1, 2]);
        cluster.pass(7);
        let is_fenced = |(_, text): &(i32, String)| text.contains("the leader has changed since epoch 0");
        assert!(cluster.log.iter().any(is_fenced), "{:?}", cluster.log);
        cluster.publish_to_all();
        let client = cluster.connect(1, 0);
        cluster.send(client, 10, produce_request(batch(&["a"]), -1, 30_000));
        cluster.pass(10);
        assert_eq!(produced(cluster.take_reply(client)).error_code, 0, "{shards} shards");
    }
}
