//! A follower joins the ISR only on the evidence of a recent fetch, also if its partition is idle.

use protocol::ErrorCode;

use crate::cluster::Cluster;
use crate::replication::produce;

#[test]
fn followers_that_do_not_fetch_stay_out() {
    for shards in [1, 3] {
        let mut cluster = Cluster::new(3, shards);
        let topic = cluster.create_topic("t", &[1, 2, 3], &[("min.insync.replicas", "2")]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, &["a"], -1), (ErrorCode::None, 0));
        // The test's controller does not fence them, so to the leader they are only cut off.
        cluster.kill(2, false);
        cluster.kill(3, false);
        assert_eq!(produce(&mut cluster, client, &["b"], 1), (ErrorCode::None, 1));
        cluster.pass(120_000);
        assert_eq!(cluster.in_sync(topic), [1]);
        assert_eq!(cluster.asked.len(), 1, "the ISR has changed once");
        assert_eq!(produce(&mut cluster, client, &["c"], -1).0, ErrorCode::NotEnoughReplicas);
    }
}

#[test]
fn an_idle_follower_joins_if_it_still_fetches() {
    for (shards, is_fetching) in [(1, true), (3, true), (1, false)] {
        let mut cluster = Cluster::new(2, shards);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        cluster.fence(2, true);
        cluster.elect(topic, 1, &[1]);
        cluster.pass(5000);
        if !is_fetching {
            cluster.kill(2, false);
        }
        cluster.pass(120_000);
        cluster.fence(2, false);
        cluster.pass(1000);
        assert_eq!(cluster.in_sync(topic).contains(&2), is_fetching, "{shards} shards");
    }
}

#[test]
fn an_idle_follower_stays_only_while_it_fetches() {
    for shards in [1, 3] {
        let mut cluster = Cluster::new(3, shards);
        let topic = cluster.create_topic("t", &[1, 2, 3], &[]);
        cluster.pass(5000);
        cluster.kill(3, false);
        cluster.pass(120_000);
        assert_eq!(cluster.in_sync(topic), [1, 2]);
        assert_eq!(cluster.asked.len(), 1);
    }
}
