//! A node that starts without one of its log directories. Replicas in that directory stay offline and are not
//! created elsewhere, the others are served, and everything is back when the directory works again.

use std::path::Path;

use actor::event::ConnectionId;
use metadata::image::{MIGRATING, UNASSIGNED};
use platform::{FileSystem, OpenMode};
use protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::*;
use protocol::records::metadata::{BrokerRegistrationChangeRecord, MetadataRecord, PartitionChangeRecord};
use protocol::{ErrorCode, Response};
use records::{BatchBuilder, Batches};
use types::Uuid;

use crate::cluster::{Cluster, DIRECTORIES, directory_ids};
use crate::support::batch;

/// A placeholder for the id of whichever log directory is still available.
const USABLE: Uuid = Uuid([0xff; 16]);

fn produce(cluster: &mut Cluster, connection: ConnectionId, topic: &str) -> ErrorCode {
    produced(cluster, connection, topic).0
}

/// Produces a record. Returns the error and the offset.
fn produced(cluster: &mut Cluster, connection: ConnectionId, topic: &str) -> (ErrorCode, i64) {
    let partition_data = vec![PartitionProduceData { index: 0, records: Some(batch(&["x"])) }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() };
    let Response::Produce(response) = cluster.call(connection, 10, request) else { panic!() };
    let answer = &response.responses[0].partition_responses[0];
    (ErrorCode::from(answer.error_code), answer.base_offset)
}

/// Each of `DIRECTORIES`: its error and the topics of its replicas.
fn described(cluster: &mut Cluster, connection: ConnectionId) -> Vec<(ErrorCode, Vec<String>)> {
    let request = DescribeLogDirsRequest { topics: None };
    let Response::DescribeLogDirs(response) = cluster.call(connection, 4, request) else { panic!() };
    let of = |path: &&str| {
        let result = response
            .results
            .iter()
            .find(|result| *result.log_dir == **path)
            .expect("each directory is described");
        let topics = result.topics.iter().map(|topic| topic.name.to_string()).collect();
        (ErrorCode::from(result.error_code), topics)
    };
    DIRECTORIES.iter().map(of).collect()
}

fn offline_replicas(cluster: &mut Cluster, connection: ConnectionId) -> Vec<i32> {
    let Response::Metadata(response) =
        cluster.call(connection, 9, MetadataRequest { topics: None, ..Default::default() })
    else {
        panic!()
    };
    response.topics.iter().find(|topic| topic.name.as_deref() == Some("t")).expect("t").partitions[0]
        .offline_replicas
        .clone()
}

/// Returns the indexes of node 1's log directories that contain an entry with this name.
fn has_any(cluster: &Cluster, name: &str) -> Vec<usize> {
    let exists = |at: &usize| cluster.nodes[&1].files.exists(&Path::new(DIRECTORIES[*at]).join(name));
    (0..DIRECTORIES.len()).filter(exists).collect()
}

fn place_of(cluster: &Cluster) -> usize {
    has_any(cluster, "t-0")[0]
}

/// Creates a topic with one record and kills node 1. Returns the topic id, the index of the log directory that holds
/// the replica, and the index of the other log directory.
fn killed_with_a_record(cluster: &mut Cluster, replicas: &[i32]) -> (Uuid, usize, usize) {
    let topic = cluster.create_topic("t", replicas, &[]);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(cluster, client, "t"), ErrorCode::None);
    cluster.pass(1000);
    let place = place_of(cluster);
    cluster.kill(1, false);
    (topic, place, 1 - place)
}

fn record(cluster: &mut Cluster, topic_id: Uuid, directories: Vec<Uuid>) {
    cluster.commit(vec![MetadataRecord::PartitionChange(PartitionChangeRecord {
        topic_id,
        partition_id: 0,
        leader: -2,
        directories: Some(directories),
        ..Default::default()
    })]);
}

/// Reports the available directories, as the registration of a broker does.
fn register(cluster: &mut Cluster, log_dirs: Vec<Uuid>) {
    cluster.commit(vec![MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
        broker_id: 1,
        broker_epoch: 11,
        log_dirs,
        ..Default::default()
    })]);
}

