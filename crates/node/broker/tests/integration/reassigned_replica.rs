//! A replica that is reassigned to another node and comes back.

use actor::response_error::first_error;
use platform::FileSystem;
use protocol::ErrorCode;
use protocol::messages::ProduceRequest;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::records::metadata::{MetadataRecord, PartitionChangeRecord};

use crate::cluster::{self, Cluster};
use crate::support::batch;

/// A replica is reassigned to another node and then back. The checkpoint file still contains the recovery point of the
/// old log. It must not be applied to the new log, or recovery after a crash would treat unsynced records as synced.
#[test]
fn recovery_point_of_a_reassigned_replica_is_forgotten() {
    for shards in [1, 2] {
        let mut cluster = Cluster::new(2, shards);
        let topic = cluster.create_topic("t", &[1, 2], &[("flush.messages", "1")]);
        let client = cluster.connect(1, 0);
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch(&["a", "b", "c"])) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
        assert_eq!(first_error(&cluster.call(client, 10, request)), ErrorCode::None);
        let path = "/data/recovery-point-offset-checkpoint".as_ref();
        cluster.kill(2, false);
        cluster.nodes[&2].files.write_atomically(path, b"0\n1\nt 0 3\n").unwrap();
        cluster.start(2);
        let recovery_points =
            |cluster: &Cluster| String::from_utf8(cluster.nodes[&2].files.read(path).unwrap()).unwrap();
        assert_eq!(recovery_points(&cluster), "0\n1\nt 0 3\n", "{shards} shards");
        for replicas in [vec![1], vec![1, 2]] {
            let directories = replicas.iter().map(|node| cluster::directory_id(*node)).collect();
            cluster.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
                topic_id: topic,
                partition_id: 0,
                isr: Some(vec![1]),
                replicas: Some(replicas),
                directories: Some(directories),
                leader: -2,
                ..Default::default()
            })]);
        }
        assert_eq!(recovery_points(&cluster), "0\n0\n", "{shards} shards");
        cluster.pass(2000);
        assert_eq!(cluster.in_sync(topic), [1, 2]);
    }
}
