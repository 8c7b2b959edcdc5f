//! Tests of what a node knows about its history after a restart, and of the recovery of a quorum.

use std::path::Path;
use std::sync::Arc;

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem};
use raft::RaftLog;
use types::{NodeId, Offset, Uuid};

use super::{DYNAMIC, Node, format_directory};
use crate::log::identifiers::Identifiers;
use crate::log::metadata_log::MetadataLog;
use crate::log::recovery::StoppedLog;

const DATA: &str = "/data";

/// Runs a new single node and creates a topic. Clusters with different `now_ms` have different histories.
fn cluster(now_ms: u64) -> (Arc<MemoryFileSystem>, Node) {
    let disk = Arc::new(MemoryFileSystem::new(now_ms));
    format_directory(&*disk);
    let mut node = Node::start(&disk, 1, now_ms);
    node.create_topic("orders");
    (disk, node)
}

fn open_log(disk: &Arc<MemoryFileSystem>) -> MetadataLog {
    MetadataLog::open(disk.clone(), Path::new(DATA), Default::default(), 1).unwrap()
}

#[test]
fn the_committed_offset_outlives_the_process_and_has_a_lower_bound_without_its_file() {
    let (disk, node) = cluster(1);
    let end = node.quorum.replica.log().end_offset();
    drop(node);
    assert_eq!(open_log(&disk).committed_offset(), end);
    let file = Path::new("/data/__cluster_metadata-0/committed-offset");
    for damaged in [&[][..], &[0; 16], &[0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 0]] {
        disk.write_atomically(file, damaged).unwrap();
        // The first batch has the leader, kraft.version and the voters.
        assert_eq!(open_log(&disk).committed_offset(), Offset(3));
    }
}

#[test]
fn two_histories_differ_in_their_batches_and_their_snapshots() {
    let (_, mut first) = cluster(1);
    let (_, mut second) = cluster(2);
    let batch = |node: &mut Node| node.quorum.replica.log_mut().batch_before(Offset(1)).unwrap().unwrap();
    let (ours, theirs) = (batch(&mut first), batch(&mut second));
    assert_eq!((ours.base_offset, ours.epoch), (theirs.base_offset, theirs.epoch));
    assert_ne!(ours.checksum, theirs.checksum);

    let own = Identifiers::of_log(first.quorum.replica.log_mut()).unwrap();
    let without_nodes = |node: &mut Node| {
        let mut snapshot = Identifiers::default();
        snapshot.topics = Identifiers::of_log(node.quorum.replica.log_mut()).unwrap().topics;
        snapshot
    };
    assert!(own.may_lead_to(&without_nodes(&mut first), NodeId(1)), "a topic is shared");
    assert!(!own.may_lead_to(&without_nodes(&mut second), NodeId(1)), "only the name of a topic is shared");
    let with_this_node = Identifiers::of_log(second.quorum.replica.log_mut()).unwrap();
    assert!(own.may_lead_to(&with_this_node, NodeId(1)));
}

/// The power fails at each call of a recovery, in place and from another directory. A second run must complete it.
#[test]
fn a_recovery_can_be_repeated_after_a_crash_at_any_point() {
    for is_copied in [false, true] {
        for calls in 0.. {
            let (disk, node) = cluster(1);
            let own = node.quorum.replica.raft().voters().get(NodeId(1)).unwrap().clone();
            let config = super::node(1, &[DYNAMIC]).1;
            drop(node);
            if is_copied {
                disk.create_directory_all(Path::new("/other")).unwrap();
                let log = "__cluster_metadata-0";
                disk.rename(&Path::new(DATA).join(log), &Path::new("/other").join(log)).unwrap();
                format_directory(&*disk);
                disk.sync_everything(Path::new("/")).unwrap();
            }
            let file_system: Arc<dyn FileSystem> = disk.clone();
            let log = StoppedLog {
                file_system: &file_system,
                directory: Path::new(DATA),
                config: &config,
                wall_ms: 5,
            };
            let changes = disk.changes();
            assert_eq!(log.summary().unwrap().topics, usize::from(!is_copied));
            assert_eq!(disk.changes(), changes, "a summary changes nothing");
            let recover = |run| match is_copied {
                true => log.recover_from(Path::new("/other"), &own, Uuid::from_halves(run, 1)).map(drop),
                false => log.recover(&own),
            };
            disk.plan_fault(calls, Fault::Halt);
            let is_complete = recover(1).is_ok() && !disk.is_halted();
            disk.heal();
            disk.crash();
            if !is_complete {
                recover(2).unwrap();
            }
            let node = Node::start(&disk, 1, 10);
            assert_eq!(node.topics(), ["orders"], "after {calls} calls");
            assert!(node.quorum.replica.raft().epoch().0 > 1000);
            if is_complete {
                assert!(calls > 5);
                break;
            }
        }
    }
}