#[test]
fn replicas_of_an_unavailable_directory_are_offline_until_it_returns() {
    for (shards, is_recorded) in [(1, true), (2, true), (1, false), (2, false)] {
        let mut cluster = match is_recorded {
            true => Cluster::with_two_directories(2, shards),
            false => Cluster::with_two_unrecorded_directories(2, shards),
        };
        let (topic, lost, good) = killed_with_a_record(&mut cluster, &[1, 2]);
        cluster.elect(topic, 2, &[2]);
        cluster.lost.insert((1, lost));
        let files = cluster.nodes[&1].files.clone();
        files.rename(Path::new(DIRECTORIES[lost]), Path::new("/away")).unwrap();
        cluster.start(1);
        if is_recorded {
            register(&mut cluster, vec![directory_ids(1)[good]]);
        }
        cluster.pass(5000);
        // A leader election must not recreate the offline replica either.
        cluster.elect(topic, 2, &[2]);
        cluster.pass(5000);
        assert!(
            has_any(&cluster, "t-0").is_empty(),
            "created again: {shards} shards, recorded: {is_recorded}"
        );
        assert_eq!(cluster.in_sync(topic), [2]);
        let client = cluster.connect(1, 0);
        let found =
            cluster.log.iter().filter(|(node, text)| *node == 1 && text.starts_with("t-0 is offline"));
        assert_eq!(found.count(), 1, "{:?}", cluster.log);
        assert_eq!([1, 2].map(|node| cluster.metrics(node).replicas_without_log), [1, 0]);
        let expected = [(lost, (ErrorCode::KafkaStorageError, vec![])), (good, (ErrorCode::None, vec![]))];
        let found = described(&mut cluster, client);
        expected.into_iter().for_each(|(place, expected)| assert_eq!(found[place], expected));
        let topics = vec![AlterReplicaLogDirTopic { name: "t".into(), partitions: vec![0] }];
        let dirs = vec![AlterReplicaLogDir { path: DIRECTORIES[lost].into(), topics }];
        let Response::AlterReplicaLogDirs(response) =
            cluster.call(client, 2, AlterReplicaLogDirsRequest { dirs })
        else {
            panic!()
        };
        let code = response.results[0].partitions[0].error_code;
        assert_eq!(ErrorCode::from(code), ErrorCode::KafkaStorageError);
        if is_recorded {
            assert_eq!(offline_replicas(&mut cluster, client), [1]);
            // New replicas are created in the available directory.
            cluster.create_topic("new", &[1], &[]);
            assert_eq!(produce(&mut cluster, client, "new"), ErrorCode::None);
            assert_eq!(described(&mut cluster, client)[good].1, ["new"]);
        }
        // Producing continues on the other brokers, and the replica comes back when its directory does.
        let other = cluster.connect(2, 0);
        assert_eq!(produce(&mut cluster, other, "t"), ErrorCode::None);
        cluster.kill(1, false);
        files.rename(Path::new("/away"), Path::new(DIRECTORIES[lost])).unwrap();
        cluster.lost.clear();
        cluster.start(1);
        if is_recorded {
            // Only a new registration, with a new broker epoch, brings a directory back.
            cluster.commit(vec![cluster.registration(1, 21)]);
        }
        cluster.pass(5000);
        assert_eq!(cluster.in_sync(topic), [1, 2]);
        assert_eq!(has_any(&cluster, "t-0"), [lost]);
        let metrics = cluster.metrics(1);
        assert_eq!(metrics.replicas_without_log, 0);
        let follower = metrics.partitions.iter().find(|row| &*row.topic == "t").unwrap();
        assert_eq!((follower.is_leader, follower.is_in_sync, follower.high_watermark), (false, true, 2));
    }
}

