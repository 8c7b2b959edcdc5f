//! Directories that Kafka 4.4 has formatted. It puts the first records of a new cluster into the snapshot at offset 0,
//! and writes no `bootstrap.checkpoint` (KAFKA-19648).

use std::path::Path;
use std::sync::Arc;

use metadata::features::{MetadataVersion, SHARE_VERSION};
use platform::FileSystem;
use platform::memory::MemoryFileSystem;
use protocol::records::metadata::{MetadataRecord, NoOpRecord};
use raft::RaftLog;
use types::{LeaderEpoch, Offset};

use super::{DYNAMIC, Node, formatted, node};
use crate::log::batches;
use crate::log::format::bootstrap;
use crate::log::metadata_log::MetadataLog;
use crate::log::snapshot_file;

const ZERO_SNAPSHOT: &str = "/data/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint";

fn formatted_by_kafka() -> Arc<MemoryFileSystem> {
    let file_system = formatted();
    file_system.remove_file(Path::new("/data/bootstrap.checkpoint")).unwrap();
    write_bootstrap(&file_system, 2);
    file_system
}

fn write_bootstrap(file_system: &MemoryFileSystem, share_version: i16) {
    let path = Path::new(ZERO_SNAPSHOT);
    let mut content = snapshot_file::read(file_system, path).unwrap();
    content.records = bootstrap(MetadataVersion::NEWEST, &[(SHARE_VERSION.to_owned(), share_version)]);
    let bytes = snapshot_file::encode(&content, MetadataVersion::NEWEST, LeaderEpoch(0), 1).unwrap();
    file_system.write_atomically(path, &bytes).unwrap();
}

/// Starts the node, and returns its `metadata.version` and `share.version`.
fn levels(file_system: &Arc<MemoryFileSystem>) -> (i16, i16) {
    let node = Node::start(file_system, 1, 1);
    let image = node.quorum.images.head();
    (image.metadata_version().0, image.feature_level(SHARE_VERSION))
}

#[test]
fn the_log_gets_the_bootstrap_records_and_then_counts_alone() {
    for (first, later) in [(2, 0), (0, 2)] {
        let file_system = formatted_by_kafka();
        write_bootstrap(&file_system, first);
        assert_eq!(levels(&file_system), (33, first));
        // This is the state of a controller that was formatted with other flags, and has copied the log.
        write_bootstrap(&file_system, later);
        assert_eq!(levels(&file_system), (33, first));
    }
}

#[test]
fn a_log_that_began_without_the_bootstrap_records_builds_on_them() {
    let file_system = formatted_by_kafka();
    let config = crate::log::load::metadata_log_config(&node(1, &[DYNAMIC]).1);
    let mut log = MetadataLog::open(file_system.clone(), Path::new("/data"), config, 1).unwrap();
    // A later upgrade of `metadata.version` alone must not make the other levels vanish.
    let upgrade = bootstrap(MetadataVersion::NEWEST, &[]).remove(0);
    let records = [MetadataRecord::NoOp(NoOpRecord::default()), upgrade];
    let batch = batches::data_batch(&records, MetadataVersion::NEWEST, Offset(0), LeaderEpoch(1), 1).unwrap();
    log.append_data(LeaderEpoch(1), 1, &batch).unwrap();
    drop(log);
    assert_eq!(levels(&file_system), (33, 2));
}
