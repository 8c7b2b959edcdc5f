//! Reads what a node starts from: the newest snapshot, the voters, and the first records of a new cluster.

use std::io;
use std::path::Path;

use metadata::configs::StaticConfig;
use metadata::image::{Loader, MetadataImage};
use platform::FileSystem;
use protocol::records::metadata::MetadataRecord;
use raft::{Endpoint, RaftLog, ReplicaKey, SnapshotId, VersionRange, Voter, VoterSet};
use storage::LogConfig;
use types::{NodeId, Offset};

use super::batches::{self, LogRecord};
use super::metadata_log::{MetadataLog, directory_of};
use super::snapshot_file::{self, BOOTSTRAP_FILE};

/// The reason why a node cannot start from its metadata log.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("cannot open the metadata log: {0}")]
    Io(#[from] io::Error),
    #[error("cannot open the metadata log: {0}")]
    Content(String),
    #[error(transparent)]
    QuorumState(#[from] raft::InvalidQuorumState),
    #[error(transparent)]
    Raft(#[from] raft::Fatal),
}

/// Loads the newest snapshot. Returns its metadata state, the log offset from which replay continues, and the voters
/// and `kraft.version` found in the snapshot and the log.
pub(crate) fn load(
    log: &mut MetadataLog,
    configured: VoterSet,
) -> Result<(Loader, Offset, raft::Quorum), OpenError> {
    let mut quorum = raft::Quorum::new(configured);
    let mut image = MetadataImage::default();
    let mut start = log.start_offset();
    if let Some((id, content)) = log.load_latest_snapshot()? {
        quorum.add_snapshot(id, &content.controls);
        let last = id.end_offset.0 - 1;
        // Bootstrap records are a proposal. Those of the cluster's first leader count, once they are in the log.
        if id != SnapshotId::BOOTSTRAP || !content.records.is_empty() && began_without_bootstrap(log)? {
            image = MetadataImage::from_snapshot(&content.records, last)
                .map_err(|error| OpenError::Content(format!("snapshot at {}: {error}", id.end_offset)))?;
        }
        start = id.end_offset.max(start);
    }
    let mut offset = start;
    while offset < log.end_offset() {
        let bytes = log.read(offset, 8 << 20)?;
        for (at, record) in
            batches::controls(&bytes).map_err(|error| OpenError::Content(error.to_string()))?
        {
            quorum.add(at, &record);
        }
        let next = records::Batches::new(&bytes).flatten().last().map(|batch| batch.next_offset());
        let Some(next) = next.filter(|next| *next > offset) else {
            return Err(OpenError::Content(format!("no batch at offset {offset}")));
        };
        offset = next;
    }
    Ok((Loader::new(image), start, quorum))
}

/// Barnabas up to 0.4.0 took the records of the snapshot at offset 0 as committed, and did not write them to the log.
fn began_without_bootstrap(log: &mut MetadataLog) -> io::Result<bool> {
    let mut first = None;
    log.for_each_batch(log.start_offset(), |batch| {
        if first.is_some() {
            return Ok(());
        }
        let read = batches::read_batch(batch, &mut |_, record| {
            if let LogRecord::Data(record) = record {
                first.get_or_insert(*record);
            }
            Ok(())
        });
        read.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
    })?;
    Ok(!matches!(first, None | Some(MetadataRecord::BeginTransaction(_) | MetadataRecord::FeatureLevel(_))))
}

/// The first records of a new cluster. Kafka 4.4 formats them into the snapshot at offset 0 (KAFKA-19648). Barnabas and
/// earlier releases of Kafka write a file of their own.
pub(crate) fn read_bootstrap(
    file_system: &dyn FileSystem,
    directory: &Path,
) -> io::Result<Vec<MetadataRecord>> {
    let snapshot = directory_of(directory).join(snapshot_file::file_name(SnapshotId::BOOTSTRAP));
    for path in [snapshot, directory.join(BOOTSTRAP_FILE)] {
        if file_system.exists(&path) {
            let records = snapshot_file::read(file_system, &path)?.records;
            if !records.is_empty() {
                return Ok(records);
            }
        }
    }
    Ok(Vec::new())
}

pub(crate) fn metadata_log_config(config: &StaticConfig) -> LogConfig {
    LogConfig {
        segment_bytes: u32::try_from(config.i64("metadata.log.segment.bytes")).unwrap_or(1 << 30),
        segment_ms: config.i64("metadata.log.segment.ms"),
        retention_ms: -1,
        retention_bytes: -1,
        delete: true,
        ..LogConfig::default()
    }
}

pub(crate) fn controller_listener(config: &StaticConfig) -> String {
    config.controller_listener_names.first().cloned().unwrap_or_else(|| "CONTROLLER".into())
}

/// The voters configured in `controller.quorum.voters`. They have node ids but no directory ids.
pub(crate) fn static_voters(config: &StaticConfig) -> VoterSet {
    let listener = controller_listener(config);
    let voter = |voter: &metadata::configs::Voter| Voter {
        key: ReplicaKey::without_directory(NodeId(voter.id)),
        endpoints: vec![Endpoint { listener: listener.clone(), host: voter.host.clone(), port: voter.port }],
        supported: VersionRange { min: 0, max: 0 },
    };
    config.voters.iter().map(voter).collect()
}