/// Each row holds the replica's directory according to the metadata, whether the replica is in sync, and whether a new
/// log should be created.
#[test]
fn only_replicas_that_cannot_be_elected_are_recreated() {
    let gone = Uuid::from_halves(5, 5);
    let usable = |lost: usize| directory_ids(1)[1 - lost];
    for (recorded, in_sync, is_made) in [
        (Some(UNASSIGNED), true, false),
        (Some(UNASSIGNED), false, true),
        // The controller's metadata still names the target directory of a cancelled move.
        (Some(USABLE), true, false),
        (Some(USABLE), false, true),
        (Some(MIGRATING), false, false),
        (Some(gone), false, false),
        (None, false, false),
    ] {
        let mut cluster = Cluster::with_two_directories(2, 1);
        let topic = cluster.create_topic("t", &[1, 2], &[]);
        let client = cluster.connect(1, 0);
        assert_eq!(produce(&mut cluster, client, "t"), ErrorCode::None);
        cluster.pass(1000);
        let lost = place_of(&cluster);
        cluster.kill(1, false);
        let other = cluster.image().topics.partition(topic, 0).unwrap().directories[1];
        if let Some(recorded) = recorded {
            let recorded = if recorded == USABLE { usable(lost) } else { recorded };
            record(&mut cluster, topic, vec![recorded, other]);
        }
        match in_sync {
            true => cluster.elect(topic, 1, &[1]),
            false => cluster.elect(topic, 2, &[2]),
        }
        cluster.lost.insert((1, lost));
        let files = cluster.nodes[&1].files.clone();
        files.rename(Path::new(DIRECTORIES[lost]), Path::new("/away")).unwrap();
        cluster.start(1);
        cluster.pass(5000);
        assert_eq!(
            has_any(&cluster, "t-0"),
            if is_made { vec![1 - lost] } else { vec![] },
            "{recorded:?} {in_sync}"
        );
        if in_sync {
            let client = cluster.connect(1, 0);
            assert_eq!(produce(&mut cluster, client, "t"), ErrorCode::KafkaStorageError);
            // With another leader elected, the cluster no longer relies on this replica.
            cluster.elect(topic, 2, &[2]);
            cluster.pass(5000);
            assert_eq!(has_any(&cluster, "t-0"), [1 - lost]);
        }
        assert_eq!(cluster.in_sync(topic), if is_made || in_sync { vec![1, 2] } else { vec![2] });
    }
}

/// A crash at the end of a move, while the two logs were being swapped, left a stale copy under the replica's name.
#[test]
fn old_copy_in_another_directory_is_not_used() {
    let mut cluster = Cluster::with_two_directories(2, 1);
    let (topic, lost, good) = killed_with_a_record(&mut cluster, &[1, 2]);
    let files = cluster.nodes[&1].files.clone();
    let old = Path::new(DIRECTORIES[good]).join("t-0");
    files.create_directory_all(&old).unwrap();
    let whose = files.read(&Path::new(DIRECTORIES[lost]).join("t-0/partition.metadata")).unwrap();
    files.write_atomically(&old.join("partition.metadata"), &whose).unwrap();
    cluster.lost.insert((1, lost));
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(5000);
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, "t"), ErrorCode::KafkaStorageError);
    assert_eq!(cluster.image().topics.partition(topic, 0).unwrap().directories[0], directory_ids(1)[lost]);
}

/// Creates a future log for the replica, as a move would, without recording it in the metadata. Returns the name of its
/// directory.
fn copy_of(cluster: &Cluster, from: usize, to: usize) -> String {
    let files = &cluster.nodes[&1].files;
    let name = format!("t-0.{}-future", "7".repeat(32));
    let copy = Path::new(DIRECTORIES[to]).join(&name);
    files.create_directory_all(&copy).unwrap();
    let whose = files.read(&Path::new(DIRECTORIES[from]).join("t-0/partition.metadata")).unwrap();
    files.write_atomically(&copy.join("partition.metadata"), &whose).unwrap();
    name
}

/// When the controller records no directory, a future log without an original usually means that a crash interrupted
/// the swap. In this test, however, the original still exists in an unavailable directory.
#[test]
fn future_log_does_not_replace_an_unavailable_replica() {
    let mut cluster = Cluster::with_two_unrecorded_directories(2, 1);
    let (topic, lost, good) = killed_with_a_record(&mut cluster, &[1, 2]);
    cluster.elect(topic, 2, &[2]);
    let name = copy_of(&cluster, lost, good);
    cluster.lost.insert((1, lost));
    cluster.start(1);
    cluster.pass(5000);
    assert_eq!((has_any(&cluster, "t-0"), has_any(&cluster, &name)), (vec![lost], vec![good]));
    assert_eq!(cluster.in_sync(topic), [2]);
    // Once the directory with the original log is available again, the move resumes.
    cluster.kill(1, false);
    cluster.lost.clear();
    cluster.start(1);
    cluster.pass(5000);
    assert_eq!((has_any(&cluster, "t-0"), has_any(&cluster, &name)), (vec![good], vec![]));
    assert_eq!(cluster.in_sync(topic), [1, 2]);
}

