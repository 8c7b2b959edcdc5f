//! Rebuilds a quorum from one surviving metadata log, while its node is stopped. The log gets one control batch that
//! begins a much higher epoch, so it wins every election. In a dynamic quorum the batch also makes this node the only
//! voter. The batch is the only change that counts: after a crash it is there or not, and a second run does no harm.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::configs::StaticConfig;
use platform::{FileSystem, MemoryFileSystem, OpenMode};
use raft::{ControlRecord, QuorumState, RECOVERY_EPOCH_STEP, RaftLog, Voter, VoterSet};
use types::{LeaderEpoch, Offset, Uuid};

use super::identifiers::Identifiers;
use super::load::{load, metadata_log_config, static_voters};
pub use super::loss::Loss;
use super::metadata_log::{MetadataLog, TOPIC, directory_of};

/// What a warning tells the operator to do.
pub(crate) const RECOVERY: &str =
    "stop all nodes and run `barnabas recover-quorum FILE --dry-run` on one that has the right metadata";

/// What a metadata log holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The epoch of the last record. Of two logs of one history, the greater `(last_epoch, end_offset)` is newer.
    pub last_epoch: LeaderEpoch,
    pub end_offset: Offset,
    pub topics: usize,
    pub voters: VoterSet,
    pub is_dynamic: bool,
    /// The epoch that a recovery begins.
    pub next_epoch: LeaderEpoch,
    /// The other fields describe the log up to this damage.
    pub loss: Option<Loss>,
}

/// The metadata log of a stopped node.
#[derive(Clone, Copy)]
pub struct StoppedLog<'a> {
    pub file_system: &'a Arc<dyn FileSystem>,
    /// The log directory that has `__cluster_metadata-0`.
    pub directory: &'a Path,
    pub config: &'a StaticConfig,
    pub wall_ms: i64,
}

impl StoppedLog<'_> {
    /// Reads the log and changes no file.
    pub fn summary(self) -> io::Result<Summary> {
        // Opening a log repairs it, so a copy is opened.
        let copy = self.copy_to_memory()?;
        let mut loss = None;
        let config = metadata_log_config(self.config);
        let mut log = MetadataLog::open_checked(copy, self.directory, config, self.wall_ms, &mut |found| {
            loss = Some(found.clone());
            Ok(())
        })?;
        Ok(Summary { loss, ..self.summary_of(&mut log)? })
    }

    /// Makes this log the one that the quorum continues. `own` is this node.
    pub fn recover(self, own: &Voter) -> io::Result<()> {
        let mut log = self.open()?;
        let Summary { voters, is_dynamic, next_epoch, .. } = self.summary_of(&mut log)?;
        let voters = if is_dynamic { VoterSet::new([own.clone()]) } else { voters };
        let leader = own.key.id;
        let mut records = vec![ControlRecord::LeaderChange {
            leader,
            voters: voters.ids().collect(),
            granting: vec![leader],
        }];
        if is_dynamic {
            records.extend([ControlRecord::KraftVersion(1), ControlRecord::Voters(voters.clone())]);
        }
        log.assign_epoch_start(next_epoch)?;
        log.append_control(next_epoch, self.wall_ms, &records)?;
        log.close()?;
        // A node that starts without this write takes the epoch from its log.
        log.write_quorum_state(&QuorumState::new(next_epoch).encode(i16::from(is_dynamic), voters.ids()))
    }

    /// Replaces this log by a recovered copy of the log in the log directory `source`. Returns where the previous log
    /// is kept, if there was one. `unique` is a part of that name.
    pub fn recover_from(self, source: &Path, own: &Voter, unique: Uuid) -> io::Result<Option<PathBuf>> {
        let copy = StoppedLog { directory: source, ..self }.copy_to_memory()?;
        StoppedLog { file_system: &copy, directory: source, ..self }.recover(own)?;
        // Barnabas and Kafka both leave directories with such names alone.
        let stray = |id| {
            let partition = types::TopicPartition { topic: TOPIC.into(), partition: 0 };
            self.directory.join(storage::partition_directory(&partition, storage::DirectoryKind::Stray, id))
        };
        let staging = stray(Uuid::ZERO);
        if self.file_system.exists(&staging) {
            self.file_system.remove_directory_all(&staging)?;
        }
        copy_files((&*copy, &directory_of(source)), (&**self.file_system, &staging))?;
        let target = directory_of(self.directory);
        let kept = self.file_system.exists(&target).then(|| stray(unique));
        if let Some(kept) = &kept {
            self.file_system.rename(&target, kept)?;
            self.file_system.sync_directory(self.directory)?;
        }
        self.file_system.rename(&staging, &target)?;
        self.file_system.sync_directory(self.directory)?;
        Ok(kept)
    }

    fn open(self) -> io::Result<MetadataLog> {
        let config = metadata_log_config(self.config);
        MetadataLog::open(Arc::clone(self.file_system), self.directory, config, self.wall_ms)
    }

    fn copy_to_memory(self) -> io::Result<Arc<dyn FileSystem>> {
        let copy = MemoryFileSystem::new(0);
        let directory = directory_of(self.directory);
        copy.create_directory_all(&directory)?;
        if self.file_system.exists(&directory) {
            copy_files((&**self.file_system, &directory), (&copy, &directory))?;
        }
        Ok(Arc::new(copy))
    }

    fn summary_of(self, log: &mut MetadataLog) -> io::Result<Summary> {
        let (_, _, quorum) = load(log, static_voters(self.config)).map_err(io::Error::other)?;
        let state = log.quorum_state()?.map(|bytes| QuorumState::decode(&bytes)).transpose();
        let epoch = state.map_err(io::Error::other)?.unwrap_or_default().epoch.max(log.last_epoch());
        // Other survivors may have seen elections that this log has not, and would never follow a lower epoch.
        let next_epoch =
            (epoch.0 / RECOVERY_EPOCH_STEP + 2).checked_mul(RECOVERY_EPOCH_STEP).map(LeaderEpoch);
        Ok(Summary {
            last_epoch: log.last_epoch(),
            end_offset: log.end_offset(),
            topics: Identifiers::of_log(log)?.topics.len(),
            voters: quorum.voters().clone(),
            is_dynamic: quorum.kraft_version() > 0,
            loss: None,
            next_epoch: next_epoch.ok_or_else(|| io::Error::other(format!("epoch {epoch} is too high")))?,
        })
    }
}

/// Copies the files of a directory. They are durable on return, but the name of the new directory is not.
fn copy_files(
    (from_system, from): (&dyn FileSystem, &Path),
    (to_system, to): (&dyn FileSystem, &Path),
) -> io::Result<()> {
    to_system.create_directory_all(to)?;
    for entry in from_system.read_directory(from)? {
        if entry.is_directory {
            continue;
        }
        let bytes = from_system.read(&from.join(&entry.name))?;
        let file = to_system.open(&to.join(&entry.name), OpenMode::CreateNew)?;
        file.write_at(&mut [IoSlice::new(&bytes)], 0)?;
        file.sync()?;
    }
    to_system.sync_directory(to)
}
