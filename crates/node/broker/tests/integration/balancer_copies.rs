//! The replicas that a broker copies for the balancer: their rate, the page cache, and moves between directories.

use balancer::state::{Key, RESOURCE};
use protocol::records::metadata::{ConfigRecord, MetadataRecord, PartitionChangeRecord};
use types::{TopicIdPartition, Uuid};

use crate::cluster::{Cluster, directory_id, directory_ids};
use crate::log_directories::{filled, places, produce, recorded};

fn state(key: Key, value: Option<&str>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: 4,
        resource_name: RESOURCE.into(),
        name: key.to_string().into(),
        value: value.map(|text| text.to_owned().into()),
    })
}

/// Writes this many records of 500 kB on broker 1, and starts to add broker 2.
fn adding(records: usize, is_own: bool, rate: &str) -> (Cluster, Uuid, actor::event::ConnectionId) {
    let mut cluster = Cluster::new(2, 1);
    let topic_id = cluster.create_topic("t", &[1], &[]);
    let client = cluster.connect(1, 0);
    for _ in 0..records {
        produce(&mut cluster, client, &"x".repeat(500_000));
    }
    let change = PartitionChangeRecord {
        topic_id,
        partition_id: 0,
        replicas: Some(vec![1, 2]),
        adding_replicas: Some(vec![2]),
        directories: Some(vec![directory_id(1), directory_id(2)]),
        leader: -2,
        ..Default::default()
    };
    let mark = state(Key::Move(TopicIdPartition { topic_id, partition: 0 }), is_own.then_some("racks 0 1,2"));
    cluster.commit(vec![MetadataRecord::PartitionChange(change), mark, state(Key::Rate, Some(rate))]);
    (cluster, topic_id, client)
}

#[test]
fn a_copy_gains_on_its_leader_at_the_rate_whatever_the_inflow_is() {
    for (is_own, records_per_second, expected) in [(true, 0, 8..=11), (true, 4, 8..=11), (false, 0, 0..=1)] {
        let (mut cluster, topic, client) = adding(20, is_own, "1000000");
        let mut seconds = 0;
        while cluster.in_sync(topic) == [1] && seconds < 30 {
            for _ in 0..records_per_second {
                produce(&mut cluster, client, &"y".repeat(500_000));
            }
            cluster.pass(1000);
            seconds += 1;
        }
        assert!(expected.contains(&seconds), "{is_own} {records_per_second}: {seconds} s");
    }
}

#[test]
fn a_higher_rate_ends_a_pause() {
    let (mut cluster, topic, _) = adding(6, true, "1024");
    cluster.pass(5000);
    assert_eq!(cluster.in_sync(topic), [1]);
    cluster.commit(vec![state(Key::Rate, Some("100000000"))]);
    cluster.pass(1000);
    assert_eq!(cluster.in_sync(topic), [1, 2]);
}

#[test]
fn both_sides_of_a_move_keep_only_the_recent_records_cached() {
    let (mut cluster, topic, _) = adding(80, false, "1");
    cluster.pass(1000);
    assert_eq!(cluster.in_sync(topic), [1, 2]);
    // All but the last 32 MiB of 40 MB.
    for node in [1, 2] {
        assert!((5_000_000..7_000_000).contains(&cluster.uncached[&node]), "{:?}", cluster.uncached);
    }
    // The copy does not leave the rest for one burst of writes.
    assert_eq!(Vec::from_iter(cluster.written_back.keys()), [&2]);
    assert!(cluster.written_back[&2] >= 37_000_000, "{:?}", cluster.written_back);
}

#[test]
fn a_move_between_directories_is_throttled_and_can_be_cancelled() {
    for is_cancelled in [false, true] {
        let (mut cluster, topic_id, client, _) = filled(1, 1);
        let from = usize::from(recorded(&cluster, topic_id) == directory_ids(1)[1]);
        let key = Key::DirectoryMove(TopicIdPartition { topic_id, partition: 0 }, 1);
        let target = directory_ids(1)[1 - from].to_string();
        cluster.commit(vec![state(key, Some(&target)), state(Key::Rate, Some("1000000"))]);
        cluster.pass(2000);
        assert_eq!(places(&mut cluster, client).len(), 2);
        if is_cancelled {
            cluster.commit(vec![state(key, None)]);
        }
        cluster.pass(3000);
        assert_eq!(places(&mut cluster, client), [(if is_cancelled { from } else { 1 - from }, false, 0)]);
    }
}
