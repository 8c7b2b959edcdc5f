//! Formats log directories, for `kafka-storage format` and for the first start of a single node. Each directory gets
//! `bootstrap.checkpoint` and then `meta.properties`, whose presence marks the directory as formatted. With a dynamic
//! quorum, the metadata directory first gets the initial voters in "checkpoint 0-0", the snapshot with offset 0 and
//! epoch 0.

use std::io;
use std::path::{Path, PathBuf};

use metadata::controller::bootstrap_records;
use metadata::features::MetadataVersion;
use platform::FileSystem;
use protocol::Str;
use protocol::records::metadata::{FeatureLevelRecord, MetadataRecord};
use raft::{ControlRecord, SnapshotId, Voter, VoterSet};
use storage::MetaProperties;
use types::{LeaderEpoch, NodeId, Uuid};

use super::metadata_log::directory_of;
use super::snapshot_file::{self, BOOTSTRAP_FILE, Content};

/// The initial quorum voters to record when a directory is formatted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InitialVoters {
    /// No initial snapshot (checkpoint 0-0) is written, and `kraft.version` is 0. The node takes the voters from
    /// `controller.quorum.voters` or from the metadata log.
    None,
    /// These voters are written to the initial snapshot (checkpoint 0-0), and `kraft.version` is 1. This node's voter
    /// entry carries the id of its metadata directory.
    Dynamic(Vec<Voter>),
}

/// Everything that `format` writes. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Debug)]
pub struct FormatOptions {
    pub node_id: NodeId,
    pub cluster_id: String,
    /// The log directories with their new ids.
    pub directories: Vec<(PathBuf, Uuid)>,
    pub metadata_directory: PathBuf,
    pub voters: InitialVoters,
    /// The records to write to `bootstrap.checkpoint`, as returned by `bootstrap`.
    pub records: Vec<MetadataRecord>,
    pub metadata_version: MetadataVersion,
    pub wall_ms: i64,
}

/// Returns the records of the bootstrap checkpoint for a `metadata.version`. `levels` overrides the default level of
/// individual features; a level of 0 omits the feature.
pub fn bootstrap(version: MetadataVersion, levels: &[(String, i16)]) -> Vec<MetadataRecord> {
    let mut records = bootstrap_records(version);
    for (name, level) in levels {
        records.retain(
            |record| !matches!(record, MetadataRecord::FeatureLevel(one) if one.name == name.as_str()),
        );
        if *level > 0 {
            let name = Str::from(name.clone());
            records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord { name, feature_level: *level }));
        }
    }
    records
}

/// Formats all directories. Each `meta.properties` is written last, so that a directory still counts as unformatted if
/// a crash interrupts formatting.
pub fn format(file_system: &dyn FileSystem, options: &FormatOptions) -> io::Result<()> {
    for (path, _) in &options.directories {
        make_directory(file_system, path)?;
        sync_higher_ancestors(file_system, path)?;
        write_snapshot(
            file_system,
            &path.join(BOOTSTRAP_FILE),
            Vec::new(),
            options.records.clone(),
            options,
        )?;
    }
    if let InitialVoters::Dynamic(voters) = &options.voters {
        let directory = directory_of(&options.metadata_directory);
        make_directory(file_system, &directory)?;
        let voters = VoterSet::new(voters.iter().cloned());
        let controls = vec![ControlRecord::KraftVersion(1), ControlRecord::Voters(voters)];
        let path = directory.join(snapshot_file::file_name(SnapshotId::BOOTSTRAP));
        write_snapshot(file_system, &path, controls, Vec::new(), options)?;
    }
    for (path, id) in &options.directories {
        write_meta(file_system, path, *id, options)?;
    }
    Ok(())
}

/// Creates a directory and syncs its parent, so that the new directory survives a crash.
fn make_directory(file_system: &dyn FileSystem, path: &Path) -> io::Result<()> {
    file_system.create_directory_all(path)?;
    path.parent().map_or(Ok(()), |parent| file_system.sync_directory(parent))
}

/// The parent of a log directory may be new too, and so may its own ancestors.
fn sync_higher_ancestors(file_system: &dyn FileSystem, path: &Path) -> io::Result<()> {
    use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
    for ancestor in path.ancestors().skip(2).filter(|ancestor| !ancestor.as_os_str().is_empty()) {
        match file_system.sync_directory(ancestor) {
            // An old ancestor need not be readable or writable.
            Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem) => {}
            synced => synced?,
        }
    }
    Ok(())
}

fn write_snapshot(
    file_system: &dyn FileSystem,
    path: &Path,
    controls: Vec<ControlRecord>,
    records: Vec<MetadataRecord>,
    options: &FormatOptions,
) -> io::Result<()> {
    let content = Content { last_contained_log_timestamp: 0, controls, records };
    let bytes = snapshot_file::encode(&content, options.metadata_version, LeaderEpoch(0), options.wall_ms)
        .map_err(|error| io::Error::other(error.to_string()))?;
    file_system.write_atomically(path, &bytes)
}

fn write_meta(
    file_system: &dyn FileSystem,
    path: &Path,
    id: Uuid,
    options: &FormatOptions,
) -> io::Result<()> {
    let meta = MetaProperties {
        cluster_id: options.cluster_id.clone(),
        node_id: options.node_id,
        directory_id: Some(id),
    };
    meta.write(file_system, path).map_err(|error| io::Error::other(error.to_string()))
}