/// The controller records a move's target directory before the future log is complete. Records acknowledged in the
/// meantime are synced only in the original log.
#[test]
fn incomplete_future_log_does_not_replace_its_replica_although_recorded() {
    let mut cluster = Cluster::with_two_directories(2, 1);
    let (topic, lost, good) = killed_with_a_record(&mut cluster, &[1]);
    record(&mut cluster, topic, vec![directory_ids(1)[good]]);
    let name = copy_of(&cluster, lost, good);
    cluster.lost.insert((1, lost));
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(5000);
    assert_eq!((has_any(&cluster, "t-0"), has_any(&cluster, &name)), (vec![lost], vec![good]));
    let client = cluster.connect(1, 0);
    assert_eq!(produce(&mut cluster, client, "t"), ErrorCode::KafkaStorageError);
    cluster.kill(1, false);
    cluster.lost.clear();
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(5000);
    assert_eq!((has_any(&cluster, "t-0"), has_any(&cluster, &name)), (vec![good], vec![]));
    let client = cluster.connect(1, 0);
    assert_eq!(produced(&mut cluster, client, "t"), (ErrorCode::None, 1));
}

/// The target directory of a move is away while the cleaner removes a key and then its tombstone.
#[test]
fn resumed_move_brings_no_deleted_key_back() {
    let mut cluster = Cluster::with_two_directories(1, 1);
    let configs =
        [("cleanup.policy", "compact"), ("max.compaction.lag.ms", "1"), ("delete.retention.ms", "1")];
    let topic = cluster.create_topic("t", &[1], &configs);
    let client = cluster.connect(1, 0);
    let write = |cluster: &mut Cluster, key: &[u8], value: Option<&[u8]>| {
        let mut batch = BatchBuilder::new(Default::default());
        batch.append(1, Some(key), value, &[]).unwrap();
        let partition_data = vec![PartitionProduceData { index: 0, records: batch.build().ok() }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        cluster.call(
            client,
            10,
            ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() },
        );
    };
    let count_records = |cluster: &Cluster| -> i32 {
        let files = &cluster.nodes[&1].files;
        let log = Path::new(DIRECTORIES[place_of(cluster)]).join("t-0");
        let segments = files.names(&log).into_iter().filter(|name| name.ends_with(".log"));
        let bytes: Vec<u8> = segments.flat_map(|name| files.read(&log.join(name)).unwrap()).collect();
        Batches::new(&bytes).map(|batch| batch.unwrap().record_count()).sum()
    };
    write(&mut cluster, b"deleted", Some(b"old"));
    let from = place_of(&cluster);
    let files = cluster.nodes[&1].files.clone();
    let segment = "00000000000000000000.log";
    let copied = files.read(&Path::new(DIRECTORIES[from]).join("t-0").join(segment)).unwrap();
    write(&mut cluster, b"deleted", None);
    cluster.pass(20_000);
    write(&mut cluster, b"kept", Some(b"new"));
    cluster.pass(20_000);
    assert_eq!(count_records(&cluster), 1);

    cluster.kill(1, false);
    let copy = Path::new(DIRECTORIES[1 - from]).join(copy_of(&cluster, from, 1 - from));
    files.write_atomically(&copy.join(segment), &copied).unwrap();
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(5000);
    assert_eq!((place_of(&cluster), count_records(&cluster)), (1 - from, 1));
}

/// The replica was recreated while a future log existed. A power failure then leaves the replica's directory empty.
#[test]
fn empty_directory_is_replaced_by_the_future_log() {
    let mut cluster = Cluster::with_two_directories(2, 1);
    let topic = cluster.create_topic("t", &[1], &[]);
    cluster.pass(1000);
    let (gone, good) = (place_of(&cluster), 1 - place_of(&cluster));
    cluster.kill(1, false);
    record(&mut cluster, topic, vec![directory_ids(1)[good]]);
    let name = copy_of(&cluster, gone, good);
    let files = cluster.nodes[&1].files.clone();
    files.remove_directory_all(&Path::new(DIRECTORIES[gone]).join("t-0")).unwrap();
    let unused = Path::new(DIRECTORIES[good]).join("t-0");
    files.create_directory_all(&unused).unwrap();
    files.open(&unused.join("00000000000000000000.log"), OpenMode::CreateOrOpen).unwrap();
    cluster.start(1);
    cluster.elect(topic, 1, &[1]);
    cluster.pass(5000);
    assert_eq!((has_any(&cluster, "t-0"), has_any(&cluster, &name)), (vec![good], vec![]));
    let client = cluster.connect(1, 0);
    assert_eq!(produced(&mut cluster, client, "t"), (ErrorCode::None, 0));
}
